"""hookonce rotate and the key old_secret: both secrets are valid until the operator ends the old one."""
import collections
import fcntl
import hashlib
import hmac
import itertools
import json
import os
import pathlib
import subprocess
import tempfile
import threading
import time

import hook
import releases
from forward_case import STRIPE, Forward, event

OLD, NEW, TYPO = hook.SECRET, "whsec_the_new_secret", "whsec_the_new_secrte"
BY_HAND = "[endpoint billing]\npath = " + hook.PATH + "\nprovider = stripe\nforward = off\nsecret = %s\nold_secret = %s"


def stripe_signed(request, secret):
    stamp, *signatures = request.headers["Stripe-Signature"].split(",")
    return hook.sign(request.body, secret, int(stamp[2:])).partition(",")[2] in signatures


def github_signature(body, secret):
    return "sha256=" + hmac.new(secret.encode(), body, hashlib.sha256).hexdigest()


class Rotation(Forward):
    """The routes verify the provider's signature with self.secrets[path], and respond to a wrong one with self.rejection."""
    rejection = 400

    def setUp(self):
        super().setUp()
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.dir = pathlib.Path(directory.name)
        self.conf = str(self.dir / "site.conf")
        self.secrets, self.applied, self.numbers = collections.defaultdict(lambda: OLD), [], itertools.count(1)
        self.app.answer = self.route

    def route(self, request):
        if not stripe_signed(request, self.secrets[request.path]):
            return self.rejection
        return self.apply(request)

    def apply(self, request):
        self.applied.append((request.path, request.headers["Hookonce-Event-Id"]))
        return 200

    def rotate(self, secret=NEW, *options, **more):
        return self.hookonce("rotate", "billing", "--secret", "env:GIVEN", *options, GIVEN=secret, **more)

    def signed(self, *secrets, **members):
        """As Stripe does, with a signature for each secret. Returns the variables and the body."""
        body, now = event("evt_%d" % next(self.numbers), **members), int(time.time())
        header = "t=%d,%s" % (now, ",".join(hook.sign(body, secret, now).partition(",")[2] for secret in secrets))
        return hook.variables(body, headers={"Stripe-Signature": header}), body

    def post(self, *secrets, **members):
        return hook.cgi(self.env, *self.signed(*secrets, **members)).status

    def accepts(self, secret):
        return {200: True, 400: False}[self.post(secret)]

    def findings(self, **env):
        found = json.loads(self.hookonce("status", "--json", code=None, **env).stdout)["findings"]
        return [finding for finding in found if finding["code"] == "rotation_unfinished"]

    def assertFinding(self, severity, **env):
        finding, = self.findings(**env)
        self.assertEqual((finding["subject"], finding["severity"]), ("billing", severity), finding)
        self.assertIn("rotate billing --revoke", finding["advice"])

    def revoke(self):
        return self.hookonce("rotate", "billing", "--revoke", "--yes")

    def files(self):
        return sorted(os.listdir(self.dir))

    def assertNoFailure(self):
        self.assertEqual(self.db.counts("hookonce_queue", "webhook_reviews"), [0, 0])
        self.assertEqual(self.db.count("outbox", "attempts <> 1"), 0)


