"""hookonce export --follow writes each new event once. test_tail.py covers the polling that it shares with tail."""
import itertools
import json
import select
import subprocess

import hook
import postgres
from export_case import insert, pooled_url

HOUR_AGO = "now() - interval '1 hour'"
markers = itertools.count()


class Follow(hook.Case):
    def start(self, *args, url=None):
        self.export = subprocess.Popen([hook.OPERATOR, "export", "--follow", "--database", url or self.db.url, *args], env=hook.environment(),
                                       stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0)
        self.addCleanup(self.export.__exit__, None, None, None)
        self.addCleanup(self.export.kill)
        self.assertIn("waiting for events", self.line(self.export.stderr))

    def line(self, stream=None):
        stream = stream or self.export.stdout
        hook.wait_for(lambda: select.select([stream], [], [], 0)[0], hook.PATIENCE, "a line")
        return stream.readline().decode() or self.fail(self.export.stderr.read())

    def written(self, **columns):
        """The ids of everything up to a new event, which is inserted now."""
        marker = "marker_%d" % next(markers)
        self.db.sql(insert(event_id="'%s'" % marker, **columns))
        return list(iter(lambda: json.loads(self.line())["event_id"], marker))

    def session(self):
        session = postgres.Session(self.db.url)
        self.addCleanup(session.close)
        return session

    @hook.slow
    def test_each_new_event_once_in_any_order_of_commits(self):
        self.db.sql(insert(event_id="'old'", received_at=HOUR_AGO, processed_at="NULL") + ";" + insert(event_id="'recent'"))
        slow = self.session()
        slow.run("BEGIN; " + insert(event_id="'late'"))
        self.start("--payloads", url=pooled_url(self))
        self.db.sql(insert(2, processed_at="NULL") + ";" + insert(1, endpoint="'other'", payload="""'{"a": 1}'"""))
        self.assertEqual([(e["endpoint"], e["event_id"], e["payload"]) for e in (json.loads(self.line()) for _ in range(3))],
                         [("other", "evt_1", {"a": 1}), ("shop", "evt_1", {}), ("shop", "evt_2", {})])
        self.db.sql("UPDATE webhook_inbox SET processed_at = now(), deliveries = 2")
        self.assertEqual(self.written(), [])
        slow.run("COMMIT")
        self.assertEqual(self.written(), ["late"])
        self.assertEqual(self.db.sql("SELECT note FROM hookonce_actions WHERE command LIKE 'export%'"), [("payloads exported",)])

    @hook.slow
    def test_an_event_is_written_when_it_first_matches(self):
        dead = {"processed_at": "NULL", "available_at": "'infinity'", "last_error": "'boom'", "payload": """'{"customer": "cus_1"}'"""}
        self.start("--state", "dead-lettered", "--search", "cus_1")
        self.db.sql(insert(2, processed_at="NULL", payload="jsonb_build_object('customer', 'cus_' || n)"))
        self.assertEqual(self.written(**dead), [])
        for expected in ["evt_1"], []:
            self.db.sql("UPDATE webhook_inbox SET available_at = 'infinity', attempts = attempts + 1, last_error = 'boom'")
            self.assertEqual(self.written(**dead), expected)

    @hook.slow
    def test_since_joins_stored_and_new_events(self):
        """The event 'between' is committed after the first poll, and before the stored events are read."""
        self.db.sql(insert(3, received_at="now() - interval '3 hours' + n * interval '1 hour'", processed_at="NULL"))
        self.start("--since", "90m")
        self.db.sql(insert(event_id="'between'"))
        self.assertEqual(self.written(), ["evt_2", "evt_3", "between"])
        self.db.sql("UPDATE webhook_inbox SET processed_at = now()")
        self.assertEqual(self.written(), [])

    @hook.slow
    def test_lost_connection_among_the_stored_events(self):
        """The export waits for its reader after the first period, and then for a lock."""
        self.db.sql(insert(600, received_at=HOUR_AGO + " + n * interval '30 ms'", payload="to_jsonb(repeat('x', 4000))"))
        self.start("--since", "2h", "--payloads")
        first = json.loads(self.line())["event_id"]
        lock = self.session()
        lock.run("BEGIN; LOCK webhook_inbox")
        ids = [first] + [json.loads(self.line())["event_id"] for _ in range(50)]
        for _ in range(3):
            [backend] = hook.wait_for(lambda: self.db.sql("SELECT pid FROM pg_locks WHERE NOT granted"))
            self.db.sql("SELECT pg_terminate_backend(%s, 60000)" % backend)
        lock.run("COMMIT")
        self.assertEqual(ids + self.written(), ["evt_%d" % n for n in range(1, 601)])

    @hook.slow
    def test_database_restart(self):
        self.start()
        self.db.sql(insert(processed_at="NULL"))
        self.assertEqual(self.written(), ["evt_1"])
        hook.cluster("stop")
        try:
            self.assertIn("database unavailable", self.line(self.export.stderr))
        finally:
            hook.cluster("start")
        self.db.sql(insert(event_id="'after'"))
        self.assertEqual(self.written(), ["after"])

    @hook.slow
    def test_an_idle_export_ends_with_its_reader(self):
        self.start()
        self.export.stdout.close()
        self.assertEqual((self.export.wait(hook.PATIENCE), self.export.stderr.read()), (0, b""))

    def test_until_csv_and_output(self):
        self.db.sql(insert(2, received_at=HOUR_AGO))
        period = "export", "--database", self.db.url, "--format", "csv", "--since", "2h", "--until", "1m"
        plain, followed, refused = (subprocess.run([hook.OPERATOR, *period, *more], env=hook.environment(), capture_output=True, text=True)
                                    for more in ([], ["--follow"], ["--follow", "-o", hook.NOWHERE]))
        self.assertEqual((followed.returncode, followed.stdout, plain.stdout.count("evt_")), (0, plain.stdout, 2))
        self.assertEqual((refused.returncode, "--follow writes to standard output" in refused.stderr), (2, True))
