"""The parts of the installation guide that need no system of their own. deploy/test_boot.py follows all of it."""
import os
import shutil
import tempfile
import unittest

import guides
import hook
import walkthrough
from servers import Instance

TUTORIAL = walkthrough.steps("quickstart")


def under(heading, guide):
    return [step for step in walkthrough.steps(guide) if step.heading == heading]


class Output(unittest.TestCase):
    def test_only_volatile_parts_are_masked(self):
        shown = "2s  a, 5 ms\n…\n2026-12-26 18:55:57  attempt 1\n"
        self.assertTrue(walkthrough.is_shown("1m 10s a, 120 ms\nb\nc\n2027-01-01 00:00:00  attempt 1\n", shown))
        for old, new in (("attempt 1", "attempt 2"), ("a,", "b,"), ("2s", "first\n2s"), ("attempt 1\n", "attempt 1\nlast\n")):
            self.assertFalse(walkthrough.is_shown(shown.replace(old, new), shown), new)


class Steps(hook.Case):
    def open_terminal(self, **env):
        self.home = self.enterContext(tempfile.TemporaryDirectory())
        env = hook.environment(HOME=self.home, **env)
        env["PATH"] = os.path.abspath(hook.BUILD) + ":" + env["PATH"]
        self.terminal = walkthrough.Terminal(["env", "-i", "-C", self.home, *("%s=%s" % pair for pair in env.items()), "bash"])
        self.addCleanup(self.terminal.close)

    def follow(self, step, *replacements):
        for old, new in (*replacements, ("sudo -u postgres ", ""), ("sudo ", "")):
            step = step._replace(code=step.code.replace(old, new))
        self.terminal.follow(step)

    @unittest.skipIf(os.geteuid() != 0, "setup and lighttpd need root")
    def test_handler(self):
        """Behind a private lighttpd, with www-data for the roles hookonce and shop, and the tables in public."""
        server = Instance("lighttpd", "lighttpd-binpath.conf")
        self.addCleanup(lambda: self.assertEqual(server.stop(), []))
        conf, url = server.path("/etc/hookonce.conf"), "http://127.0.0.1:%d/webhooks/stripe" % server.port
        self.open_terminal(HOOKONCE_CONF=conf)
        setup, sql, send = under("Install for handlers", "handlers")
        options = "--config %s --user www-data --server none --database '%s'" % (conf, self.db.url.replace("user=postgres", ""))
        self.follow(setup._replace(code=setup.code[setup.code.index("echo"):]), ("--database billing --schema hooks", options), (" --start", ""),
                    ("/hookonce/billing", "/webhooks/stripe"))  # the shipped file routes only /webhooks
        self.addCleanup(self.db.sql, 'DROP OWNED BY "www-data"; DROP ROLE "www-data"')
        server.start()
        self.follow(walkthrough.Step("checks", "sh", "hookonce doctor\nhookonce selftest %s\n" % url))
        self.follow(sql, ("-q billing", "-qX -v ON_ERROR_STOP=1 '%s'" % self.db.url), ("hooks.", ""),
                    ("TO shop", 'TO "www-data"'), ("TO hookonce", 'TO "www-data"'))
        self.follow(send, ("-At billing", "-XAt '%s'" % self.db.url), ("trigger", "trigger --url " + url))

    @hook.slow
    def test_shop(self):
        """It records a repeated forward once, and one with the wrong signature never. It passes the guide's check-route."""
        self.open_terminal()
        port = hook.free_port()
        for source in guides.DIRECTORY, hook.BUILD + "/sdk":  # make install merges the two
            shutil.copytree(os.path.join(source, "examples"), self.home + "/guides/examples", dirs_exist_ok=True)
        places = (("sudo apt install", ": "), ("/usr/local/share/doc/hookonce", self.home), (":3000", ":%d" % port))
        for step in under("Rehearse with the example shop", "quickstart"):
            self.follow(step, *places)
        hook.wait_for(lambda: self.terminal.type("true 3<>/dev/tcp/127.0.0.1/%d\n" % port)[0], what="the shop")
        send = "hookonce trigger --id evt_2 --secret file:secret --url http://127.0.0.1:3000/stripe stripe checkout.session.completed\n"
        twice = walkthrough.Step("twice", "sh", send * 2, "200  checkout.session.completed\nhookonce: confirmed: Hookonce-Applied has the key\n" * 2)
        self.follow(twice, *places)
        self.assertEqual(hook.http(port, hook.paid("evt_3"), path="/stripe", headers={"Stripe-Signature": "t=1,v1=0"}).status, 400)
        _, printed = self.terminal.type(twice.code.replace(":3000", ":%d" % port).replace("evt_2", "evt_3").replace("file:secret", "whsec_wrong"))
        self.assertIn("400 invalid signature", printed)
        self.assertEqual(self.terminal.type("sqlite3 shop.sqlite 'SELECT * FROM orders'\n"), (True, "cs_evt_2|2000\n"))
        check, = (step for step in walkthrough.steps("exactly-once") if step.heading == "Check your route")
        self.follow(check, *places)
