"""hookonce rotate and the key old_secret: the old secret expires once the new one is proven, and no event pays for the proof."""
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
from marking_route import key_is_signed

OLD, NEW, TYPO = hook.SECRET, "whsec_the_new_secret", "whsec_the_new_secrte"
APPLICATION = "the application's own secret"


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

    def allow_next_test(self):
        self.db.sql("UPDATE hookonce_secret_tests SET tried_at = tried_at - interval '1 minute'")

    def findings(self, **env):
        found = json.loads(self.hookonce("status", "--json", code=None, **env).stdout)["findings"]
        return [finding for finding in found if finding["code"] == "rotation_unfinished"]

    def assertFinding(self, severity, words, offers_revoke=False, **env):
        finding, = self.findings(**env)
        self.assertEqual("--revoke" in finding["advice"], offers_revoke, finding)
        self.assertEqual((finding["subject"], finding["severity"]), ("billing", severity), finding)
        self.assertIn(words, finding["error"])

    def age(self, interval):
        self.db.sql("UPDATE hookonce_rotations SET started_at = started_at - interval '%s'" % interval)

    def assertNoFailure(self):
        self.assertEqual(self.db.counts("hookonce_queue", "webhook_reviews"), [0, 0])
        self.assertEqual(self.db.count("outbox", "attempts <> 1"), 0)


