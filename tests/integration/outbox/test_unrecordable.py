"""A result that cannot be recorded affects only its own message, and is reported."""
import subprocess

import hook
import postgres
from forward_case import STRIPE, Forward, event


class Unrecordable(Forward):
    def refuse(self, table, operation, condition):
        self.db.sql("CREATE OR REPLACE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'not this one'; END $$;"
                    "CREATE TRIGGER refuse BEFORE %s ON %s FOR EACH ROW WHEN (%s) EXECUTE FUNCTION refuse()" % (operation, table, condition))

    def begin(self, answer, *sink_keys):
        """The forward of evt_bad has the id 2, among good ones."""
        self.forward(*sink_keys)
        self.hold_retries()
        self.app.answer = lambda request: answer(request) if request.headers["Hookonce-Event-Id"] == "evt_bad" else confirm(request)
        for name in "evt_1", "evt_bad", "evt_3", "evt_4":
            self.deliver(event(name))

    def assertOnlyBadIs(self, state):
        self.assertEqual([tuple(row) for row in self.db.sql("SELECT event_id, state FROM hookonce_forwards WHERE state <> 'processed'")],
                         [("evt_bad", state)])
        causes = self.hookonce("causes", code=None)
        self.assertIn("refused to record", causes.stdout)
        self.assertIn("not this one", self.db.one("SELECT last_error FROM hookonce_forwards WHERE event_id = 'evt_bad'"))

    def test_unconfirmed_delivery_is_not_repeated(self):
        self.begin(lambda request: 200, "once = off")
        self.refuse("outbox", "UPDATE", "NEW.id = 2 AND NEW.published_at IS NOT NULL")
        self.assertEqual(len(self.sent()), 4)
        self.assertOnlyBadIs("resting")
        self.assertEqual(self.db.one("SELECT reason FROM webhook_reviews"), "message_may_be_there")

    def test_a_refused_supersede_stops_only_its_aggregate(self):
        self.forward("order = body:thing", "latest = on")
        for n, name in enumerate(("a1", "a2", "b1", "b2", "c1")):
            self.deliver(event(name, thing=name[0], created=1700000000 + n))
        self.refuse("outbox", "UPDATE", "NEW.id = 1 AND NEW.published_at IS NOT NULL")
        self.assertEqual(sorted(self.sent()), ["b2", "c1"])
        self.assertIn("not this one", self.db.one("SELECT last_error FROM hookonce_forwards WHERE event_id = 'a1'"))

    @hook.slow
    def test_confirmed_delivery_is_retried(self):
        self.begin(confirm, "once = on")
        self.refuse("outbox", "UPDATE", "NEW.id = 2 AND NEW.published_at IS NOT NULL")
        self.dispatch()
        self.assertOnlyBadIs("failing")
        self.db.sql("DROP TRIGGER refuse ON outbox; UPDATE hookonce_queue SET available_at = now()")
        self.assertEqual((self.sent(), self.db.count("hookonce_queue")), (["evt_bad"], 0))

    @hook.slow
    def test_message_that_cannot_be_changed_fails_no_claim(self):
        self.begin(confirm, "once = on")
        self.refuse("outbox", "UPDATE", "NEW.id = 2")
        self.dispatch()
        self.assertOnlyBadIs("failing")
        self.deliver(event("evt_5"))
        self.db.set_deliveries("available_at = now()")
        self.assertCountEqual(self.sent(), ["evt_5", "evt_bad"])
        self.assertOnlyBadIs("failing")

    @hook.slow
    def test_history(self):
        self.begin(lambda request: 500)
        self.refuse("hookonce_attempts", "INSERT", "NEW.message_id = 2")
        self.dispatch()
        self.assertOnlyBadIs("failing")

    @hook.slow
    def test_review(self):
        self.begin(lambda request: 500)
        self.refuse("webhook_reviews", "INSERT", "true")
        self.dispatch("--max-attempts", "1")
        self.assertOnlyBadIs("resting")

    @hook.slow
    def test_hold(self):
        self.begin(lambda request: 410)
        self.refuse("hookonce_sinks", "INSERT", "NEW.gone")
        self.dispatch()
        self.dispatch()
        self.assertEqual(self.db.count("hookonce_forwards", "state = 'processed'"), 3)

    @hook.slow
    def test_result_that_waits_for_a_lock(self):
        self.begin(lambda request: (500, confirm(request)[1], b""), "concurrency = 16")
        session = postgres.Connection(self.db.url)
        session.run("BEGIN; INSERT INTO webhook_reviews (provider, endpoint, event_id, reason)"
                    " SELECT 'outbox', 'app', idempotency_key, 'applied_with_error' FROM outbox WHERE id = 2")
        dispatcher = subprocess.Popen([hook.OPERATOR, "dispatch", "--config", self.conf], env=hook.environment(),
                                      stderr=subprocess.PIPE, text=True)
        self.addCleanup(dispatcher.communicate)
        self.addCleanup(dispatcher.terminate)
        self.assertTrue(any("cannot be recorded yet" in line for line in dispatcher.stderr))
        self.deliver(event("evt_5"))
        hook.wait_for(lambda: self.db.count("hookonce_queue") == 1, hook.PATIENCE)
        session.run("ROLLBACK")
        hook.wait_for(lambda: self.db.count("hookonce_queue") == 0, hook.PATIENCE)
        self.assertEqual(len(self.app.requests), 5)

    def test_lease_that_ends_while_its_result_waits_for_a_lock(self):
        """CREATE INDEX takes this lock. The forward to the other sink shows that a claim has followed the end of the lease."""
        self.write_conf(STRIPE, "forward = app", "forward = other", self.sink("app"), self.sink("other", "delay = 1h"))
        self.deliver(event("evt_1"))
        session = postgres.Connection(self.db.url)

        def lock_and_succeed(request):
            if len(self.app.requests) == 1:
                session.run("BEGIN; LOCK outbox IN SHARE MODE")
            return 200
        self.app.answer = lock_and_succeed
        dispatcher = subprocess.Popen([hook.OPERATOR, "dispatch", "--config", self.conf], env=hook.environment(),
                                      stderr=subprocess.PIPE, text=True)
        self.addCleanup(dispatcher.communicate)
        self.addCleanup(dispatcher.terminate)
        self.assertTrue(any("cannot be recorded yet" in line for line in dispatcher.stderr))
        self.db.sql("UPDATE hookonce_queue SET available_at = now()")
        hook.wait_for(lambda: any(request.path == "/other" for request in self.app.requests), hook.PATIENCE)
        session.run("ROLLBACK")
        hook.wait_for(lambda: self.db.count("hookonce_queue") == 0, hook.PATIENCE)
        self.assertEqual([request.path for request in self.app.requests], ["/app", "/other"])

    @hook.slow
    def test_late_marks_beside_failures(self):
        self.forward()
        self.hold_retries()
        self.app.answer = lambda request: 500
        for n in range(6):
            self.deliver(event("evt_%d" % n))
        self.dispatch()
        session = postgres.Connection(self.db.url)
        for sql in "BEGIN", "SELECT hookonce_once('app', 'evt_' || n) FROM generate_series(1, 5, 2) AS n", "COMMIT":
            session.run(sql)
        self.db.sql("UPDATE hookonce_queue SET available_at = now()")
        self.assertCountEqual(self.sent(), ["evt_0", "evt_2", "evt_4"])
        self.assertEqual(self.db.count("webhook_reviews", "reason = 'applied_with_error'"), 3)
        self.assertEqual(self.db.count("hookonce_attempts"), 9)


def confirm(request):
    return 200, {"Hookonce-Applied": request.headers["Hookonce-Key"]}, b""
