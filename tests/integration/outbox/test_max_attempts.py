"""A sink's max_attempts decides when its deliveries are dead-lettered, and a dead letter keeps its error."""
import json

import hook
from forward_case import STRIPE, Forward, event


class MaxAttempts(Forward):
    def setUp(self):
        super().setUp()
        self.app.answer = lambda request: (500, {}, b"the build failed")

    def queue(self):
        return self.db.sql("SELECT sink, state, attempts FROM hookonce_queue ORDER BY sink")

    def fail_until_dead(self, *command):
        for _ in range(6):
            self.db.sql("UPDATE hookonce_queue SET available_at = now() WHERE state = 'retrying'")
            self.cli(*command)

    def test_key_wins_over_the_option_in_both_directions(self):
        self.write_conf(STRIPE + "forward = few\nforward = many\nforward = usual\n" + self.sink("few", "max_attempts = 1")
                        + self.sink("many", "max_attempts = 4") + self.sink("usual"))
        self.deliver(event("evt_1"))
        self.fail_until_dead("dispatch", "--drain", "--max-attempts", "2")
        self.assertEqual(self.queue(), [("few", "dead", "1"), ("many", "dead", "4"), ("usual", "dead", "2")])
        self.assertEqual(len(self.app.requests), 7)
        self.assertEqual(self.db.count("webhook_reviews", "reason = 'message_undelivered'"), 3)

    def test_one_attempt_is_one_request(self):
        """libcurl repeats a request if a reused connection closes."""
        self.app.answer = lambda request: request.hang_up() if b"crash" in request.body else 200
        for n, (key, option) in enumerate((("max_attempts = 1", ()), ("", ("--max-attempts", "1")))):
            with self.subTest(key or option):
                self.write_conf(STRIPE + "forward = app", self.sink("app", key, "concurrency = 1"))
                self.deliver(event("evt_%d" % n))
                self.deliver(event("evt_crash_%d" % n))
                self.assertEqual(self.sent(*option), ["evt_%d" % n, "evt_crash_%d" % n])
                self.assertEqual(self.queue(), [("app", "dead", "1")] * (n + 1))

    def test_under_cron_and_in_the_endpoints_section(self):
        self.write_conf(STRIPE + "forward = %s/app\nmax_attempts = 2\n" % self.app.url)
        self.assertIn("max_attempts = 2\n", self.cli("config"))
        self.deliver(event("evt_1"))
        self.fail_until_dead("worker", "--drain")
        self.assertEqual((self.queue(), len(self.app.requests)), ([("billing", "dead", "2")], 2))

    def test_in_the_responders_drain(self):
        self.forward("max_attempts = 1", "timeout = 1s", top="drain = 5s")
        self.deliver(event("evt_1"))
        hook.wait_for(lambda: self.queue() == [("app", "dead", "1")])

    def test_message_of_a_handler(self):
        self.write_conf(STRIPE + self.sink("crm", "secret = whsec_" + "A" * 32, "max_attempts = 3"))
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload) VALUES ('A', 'a', 'made', '{}')")
        self.fail_until_dead("dispatch", "--drain")
        self.assertEqual(self.queue(), [("crm", "dead", "3")])

    def test_beyond_the_default(self):
        self.forward("max_attempts = 102")
        self.deliver(event("evt_1"))
        self.dispatch()
        self.db.sql("UPDATE hookonce_queue SET attempts = 100")
        self.fail_until_dead("worker", "--drain")
        self.assertEqual((self.queue(), len(self.app.requests)), ([("app", "dead", "102")], 3))

    def test_lowered_limit_sends_nothing_and_keeps_the_error(self):
        self.forward()
        self.deliver(event("evt_1"))
        self.dispatch()
        self.forward("max_attempts = 1")
        self.fail_until_dead("dispatch", "--drain")
        self.assertEqual((self.queue(), len(self.app.requests)), ([("app", "dead", "1")], 1))
        self.assertIn("the build failed", self.cli("causes"))

    def test_dispatcher_without_the_sink_leaves_it_alone(self):
        self.forward("max_attempts = 5")
        self.deliver(event("evt_1"))
        self.dispatch()
        self.write_conf(STRIPE + "forward = other\n" + self.sink("other"))
        self.fail_until_dead("dispatch", "--drain", "--max-attempts", "1")
        self.assertEqual(self.queue(), [("app", "retrying", "1")])

    def test_bad_values(self):
        for value in "0", "1001", "-1", "3d", "off":
            self.forward("max_attempts = " + value)
            run = self.hookonce("config", code=None)
            self.assertNotEqual(run.returncode, 0)
            self.assertIn("max_attempts must be a number from 1 to 1000", run.stderr)

    def test_idempotency_window_keeps_the_last_error(self):
        self.forward("idempotency_window = 1m")
        self.deliver(event("evt_1"))
        self.dispatch()
        self.db.sql("UPDATE hookonce_queue SET available_at = now(), first_sent_at = now() - interval '2 min'")
        self.assertEqual(self.dispatch(), [])
        forward, = json.loads(self.cli("show", "--json", "evt_1"))[0]["forwards"]
        self.assertEqual(forward["state"], "resting")
        self.assertRegex(forward["last_error"], r"the build failed; first sent \d+m( \d+s)? ago, outside idempotency_window")
        self.assertIn("the build failed", self.cli("causes"))