@hook.long
class Expiry(Rotation):
    def test_waits_for_the_provider_and_for_each_route(self):
        self.write_conf(STRIPE + "forward = app\nforward = crm", self.sink("app"), self.sink("crm"))
        self.rotate()
        self.secrets["/app"] = NEW
        self.assertEqual(self.post(OLD, NEW), 200)
        self.drain_queue()
        self.assertFinding("ok", "the route of forward crm rejects the new one")
        self.age("15 minutes")
        self.assertFinding("warning", "the route of forward crm rejects the new one")
        self.assertTrue(self.accepts(OLD))
        self.drain_queue()

        self.secrets["/crm"] = NEW
        self.allow_next_test()
        self.assertEqual(self.post(OLD, NEW), 200)
        self.drain_queue()
        self.assertFalse(self.accepts(OLD))
        self.assertEqual(self.findings(), [])
        self.assertEqual(sorted(self.applied), [(path, "evt_%d" % n) for path in ("/app", "/crm") for n in (1, 2, 3)])
        self.assertNoFailure()

    def test_an_endpoint_without_forwards(self):
        self.write_conf(hook.ENDPOINT)
        self.rotate()
        self.assertFinding("ok", "no worker has checked")
        self.drain_queue()
        self.assertFinding("ok", "verified no delivery yet")
        self.age("1 day")
        self.assertFinding("warning", "verified no delivery yet")
        self.assertTrue(self.accepts(NEW))
        self.assertTrue(self.accepts(OLD), "a later delivery under the old secret does not extend it")
        self.drain_queue()
        self.assertEqual((self.accepts(OLD), self.accepts(NEW), self.findings()), (False, True, []))

    def test_a_mistyped_secret_is_reported_and_can_be_corrected(self):
        self.forward()
        self.rotate(TYPO)
        self.assertEqual(self.post(OLD, NEW), 200)
        self.drain_queue()
        self.assertFinding("warning", "the new secret is mistyped")
        self.assertEqual(len(self.app.requests), 1)
        self.rotate(NEW)
        self.assertTrue(self.accepts(OLD))
        self.drain_queue()
        self.secrets["/app"] = NEW
        self.assertEqual(self.post(OLD, NEW), 200)
        self.drain_queue()
        self.assertEqual([self.accepts(secret) for secret in (OLD, TYPO)], [False, False])
        self.assertNoFailure()

    def test_a_sample_does_not_prove_the_secret(self):
        self.forward()
        self.rotate(TYPO)
        self.secrets["/app"] = TYPO
        self.assertEqual(self.post(TYPO, event_type="hookonce.selftest"), 200)
        self.drain_queue()
        self.drain_queue()
        self.assertEqual(self.db.count("hookonce_rotations", "verified_at IS NULL"), 1)
        self.assertTrue(self.accepts(OLD))

    def test_an_old_hookonce_secret_keeps_the_old_secret(self):
        key_secret = OLD
        self.app.answer = lambda request: self.route(request) if key_is_signed(request, key_secret) else 403
        self.forward(top="application_secret = " + APPLICATION)
        self.rotate()
        self.secrets["/app"] = NEW
        self.post(OLD, NEW)
        self.drain_queue()
        self.assertFinding("ok", "rejects the new one")
        key_secret = APPLICATION
        self.allow_next_test()
        self.post(OLD, NEW)
        self.drain_queue()
        self.assertFalse(self.accepts(OLD))
        self.assertNoFailure()

    def test_a_provider_with_one_signature(self):
        def post(secret):
            body = b'{"number": %d}' % next(self.numbers)
            headers = {"X-Hub-Signature-256": github_signature(body, secret), "X-GitHub-Event": "push", "X-GitHub-Delivery": str(body)}
            return hook.cgi(self.env, hook.variables(body, headers=headers), body).status
        self.app.answer = lambda r: 200 if r.headers["X-Hub-Signature-256"] == github_signature(r.body, self.secrets[r.path]) else 401
        self.write_conf("[endpoint billing]\npath = %s\nprovider = github\nsecret = %s\nforward = %s/app" % (hook.PATH, OLD, self.app.url))
        self.rotate()
        self.assertEqual(post(OLD), 200)
        self.drain_queue()
        self.drain_queue()
        self.assertFinding("ok", "the provider does not use it yet")
        self.secrets["/app"] = NEW
        self.assertEqual(post(NEW), 200)
        self.drain_queue()
        self.assertEqual((post(OLD), len(self.app.requests)), (400, 2))

    def test_an_expired_secret_stays_expired(self):
        """Whatever happens to the database or to the new secret."""
        self.write_conf(hook.ENDPOINT)
        self.rotate()
        self.post(NEW)
        self.drain_queue()
        self.db.empty("hookonce_rotations")
        (self.dir / "site.billing.secret").write_text("whsec_of_live_mode")
        self.assertEqual((self.accepts(OLD), self.findings()), (False, []))
        self.rotate(OLD)
        self.assertEqual(pathlib.Path(self.conf).read_text().count("old_secret"), 1)
        self.rotate(NEW)
        self.assertTrue(self.accepts(OLD), "a secret can be rotated a second time")

    def test_the_finding_does_not_wait_for_the_next_check(self):
        self.write_conf(hook.ENDPOINT)
        self.rotate()
        self.drain_queue()
        self.age("1 hour")
        self.post(OLD)
        self.assertFinding("warning", "deliveries match only that one")
        self.post(NEW)
        self.assertFinding("ok", "has made it expire yet", offers_revoke=True)

    def test_a_role_that_cannot_read_requests_names_the_last_check(self):
        self.write_conf(hook.ENDPOINT)
        self.rotate()
        self.drain_queue()
        self.post(NEW)
        role = self.role()[1]
        self.grant(role, "monitor")
        conf = pathlib.Path(self.conf)
        conf.write_text(conf.read_text().replace("user=postgres", "user=" + role))
        self.assertFinding("ok", "when a worker last checked")

    def test_config_and_log_confirm_the_expiry(self):
        def lines():
            return [line.partition(" = ")[0] for line in self.cli("config").splitlines() if "old_secret" in line]
        self.write_conf(hook.ENDPOINT)
        self.rotate(TYPO, SUDO_USER="kim")
        self.rotate(TYPO)
        self.rotate(NEW, SUDO_USER="kim")
        self.assertEqual(lines(), 2 * ["old_secret"])
        self.post(NEW)
        self.drain_queue()
        self.assertEqual(lines(), 2 * ["# expired: old_secret"])
        next((self.dir / "site.expired").iterdir()).unlink()
        self.assertEqual(sorted(lines()), ["# expired: old_secret", "old_secret"])
        entries = [entry for entry in json.loads(self.cli("log", "--json")) if entry["command"] != "migrate"]
        self.assertEqual([(entry["who"], entry["command"], entry["note"]) for entry in entries],
                         [("hookonce", "rotate billing", "the old secret has expired")] + 2 * [("kim", "rotate billing --secret env:GIVEN", None)])

    def test_an_expired_line_allows_a_second_secret(self):
        self.write_conf(hook.ENDPOINT)
        self.rotate()
        conf = pathlib.Path(self.conf)
        rotated = conf.read_text()
        with_second = rotated.replace("old_secret =", "secret = whsec_second\nold_secret =")
        conf.write_text(with_second)
        self.assertIn("exactly one line", self.hookonce("config", code=None).stderr)
        conf.write_text(rotated)
        self.post(NEW)
        self.drain_queue()
        conf.write_text(with_second)
        self.assertEqual([self.accepts(secret) for secret in (OLD, NEW, "whsec_second")], [False, True, True])

    def test_a_running_worker_replaces_a_lost_mark(self):
        self.write_conf(hook.ENDPOINT)
        self.rotate()
        self.post(NEW)
        self.drain_queue()
        mark, = (self.dir / "site.expired").iterdir()
        worker = subprocess.Popen([hook.OPERATOR, "worker"], env=self.env, stderr=subprocess.DEVNULL)
        self.addCleanup(worker.wait)
        self.addCleanup(worker.terminate)
        hook.wait_for(lambda: self.db.count("webhook_workers"), 30, "the worker")
        mark.unlink()
        hook.wait_for(mark.exists, 30, "a new mark")
        self.assertFalse(self.accepts(OLD))

    def test_a_mark_that_cannot_be_written(self):
        self.write_conf(hook.ENDPOINT)
        self.rotate()
        (self.dir / "site.expired").write_text("")
        self.post(NEW)
        self.drain_queue()
        self.assertFinding("warning", "cannot be created", offers_revoke=True)
        (self.dir / "site.expired").unlink()
        self.drain_queue()
        self.assertEqual((self.accepts(OLD), self.findings()), (False, []))

    def test_the_responders_drain_needs_no_worker(self):
        """As on shared hosting, where the key is written by hand."""
        self.write_conf("drain = 5s", "[endpoint billing]\npath = %s\nprovider = stripe\nsecret = %s\nold_secret = %s\nforward = %s/app"
                        % (hook.PATH, NEW, OLD, self.app.url))
        self.assertNotIn(OLD, self.cli("config"))
        self.secrets["/app"] = NEW
        self.post(OLD, NEW)
        hook.wait_for(lambda: self.db.count("hookonce_rotations", "expired_at IS NOT NULL") and not self.db.count("hookonce_queue"))
        self.assertFalse(self.accepts(OLD))

    def test_a_check_that_cannot_read_the_secrets(self):
        self.write_conf("[endpoint billing]\npath = %s\nprovider = stripe\nsecret = env:A\nold_secret = env:B\nforward = off" % hook.PATH)
        self.env.update(A=NEW, B=OLD)
        self.post(OLD)
        self.drain_queue()
        self.assertFinding("warning", "mistyped", A="", B="")
        self.post(NEW)
        self.drain_queue(A="", B="")
        self.assertTrue(self.accepts(OLD))
        self.drain_queue()
        self.assertEqual((self.accepts(OLD), self.findings(A="", B="")), (False, []))

    def test_the_previous_schema_receives_under_both_secrets(self):
        old = releases.database(self, 50)
        self.forward(database=old.url)
        self.rotate()
        self.assertEqual((self.accepts(OLD), self.accepts(NEW), old.count("outbox")), (True, True, 2))

    def test_the_roles_of_roles_sql(self):
        role = self.role()[1]
        self.grant(role)
        self.forward(database=self.db.url.replace("user=postgres", "user=" + role))
        self.rotate()
        self.post(OLD, NEW)
        self.drain_queue()
        self.assertFinding("ok", "rejects the new one")

    def test_a_spooled_delivery_counts(self):
        site = "spool = %s/spool" % self.dir, hook.ENDPOINT, "spool = on"
        self.write_conf(*site, database="host=%s/nothing" % self.dir)
        self.rotate()
        self.assertEqual((self.post(OLD), self.post(NEW)), (200, 200))
        conf = pathlib.Path(self.conf)
        conf.write_text(conf.read_text().replace("host=%s/nothing" % self.dir, self.db.url))
        self.drain_queue()
        self.drain_queue()
        self.assertEqual((self.db.count("webhook_inbox"), self.accepts(OLD)), (2, False))


