"""The usual mistakes of a first installation get a message that names their fix, and following it does no harm."""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

import hook
import receiver

ENDPOINT = "[endpoint billing]\npath = %s\nprovider = stripe" % hook.PATH
USE_PATH = "To test endpoint billing, give its public URL, which ends with " + hook.PATH


def give(path, owners, mode):
    shutil.chown(path, *owners.split(":"))
    os.chmod(path, mode)


@unittest.skipIf(os.getuid() != 0, "only root can be somebody else")
class Installation(hook.Case):
    """The files as setup leaves them, for services that run as www-data."""

    def setUp(self):
        super().setUp()
        self.dir = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.dir)
        self.dir.chmod(0o755)
        self.program = shutil.copy(hook.OPERATOR, self.dir)  # the build may be in a closed directory
        self.conf = self.dir / "hookonce.conf"
        self.secret = self.file("secret", hook.SECRET, "root:www-data", 0o640)
        self.configure()

    def file(self, name, text, owners="root:root", mode=0o600):
        path = self.dir / name
        path.write_text(text)
        give(path, owners, mode)
        return path

    def configure(self, *lines):
        give(self.write_conf(ENDPOINT, "secret = file:%s" % self.secret, *lines), "root:www-data", 0o640)

    def run_as(self, user, *args, code=0):
        run = subprocess.run([self.program, *args], env=self.env, user=user, group="nogroup" if user == "nobody" else user, extra_groups=[],
                             input="", capture_output=True, text=True, timeout=hook.PATIENCE)
        self.assertEqual(run.returncode, code, run)
        return run.stdout + run.stderr


class FileModes(Installation):
    def follow(self, advice, path):
        for command in re.findall(r"(chown|chmod) (\S+) it", advice):
            subprocess.run([*command, path], check=True)
        self.assertEqual(self.hookonce("config").stderr, "")
        self.run_as("www-data", "config")

    def test_advice_leaves_a_secret_readable(self):
        for conf in ("root:www-data", 0o640), ("root:www-data", 0o644), ("www-data:www-data", 0o600), ("nobody:www-data", 0o640):
            for secret in ("root:root", 0o644), ("root:root", 0o600), ("root:www-data", 0o644), ("root:www-data", 0o600), ("nobody:nogroup", 0o644):
                with self.subTest(conf=conf, secret=secret):
                    give(self.conf, *conf)
                    give(self.secret, *secret)
                    self.follow(self.hookonce("config", code=None).stderr, self.secret)

    def test_advice_leaves_the_configuration_readable(self):
        give(self.write_conf(hook.ENDPOINT), "root:www-data", 0o644)
        self.follow(self.hookonce("config", code=3).stderr, self.conf)

    def test_advice_where_no_file_shows_the_user(self):
        give(self.write_conf(hook.ENDPOINT), "root:root", 0o644)
        self.assertIn("only if the responder runs as root; otherwise chgrp it", self.hookonce("config", code=3).stderr)

    def test_doctor_and_causes_advise_the_group(self):
        give(self.secret, "root:root", 0o600)
        self.assertIn("chown root:www-data it and chmod 640 it", self.hookonce("doctor", code=1).stdout)
        self.secret.chmod(0o644)
        self.assertIn("mode 640 and the responder's group", self.hookonce("causes").stdout)

    def test_a_file_that_stops_the_responder_is_an_error(self):
        settings = self.hookonce("config").stdout
        for path in self.secret, self.conf:
            path.chmod(0o600)
            run = self.hookonce("config", code=3)
            self.assertRegex(run.stderr, "%s.* cannot be read .*readable by www-data" % path)
            self.assertEqual(run.stdout, settings)  # the package's upgrade reads them

    def test_a_secret_in_a_closed_directory(self):
        (self.dir / "closed").mkdir(0o700)
        self.secret = self.secret.rename(self.dir / "closed/secret")
        self.configure()
        self.assertIn("move it to a directory that this user can enter", self.hookonce("config", code=3).stderr)

    def test_a_missing_file_is_reported_once(self):
        self.secret.unlink()
        self.assertRegex(self.hookonce("config", code=3).stderr, r"\A.*readable by www-data.*\n\Z")

    def test_files_of_other_jobs_get_a_warning(self):
        key, url = self.file("key", "rk_live_abcdefghijklmnop"), self.file("url", "http://127.0.0.1:1/")
        for lines in "api_key = file:%s" % key, "[sink crm]\ntype = http\nurl = file:%s\nsecret = c2VjcmV0IG9mIHRoZSBzaW5r" % url, "[alerts]\nwebhook = file:%s" % url:
            with self.subTest(lines):
                self.configure(lines)
                self.assertRegex(self.hookonce("config").stderr, r"\Ahookonce: warning: .*readable by www-data.*\n\Z")

    def test_an_owner_may_only_be_the_author(self):
        give(self.conf, "nobody:www-data", 0o640)
        self.run_as("www-data", "config")
        self.assertIn("warning: ", self.hookonce("config").stderr)

    def test_a_group_may_only_be_the_authors(self):
        give(self.conf, "root:daemon", 0o664)
        self.run_as("www-data", "config")
        self.assertNotIn("chown root:daemon", self.hookonce("config").stderr)

    def test_a_draft_in_a_closed_directory(self):
        self.dir.chmod(0o700)
        self.assertIn("warning: ", self.hookonce("config").stderr)

    def test_a_site_is_judged_as_its_own_user(self):
        site = self.file("shop.conf", self.conf.read_text(), "root:daemon", 0o640)
        self.assertIn("chown root:daemon it", self.hookonce("config", "--config", site, code=3, HOOKONCE_CONF=str(self.dir)).stderr)


