"""Where there is no daemon, setup and the archive configure drain, so that a forward does not wait for cron."""
import os
import shutil
import subprocess

import hook
from directory_case import read, write
from forward_case import Forward, event


class DefaultDrain(Forward):
    def setup(self, *args):
        """Runs setup as a user who is not root."""
        os.chmod(self.dir, 0o777)
        who = {"user": "nobody", "group": "nogroup", "extra_groups": []} if os.geteuid() == 0 else {}
        if who and os.path.exists(self.conf):
            shutil.chown(self.conf, "nobody")
        run = subprocess.run([shutil.copy(hook.OPERATOR, self.dir), "setup", "--yes", "--config", self.conf, "--server", "none", "--path", hook.PATH,
                              "--database", self.db.url, "--secret", "env:SECRET", *args],
                             env=hook.environment(SECRET=hook.SECRET), capture_output=True, text=True, timeout=hook.PATIENCE, **who)
        self.assertEqual(run.returncode, 0, run)
        return run.stdout

    def drains(self):
        return [line for line in read(self.conf).splitlines() if line.startswith("drain")]

    @hook.long
    def test_setup_with_a_forward(self):
        self.setup()
        self.assertRegex(self.setup("--forward", self.app.url, "--dry-run"), "would create +drain = 20s")
        self.assertEqual(self.drains(), [])
        self.assertIn("The responder sends each forward after its response", self.setup("--forward", self.app.url))
        self.assertNotRegex(self.setup("--forward", self.app.url), "drain|Next steps")
        self.assertEqual((self.drains(), os.stat(self.conf).st_mode & 0o777), (["drain = 20s"], 0o600))
        self.deliver(event("evt_1"))
        self.assertEqual(len(self.app.requests), 1)

    @hook.long
    def test_setup_with_a_forward_that_was_written_by_hand(self) -> None:
        self.setup()
        write(self.conf, read(self.conf) + "forward = " + self.app.url)
        self.assertIn("Retries need this cron job", self.setup())
        self.assertNotRegex(self.setup(), "drain|Next steps")
        self.deliver(event("evt_1"))
        self.assertEqual(len(self.app.requests), 1)

    @hook.long
    def test_where_it_would_harm(self):
        """The user has decided, it would turn off the sandbox, or a dispatcher runs."""
        self.setup()
        text = read(self.conf)
        for changed, drains in (("drain = off\n" + text, ["drain = off"]), (text + "[sink mail]\ntype = exec\ncommand = /bin/true\n", [])):
            write(self.conf, changed)
            self.setup("--forward", self.app.url)
            self.assertEqual(self.drains(), drains)
        write(self.conf, text)
        self.db.sql("INSERT INTO webhook_workers VALUES ('messages', 'web 1', true, now(), now() + interval '1 h')")
        self.setup("--forward", self.app.url)
        self.assertEqual(self.drains(), [])

    def test_archive(self):
        """A forged delivery starts no drain, which would leave a heartbeat."""
        text = read(hook.ROOT + "/httpd-conf/packaging/tarball/home.conf").replace("spool = ~/.hookonce.spool", "")
        write(self.conf, text.replace("database =", "database = " + self.db.url).replace("secret =", "secret = " + hook.SECRET)
              + "forward = " + self.app.url)
        self.assertAnswer(self.cgi(event("evt_1"), secret="whsec_other", path="/webhooks/stripe"), 400)
        self.assertEqual(self.db.count("webhook_workers"), 0)
        self.deliver(event("evt_1"), path="/webhooks/stripe")
        self.assertEqual(len(self.app.requests), 1)