class RejectedTests(Rotation):
    def start(self, *keys):
        self.forward(*keys)
        self.rotate()

    def assertCostsOneRequest(self):
        for _ in range(3):
            self.post(OLD, NEW)
        self.drain_queue()
        self.assertEqual([stripe_signed(request, OLD) for request in self.app.requests][:2], [False, True])
        self.assertEqual(self.applied, [("/app", "evt_%d" % n) for n in (1, 2, 3)])
        self.assertNoFailure()
        self.assertFinding("ok", "rejects the new one")

    def test_the_event_keeps_its_place(self):
        self.start()
        self.assertCostsOneRequest()

    def test_under_an_order(self):
        self.rejection = 500
        self.start("order = all", "concurrency = 4", "max_attempts = 2")
        self.assertCostsOneRequest()

    def test_gone_does_not_stop_the_forward(self):
        self.rejection = 410
        self.start()
        self.assertCostsOneRequest()

    def test_a_success_without_the_usual_confirmation(self):
        self.rejection, apply = 200, self.apply
        self.apply = lambda request: (apply(request), {"Hookonce-Applied": request.headers["Hookonce-Key"]}, b"")
        self.start()
        self.has_confirmed()
        self.drain_queue()
        self.assertCostsOneRequest()

    def test_a_confirmed_rejection_is_no_acceptance(self):
        """A middleware confirms the 204 with which the route behind it rejects the signature."""
        self.app.answer = lambda request: (204, {"Hookonce-Applied": request.headers["Hookonce-Key"]}, b"")
        self.start("success_codes = 200")
        self.post(OLD, NEW)
        self.drain_queue()
        self.assertEqual((len(self.app.requests), self.accepts(OLD)), (1, True))

    @hook.long
    def test_related_events_keep_their_order(self):
        self.start()
        for secrets in 3 * [(OLD,)] + 3 * [(OLD, NEW)]:
            self.post(*secrets, data={"object": {"id": "in_1", "customer": "cus_1"}})
        self.drain_queue()
        self.assertEqual((len(self.app.requests), self.applied), (7, [("/app", "evt_%d" % n) for n in range(1, 7)]))

    def test_a_single_attempt_is_never_a_test(self):
        self.start("max_attempts = 1")
        self.post(OLD, NEW)
        self.drain_queue()
        self.assertEqual((len(self.app.requests), len(self.applied)), (1, 1))
        self.drain_queue()
        self.assertFinding("ok", "has only one attempt", offers_revoke=True)

    def test_a_slow_rejection_does_not_starve_the_event(self):
        def route(request):
            self.allow_next_test()
            return self.route(request)
        self.app.answer = route
        self.start()
        self.post(OLD, NEW)
        self.drain_queue("--max-time", "5s")
        self.assertEqual((len(self.app.requests), len(self.applied)), (2, 1))


