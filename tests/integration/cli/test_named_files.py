"""The files that a command line names are the caller's, although root's command goes on as the services' user."""
import json
import os
import pathlib
import pwd
import shutil
import signal
import subprocess
import tempfile
import unittest

import hook
from receiver import Receiver

ANN, SERVICE = pwd.getpwnam("daemon"), pwd.getpwnam("bin")
SUDO = {"SUDO_USER": ANN.pw_name, "SUDO_COMMAND": "/usr/bin/hookonce export"}
ROOT_SHELL = {"SUDO_USER": ANN.pw_name, "SUDO_COMMAND": "/bin/sh"}


@unittest.skipIf(os.geteuid() != 0, "only root can change its user")
class Files(hook.Case):
    def setUp(self):
        """As after setup: the database has a role for the services' user, whose group has the configuration, and none for root."""
        super().setUp()
        self.top = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.top)
        self.top.chmod(0o755)
        for name, uid in ("ann", ANN.pw_uid), ("root", 0), ("service", SERVICE.pw_uid):
            (self.top / name).mkdir(0o700)
            os.chown(self.top / name, uid, -1)
        self.program = shutil.copy(hook.OPERATOR, self.top)
        self.deliver(hook.paid("evt_1"))
        self.db.sql("CREATE ROLE %s LOGIN SUPERUSER" % SERVICE.pw_name)
        self.addCleanup(self.db.sql, "DROP ROLE " + SERVICE.pw_name)
        self.route = Receiver(lambda request: 200)
        self.addCleanup(self.route.close)
        self.conf, self.url = self.top / "hookonce.conf", self.db.url.replace("user=postgres", "")
        self.configure(self.url)

    def configure(self, url):
        self.write_conf(hook.ENDPOINT, "forward = " + self.route.url, database=url)
        os.chown(self.conf, 0, SERVICE.pw_gid)
        self.conf.chmod(0o640)

    def command(self, *args, caller, cwd="ann", code=0):
        run = subprocess.run([self.program, *args], env={**self.env, **caller}, cwd=self.top / cwd, capture_output=True, text=True, timeout=hook.PATIENCE)
        self.assertEqual(run.returncode, code, run)
        return run

    def file(self, name, content):
        """A file that only the owner of its directory can read."""
        path = self.top / name
        path.write_bytes(content)
        path.chmod(0o600)
        os.chown(path, path.parent.stat().st_uid, -1)
        return str(path)

    def written(self):
        return {str(path.relative_to(self.top)): (path.stat().st_uid, path.stat().st_mode & 0o777) for path in self.top.glob("*/*")}

    def test_a_new_file_is_the_caller_s(self):
        for caller, directory, uid in (SUDO, "ann", ANN.pw_uid), ({}, "root", 0), (ROOT_SHELL, "root", 0):
            self.command("export", "-o", "events.csv", caller=caller, cwd=directory)
            self.assertEqual(self.written(), {directory + "/events.csv": (uid, 0o600)})
            self.assertIn("evt_1", (self.top / directory / "events.csv").read_text())
            (self.top / directory / "events.csv").unlink()

    def test_also_if_the_command_stays_root(self):
        self.configure(self.db.url)
        self.command("export", "-o", "a.csv", caller=SUDO)
        self.command("export", "-o", "../root/b.csv", caller=SUDO)
        self.assertEqual(self.written(), {"ann/a.csv": (ANN.pw_uid, 0o600), "root/b.csv": (0, 0o600)})

    def test_a_file_that_only_the_services_user_can_replace(self):
        """As an earlier release has left it in /tmp."""
        self.top.chmod(0o1777)
        os.chown(self.file("a.csv", b""), SERVICE.pw_uid, -1)
        self.command("export", "-o", "a.csv", caller=SUDO, cwd=".")
        self.command("export", "-o", "b.csv", caller=SUDO, cwd=".")
        self.assertEqual({path.name: (path.owner(), "evt_1" in path.read_text()) for path in self.top.glob("*.csv*")},
                         {"a.csv": (SERVICE.pw_name, True), "b.csv": (ANN.pw_name, True)})

    def test_the_caller_gains_no_access(self):
        secret = self.file("root/event.json", hook.paid("evt_2"))
        self.assertIn("Permission denied", self.command("export", "-o", secret, caller=SUDO, code=1).stderr)
        self.assertIn("Permission denied", self.command("handlers", "test", "invoice.paid", secret, caller=SUDO, code=1).stderr)
        self.command("export", "-o", str(self.top / "service/a.csv"), caller=SUDO)
        self.assertEqual(self.written(), {"root/event.json": (0, 0o600), "service/a.csv": (SERVICE.pw_uid, 0o600)})
        self.assertEqual(pathlib.Path(secret).read_bytes(), hook.paid("evt_2"))

    def test_the_services_user_gains_no_access(self):
        """A link in that user's directory is followed only with that user's rights."""
        self.file("root/event.json", hook.paid("evt_2"))
        (self.top / "service/link").symlink_to(self.top / "root")
        for args in ("export", "-o", "link/a.csv"), ("handlers", "test", "invoice.paid", str(self.top / "service/link/event.json")):
            self.assertIn("Permission denied", self.command(*args, caller={}, cwd="service", code=1).stderr)
        self.assertEqual(os.listdir(self.top / "root"), ["event.json"])

    def test_the_caller_s_files_are_read(self):
        self.file("ann/event.json", hook.paid("evt_2", "in_2"))
        self.file("ann/secret", hook.SECRET.encode())
        url = self.file("ann/url", self.url.encode() + b"\n")
        self.assertIn("in_2", self.command("handlers", "test", "invoice.paid", "event.json", caller=SUDO).stdout)
        self.assertIn("No such file", self.command("handlers", "test", "invoice.paid", "none.json", caller=SUDO, code=1).stderr)
        self.command("send", "--secret", "file:secret", "--url", self.route.url, "event.json", caller=SUDO)
        self.assertEqual([json.loads(request.body)["id"] for request in self.route.requests], ["evt_2"])
        self.assertIn("evt_1", self.command("list", "--database", "file:" + url, caller=SUDO).stdout)
        for command in "status", "causes", "page":
            self.command(command, "--database", "file:" + url, caller=SUDO)

    def test_a_killed_export_leaves_no_file(self):
        self.db.sql("BEGIN; LOCK webhook_inbox")
        with subprocess.Popen([self.program, "export", "-o", "a.csv"], env={**self.env, **SUDO}, cwd=self.top / "ann") as export:
            try:
                hook.wait_for(self.written, hook.PATIENCE)
            finally:
                export.send_signal(signal.SIGKILL)
                self.db.sql("ROLLBACK")
        hook.wait_for(lambda: not os.listdir(self.top / "ann"), hook.PATIENCE)
