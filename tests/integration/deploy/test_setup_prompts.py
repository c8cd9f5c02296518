"""What setup asks on a terminal, and what it shows of the replies. All runs are dry."""
import os
import pty
import re
import select
import subprocess
import tempfile

import hook

FORWARD = r"Forward events .*\(yes, no\) \[no\]"
ROUTE = "http://127.0.0.1:3000/stripe"


class Prompts(hook.Case):
    def converse(self, *replies, options=("--database", None), ahead="", code=0, conf=None, secret=("--secret", "env:SECRET")):
        """Types each (prompt, reply) when prompted, and ahead at once. Returns what the terminal showed."""
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        os.write(keyboard, ahead.encode())
        process = subprocess.Popen([hook.OPERATOR, "setup", "--dry-run", "--config", conf or directory.name + "/conf", *secret,
                                    *(option or self.db.url for option in options)],
                                   env=hook.environment(SECRET=hook.SECRET), cwd=directory.name, stdin=terminal, stdout=terminal, stderr=terminal)
        self.addCleanup(process.kill)
        os.close(terminal)
        seen, replies = b"", list(replies)
        while True:
            self.assertTrue(select.select([keyboard], [], [], hook.PATIENCE)[0], seen)
            try:
                seen += os.read(keyboard, 4096)
            except OSError:  # setup has exited
                break
            if replies and re.search(replies[0][0].encode() + rb".*: $", seen):
                os.write(keyboard, replies.pop(0)[1].encode() + b"\n")
        self.assertEqual((process.wait(hook.PATIENCE), replies), (code, []), seen)
        return seen.decode().replace("\r", "")

    def test_yes(self):
        seen = self.converse(("Provider", ""), (FORWARD, "Yes"), ("application's webhook URL", ROUTE), ("URL path", "/pay"), ("Web server", "none"))
        self.assertRegex(seen, "(?s)Forwarding needs a dispatcher|responder sends each forward")
        self.assertIn("https://YOUR.SITE/pay", seen)
        self.assertRegex(seen, r"add the library to the route. The steps are in\s+.*/exactly-once.md")

    def test_no(self):
        seen = self.converse(("Provider", ""), (FORWARD, "no"), ("Web server", "none"))
        self.assertNotIn("exactly-once.md", seen)
        self.assertIn("https://YOUR.SITE/webhooks/stripe", seen)

    def test_unclear_reply(self):
        for reply in "webhooks", "/pay":
            self.assertIn("enter yes or no", self.converse(("Provider", ""), (FORWARD, reply), code=2))

    def test_replies_typed_ahead(self):
        self.assertIn("https://YOUR.SITE/webhooks/stripe", self.converse(ahead="stripe\nno\nnone\n%s\n" % self.db.url, options=()))

    def test_asks_about_a_forward_whatever_the_other_options(self):
        options = ("--provider", "stripe", "--path", "/pay", "--server", "none", "--database", None)
        seen = self.converse((FORWARD, "yes"), ("application's webhook URL", ROUTE), options=options)
        self.assertRegex(seen, "(?s)https://YOUR.SITE/pay.*If a shop's plugin serves the route, keep.*shops.md.*Otherwise.*replace that URL")
        seen = self.converse((FORWARD, ""), options=options)
        self.assertIn("This endpoint has no forward", seen)
        self.assertNotIn("replace", seen)
        self.assertNotIn("Forward events", self.converse(options=(*options, "--forward", "none")))

    def secret_prompt(self, provider, forward):
        options = "--provider", provider, "--path", "/hook", "--forward", forward, "--server", "none", "--database", None
        return " ".join(self.converse(("(?i)(secret|token|clientState)", "k3y0123456789"), options=options, secret=()).split("Read a secret")[0].split())

    def test_a_routes_webhook_keeps_its_secret(self):
        for provider in "alertmanager", "cloudevents", "docker-registry", "ghost", "microsoft-graph", "minio", "telegram":
            seen = self.secret_prompt(provider, ROUTE)
            self.assertRegex(seen, "Enter the secret that your route's webhook already has.* If it has none")
            self.assertNotIn("choose", seen.lower())
        self.assertIn("secret_token of the webhook (not the bot's token)", seen)
        self.assertIn("Choose 32 random letters", self.secret_prompt("microsoft-graph", "none"))

    def database_echo(self, typed):
        seen = self.converse((FORWARD, "no"), ("Database", typed + "\x03"), options=("--provider", "stripe", "--path", "/pay", "--server", "none"), code=2)
        return re.search(r"HOST/NAME.*?: (.*)", seen)[1]

    def test_only_passwords_are_hidden(self):
        for typed, shown in (("shop", "shop"), ("postgresql://db/shop", "postgresql://db/shop"), ("shöö\x7f\x7fop", "shöö\b \b\b \bop"),
                             ("postgres://me:pä@db", "postgres://me:*****"), ("postgresql:///a?x=y", "postgresql:///a?***"),
                             ("me:pw@db", "me:*****"), ("host=db password = pw", "host=db password =***")):
            self.assertEqual(self.database_echo(typed), shown)

    def test_a_relative_name_of_a_new_file_is_shown_absolute(self):
        """The paths in the file are derived from it, and must not depend on the working directory."""
        seen = self.converse(options=("--yes", "--server", "none", "--database", None), conf="new.conf")
        self.assertRegex(seen, r" /\S+/new\.conf")
