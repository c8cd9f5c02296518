"""Workers and dispatchers are counted per site, by their heartbeats."""

import hook
import pooler
from worker_case import WorkerCase


class Heartbeats(WorkerCase):
    def status(self, schema="public", queue="receipts"):
        return self.db.sql("SELECT running, seen_at IS NOT NULL FROM %s.webhook_worker_status WHERE queue = '%s'" % (schema, queue))[0]

    def test_two_schemas(self):
        self.configure("async", top="schema = other")
        self.hookonce("migrate", "--second")
        self.worker(wait=False)
        hook.wait_for(lambda: self.db.count("other.webhook_workers"), 60)
        self.assertEqual((self.status("other"), self.status()), (("1", "t"), ("0", "f")))

    def test_pooled_session_outlives_the_worker(self):
        pool = pooler.Pooler(self.db.one("SHOW unix_socket_directories"))
        self.addCleanup(pool.close)
        worker = self.worker("--database", pool.url(self.db.name), wait=False)
        hook.wait_for(lambda: self.db.count("webhook_workers"), 60)
        self.assertEqual(self.status(), ("1", "t"))
        worker.terminate()
        worker.wait(hook.PATIENCE)
        self.assertEqual(self.status(), ("0", "t"))

    def test_drains_share_a_row(self):
        self.configure("async", top="drain = 60s\n[sink out]\ntype = exec\ncommand = /bin/cat")
        rows = "SELECT queue, daemon, alive_until > now() FROM webhook_workers ORDER BY 1"
        for drain in (lambda: self.cgi(hook.paid("evt_1")), lambda: self.worker("--drain")):
            self.db.empty("webhook_workers")
            drain()
            drain()
            self.assertEqual(self.db.sql(rows), [("messages", "f", "f"), ("receipts", "f", "f")])

    def test_session_without_heartbeat(self):
        session = hook.postgres.Connection(self.db.url + " application_name='hookonce worker'")
        session.run("SELECT 1")
        self.assertEqual(self.status(), ("0", "f"))
