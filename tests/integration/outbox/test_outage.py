"""A receiver that is down gets only probes, and its backlog as soon as it is back. Each drain stands for a cron job."""
import collections
import json
import subprocess

import hook
from dispatch_case import Dispatch, put
from simulated_time import HOUR, MINUTE, age


def number(request):
    return int(json.loads(request.body)["aggregate_id"])


class Outage(Dispatch):
    def begin(self, messages, answer):
        self.app = self.receiver()
        self.respond(answer)
        self.configure(crm=self.http(self.app, "concurrency = 1", "idempotency_window = 30d"))
        self.add(*range(messages))

    def add(self, *numbers):
        for n in numbers:
            put(self.db, str(n), "A")

    def respond(self, answer):
        self.app.answer = lambda request: answer(request) if callable(answer) else answer

    def cron(self, after=MINUTE, *args):
        """Returns the messages that one drain sends."""
        before = len(self.app.requests)
        age(self.db, after)
        self.log = self.drain(*args)[1]
        return [number(request) for request in self.app.requests[before:]]

    def fail_for_hours(self):
        """Leaves each message with a backoff of many minutes."""
        self.cron()
        self.db.sql("UPDATE hookonce_queue SET attempts = 12")
        self.cron(HOUR)
        self.cron(HOUR)

    def attempts(self):
        return [int(row[0]) for row in self.db.sql("SELECT attempts FROM hookonce_queue ORDER BY message_id")]

    def test_backlog_follows_without_a_new_event(self):
        self.begin(6, 502)
        self.fail_for_hours()
        probes = self.cron()
        self.assertEqual((len(probes), probes[0]), (2, 0))
        self.respond(200)
        self.assertEqual(self.cron(), [0, 1, 2, 3, 4, 5])
        self.assertEqual((self.published(), self.db.count("hookonce_sinks", "failing_since IS NOT NULL")), (6, 0))

    @hook.slow
    def test_every_kind_of_outage(self):
        for answer in 500, 404, 503, 504, lambda request: request.hang_up():
            self.db.sql("DELETE FROM outbox")
            self.begin(4, answer)
            self.fail_for_hours()
            self.assertEqual(len(self.cron()), 2, answer)
            self.respond(200)
            self.assertEqual(self.cron(), [0, 1, 2, 3], answer)

    @hook.slow
    def test_new_message_ends_it_too(self):
        self.begin(3, 502)
        self.cron()
        self.cron()
        self.assertIn("sink crm seems to be down", self.log)
        self.add(3)
        self.assertEqual(self.cron(0), [3])
        self.respond(200)
        self.add(4)
        self.assertEqual(self.cron(0), [4, 0, 1, 2, 3])
        self.assertIn("sink crm responds again", self.log)

    @hook.slow
    def test_running_dispatcher(self):
        self.begin(3, 502)
        self.fail_for_hours()
        self.respond(200)
        self.start()
        age(self.db, 40)
        hook.wait_for(lambda: self.published() == 3, hook.PATIENCE)

    @hook.slow
    def test_bad_messages_do_not_hold_up_the_backlog(self):
        for bad, code in ({0}, 504), ({0, 1, 2, 3}, 500):
            self.db.sql("DELETE FROM outbox")
            self.begin(6, 502)
            self.fail_for_hours()
            self.respond(lambda request: code if number(request) in bad else 200)
            self.cron()
            self.assertEqual(self.published(), 6 - len(bad), code)

    @hook.slow
    def test_bad_message_keeps_its_backoff(self):
        """One error from the application is no outage. A timeout may be one, but only three times."""
        for code, most in (500, 0), (504, 6):
            self.db.sql("DELETE FROM outbox")
            self.begin(1, lambda request: code if number(request) == 0 else 200)
            self.fail_for_hours()
            sent = []
            for n in range(1, 8):
                self.add(n)
                sent.append(self.cron().count(0))
            self.assertLessEqual(sum(sent), most, (code, sent))
            self.assertEqual(sent[-3:], [0, 0, 0], code)

    @hook.slow
    def test_probes_take_turns_and_use_no_attempts(self):
        self.begin(4, 502)
        self.fail_for_hours()
        before = self.attempts()
        probes = collections.Counter(n for _ in range(6) for n in self.cron())
        self.assertEqual((probes, self.attempts()), ({0: 6, 1: 2, 2: 2, 3: 2}, before))

    @hook.slow
    def test_attempts_still_run_out(self):
        self.begin(5, 502)
        self.fail_for_hours()
        before = self.attempts()
        self.assertEqual((len(self.cron(HOUR)), self.attempts()), (2, [n + 1 for n in before]))
        for _ in range(20 - min(self.attempts())):
            self.cron(HOUR, "--max-attempts", "20")
        self.assertEqual((self.db.count("hookonce_messages", "state = 'resting'"), self.attempts()), (5, [20] * 5))

    @hook.slow
    def test_probes_that_run_the_application_are_bounded(self):
        self.begin(1, 504)
        self.fail_for_hours()
        self.db.sql("UPDATE hookonce_queue SET probes = 99")
        self.assertEqual((self.cron(), self.cron()), ([0], []))

    @hook.slow
    def test_skipped_probe_is_replaced(self):
        self.begin(3, 502)
        self.fail_for_hours()
        self.outbox("skip", "webhook:evt_0:A", "--yes")
        self.respond(200)
        self.assertEqual(self.cron() + self.cron(), [1, 2])

    @hook.slow
    def test_operator_retry_tries_every_message(self):
        self.begin(4, 502)
        self.fail_for_hours()
        self.outbox("retry", "--yes")
        self.assertEqual(self.cron(0), [0, 1, 2, 3])

    @hook.slow
    def test_retry_after_is_respected(self):
        self.begin(3, 502)
        self.fail_for_hours()
        self.respond((503, {"Retry-After": "600"}, b""))
        self.assertEqual((self.cron(), self.cron(), self.cron()), ([0], [], []))
        self.respond(200)
        self.assertCountEqual(self.cron(10 * MINUTE), [0, 1, 2])

    def outbox(self, *args):
        subprocess.run([hook.OPERATOR, "outbox", *args], env=self.env, check=True, capture_output=True, timeout=hook.PATIENCE)