class BothSecrets(Rotation):
    def test_only_the_operator_ends_the_old_secret(self):
        self.forward()
        self.rotate()
        self.secrets["/app"] = NEW
        for _ in range(2):
            self.assertEqual((self.post(NEW), self.post(OLD, NEW)), (200, 200))
            self.drain_queue()
        self.assertTrue(self.accepts(OLD))
        self.revoke()
        self.assertEqual((self.accepts(OLD), self.accepts(NEW), self.findings()), (False, True, []))

    def test_every_forward_has_both_signatures(self):
        """So no event is lost at a route that responds to a wrong signature with success."""
        self.rejection = 204
        self.write_conf(STRIPE + "forward = app\nforward = crm", self.sink("app"), self.sink("crm"))
        self.rotate()
        self.secrets["/app"] = NEW
        for secrets in (OLD,), (OLD, NEW), (NEW,):
            self.post(*secrets)
            self.drain_queue()
        self.assertEqual(sorted(self.applied), [(path, "evt_%d" % n) for path in ("/app", "/crm") for n in (1, 2, 3)])
        self.assertEqual(len(self.app.requests), 6)
        self.assertNoFailure()

    def test_two_webhooks_with_one_signature(self):
        def post(secret):
            body = b'{"number": %d}' % next(self.numbers)
            headers = {"X-Hub-Signature-256": github_signature(body, secret), "X-GitHub-Event": "push", "X-GitHub-Delivery": str(body)}
            return hook.cgi(self.env, hook.variables(body, headers=headers), body).status
        self.app.answer = lambda r: self.apply(r) if r.headers["X-Hub-Signature-256"] == github_signature(r.body, NEW) else 401
        self.write_conf("[endpoint billing]\npath = %s\nprovider = github\nsecret = %s\nforward = %s/app" % (hook.PATH, OLD, self.app.url))
        self.rotate()
        self.assertEqual(post(NEW), 200)
        self.drain_queue()
        self.assertEqual(post(OLD), 200)
        self.drain_queue()
        for _ in range(2):
            self.db.set_state("due")
            self.drain_queue()
        self.assertEqual((len(self.applied), len(self.app.requests)), (2, 4))
        self.revoke()
        self.assertEqual((post(OLD), post(NEW)), (400, 200))

    def test_the_previous_schema_receives_under_both_secrets(self):
        old = releases.database(self, 54)
        self.forward(database=old.url)
        self.rotate()
        self.assertEqual((self.accepts(OLD), self.accepts(NEW), old.count("outbox")), (True, True, 2))


class Finding(Rotation):
    def setUp(self):
        super().setUp()
        self.write_conf(hook.ENDPOINT)

    def test_a_reminder_becomes_a_warning(self):
        self.rotate()
        self.assertFinding("ok")
        for days, severity in (6, "ok"), (8, "warning"):
            os.utime(self.conf, 2 * (time.time() - days * 86400,))
            self.assertFinding(severity)

    def test_a_check_that_cannot_read_the_secrets(self):
        self.write_conf(BY_HAND % ("env:A", "env:B"))
        self.assertFinding("ok", A=NEW, B=OLD)
        self.assertFinding("ok")


class Marks(Rotation):
    """Release 2.0.0 made an old secret expire by a file, and left its line."""

    def setUp(self):
        super().setUp()
        self.write_conf(BY_HAND % (NEW, OLD))
        self.mark = self.dir / "site.expired/billing.5798cb05"
        self.mark.parent.mkdir()
        self.mark.touch()

    def test_an_expired_secret_stays_rejected(self):
        self.drain_queue()
        self.assertIn("# expired: old_secret", self.cli("config"))
        self.assertEqual((self.accepts(OLD), self.accepts(NEW), self.findings()), (False, True, []))
        self.rotate(TYPO)
        self.assertEqual([self.accepts(secret) for secret in (OLD, NEW, TYPO)], [False, True, True])

    def test_a_mark_ends_with_its_line(self):
        for between in hook.ENDPOINT, BY_HAND % (OLD, NEW):
            self.mark.touch()
            self.write_conf(between)
            self.assertTrue(self.accepts(OLD))
            self.write_conf(BY_HAND % (NEW, OLD))
            self.assertTrue(self.accepts(OLD))

    def test_an_error_another_value_or_another_endpoint_ends_no_mark(self):
        for conf in (BY_HAND % (NEW, "env:UNSET"), BY_HAND % (NEW, TYPO), BY_HAND % ("env:UNSET", OLD), BY_HAND.replace("old_secret", "old_secert") % (NEW, OLD),
                     hook.ENDPOINT.replace("endpoint billing", "endpoint bill")):
            self.write_conf(conf)
            for command in "config", "status":
                self.hookonce(command, code=None)
            self.assertTrue(self.mark.exists(), conf)

    def test_an_expired_line_allows_a_second_secret(self):
        self.write_conf(BY_HAND % (NEW, OLD), "secret = whsec_second")
        self.assertEqual([self.accepts(secret) for secret in (OLD, NEW, "whsec_second")], [False, True, True])
        self.mark.unlink()
        self.assertIn("exactly one line", self.hookonce("config", code=None).stderr)