class Command(Rotation):
    def test_revoke(self):
        self.forward()
        self.rotate()
        (self.dir / "site.billing.old-1.secret").unlink()
        self.assertIn("no longer accepts", self.hookonce("rotate", "billing", "--revoke", "--yes").stdout)
        self.assertEqual((self.accepts(OLD), self.accepts(NEW), self.findings()), (False, True, []))
        self.assertIn("has no old secret", self.hookonce("rotate", "billing", "--revoke").stdout)
        self.rotate(TYPO)
        self.rotate("whsec_after_the_leak", "--revoke", "--yes")
        self.assertEqual([self.accepts(secret) for secret in (NEW, TYPO, "whsec_after_the_leak")], [False, False, True])

    def assertAsks(self, words, *options, **env):
        before = {path: path.read_text() for path in self.dir.iterdir() if path.is_file()}
        run = self.hookonce("rotate", "billing", "--revoke", *options, code=None, **env)
        self.assertRegex(run.stdout, "(?s)%s.*delivery to billing gets 400" % words)
        self.assertIn("nothing was changed", run.stderr)
        self.assertNotEqual(run.returncode, 0)
        self.assertEqual({path: path.read_text() for path in before}, before)

    def test_revoke_asks_until_the_new_secret_is_known_to_work(self):
        self.forward()
        self.rotate()
        self.assertAsks("no worker has checked")
        self.post(OLD)
        self.drain_queue()
        self.assertAsks("the new secret is mistyped")
        self.post(OLD, NEW)
        self.drain_queue()
        self.assertAsks("rejects the new one", "--secret", "env:GIVEN", GIVEN=NEW)
        self.db.sql("UPDATE hookonce_secret_tests SET accepted = true")
        self.assertAsks("Nothing has tested this secret", "--secret", "env:GIVEN", GIVEN=TYPO)
        self.assertEqual(self.hookonce("rotate", "billing", "--revoke").stdout, "endpoint billing no longer accepts its old secret\n")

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
        self.assertEqual((files["site.billing.secret"], files["site.billing.old-1.secret"]), (NEW + "\n", OLD + "\n"))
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
                         {"site.conf": 0o644, "own": 0o640, "site.billing.secret": 0o640, "site.billing.old-1.secret": 0o640})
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
            hook.wait_for(lambda: self.db.count("hookonce_secret_tests", "NOT accepted"), 60, "a rejected test")
            await_events()
            self.secrets["/app"] = NEW
            self.allow_next_test()
            hook.wait_for(lambda: responder.deliver(event("evt_1"), OLD).status == 400, 60, "the expiry")
            active.remove(OLD)
            await_events()
        finally:
            stop.set()
            sender.join()
        hook.wait_for(lambda: not self.db.count("hookonce_queue"), 60, "the last forwards")
        self.assertEqual(set(statuses), {200})
        self.assertEqual(sorted(self.applied), sorted(("/app", "evt_%d" % (n + 1)) for n in range(len(statuses))))
        self.assertEqual(self.db.count("webhook_reviews"), 0)
