"""A second setup replaces a working endpoint only on purpose, and keeps the old secret."""
import os
import pathlib
import pty
import re
import shutil
import subprocess

import foreground
import hook

SHOP, BLOG = "http://127.0.0.1:1/shop", "http://127.0.0.1:1/blog?a=1&b='$x'"
OTHER = "whsec_second_account"


@hook.slow
class Again(hook.Case):
    def setUp(self):
        super().setUp()
        self.user = foreground.User(self)
        self.home = pathlib.Path(self.user.home)
        shutil.copy(hook.OPERATOR, self.user.home)
        self.user.take_ownership()
        self.user.env["S"] = hook.SECRET
        self.command = "./hookonce", "setup", "--config", self.user.home + "/my site.conf", "--server", "none", "--database", self.db.url + " password=hunter2"
        self.setup("--secret", "env:S", "--endpoint", "billing", "--forward", SHOP)
        self.first = self.endpoints()
        self.user.env["S"] = OTHER

    def setup(self, *args, code=0):
        run = self.user.run(*self.command, "--yes", *args)
        self.assertEqual(run.returncode, code, run.stdout)
        return run.stdout

    def answer(self, replies, *args):
        keyboard, terminal = pty.openpty()
        for fd in keyboard, terminal:
            self.addCleanup(os.close, fd)
        os.write(keyboard, replies.encode())
        return subprocess.run(self.user.command(*self.command, *args), stdin=terminal, stdout=terminal, stderr=terminal, timeout=hook.PATIENCE).returncode

    def endpoints(self):
        """Returns each path's secret and forward."""
        sections = (dict(re.findall(r"(?m)^(\w+) = (.*)", text)) for text in (self.home / "my site.conf").read_text().split("[endpoint")[1:])
        return {keys["path"]: (pathlib.Path(keys["secret"][5:]).read_text(), keys.get("forward")) for keys in sections}

    def choices(self, *args):
        before = self.endpoints()
        said = self.setup(*args, code=2)
        self.assertNotRegex(said, "whsec_|hunter2")
        self.assertEqual(self.endpoints(), before)
        return re.findall(r"(?m)^  (.*)", said)

    def paste(self, command, **variables):
        run = self.user.run("sh", "-c", command, **variables)
        self.assertEqual(run.returncode, 0, run.stdout)

    def test_both_printed_commands_work(self):
        self.choices("--secret", "env:S", "--forward", BLOG, "--provider", "stripe", "--path", "/webhooks/stripe")
        change, add = self.choices("--secret", "env:S", "--forward", BLOG)
        self.paste(add)
        self.assertEqual(self.endpoints(), {**self.first, "/webhooks/stripe-2": (OTHER, BLOG)})
        self.paste(change)
        self.assertEqual(self.endpoints()["/webhooks/stripe"], (OTHER, BLOG))

    def test_a_path_that_has_another_name(self):
        said = self.setup("--endpoint", "shop", "--forward", BLOG, code=2)
        self.assertIn("the endpoint on the path /webhooks/stripe is named billing. To change it, write --endpoint billing.", said)
        self.assertEqual(self.endpoints(), self.first)
        self.setup(*re.search(r"write (--endpoint) (\w+)", said).groups(), "--forward", BLOG)
        self.assertEqual(self.endpoints(), {"/webhooks/stripe": (hook.SECRET, BLOG)})

    def test_it_prints_only_what_has_changed_and_what_remains(self):
        said = self.setup("--endpoint", "billing", "--forward", BLOG, "--once")
        self.assertEqual([line.split()[0] for line in said.splitlines()], ["exists", "changed", "created"], said)
        said = self.setup("--provider", "github", "--secret", "env:S", "--forward", BLOG)
        self.assertRegex(said, "(?s)Next steps:\n1. .*At GitHub: .*If GitHub already calls your route.*exactly-once")
        self.assertNotRegex(said, "exists|plugin")

    def test_a_token_in_the_url_is_not_printed(self):
        url = "http://127.0.0.1:1/bot/hunter2hunter2"
        command = self.choices("--secret", "env:S", "--forward", url)[1]
        self.assertNotIn("hunter2", command)
        self.paste(command, FORWARD_URL=url)
        self.assertEqual(self.endpoints()["/webhooks/stripe-2"], (OTHER, url))

    def test_a_login_in_the_url_is_not_printed(self):
        url = "http://me:hunter2@127.0.0.1:1/"
        self.paste(self.choices("--secret", "env:S", "--forward", url)[1], FORWARD_URL=url)
        self.assertEqual(self.endpoints()["/webhooks/stripe-2"], (OTHER, url))

    def test_a_default_never_chooses_among_accounts(self):
        self.paste(self.choices("--secret", "env:S", "--forward", BLOG)[1])
        for args in ("--secret", "env:S"), ("--provider", "stripe", "--secret", "env:S"), ("--provider", "stripe", "--forward", BLOG):
            self.assertIn("--endpoint billing-3 --path /webhooks/stripe-3", self.choices(*args)[1])

    def test_a_terminal_is_asked(self):
        for replies, args in (("\nyes\n%s\n\n\n" % BLOG, ()), ("\n\n\n", ("--forward", BLOG)), ("\nno\n\n", ("--secret", "env:S"))):
            self.assertEqual((self.answer(replies, *args), self.endpoints()), (2, self.first))
        self.assertEqual(self.answer("\nyes\n%s\n\nadd\nblog\n\n" % BLOG, "--secret", "env:S"), 0)
        self.assertEqual(self.endpoints(), {**self.first, "/webhooks/stripe-2": (OTHER, BLOG)})
        self.assertEqual(self.answer("\n\nchange\n", "--forward", BLOG), 0)
        self.assertEqual(self.endpoints()["/webhooks/stripe"], (hook.SECRET, BLOG))

    def test_every_replaced_secret_can_be_restored(self):
        self.setup("--secret", "env:S", "--dry-run")
        self.assertEqual(list(self.home.glob("*old*")), [])
        kept = []
        for self.user.env["S"] in OTHER, OTHER, "whsec_third":
            kept += re.findall(r"created +(.*), with the old secret", self.setup("--secret", "env:S"))
        self.assertEqual([pathlib.Path(path).read_text() for path in kept], [hook.SECRET, OTHER])
        self.assertEqual(len({(st.st_mode, st.st_uid, st.st_gid) for st in map(os.stat, (*kept, self.home / "my site.billing.secret"))}), 1)
        self.setup("--endpoint", "billing", "--secret", "file:" + kept[0])
        self.assertEqual(self.endpoints(), self.first)
