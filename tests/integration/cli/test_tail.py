"""hookonce tail reports every event once, and each change of its state."""
import datetime
import itertools
import json
import select
import signal
import subprocess

import hook
import postgres
from export_case import insert, pooled_url, standby_url

HOUR_AGO = "now() - interval '1 hour'"
QUEUED = {"processed_at": "NULL", "received_at": HOUR_AGO}
markers = itertools.count()


class Tail(hook.Case):
    def start(self, *args, url=None):
        self.tail = subprocess.Popen([hook.OPERATOR, "tail", "--database", url or self.db.url, *args], env=hook.environment(),
                                     stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0)
        self.addCleanup(self.tail.__exit__, None, None, None)
        self.addCleanup(self.tail.kill)
        self.assertIn("waiting for events", self.line(self.tail.stderr))

    def line(self, stream=None):
        stream = stream or self.tail.stdout
        hook.wait_for(lambda: select.select([stream], [], [], 0)[0], 20, "a line")
        return stream.readline().decode() or self.fail(self.tail.stderr.read())

    def printed(self, **columns):
        """Everything up to a new event, which is inserted now."""
        marker = "marker_%d" % next(markers)
        self.db.sql(insert(event_id="'%s'" % marker, **columns))
        events = iter(lambda: json.loads(self.line()), None)
        return [(e["event_id"], e["state"]) for e in itertools.takewhile(lambda e: e["event_id"] != marker, events)]

    def commit_late(self, seconds=0, received_at="now()"):
        slow = postgres.Session(self.db.url)
        self.addCleanup(slow.close)
        slow.run("BEGIN; SAVEPOINT s; " + insert(event_id="'late'", received_at=received_at))
        self.assertEqual(self.printed(), [])
        while slow.run("SELECT 1 WHERE clock_timestamp() < now() + interval '%d s'" % seconds):
            self.assertEqual(self.printed(), [])
        slow.run("COMMIT")
        self.assertEqual(self.printed(), [("late", "processed")])

    @hook.slow
    def test_new_events_and_outcomes(self):
        self.db.sql(";".join([insert(2, **QUEUED), insert(event_id="'old'", received_at=HOUR_AGO), insert(event_id="'recent'")]))
        self.start("--json", url=pooled_url(self))
        for _ in range(2):
            self.assertAnswer(self.cgi(hook.paid("evt_new")), 200)
        self.assertEqual(self.printed(), [("evt_new", "processed")])
        self.db.sql("UPDATE webhook_inbox SET attempts = 1, last_error = 'x' WHERE event_id = 'evt_1'")
        self.assertEqual(self.printed(), [("evt_1", "failing")])
        self.db.sql("UPDATE webhook_inbox SET processed_at = now() WHERE processed_at IS NULL")
        self.assertEqual(self.printed(), [("evt_1", "processed"), ("evt_2", "processed")])
        self.commit_late()
        self.tail.stdout.close()
        self.assertEqual((self.tail.wait(hook.PATIENCE), self.tail.stderr.read()), (0, b""))

    @hook.slow
    def test_filters_apply_to_the_new_state(self):
        self.db.sql(insert(4, event_type="CASE n WHEN 2 THEN 'other' ELSE 'a.b' END", endpoint="CASE n WHEN 3 THEN 'x' ELSE 'shop' END", **QUEUED))
        self.start("--json", "--endpoint", "shop", "--type", "a.*", "--state", "resting", "--cause", "boom")
        self.db.sql("UPDATE webhook_inbox SET available_at = 'infinity', last_error = CASE event_id WHEN 'evt_4' THEN 'x' ELSE 'boom' END")
        self.assertEqual(self.printed(processed_at="NULL", available_at="'infinity'", last_error="'boom'"), [("evt_1", "resting")])

    @hook.slow
    def test_outcome_of_a_forward(self):
        self.db.sql(insert(received_at=HOUR_AGO, outcome="'ignored'", raw_body="'x'"))
        self.db.sql("""SELECT hookonce_forward('stripe', 'shop', '{evt_1}', '[{"sink": "app"}]')""")
        self.start("--json", "--since", "2h")
        self.db.sql("UPDATE outbox SET published_at = now(), delivered_to = '{app}'")
        self.assertEqual(self.printed(), [("evt_1", "waiting"), ("evt_1", "processed")])

    @hook.slow
    def test_rejections_duplicates_and_the_time_of_an_attempt(self):
        count = "INSERT INTO webhook_answers (hour, endpoint, process, status, reason, answers, last_at) VALUES (now(), '%s', 'p', %d, '%s', %d, now())"
        self.db.sql(insert(**QUEUED) + ";" + count % ("shop", 400, "before_the_start", 1))
        began = datetime.datetime.now().replace(microsecond=0)
        self.start()
        self.db.sql("UPDATE webhook_inbox SET attempts = 2, last_error = 'boom'")
        self.assertGreaterEqual(datetime.datetime.fromisoformat(self.line()[:19]), began)
        self.assertAnswer(self.cgi(hook.paid("evt_new")), 200)
        self.assertEqual(self.line().split()[2:], ["processed", "billing", "invoice.paid", "evt_new"])
        self.assertAnswer(self.cgi(hook.paid("evt_new")), 200)
        self.assertEqual(self.line().split()[2:], ["duplicate", "billing", "invoice.paid", "evt_new"])
        self.assertAnswer(hook.cgi(hook.environment(self.db), hook.signed(hook.paid("evt_2"), "whsec_wrong"), hook.paid("evt_2")), 400)
        self.assertEqual(self.line().split()[2:], ["rejected", "billing", "400", "signature_mismatch"])
        self.assertEqual(self.db.count("webhook_answers", "reason = 'duplicate'"), 1, "counted now, and not printed again")
        self.db.sql(count % ("billing", 200, "duplicate", 3))
        self.assertEqual(self.line().split()[2:], "duplicate billing - an earlier event 3 times".split())

    def test_text_cannot_drive_the_terminal(self):
        self.db.sql(insert(event_type=r"E'a\033[2J\nb'", attempts="2", last_error="'boom'", **QUEUED))
        for stop in (signal.SIGINT, signal.SIGTERM, None):
            self.start("--since", "2h", *([] if stop else ["--until", "1m"]))
            self.assertEqual(self.line().split()[2:], ["retrying", "shop", "a?[2J?b", "evt_1", "attempt", "2", "boom"])
            if stop:
                self.tail.send_signal(stop)
            self.assertEqual(self.tail.wait(hook.PATIENCE), 0)

    @hook.slow
    def test_database_restart(self):
        self.db.sql(insert(2, processed_at="NULL"))
        self.start("--json")
        hook.cluster("stop")
        try:
            self.assertIn("database unavailable", self.line(self.tail.stderr))
        finally:
            hook.cluster("start")
        self.db.sql("UPDATE webhook_inbox SET processed_at = now() WHERE event_id = 'evt_2'")
        self.assertEqual(self.printed(), [("evt_2", "processed")])
        self.assertIn("reconnected", self.line(self.tail.stderr))

    @hook.slow
    def test_commit_more_than_a_minute_late_on_a_standby(self):
        """A standby sees no start times: only the transaction id holds the horizon back."""
        url = standby_url(self)
        self.db.sql(insert())
        hook.wait_for(lambda: hook.psql(url, "SELECT 1 FROM webhook_inbox"))
        self.start("--json", url=url)
        self.commit_late(6, "now() - interval '59 s'")
