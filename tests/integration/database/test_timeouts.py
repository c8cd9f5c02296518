"""Time limits in the database: abandoned backends, deferred constraints, a synchronous standby that is down."""
import os
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor

import hook
import pooler
import proxy
import worker_case
from sql_handlers import bind_body

EVENT = hook.event("evt_1", "a.b", {})
TRAPS = "LOOP BEGIN PERFORM pg_sleep(600); EXCEPTION WHEN query_canceled THEN NULL; END; END LOOP"
SECTIONS = hook.ENDPOINT + "\npatience = 2s\n[sink s]\ntype = stdout"


def defer(db, body):
    """A deferred trigger on new receipts that were applied."""
    db.sql("CREATE FUNCTION late() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN %s; RETURN NULL; END $$;"
           "CREATE CONSTRAINT TRIGGER late AFTER INSERT ON webhook_inbox INITIALLY DEFERRED"
           " FOR EACH ROW WHEN (NEW.outcome IS NOT NULL) EXECUTE FUNCTION late()" % body)


def waiting(db, event):
    return db.count("pg_stat_activity", "datname = current_database() AND wait_event = '%s'" % event)


class LargeBody(worker_case.WorkerCase):
    @hook.slow
    def test_deadline_holds_when_the_server_stops_reading(self):
        """The socket blocks while a large body is sent."""
        body, stalling = hook.event("evt_1", "a.b", {"text": "x" * (4 << 20)}), proxy.Proxy(self.db.url)
        self.addCleanup(stalling.close)
        stalling.read_limit = len(body) * 3 // 4
        direct, self.db.url = self.db.url, stalling.url
        self.configure("sync", "patience = 2s\nmax_body = 5M")
        self.db.url = direct
        self.assertAnswer(self.cgi(body), 503, "database_timeout")

    @hook.slow
    def test_deadline_holds_on_a_slow_link_with_tls(self):
        """The link never stalls, but takes four times the patience for the body."""
        body, link = hook.event("evt_1", "a.b", {"text": "x" * (16 << 20)}), proxy.SlowTlsLink(self.db.url, 2 << 20)
        self.addCleanup(link.close)
        direct, self.db.url = self.db.url, link.url
        self.configure("sync", "patience = 2s\nmax_body = 17M")
        self.db.url = direct
        self.assertAnswer(self.cgi(body), 503, "database_timeout")
        self.assertLess(link.passed, len(body) * 3 // 4)


class Abandoned(worker_case.WorkerCase):
    def setUp(self):
        super().setUp()
        bind_body(self.db, TRAPS)

    def abandons(self, url, deliver=None):
        if int(self.db.one("SHOW server_version_num")) >= 140000:  # the server must not notice by itself
            self.db.sql("ALTER DATABASE %s SET client_connection_check_interval = '1h'" % self.db.name)
        direct, self.db.url = self.db.url, url
        self.configure("sync", "patience = 2s")
        self.db.url = direct
        # After a failure, the backend would block the other clean-ups for good.
        self.addCleanup(self.db.sql, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'")
        self.assertAnswer((deliver or self.cgi)(EVENT), 503, "database_timeout")
        hook.wait_for(lambda: not waiting(self.db, "PgSleep"), what="the backend to end")
        bind_body(self.db, "NULL")
        self.configure("sync")
        self.assertAnswer(self.cgi(EVENT), 200, "processed")

    def test_least_privilege(self):
        """The login role switches to a role that may not signal it; its other sessions are left alone."""
        (env, login), (_, group) = self.role(), self.role()
        self.grant(group)
        self.db.sql("GRANT %s TO %s; ALTER ROLE %s SET role = %s" % (group, login, login, group))
        other = hook.postgres.Connection(env["DATABASE_URL"] + " application_name=hookonce")
        other.run("BEGIN; SELECT pg_advisory_xact_lock_shared(7)")
        self.abandons(env["DATABASE_URL"])
        other.run("COMMIT")

    def test_pooler(self):
        pool = pooler.Pooler(self.db.one("SHOW unix_socket_directories"))
        self.addCleanup(pool.close)
        self.abandons(pool.url(self.db.name), lambda body: self.responder().request(hook.signed(body), body))

    @hook.slow
    def test_mode_auto_keeps_the_event(self):
        self.configure("auto")
        self.assertAnswer(self.cgi(EVENT), 200, "accepted")

    @hook.slow
    def test_worker(self):
        worker_case.add_receipts(self.db, 2, "a.b")
        self.worker("--drain", "--timeout", "1s", "--max-attempts", "1")
        self.assertEqual(self.db.count("webhook_inbox", "available_at = 'infinity' AND last_error LIKE '%time limit'"), 2)
        hook.wait_for(lambda: not waiting(self.db, "PgSleep"), what="the backends to end")

    def test_killed_client(self):
        if int(self.db.one("SHOW server_version_num")) < 140000:
            self.skipTest("PostgreSQL 13 cannot notice it")
        worker_case.add_receipts(self.db, 1, "a.b")
        worker = self.worker("--drain", wait=False)
        hook.wait_for(lambda: waiting(self.db, "PgSleep"))
        os.killpg(worker.pid, 9)
        hook.wait_for(lambda: not waiting(self.db, "PgSleep"), what="the backend to end")


class Commit(worker_case.WorkerCase):
    def test_deferred_trigger_has_the_time_limit(self):
        self.configure("auto", "deadline = 200ms")
        defer(self.db, "PERFORM pg_sleep(600)")
        self.assertAnswer(self.cgi(EVENT), 200, "accepted")
        self.assertRegex(self.db.one("SELECT last_error FROM webhook_inbox"), "^57014")

    def test_warnings_of_handlers_do_not_count(self):
        self.configure("sync")
        warns = "RAISE WARNING 'canceling wait for synchronous replication due to user request'"
        bind_body(self.db, warns)
        defer(self.db, warns)
        self.assertAnswer(self.cgi(EVENT), 200, "processed")

    def test_error_in_commit_itself(self):
        self.configure("sync")
        bind_body(self.db, "EXECUTE 'DECLARE c CURSOR WITH HOLD FOR SELECT 1 / n FROM generate_series(0, 1) n'")
        self.assertAnswer(self.cgi(EVENT), 500)


class StandbyDown(hook.Case):
    @classmethod
    def setUpClass(cls):
        cls.folder = tempfile.mkdtemp(prefix="hooksync")
        os.chmod(cls.folder, 0o755)
        cls.addClassCleanup(hook.cluster, "remove", cls.folder)
        # local: for the test's own statements; hookonce must not follow it
        hook.cluster("start", cls.folder, "synchronous_commit = local", "client_min_messages = error", "max_connections = 12")
        cls.server = "host=%s/sock user=postgres dbname=postgres" % cls.folder
        hook.with_tables(cls.server)
        hook.psql(cls.server, "ALTER SYSTEM SET synchronous_standby_names = 'down'")
        hook.cluster("restart", cls.folder)

    def setUp(self):
        self.db = hook.Database(server=self.server)
        self.addCleanup(self.db.close)
        self.env = hook.environment()
        self.write_conf(SECTIONS)

    def interrupted(self, function):
        with ThreadPoolExecutor() as pool:
            response = pool.submit(self.cgi, EVENT)

            def interrupt():
                self.db.sql("SELECT %s(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'" % function)
                return response.done()
            hook.wait_for(interrupt, 60)
        self.assertAnswer(response.result(), 503)

    @hook.long
    def test_cancelled(self):
        self.interrupted("pg_cancel_backend")

    def test_terminated(self):
        self.interrupted("pg_terminate_backend")

    @hook.long
    def test_settings_of_handlers(self):
        defer(self.db, "SET synchronous_commit = off; SET client_min_messages = error")
        self.interrupted("pg_cancel_backend")

    def flood(self):
        waiting(self.db, "SyncRep")  # takes its connection first
        with ThreadPoolExecutor(14) as pool:
            for response in pool.map(self.cgi, [hook.event("evt_%d" % n, "a.b", {}) for n in range(14)]):
                self.assertAnswer(response, 503)
        hook.wait_for(lambda: not waiting(self.db, "SyncRep"), what="the backends to end")

    @hook.slow
    def test_all_connections_taken(self):
        self.flood()
        hook.wait_for(lambda: self.db.count("pg_stat_activity", "application_name = 'hookonce'") == 0)

    @hook.slow
    def test_pooler(self):
        pool = pooler.Pooler(self.folder + "/sock", 3)
        self.addCleanup(pool.close)
        self.write_conf(SECTIONS, database=pool.url(self.db.name))
        self.interrupted("pg_cancel_backend")
        self.flood()

    @hook.slow
    def test_queues_use_up_no_attempts(self):
        worker_case.add_receipts(self.db, 1)
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload) VALUES ('A', '1', 'B', '{}')")
        runs = [subprocess.Popen([hook.OPERATOR, *args, "--drain"], env=hook.environment(), stderr=subprocess.DEVNULL)
                for args in (("worker", "--database", self.db.url), ("dispatch", "--config", self.conf))]
        self.assertEqual([run.wait(hook.PATIENCE) for run in runs], [4, 4])
        hook.wait_for(lambda: not waiting(self.db, "SyncRep"), what="the backends to end")
        self.assertEqual(self.db.sql("SELECT attempts FROM webhook_inbox UNION SELECT attempts FROM " + hook.MESSAGES), [("0",)])