class Command(Rotation):
    def test_revoke(self):
        self.forward()
        self.rotate()
        (self.dir / "site.billing.rotated-1.secret").unlink()
        self.assertIn("no longer accepts", self.revoke().stdout)
        self.assertEqual((self.accepts(OLD), self.accepts(NEW), self.findings()), (False, True, []))
        self.assertIn("has no old secret", self.hookonce("rotate", "billing", "--revoke").stdout)
        self.rotate(TYPO)
        self.rotate("whsec_after_the_leak", "--revoke", "--yes")
        self.assertEqual([self.accepts(secret) for secret in (NEW, TYPO, "whsec_after_the_leak")], [False, False, True])
        self.assertEqual(self.files(), ["site.billing.secret", "site.conf"])

    def test_revoke_deletes_only_its_own_files(self):
        names = "own", "site.billing.old-1.secret", "site.billing.rotated-01.secret"
        for name in names:
            (self.dir / name).write_text("whsec_in_" + name.replace(".", "_"))
            (self.dir / name).chmod(0o600)
        self.write_conf(hook.ENDPOINT, *("old_secret = file:%s/%s" % (self.dir, name) for name in names))
        self.rotate()
        self.revoke()
        self.assertEqual(self.files(), sorted([*names, "site.billing.secret", "site.conf"]))

    def test_revoke_keeps_a_file_that_another_endpoint_reads(self):
        self.write_conf(hook.ENDPOINT)
        self.rotate()
        with open(self.conf, "a") as conf:
            conf.write("\n[endpoint other]\npath = /other\nprovider = stripe\nsecret = file:%s/site.billing.rotated-1.secret\n" % self.dir)
        self.revoke()
        self.assertEqual((self.accepts(OLD), self.hookonce("config").stderr), (False, ""))

    def test_a_secret_can_be_rotated_again(self):
        self.write_conf(hook.ENDPOINT)
        for old, new in (OLD, NEW), (NEW, OLD), (OLD, NEW):
            self.rotate(new)
            self.assertEqual((self.accepts(old), self.accepts(new)), (True, True))
            self.revoke()
            self.assertEqual((self.accepts(old), self.accepts(new)), (False, True))

    def test_the_audit_log(self):
        self.write_conf(hook.ENDPOINT)
        self.rotate(SUDO_USER="kim")
        self.rotate()
        self.hookonce("rotate", "billing", "--revoke", "--yes", SUDO_USER="kim")
        entries = [entry for entry in json.loads(self.cli("log", "--json")) if entry["command"] != "migrate"]
        self.assertEqual([(entry["who"], entry["command"].split()[2]) for entry in entries], [("kim", "--revoke"), ("kim", "--secret")])

    def assertAsks(self, words, *options, **env):
        before = {path: path.read_text() for path in self.dir.iterdir() if path.is_file()}
        run = self.hookonce("rotate", "billing", "--revoke", *options, code=None, **env)
        self.assertRegex(run.stdout, "(?s)%s.*delivery to billing gets 400" % words)
        self.assertIn("nothing was changed", run.stderr)
        self.assertNotEqual(run.returncode, 0)
        self.assertEqual({path: path.read_text() for path in before}, before)

    def test_revoke_says_which_secret_events_need_and_asks(self):
        self.forward()
        self.rotate(TYPO)
        self.post(OLD)
        self.rotate()
        self.assertAsks("No recent event shows")
        self.post(OLD, NEW)
        self.assertAsks("matched the new secret: 1. Only the old one: 0.\nFrom now on")
        self.post(OLD)
        self.db.sql("UPDATE webhook_inbox SET received_at = received_at - interval '2 hours'")
        self.assertAsks("Only the old one: 1.\nThe old secret was last needed 2h", "--secret", "env:GIVEN", GIVEN=NEW)
        self.assertAsks("No event has used the new secret", "--secret", "env:GIVEN", GIVEN=TYPO)
        self.assertIn("Only the old one: 1.", self.revoke().stdout)

    def test_revoke_shows_a_mistyped_secret(self):
        self.write_conf(hook.ENDPOINT)
        self.rotate(TYPO)
        self.assertEqual((self.post(OLD, NEW), self.post(TYPO, event_type="hookonce.selftest")), (200, 200))
        self.assertAsks("matched the new secret: 0. Only the old one: 1.")
        self.rotate(NEW)
        self.assertTrue(self.accepts(OLD))
        self.revoke()
        self.assertEqual([self.accepts(secret) for secret in (OLD, TYPO, NEW)], [False, False, True])

    def test_revoke_takes_the_answer_from_a_terminal(self):
        self.write_conf(hook.ENDPOINT)
        self.rotate()
        keyboard, terminal = os.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        for answer, stays_valid in (b"\n", True), (b"y\n", False):
            os.write(keyboard, answer)
            subprocess.run([hook.OPERATOR, "rotate", "billing", "--revoke"], env=self.env, stdin=terminal, capture_output=True, timeout=hook.PATIENCE)
            self.assertEqual(self.accepts(OLD), stays_valid)

    def test_revoke_needs_no_database(self):
        conf = pathlib.Path(self.write_conf(hook.ENDPOINT, database="host=%s/nothing" % self.dir))
        self.rotate()
        self.assertAsks("The database cannot be asked")
        run = self.hookonce("rotate", "billing", "--revoke", "--yes")
        self.assertIn("gets 400", run.stdout)
        self.assertIn("could not be written to the audit log", run.stderr)
        self.assertNotIn("old_secret", conf.read_text())

    def test_files_are_private_and_a_repeat_changes_nothing(self):
        self.forward()
        run = self.hookonce("rotate", "billing", "--secret", "file:-", input=NEW + "\n")
        files = {path.name: path.read_text() for path in self.dir.iterdir()}
        self.assertEqual((files["site.billing.secret"], files["site.billing.rotated-1.secret"]), (NEW + "\n", OLD + "\n"))
        self.assertEqual({path.stat().st_mode & 0o777 for path in self.dir.iterdir()}, {0o600})
        self.assertNotIn("whsec_", run.stdout + run.stderr + files["site.conf"])
        self.assertIn("already has this secret", self.rotate().stdout)
        self.assertEqual({path.name: path.read_text() for path in self.dir.iterdir()}, files)

    def test_a_kill_between_the_two_writes(self):
        self.write_conf(hook.ENDPOINT)
        self.rotate()
        (self.dir / "site.billing.secret").write_text(OLD)
        self.assertEqual((self.accepts(OLD), self.findings()), (True, []))
        self.rotate()
        self.assertEqual((self.accepts(OLD), self.accepts(NEW)), (True, True))

    def test_an_edit_while_the_secret_is_entered(self):
        conf = pathlib.Path(self.write_conf(hook.ENDPOINT))
        edited = "# a new line\n" + conf.read_text()
        os.mkfifo(self.dir / "typed")
        rotate = subprocess.Popen([hook.OPERATOR, "rotate", "billing", "--secret", "file:%s/typed" % self.dir], env=self.env,
                                  stderr=subprocess.PIPE, text=True)
        with open(self.dir / "typed", "w") as typed:  # opens when rotate has read the configuration
            conf.write_text(edited)
            typed.write(NEW)
        self.assertIn("modified meanwhile", rotate.communicate()[1])
        self.assertEqual((rotate.returncode != 0, conf.read_text()), (True, edited))
        self.assertEqual(sorted(os.listdir(self.dir)), ["site.conf", "typed"])

    def test_a_second_command_does_not_write_beside_the_first(self):
        self.write_conf(hook.ENDPOINT)
        lock = os.open(self.dir, os.O_RDONLY)
        self.addCleanup(os.close, lock)
        fcntl.flock(lock, fcntl.LOCK_EX)
        self.assertIn("another rotation", self.rotate(code=None).stderr)
        self.assertEqual(os.listdir(self.dir), ["site.conf"])

    def test_the_readers_and_the_comments_stay(self):
        own = self.dir / "own"
        own.write_text(OLD)
        own.chmod(0o640)
        conf = pathlib.Path(self.write_conf(hook.ENDPOINT.replace(OLD, "file:%s\n# ours" % own)))
        conf.chmod(0o644)
        self.assertEqual(self.rotate().stderr, "")
        self.assertEqual({path.name: path.stat().st_mode & 0o777 for path in self.dir.iterdir()},
                         {"site.conf": 0o644, "own": 0o640, "site.billing.secret": 0o640, "site.billing.rotated-1.secret": 0o640})
        self.assertIn("\n# ours", conf.read_text())

    def test_an_error_elsewhere_delays_a_revocation(self):
        self.write_conf(hook.ENDPOINT)
        self.rotate()
        with open(self.conf, "a") as conf:
            conf.write("\n[endpoint other]\npath = /other\nprovider = stripe\nsecret = file:%s/missing\n" % self.dir)
        self.assertRegex(self.hookonce("rotate", "billing", "--revoke", "--yes").stderr, "keeps the previous secrets .*/missing")

    def test_bad_input_changes_nothing(self):
        section = "[endpoint billing]\nprovider = stripe\nforward = off\npath = "
        for conf, secret, words in ((hook.ENDPOINT, "", "is empty"), (hook.ENDPOINT, NEW + NEW, "same text twice"),
                                    (hook.ENDPOINT, "whsec_...", "is truncated"),
                                    (hook.ENDPOINT + "\nsecret = whsec_second", NEW, "no single secret"),
                                    (section + "/a\nsecret = env:GIVEN_TOO", NEW, "from the variable GIVEN_TOO"),
                                    (section + "/a\nsecret = env:NOT_SET", NEW, "from the variable NOT_SET"),
                                    (section + "/{tenant}\nsecret = file:%s/{tenant}" % self.dir, NEW, "for each tenant")):
            before = pathlib.Path(self.write_conf(conf)).read_text()
            run = self.rotate(secret, code=None, GIVEN_TOO=OLD)
            self.assertNotEqual(run.returncode, 0, words)
            self.assertIn(words, run.stderr)
            self.assertEqual((os.listdir(self.dir), pathlib.Path(self.conf).read_text()), (["site.conf"], before))
        self.write_conf(hook.ENDPOINT)
        self.assertIn("command lines", self.hookonce("rotate", "billing", "--secret", NEW, code=2).stderr)
        self.assertIn("needs the new secret", self.hookonce("rotate", "billing", code=2).stderr)
        self.assertIn("billing", self.hookonce("rotate", "biling", code=2).stderr)


