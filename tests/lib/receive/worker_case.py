"""Base class and helpers for tests that run the worker."""
import os
import signal
import subprocess

import hook


def processed(db):
    return db.count("webhook_inbox", "processed_at IS NOT NULL")


# A handler's statement that waits while a test holds the lock 1, and how many do.
HELD = "PERFORM pg_advisory_xact_lock_shared(1)"
WAITING = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND datname = current_database()"
ALONE = WAITING + " AND clock_timestamp() - query_start > interval '200 ms'"  # longer than among others


def add_receipts(db, n, event_type="invoice.paid"):
    db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload)"
           " SELECT 'stripe', 'billing', 'evt_' || n, '%s', jsonb_build_object('created', 1760090000,"
           " 'data', jsonb_build_object('object', jsonb_build_object('id', 'in_' || n, 'amount_paid', n,"
           " 'currency', 'usd', 'customer', 'cus_1'))) FROM generate_series(1, %d) AS n" % (event_type, n))


def fail_with(db, body, when="true", table="invoices", name="t"):
    """A trigger on the business tables that runs body."""
    db.sql("CREATE OR REPLACE FUNCTION %s() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN %s; RETURN NEW; END $$;"
           "DROP TRIGGER IF EXISTS %s ON %s; CREATE TRIGGER %s BEFORE INSERT ON %s FOR EACH ROW WHEN (%s) EXECUTE FUNCTION %s()"
           % (name, body, name, table, name, table, when, name))


class WorkerCase(hook.Case):
    def setUp(self):
        super().setUp()
        self.dir = "/tmp/hookonce-worker-%d" % os.getpid()
        self.conf = self.dir + ".conf"
        self.addCleanup(lambda: os.path.exists(self.conf) and os.unlink(self.conf))
        self.configure("async")
        self.workers = []
        self.addCleanup(self.end_workers)

    def configure(self, mode, extra="", top=""):
        modes = {"billing": mode, "sync": "sync", "auto": "auto", "async": "async"}
        self.write_conf(top, *("%s\nmode = %s\n%s" % (hook.ENDPOINT.replace("billing", name), m, extra if m == mode else "")
                               for name, m in modes.items()))

    def worker(self, *args, wait=True):
        """Runs hookonce worker; with wait, to its end: its log."""
        p = subprocess.Popen([hook.OPERATOR, "worker", "--config", self.conf, *args], env=hook.environment(),
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, start_new_session=True)
        if wait:
            out, err = p.communicate(timeout=hook.PATIENCE)
            self.assertEqual((p.returncode, out), (0, ""), err)
            return err
        self.workers.append(p)
        return p

    def end_workers(self):
        for p in self.workers:
            if p.poll() is None:
                p.terminate()
            try:
                p.communicate(timeout=hook.PATIENCE)
            except subprocess.TimeoutExpired:
                os.killpg(p.pid, signal.SIGKILL)
                p.communicate()

    def assertEach(self, n):
        """n receipts, each with exactly one effect."""
        self.assertEqual(processed(self.db), n)
        self.assertEqual(self.db.counts("ledger_entries", "invoices", "outbox"), [n, n, n])
        self.assertEqual(self.db.one("SELECT count(DISTINCT invoice_id) FROM ledger_entries"), str(n))
