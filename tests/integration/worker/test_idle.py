"""idle_poll: idle processes leave the database alone, wake for known work, and still count as running."""
import json
import subprocess

import dispatch_case
import hook
from worker_case import add_receipts, processed

OURS = "datname = current_database() AND application_name ~ '^hookonce'"


class Idle(dispatch_case.Dispatch):
    def status(self):
        return json.loads(subprocess.run([hook.OPERATOR, "status", "--json"], env=self.env, capture_output=True, check=True).stdout)

    def wait_until_asleep(self, table, rows):
        hook.wait_for(lambda: self.db.count(table) == rows and self.db.count("pg_stat_activity", OURS) == 0, hook.PATIENCE)

    @hook.slow
    def test_disconnects_and_finds_new_work(self):
        self.configure("idle_poll = 1h", out=["type = stdout"])
        worker = self.start("--jobs", "2", command="worker")
        self.start()
        self.wait_until_asleep("webhook_workers", 3)
        self.assertEqual(self.status()["workers"], 2)
        add_receipts(self.db, 1, "a.b")
        dispatch_case.put(self.db, "a", "T")
        hook.wait_for(lambda: processed(self.db) == self.published() == 1, hook.PATIENCE)
        worker.terminate()
        self.assertEqual(worker.wait(hook.PATIENCE), 0)

    @hook.slow
    def test_no_sleep_lasts_beyond_a_retry(self):
        """The heartbeat before a sleep lasts 30 seconds longer than the sleep, which would take 8 or more."""
        self.configure(out=["type = stdout"])
        self.db.sql("CREATE TABLE beats (LIKE webhook_workers); CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS"
                    " $$ BEGIN INSERT INTO beats SELECT NEW.*; RETURN NULL; END $$;"
                    "CREATE TRIGGER note AFTER UPDATE ON webhook_workers FOR EACH ROW EXECUTE FUNCTION note()")
        add_receipts(self.db, 1, "a.b")
        dispatch_case.put(self.db, "a", "T")
        due = self.db.one("SELECT now() + interval '4 s'")
        for table in "webhook_inbox", "outbox":
            self.db.sql("UPDATE %s SET attempts = 1, available_at = '%s'" % (table, due))
        self.start("--idle-poll", "1h", command="worker")
        self.start("--idle-poll", "1h")
        hook.wait_for(lambda: processed(self.db) == self.published() == 1, hook.PATIENCE)
        self.assertEqual(self.db.count("beats", "seen_at < '%s' AND alive_until > seen_at + interval '34 s'" % due), 0)

    @hook.slow
    def test_responder(self):
        self.configure("idle_poll = 24h")
        responder = hook.Responder(self.env)
        self.addCleanup(responder.stop)
        self.wait_until_asleep("webhook_responders", 1)
        self.assertEqual(self.db.count("webhook_responders", "extract(epoch FROM seen_at + interval '150 s')::bigint % 86400 < 300"), 1)
        self.assertEqual(self.status()["findings"], [])
        body = hook.paid("evt_1")
        self.assertAnswer(responder.request(hook.signed(body), body), 200)

    def test_no_sleep_lasts_beyond_the_interval(self):
        """The heartbeat before a sleep lasts 30 seconds longer than the sleep, which would otherwise take 8 or more."""
        self.configure("idle_poll = 3s")
        self.start(command="worker")
        self.wait_until_asleep("webhook_workers", 1)
        self.assertEqual(self.db.count("webhook_workers", "alive_until > seen_at + interval '34 s'"), 0)
        add_receipts(self.db, 1, "a.b")
        hook.wait_for(lambda: processed(self.db) == 1, hook.PATIENCE)

    def test_a_very_short_interval_keeps_the_session(self):
        """A process would first sleep after two seconds."""
        self.configure("idle_poll = 10ms")
        self.start(command="worker")
        hook.wait_for(lambda: self.db.count("pg_stat_activity", OURS + " AND query_start > backend_start + interval '3 s'"), 30)

    def test_stops_while_the_database_is_unavailable(self):
        self.configure("idle_poll = 1h")
        worker = self.start(command="worker")
        self.wait_until_asleep("webhook_workers", 1)
        hook.server_session(self.db.server).run("ALTER DATABASE %s ALLOW_CONNECTIONS false" % self.db.name)
        worker.terminate()
        self.assertEqual(worker.wait(hook.PATIENCE), 0)

    def test_interval_is_limited(self):
        self.configure()
        worker = self.start("--idle-poll", "2d", command="worker")
        self.assertIn("at most", worker.communicate(timeout=hook.PATIENCE)[1])