class WithoutSudo(Installation):
    SETUP = ("setup", "--yes", "--server", "none", "--dry-run")

    def test_setup(self):
        for options in ["--once"], ["--start"], ["--login", "anna"], ["--provider", "github"]:
            self.assertIn("to change %s, run the command with sudo" % self.conf, self.run_as("nobody", *self.SETUP, *options, code=2))

    def test_first_setup(self):
        self.conf.unlink()
        for options in [], ["--start"]:
            self.assertIn("with sudo", self.run_as("nobody", *self.SETUP, *options, code=2))

    def test_a_separate_installation_goes_on(self):
        said = self.run_as("nobody", *self.SETUP, "--database", "host=%s dbname=own" % self.dir, code=4)
        self.assertRegex(said, r"using \S+/.hookonce.conf; to change %s instead" % self.conf)

    def test_other_commands(self):
        for args, code in (["doctor"], 1), (["alerts", "run"], 3), ([*self.SETUP, "--config", self.conf], 3):
            self.assertIn("run the command with sudo", self.run_as("nobody", *args, code=code))


class Messages(hook.Case):
    def site(self, status):
        site = receiver.Receiver(lambda request: status)
        self.addCleanup(site.close)
        return site.url

    def test_another_url_than_the_endpoints(self):
        for status in 400, 403:
            site = self.site(status)
            self.write_conf(hook.ENDPOINT, "forward = %s/route" % site)
            for url in site + "/route", site + "/other":
                self.assertIn(USE_PATH, self.hookonce("doctor", url, code=1).stdout)
                self.assertIn(USE_PATH, self.hookonce("selftest", url, code=1).stderr)

    def test_nginx_without_the_include(self):
        for status in 404, 405:
            site = self.site(status)
            self.write_conf("base_url = " + site, hook.ENDPOINT)
            for args in ("trigger", "stripe", "invoice.paid"), ("selftest", site + hook.PATH), ("doctor", site + hook.PATH):
                run = self.hookonce(*args, code=1)
                self.assertIn('With nginx, add "include snippets/hookonce*.conf;"', run.stdout + run.stderr)

    def test_nginx_without_the_include_before_a_strict_site(self):
        for response in (301, {"Location": "https://example.org/"}, b""), 400, 403:
            self.write_conf("base_url = " + self.site(response), hook.ENDPOINT)
            self.assertIn('With nginx, add "include', self.hookonce("trigger", "stripe", "invoice.paid", code=1).stderr)

    def test_no_sendmail(self):
        self.write_conf(hook.ENDPOINT, "[alerts]", "email = ops@example.com", "sendmail = %s/sendmail -t" % hook.NOWHERE)
        run = self.hookonce("alerts", "test", code=1)
        self.assertRegex(run.stdout + run.stderr, r"not found\. Set smtp = \S+ and from = ADDRESS in \[alerts\]")
        self.write_conf(hook.ENDPOINT, "[alerts]", "command = %s/notify" % hook.NOWHERE)
        run = self.hookonce("alerts", "test", code=1)
        self.assertNotIn("smtp", run.stdout + run.stderr)

    def test_trigger_without_a_provider(self):
        for rest in [], ["stripe"]:
            said = self.hookonce("trigger", "--print", "checkout.session.completed", *rest, code=2).stderr
            self.assertTrue(said.endswith("must come first:\n  hookonce trigger stripe checkout.session.completed\n"), said)
        self.assertIn("hookonce trigger PROVIDER no.such.type", self.hookonce("trigger", "no.such.type", code=2).stderr)
        self.assertNotIn("event type", self.hookonce("trigger", "strpe", code=2).stderr)

    def test_postgresql_is_only_stopped(self):
        with tempfile.TemporaryDirectory() as empty:
            said = self.hookonce("setup", "--yes", "--dry-run", "--server", "none", "--config", empty + "/conf",
                                 "--database", "host=%s dbname=billing" % empty, code=4).stderr
        verb = "start" if os.path.exists("/etc/init.d/postgresql") else "install and start"
        self.assertIn("hookonce: %s PostgreSQL, then run setup again" % verb, said)

    def test_help_of_causes_names_the_findings(self):
        page = re.search(r"\S+/findings\.md", self.hookonce("causes", "--help").stdout)[0]
        self.assertTrue(os.path.exists(os.path.join(hook.ROOT, "src/doc", page)))
