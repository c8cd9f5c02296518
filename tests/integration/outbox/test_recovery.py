"""The retry rule: every message keeps its backoff, until a sign of recovery brings it forward. Each drain stands for a cron job."""
import json
import threading

import hook
from dispatch_case import Dispatch, put
from simulated_time import HOUR, MINUTE, age


def number(request):
    return int(json.loads(request.body)["aggregate_id"])


def responding(answer):
    return answer if callable(answer) else lambda request: answer


class Recovery(Dispatch):
    def begin(self, messages, answer, probe_answer=405, concurrency=1):
        self.db.empty("outbox", "hookonce_sinks")
        self.app = self.receiver()
        self.respond(answer, probe_answer)
        self.configure(crm=self.http(self.app, "concurrency = %d" % concurrency, "idempotency_window = 30d",
                                     "header = X-Token: t0ken", "header = Host: crm.example"))
        self.add(*range(messages))

    def add(self, *numbers):
        for n in numbers:
            put(self.db, str(n), "A")

    def respond(self, answer, probe_answer=405):
        self.app.answer, self.app.probe_answer = responding(answer), responding(probe_answer)

    def cron(self, after=MINUTE, *args):
        """Returns the messages that one drain sends."""
        before = len(self.app.requests)
        age(self.db, after)
        self.log = self.drain(*args)[1]
        return [number(request) for request in self.app.requests[before:]]

    def fail_for_hours(self, attempts=12):
        """With the default, each message then has a backoff of at least half an hour."""
        self.cron()
        self.db.sql("UPDATE hookonce_queue SET attempts = %d" % attempts)
        self.cron(HOUR)

    def test_backlog_follows_the_probe(self):
        self.begin(4, 502, 502)
        self.fail_for_hours()
        self.assertEqual(self.cron(), [])
        self.respond(200)
        self.assertEqual(self.cron(), [0, 1, 2, 3])
        self.assertIn("crm may have recovered: 4 retries are due now", self.log)
        for probe in self.app.probes:
            self.assertEqual((probe.path, probe.body, sorted(probe.headers)), ("/hookonce-probe", b"", ["Accept", "Host", "User-Agent"]))
            self.assertEqual(probe.headers["Host"], "crm.example")

    def test_success_is_a_sign(self):
        self.begin(2, 500)
        self.fail_for_hours()
        self.respond(200)
        self.add(2)
        self.assertEqual(self.cron(0), [2, 0, 1])

    @hook.slow
    def test_every_outage_that_a_probe_can_see(self):
        for answer in 500, 404, 503, 504, lambda request: request.hang_up():
            self.begin(3, answer, answer)
            self.fail_for_hours()
            self.assertEqual(self.cron(), [], answer)
            self.respond(200)
            self.assertEqual(self.cron(), [0, 1, 2], answer)

    @hook.slow
    def test_repair_inside_the_route_is_not_seen(self):
        self.begin(3, 500)
        self.fail_for_hours()
        self.respond(200)
        self.assertEqual(self.cron() + self.cron(), [])
        causes = self.hookonce("causes", "--json", code=None).stdout
        command, = (finding["command"] for finding in json.loads(causes) if finding["code"] == "messages_retrying")
        self.hookonce(*command.split(), "--yes")
        self.assertEqual(self.cron(0), [0, 1, 2])

    @hook.slow
    def test_first_probe_follows_the_first_long_backoff(self):
        """It is no sign, even if the events get no response. It also replaces the status from before this outage."""
        self.begin(1, 502, concurrency=2)
        self.assertEqual((set(self.cron() + self.cron()), self.app.probes), ({0}, []))
        self.db.set_deliveries("attempts = 12")
        self.assertEqual((self.cron(HOUR), len(self.app.probes)), ([0], 1))
        self.respond(500, 500)
        self.assertEqual(self.cron(HOUR), [0])
        self.respond(200)
        self.assertEqual(self.cron(), [0])

    @hook.slow
    def test_status_of_an_earlier_outage_is_forgotten(self):
        """Otherwise the page that begins this outage would count as a change."""
        self.begin(1, 502, 502)
        self.fail_for_hours()
        self.respond(200)
        self.assertEqual(self.cron() + self.cron(), [0])
        self.respond(403, 403)
        self.add(1)
        self.fail_for_hours()
        self.assertEqual((self.cron(), self.db.count("hookonce_queue", "early_retries = 0")), ([], 1))

    @hook.slow
    def test_another_error_is_no_sign(self):
        self.begin(1, 502, 502)
        self.fail_for_hours()
        for answer in 500, lambda request: request.hang_up(), 503:
            self.respond(500, answer)
            self.assertEqual(self.cron(), [], answer)

    @hook.slow
    def test_bad_message_has_five_early_retries(self):
        for concurrency in 1, 2:
            self.assertFiveEarlyRetries(concurrency)

    def assertFiveEarlyRetries(self, concurrency):
        """They count as attempts, and leave the backoff at 2^9 seconds. An operator's retry gives it five more."""
        self.begin(1, lambda request: 500 if number(request) == 0 else 200, concurrency=concurrency)
        self.fail_for_hours(8)
        runs = []
        for n in range(1, 8):
            self.add(n)
            runs.append(self.cron(0).count(0))
        self.assertEqual(runs, [1, 1, 1, 1, 1, 0, 0])
        self.assertEqual(self.db.sql("SELECT attempts, available_at <= now() + interval '512 s' FROM hookonce_queue"), [("14", "t")])
        self.hookonce("outbox", "retry", "--yes")
        self.fail_for_hours()
        self.add(8)
        self.assertEqual(self.cron(0), [8, 0])

    @hook.slow
    def test_message_that_is_due_soon_spends_nothing(self):
        self.begin(1, lambda request: 500 if number(request) == 0 else 200, concurrency=2)
        self.fail_for_hours()
        self.db.sql("UPDATE hookonce_queue SET available_at = now() + interval '1 minute'")
        self.add(1)
        self.cron(0)
        self.assertEqual(self.db.count("hookonce_queue", "early_retries = 0"), 1)

    @hook.slow
    def test_failures_postpone_nothing(self):
        self.begin(20, 502, 502)
        self.fail_for_hours()
        self.add(20)
        self.assertEqual(set(self.cron(0)), {20})
        self.assertIn(20, self.cron())

    @hook.slow
    def test_sign_reaches_a_large_backlog(self):
        self.begin(1, 502, 502)
        self.fail_for_hours()
        self.db.sql("INSERT INTO hookonce_queue (message_id, sink, order_key, available_at, attempts, outage, state)"
                    " SELECT -n, sink, n, available_at, attempts, outage, 'blocked' FROM hookonce_queue, generate_series(1, 2500) AS n")
        self.respond(200)
        self.cron()
        self.assertEqual(self.db.count("hookonce_queue", "available_at <= now()"), 2500)

    @hook.slow
    def test_one_probe_a_minute_and_only_while_retries_wait(self):
        self.begin(2, 502, 502, concurrency=2)
        self.fail_for_hours()
        self.app.probes.clear()
        self.cron(MINUTE, "--jobs", "3")
        self.assertEqual(len(self.app.probes), 1)
        self.app.probes.clear()
        self.cron(HOUR, "--max-attempts", "14")
        self.cron()
        self.assertEqual((self.db.count("hookonce_messages", "state = 'resting'"), self.app.probes), (2, []))

    @hook.slow
    def test_running_dispatcher(self):
        self.begin(3, 502, 502)
        self.fail_for_hours()
        self.respond(200)
        age(self.db, MINUTE)
        self.start()
        hook.wait_for(lambda: self.published() == 3, hook.PATIENCE)

    @hook.slow
    def test_hung_probe_holds_up_nothing(self):
        gate = threading.Event()
        self.addCleanup(gate.set)
        self.begin(1, 502, 502)
        self.fail_for_hours()
        self.respond(200, lambda request: gate.wait(hook.PATIENCE) and 405)
        age(self.db, MINUTE)
        self.add(1)
        self.start()
        hook.wait_for(lambda: self.published() == 2, hook.PATIENCE)

    @hook.slow
    def test_retry_after_is_respected(self):
        self.begin(3, 502, 502)
        self.fail_for_hours()
        self.respond((429, {"Retry-After": "600"}, b""))
        self.assertEqual(self.cron(), [0])
        self.respond(200, 200)
        self.assertEqual(self.cron() + self.cron(), [])
        self.assertCountEqual(self.cron(10 * MINUTE), [0, 1, 2])

    @hook.slow
    def test_command_gets_no_probe(self):
        self.configure(run=["type = exec", "command = cd %s; echo $HOOKONCE_ID >> seen; test -e works" % self.dir])
        self.app = self.receiver()
        self.add(0)
        self.fail_for_hours()
        open(self.dir + "/works", "w").close()
        self.cron()
        self.assertEqual(self.published(), 0)
        self.add(1)
        self.cron(0)
        self.assertEqual(self.published(), 2)