@hook.long
class UnderTraffic(Rotation):
    def test_each_event_is_applied_once(self):
        self.forward()
        responder, active, statuses, stop = self.responder(2), [OLD], [], threading.Event()
        dispatcher = subprocess.Popen([hook.OPERATOR, "dispatch", "--jobs", "2"], env=self.env, stderr=subprocess.DEVNULL)
        self.addCleanup(dispatcher.wait)
        self.addCleanup(dispatcher.terminate)

        def send():
            while not stop.wait(0.02):
                statuses.append(responder.request(*self.signed(*active)).status)

        def await_events():
            count = len(self.applied)
            hook.wait_for(lambda: len(self.applied) >= count + 10, 60, "more events")
        sender = threading.Thread(target=send)
        sender.start()
        try:
            await_events()
            active.append(NEW)
            self.rotate()
            hook.wait_for(lambda: self.app.requests and stripe_signed(self.app.requests[-1], NEW), 60, "the new signature")
            await_events()
            self.secrets["/app"] = NEW
            await_events()
            self.revoke()
            hook.wait_for(lambda: responder.deliver(event("evt_1"), OLD).status == 400, 60, "the revocation")
            active.remove(OLD)
            await_events()
        finally:
            stop.set()
            sender.join()
        hook.wait_for(lambda: not self.db.count("hookonce_queue"), 60, "the last forwards")
        self.assertEqual(set(statuses), {200})
        self.assertEqual(sorted(self.applied), sorted(("/app", "evt_%d" % (n + 1)) for n in range(len(statuses))))
        self.assertEqual(self.db.count("webhook_reviews"), 0)
