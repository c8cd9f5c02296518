"""The database goes away, comes back, is full, slow, locked, or behind a pooler."""
import contextlib
import os
import re
import shutil
import socket
import subprocess
import tempfile
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import hook
import pooler
import postgres
import proxy

EVENT = hook.paid("evt_1")


class Availability(hook.Case):
    def test_restart_between_requests(self):
        """PostgreSQL was restarted: the next request succeeds on a fresh connection."""
        r = self.responder()
        self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 200, "processed")
        for i in range(3):
            hook.cluster("restart")
            body = hook.paid("evt_r%d" % i, invoice="in_r%d" % i)
            self.assertAnswer(r.request(hook.signed(body), body), 200, "processed")
        self.assertEqual(r.stop(), [0])

    def test_down_and_up(self):
        """Database down: 503 with Retry-After within 6 s, the process lives on; up again: 200."""
        r = self.responder()
        self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 200, "processed")
        hook.cluster("stop")
        try:
            for _ in range(3):
                began = hook.idle_time()
                a = r.request(hook.signed(EVENT), EVENT)
                self.assertAnswer(a, 503)
                self.assertIn("retry-after", a.headers)
                self.assertLess(hook.idle_time() - began, 6)
        finally:
            hook.cluster("start")
        self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 200, "duplicate")
        self.assertEqual(r.stop(), [0])

    def test_down_at_the_start(self):
        """A responder that starts before the database answers 503, then works."""
        hook.cluster("stop")
        try:
            r = self.responder()
            self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 503)
        finally:
            hook.cluster("start")
        self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 200, "processed")

    def test_server_killed(self):
        """kill -9 to the whole server, started anew: one 503 at most."""
        r = self.responder()
        self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 200, "processed")
        hook.cluster("kill")
        time.sleep(0.3)
        hook.cluster("start")
        answers = [r.request(hook.signed(EVENT), EVENT) for _ in range(2)]
        self.assertIn(answers[0].status, (200, 503))
        self.assertAnswer(answers[1], 200, "duplicate")

    def test_commit_is_durable(self):
        """Guarantee 1: a database that is set to answer COMMIT before the disk has it does not, for us."""
        self.db.sql("ALTER DATABASE %s SET synchronous_commit = off;"
                    "CREATE TABLE seen (how text); CREATE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
                    " INSERT INTO seen VALUES (current_setting('synchronous_commit')); RETURN NEW; END $$;"
                    "CREATE TRIGGER look BEFORE INSERT ON invoices FOR EACH ROW EXECUTE FUNCTION look()" % self.db.name)
        self.assertAnswer(self.cgi(EVENT), 200, "processed")
        self.assertEqual(self.db.sql("SELECT how FROM seen"), [("on",)])

    def test_not_let_in(self):
        """Who is not let in does not ask again for the whole time that the provider waits."""
        for part, wrong in (("user=postgres", "user=nobody"), ("dbname=", "dbname=no_")):
            self.env["DATABASE_URL"] = self.db.url.replace(part, wrong)
            a = self.cgi(EVENT)
            self.assertAnswer(a, 503, "database_unavailable")
            self.assertNotIn("tries=", a.log)

    def test_unreadable_connection_string(self):
        """Where a part of the password would pass for something else, it is not repeated in the log."""
        for url in ("postgresql://u:top@SECRET@localhost/x", "postgresql://u:top/SECRET@localhost/x",
                    "postgresql://u:top%SECRET@localhost/x", "host=localhost password=top SECRET"):
            with self.subTest(url):
                a = hook.cgi({**self.env, "DATABASE_URL": url}, hook.signed(EVENT), EVENT)
                self.assertAnswer(a, 503)
                self.assertIn("the connection string cannot be parsed", a.log)
                self.assertNotRegex(a.log, "SECRET|top")

    @unittest.skipIf(os.getuid() != 0, "only root can give it a hosts file of its own")
    def test_name_with_two_addresses(self):
        """The first address answers nothing: the second one is tried in time."""
        with tempfile.NamedTemporaryFile("w", suffix="hosts") as hosts, socket.socket() as silent:
            silent.bind(("127.0.0.2", 0))
            silent.listen(0)
            port = silent.getsockname()[1]
            full = [socket.socket() for _ in range(4)]  # its queue: further ones get no answer
            for s in full:
                self.addCleanup(s.close)
                s.setblocking(False)
                s.connect_ex(("127.0.0.2", port))
            live = proxy.Proxy(hook.CONNINFO, address=("127.0.0.3", port))
            self.addCleanup(live.close)
            hosts.write("127.0.0.2 twice\n127.0.0.3 twice\n")
            hosts.flush()
            os.chmod(hosts.name, 0o644)
            run = subprocess.run(["unshare", "-m", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$1"', hosts.name, hook.FCGI],
                                 env={**self.env, **hook.signed(EVENT), "DATABASE_URL": "host=twice port=%d user=postgres dbname=%s"
                                      " sslmode=disable gssencmode=disable" % (port, self.db.name)}, input=EVENT, capture_output=True)
            self.assertAnswer(hook.Answer(run.stdout, run.stderr.decode()), 200, "processed")

    @hook.long
    def test_silently_dropped(self):
        """An idle connection that answers nothing any more (a firewall forgot it) ends at
        the request's deadline: one 503, then a fresh connection."""
        quiet = threading.Event()
        p = proxy.Proxy(self.db.url, lambda kind, n: not (quiet.is_set() and n > 0))
        self.addCleanup(p.close)
        r = self.responder(DATABASE_URL=p.url)
        self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 200, "processed")
        quiet.set()
        began = hook.idle_time()
        self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 503, "database_timeout")
        self.assertLess(hook.idle_time() - began, 6)
        quiet.clear()
        self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 200, "duplicate")

    def test_too_many_connections(self):
        """More processes than connections: 503 for some, never 2xx without a row."""
        self.db.sql("CREATE ROLE few%d LOGIN CONNECTION LIMIT 3; GRANT ALL ON ALL TABLES IN SCHEMA public TO few%d;"
                    % (os.getpid(), os.getpid()))
        self.addCleanup(lambda: self.db.sql("DROP OWNED BY few%d; DROP ROLE few%d" % (os.getpid(), os.getpid())))
        self.env["DATABASE_URL"] = self.db.url.replace("user=postgres", "user=few%d" % os.getpid())
        bodies = [hook.paid("evt_%d" % i, invoice="in_%d" % i) for i in range(40)]

        with ThreadPoolExecutor(20) as pool:
            answers = list(pool.map(self.cgi, bodies))
        self.assertEqual({a.status for a in answers} - {200, 503}, set())
        self.assertTrue(all("retry-after" in a.headers for a in answers if a.status == 503))
        self.assertEqual(sum(a.status == 200 for a in answers), self.db.count("webhook_inbox"))
        for body, a in zip(bodies, answers):
            if a.status == 503:
                self.deliver(body, "processed")
        self.assertEqual(self.db.count("ledger_entries"), 40)

    def test_encoding(self):
        """A database that is not in UTF8 is refused with a clear message."""
        db = hook.Database(migrate=False, options="ENCODING 'SQL_ASCII' LOCALE 'C' TEMPLATE template0")
        self.addCleanup(db.close)
        a = hook.cgi(hook.environment(db), hook.signed(EVENT), EVENT)
        self.assertAnswer(a, 500, "database_not_utf8")
        self.assertIn("SQL_ASCII", a.log)

    def test_no_rights(self):
        """db/roles.sql is enough for deliveries of every outcome, and for nothing else."""
        env, role = self.role()
        self.assertAnswer(hook.cgi(env, hook.signed(EVENT), EVENT), 500, "schema_missing")
        self.grant(role)
        for body, word in ((EVENT, "processed"), (EVENT, "duplicate"),
                           (hook.paid("evt_2", amount_paid="x"), "parked"),
                           (hook.event("evt_3", "invoice.voided", {"id": "in_1"}), "processed"),
                           (hook.event("evt_4", "a.b", {}), "ignored")):
            self.assertAnswer(hook.cgi(env, hook.signed(body), body), 200, word)
        for sql in ("DELETE FROM webhook_inbox", "UPDATE webhook_inbox SET received_at = now()",
                    "DELETE FROM ledger_entries", "UPDATE ledger_entries SET amount = 1",
                    "DROP TABLE outbox", "DELETE FROM invoices"):
            with self.assertRaisesRegex(AssertionError, "permission denied|must be owner"):
                hook.psql(env["DATABASE_URL"], sql)


class Logins(unittest.TestCase):
    """Hosts shut out who asks too often with a wrong password: each delivery asks once."""

    @classmethod
    def setUpClass(cls):
        """A server with TLS and passwords: libpq by itself asks such a one again without TLS."""
        cls.dir = os.path.dirname(hook.SERVER) + "/tls"
        cls.addClassCleanup(hook.cluster, "remove", cls.dir)
        hook.cluster("start", cls.dir)
        data, cls.port = cls.dir + "/data/", hook.free_port()
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/CN=localhost",
                        "-keyout", data + "server.key", "-out", data + "server.crt"], check=True, capture_output=True)
        owner = os.stat(data)
        for name in ("server.key", "server.crt"):
            os.chown(data + name, owner.st_uid, owner.st_gid)
            os.chmod(data + name, 0o600)
        with open(data + "postgresql.conf", "a") as f:
            f.write("ssl = on\nlisten_addresses = '127.0.0.1'\nport = %d\n" % cls.port)
        with open(data + "pg_hba.conf", "w") as f:
            f.write("local all all trust\nhost all all all scram-sha-256\n")
        hook.cluster("restart", cls.dir)
        hook.psql("host=%s/sock port=%d user=postgres dbname=postgres" % (cls.dir, cls.port), "SET password_encryption = 'scram-sha-256'; CREATE ROLE web LOGIN PASSWORD 'right'")

    def logins(self, url, conf):
        """How often the server refused, for one delivery."""
        with tempfile.NamedTemporaryFile("w") as f, open(self.dir + "/server.log") as log:
            f.write("database = %s\n%s\n[endpoint a]\npath = %s\nprovider = stripe\nsecret = %s\n" % (url, conf, hook.PATH, hook.SECRET))
            f.flush()
            log.seek(0, os.SEEK_END)
            a = hook.cgi(hook.environment(HOOKONCE_CONF=f.name), hook.signed(EVENT), EVENT)
            self.assertEqual((a.status, a.word), (503, "database_unavailable"), a)
            return len(re.findall("FATAL", log.read())), a

    def test_once(self):
        local, tcp = "host=%s/sock port=%d" % (self.dir, self.port), "host=127.0.0.1 port=%d" % self.port
        for url, state in ((tcp + " user=web password=wrong dbname=postgres", "28P01"), (tcp + " user=web password=right dbname=absent", "3D000"),
                           ("host=127.0.0.1,127.0.0.1 port=%d user=web password=wrong dbname=postgres" % self.port, "28P01"),
                           (local + " user=nobody dbname=postgres", "28000"), (local + " user=postgres dbname=absent", "3D000")):
            for conf in ("", "drain = 1s"):
                with self.subTest(url=url, conf=conf):
                    count, a = self.logins(url, conf)
                    self.assertEqual(count, 1, a)
                    self.assertIn(state, a.log)

    def test_a_missing_database_is_not_blamed_on_the_login(self):
        url = "host=%s/sock port=%d user=postgres dbname=absent" % (self.dir, self.port)
        run = subprocess.run([hook.OPERATOR, "list", "--database", url], env=hook.environment(), capture_output=True, text=True)
        self.assertRegex(run.stderr, 'the database cannot be opened: .*database "absent" does not exist')
        self.assertNotIn("login", run.stderr)

    @hook.long
    def test_system_cas(self):
        """They are trusted only with the host name checked, and never in place of the user's own file."""
        ours, others = self.dir + "/data/server.crt", self.dir + "/home/.postgresql/root.crt"
        os.makedirs(os.path.dirname(others))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=other", "-keyout", "/dev/null", "-out", others],
                       check=True, capture_output=True)
        with open(self.dir + "/services", "w") as f:
            f.write("[full]\nsslmode=verify-full\n[own]\nsslrootcert=%s\n" % others)
        connected, untrusted = '"absent" does not exist', "certificate verify failed"
        for options, env, says in (
                ("sslmode=verify-full", {}, connected),
                ("", {"PGSSLMODE": "verify-full"}, connected),
                ("service=full", {}, connected),
                ("sslrootcert=system", {}, connected),
                ("sslmode=verify-full", {"PGSSLROOTCERT": "system", "HOME": self.dir + "/home"}, connected),
                ("sslmode=require", {"SSL_CERT_FILE": others}, connected),
                ("sslmode=verify-full", {"SSL_CERT_FILE": others}, untrusted),
                ("sslrootcert=system", {"SSL_CERT_FILE": others}, untrusted),
                ("sslmode=verify-full sslrootcert=" + others, {}, untrusted),
                ("sslmode=verify-full service=own", {}, untrusted),
                ("sslmode=verify-full", {"PGSSLROOTCERT": others}, untrusted),
                ("sslmode=verify-full", {"HOME": self.dir + "/home"}, untrusted + "|root certificate file"),  # libpq 14 ignores HOME
                ("sslmode=verify-ca", {}, "root certificate file"),
                ("sslmode=require sslrootcert=system host=other", {}, "does not match host name")):
            with self.subTest(options, **env):
                url = "host=localhost hostaddr=127.0.0.1 port=%d user=web password=right dbname=absent %s" % (self.port, options)
                env = {"SSL_CERT_FILE": ours, "HOME": self.dir, "PGSERVICEFILE": self.dir + "/services", **env}
                run = subprocess.run([hook.OPERATOR, "migrate", "--database", url], env=hook.environment(**env), capture_output=True, text=True)
                self.assertRegex(run.stderr, says)


class Migrate(hook.Case):
    def migrate(self, *more, url=None):
        return subprocess.run([hook.OPERATOR, "migrate", "--database", url or self.db.url, *more],
                              capture_output=True, text=True)

    def inboxes(self):
        return self.db.sql("SELECT relnamespace::regnamespace FROM pg_class WHERE relname = 'webhook_inbox' ORDER BY 1")

    def test_no_second_inbox(self):
        """Where the search_path does not reach the inbox, migrate says so and makes none, unless it is asked to."""
        self.db.sql("ALTER DATABASE %s SET search_path = other; CREATE SCHEMA other" % self.db.name)
        run = self.migrate()
        self.assertEqual((run.returncode, run.stdout), (1, ""), run.stderr)
        self.assertIn("its inbox in the schema public, which the search_path (other) does not include", run.stderr)
        self.assertEqual(self.inboxes(), [("public",)])
        self.assertEqual(self.migrate(url=self.db.url + " options='-c search_path=public'").returncode, 0)
        self.assertEqual(self.inboxes(), [("public",)])
        self.assertEqual(self.migrate("--second").returncode, 0)
        self.assertEqual(self.inboxes(), [("public",), ("other",)])
        self.assertEqual(self.migrate().returncode, 0)

    def test_who_may_not_create(self):
        """Since PostgreSQL 15 nobody may create in public: the GRANT that migrate names is all that it needs."""
        role = '%s "web"' % self.db.name
        new = hook.Database(migrate=False)
        self.addCleanup(new.close)
        new.sql('REVOKE CREATE ON SCHEMA public FROM PUBLIC; CREATE ROLE "%s" LOGIN' % role.replace('"', '""'))
        self.addCleanup(self.db.sql, 'DROP ROLE "%s"' % role.replace('"', '""'))
        self.addCleanup(new.sql, 'DROP OWNED BY "%s"' % role.replace('"', '""'))
        url = new.url.replace("user=postgres", "user='%s'" % role)
        refused = self.migrate(url=url)
        self.assertEqual((refused.returncode, refused.stdout), (4, ""))
        grant = re.search(r"The role (\S+) can allow it: (GRANT CREATE ON SCHEMA .*): 42501 ", refused.stderr)
        self.assertEqual(grant[1], "postgres", refused.stderr)
        new.sql(grant[2])
        self.assertEqual(self.migrate(url=url).returncode, 0)
        self.assertAnswer(hook.cgi({**self.env, "DATABASE_URL": url}, hook.signed(EVENT), EVENT), 200, "processed")

    def test_who_does_not_own(self):
        """A role that does not own the tables is told who does."""
        self.db.sql("DELETE FROM hookonce_versions WHERE version = 8")
        env, role = self.role()
        self.grant(role)
        self.db.sql("GRANT SELECT ON hookonce_versions TO " + role)
        refused = self.migrate(url=env["DATABASE_URL"])
        self.assertEqual(refused.returncode, 4)
        self.assertIn("the tables belong to the role postgres: connect as the tables' owner (--database)", refused.stderr)


class Settings(hook.Case):
    """What a role or a database is set to changes nothing in what the programs do and print."""
    SETTINGS = {"statement_timeout": "500ms", "lock_timeout": "500ms", "idle_in_transaction_session_timeout": "500ms",
                "default_transaction_read_only": "on", "default_transaction_isolation": "serializable",
                "datestyle": "SQL, DMY", "intervalstyle": "sql_standard", "timezone": "Asia/Kathmandu",
                "bytea_output": "escape", "extra_float_digits": "-10", "array_nulls": "off", "quote_all_identifiers": "on",
                "standard_conforming_strings": "off", "transaction_timeout": "500ms"}

    def printed(self, db):
        """What a day's work prints: receipts of every outcome, messages, a handler in SQL that takes its time."""
        write = db.url + " options='-c default_transaction_read_only=off -c standard_conforming_strings=on'"
        conf = os.path.join(tempfile.mkdtemp(), "conf")
        self.addCleanup(shutil.rmtree, os.path.dirname(conf))
        with open(conf, "w") as f:
            os.chmod(conf, 0o600)
            f.write("database = %s\n[endpoint billing]\npath = %s\nprovider = stripe\nsecret = %s\n[endpoint later]\npath = /later\n"
                    "provider = stripe\nsecret = %s\nmode = async\n[sink out]\ntype = stdout\n" % (db.url, hook.PATH, hook.SECRET, hook.SECRET))

        def run(*args, stdin=None):
            p = subprocess.run([hook.OPERATOR, *args], env=hook.environment(HOOKONCE_CONF=conf), input=stdin, capture_output=True)
            return "%s: %d\n%s%s" % (args, p.returncode, p.stdout.decode(), p.stderr.decode())

        out = [run("migrate")]
        hook.psql(write, "CREATE TABLE made (at timestamptz, took interval, bytes bytea, share float8, path text);"
                  "CREATE FUNCTION \"Make it\"(event jsonb) RETURNS void LANGUAGE sql AS $$ SELECT pg_sleep(0.6); INSERT INTO made"
                  " VALUES ('2026-12-01 23:30Z', '1 day 2:03', '\\x00ff', 0.1::float8 + 0.2, 'a\\b') $$;"
                  "INSERT INTO webhook_handlers (provider, event_type, handler) VALUES ('stripe', 'slow.one', '\"Make it\"(jsonb)')")
        for n, body in enumerate((hook.event("evt_0", "slow.one", {}), hook.paid("evt_1", customer="a\0b\\c"), hook.paid("evt_1"),
                                  hook.paid("evt_2", amount_paid="x"), hook.event("evt_3", "a.b", {}), hook.event("evt_4", "slow.one", {}),
                                  hook.paid("evt_5", invoice="in_5"))):
            a = hook.cgi(hook.environment(HOOKONCE_CONF=conf), hook.signed(body, path="/later" if n > 4 else hook.PATH), body)
            out.append("%s %s" % (a.status, a.word))
        out.append(run("handlers", "test", "--endpoint", "billing", "slow.one", "-", stdin=b'{"id": "evt_9", "object": "event"}'))
        for args in (("list",), ("worker", "--drain"), ("dispatch", "--drain"), ("status", "--json"), ("list", "--json"), ("show", "evt_1"),
                     ("show", "evt_5"), ("outbox",), ("review",), ("review", "resolve", "1"), ("retry", "--yes", "evt_2"),
                     ("handlers",), ("purge", "--payload", "0s"), ("list",)):
            out.append(run(*args))
        changing = (r'"slow":\d+,"p50_ms".*?"max_ms":\d+', r'(?<="responses":)\d+(?=})',  # response times
                    r" *\b\d+s\b *", r"(?<=ms=)\d+", r"(?<=seconds\":)\d+", r"(?<=seconds\" : )\d+", r"(?<=answered\" : )\d+",
                    r"(?<=T)[\d:.]+(?=Z)", r"(?<= )[\d:.]+(?=\+00$)", r"(?<=-\d\d )[\d:]{8}(?=  |$)")
        return re.sub("|".join(changing), "N", "\n".join(out), flags=re.M)

    @hook.slow
    def test_settings(self):
        plain, other = hook.Database(migrate=False), hook.Database(migrate=False)
        self.addCleanup(plain.close)
        self.addCleanup(other.close)
        for name, value in self.SETTINGS.items():
            with contextlib.suppress(AssertionError):  # transaction_timeout is of 17, another of the time before 19
                whose = "ROLE postgres IN DATABASE" if name == "default_transaction_read_only" else "DATABASE"  # see test_read_only.py
                self.db.sql("ALTER %s %s SET %s = %s" % (whose, other.name, name, value if name == "datestyle" else "'%s'" % value))
        self.maxDiff = None
        self.assertEqual(self.printed(other), self.printed(plain))


class Contention(hook.Case):
    @hook.long
    def test_row_lock(self):
        """A lock that is held ends in our time-out first: 503, and the event is kept
        without its effect; the repeat is processed."""
        self.assertAnswer(self.cgi(hook.event("evt_0", "invoice.created", {"id": "in_1"})), 200)
        holder = subprocess.Popen(["psql", "-X", "-q", "-d", self.db.url, "-c",
                                   "BEGIN; SELECT 1 FROM invoices FOR UPDATE; SELECT pg_sleep(60)"],
                                  stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        hook.wait_for(lambda: self.db.one("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == "1")
        began = hook.idle_time()
        a = self.cgi(EVENT)
        self.assertAnswer(a, 503, "database_timeout")
        self.assertLess(hook.idle_time() - began, 6)
        self.assertEqual((self.db.count("webhook_inbox"), self.db.count("webhook_inbox", "processed_at IS NULL")), (2, 1))
        self.db.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")
        holder.wait()
        self.assertAnswer(self.cgi(EVENT), 200, "processed")

    @hook.long
    def test_slow_handler(self):
        """A handler that is too slow is ended: 503, rolled back, and the event is kept; a second delivery waits
        no longer than the lock's limit."""
        self.db.sql("CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS"
                    " $$ BEGIN PERFORM pg_sleep(35); RETURN NEW; END $$;"
                    "CREATE TRIGGER slow BEFORE INSERT ON invoices FOR EACH ROW EXECUTE FUNCTION slow()")
        with ThreadPoolExecutor(2) as pool:
            began = hook.idle_time()
            first = pool.submit(self.cgi, EVENT)
            time.sleep(0.5)
            second = pool.submit(self.cgi, EVENT)
            self.assertAnswer(first.result(), 503, "database_timeout")
            self.assertAnswer(second.result(), 503)
            self.assertLess(hook.idle_time() - began, 10)
        self.assertEqual((self.db.count("webhook_inbox", "processed_at IS NULL"), self.db.count("invoices")), (1, 0))

    @hook.slow
    def test_deadlocks(self):
        """Transactions that lock A,B and B,A: 40P01 is tried again inside; every 200 has
        its effect, and every event ends applied."""
        self.db.sql("CREATE TABLE pair (k int PRIMARY KEY, n int NOT NULL); INSERT INTO pair VALUES (1, 0), (2, 0);"
                    "CREATE FUNCTION lock_both() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
                    " UPDATE pair SET n = n + 1 WHERE k = CASE WHEN NEW.id LIKE 'in_a%%' THEN 1 ELSE 2 END;"
                    " PERFORM pg_sleep(0.01);"
                    " UPDATE pair SET n = n + 1 WHERE k = CASE WHEN NEW.id LIKE 'in_a%%' THEN 2 ELSE 1 END;"
                    " RETURN NEW; END $$;"
                    "CREATE TRIGGER lock_both AFTER INSERT ON invoices FOR EACH ROW EXECUTE FUNCTION lock_both();"
                    "ALTER DATABASE %s SET deadlock_timeout = '20ms'" % self.db.name)
        r = self.responder(processes=4)
        bodies = [hook.paid("evt_%s%d" % (k, i), invoice="in_%s%d" % (k, i)) for i in range(100) for k in "ab"]

        def until_done(body):
            for tries in range(1, 20):
                a = r.request(hook.signed(body), body)
                if a.status == 200:
                    return a.word, tries
                self.assertIn(a.status, (503,), a)

        with ThreadPoolExecutor(4) as pool:
            done = list(pool.map(until_done, bodies))
        self.assertEqual({word for word, _ in done}, {"processed"})
        self.assertEqual(self.db.sql("SELECT n FROM pair"), [("200",), ("200",)])
        self.assertEqual(self.db.count("ledger_entries"), 200)

    @hook.slow
    def test_burst_on_a_slow_database(self):
        """200 events at once, 4 processes, a database slowed down: all 200 or 503, none
        lost, none twice, and it recovers without help."""
        self.db.sql("CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS"
                    " $$ BEGIN PERFORM pg_sleep(0.1); RETURN NEW; END $$;"
                    "CREATE TRIGGER slow BEFORE INSERT ON invoices FOR EACH ROW EXECUTE FUNCTION slow()")
        r = self.responder(processes=4)
        bodies = [hook.paid("evt_%d" % i, invoice="in_%d" % i) for i in range(200)]
        with ThreadPoolExecutor(50) as pool:
            answers = list(pool.map(lambda b: r.request(hook.signed(b), b), bodies))
        self.assertEqual({a.status for a in answers} - {200, 503}, set())
        self.db.sql("DROP TRIGGER slow ON invoices")
        for body in bodies:
            self.assertEqual(r.request(hook.signed(body), body).status, 200)
        self.assertEqual(self.db.count("ledger_entries"), 200)

    def test_duplicates_leave_no_error(self):
        """50 duplicates one after another and 50 at once: all 200, no ERROR in the
        server's log."""
        r = self.responder(processes=8)
        with open(os.path.join(hook.SERVER, "server.log"), "rb") as f:
            f.seek(0, os.SEEK_END)
            for _ in range(50):
                self.assertEqual(r.request(hook.signed(EVENT), EVENT).status, 200)
            with ThreadPoolExecutor(50) as pool:
                answers = list(pool.map(lambda _: r.request(hook.signed(EVENT), EVENT), range(50)))
            self.assertEqual([a.status for a in answers], [200] * 50)
            self.assertNotIn(b"ERROR", f.read())
        self.assertEqual(self.db.one("SELECT deliveries FROM webhook_inbox"), "100")


class Pooler(hook.Case):
    """PgBouncer in transaction mode, with one server connection."""

    def setUp(self):
        super().setUp()
        self.server = self.db.url.split("host=")[1].split()[0]
        self.pooler = pooler.Pooler(self.server)
        self.addCleanup(self.pooler.close)
        self.env["DATABASE_URL"] = self.pooler.url(self.db.name)

    @hook.long
    def test_through_the_pooler(self):
        """50 events from two processes over one server connection: all processed, the limits
        in force inside the transaction, nothing left behind on the connection."""
        r = self.responder(processes=2)
        for i in range(50):
            body = hook.paid("evt_%d" % i, invoice="in_%d" % i)
            self.assertAnswer(r.request(hook.signed(body), body), 200, "processed")
            self.assertAnswer(r.request(hook.signed(body), body), 200, "duplicate")
        bad = hook.paid("evt_bad", invoice="in_bad")
        self.db.sql("CREATE FUNCTION sleepy() RETURNS trigger LANGUAGE plpgsql AS"
                    " $$ BEGIN PERFORM pg_sleep(30); RETURN NEW; END $$;"
                    "CREATE TRIGGER sleepy BEFORE INSERT ON invoices FOR EACH ROW WHEN (NEW.id = 'in_bad')"
                    " EXECUTE FUNCTION sleepy()")
        self.assertAnswer(r.request(hook.signed(bad), bad), 503, "database_timeout")
        self.assertEqual(hook.psql(self.env["DATABASE_URL"], "SHOW statement_timeout"), [("0",)])
        good = hook.paid("evt_good", invoice="in_good")
        self.assertAnswer(r.request(hook.signed(good), good), 200, "processed")

    def test_left_by_another_program(self):
        """Another program left its search_path in the only session: deliveries go on, migrate finds the inbox,
        and that program has its own again. PgBouncer 1.26 keeps a search_path for each client, so only earlier
        versions pass it on to hookonce."""
        url = self.env["DATABASE_URL"]
        other = postgres.Connection(url)
        other.run("SET search_path = pg_temp")
        r = self.responder()
        for word in ("processed", "duplicate", "duplicate"):
            self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 200, word)
        run = subprocess.run([hook.OPERATOR, "migrate", "--database", url], capture_output=True, text=True)
        self.assertIn("nothing to do", run.stdout, run.stderr)
        self.assertEqual(other.run("SHOW search_path"), [("pg_temp",)])

    def test_after_a_failure(self):
        """What the server skipped behind a failed effect is prepared anew, under a name that PgBouncer, which keeps
        names from 1.21 on, has not seen: the next event needs no second try."""
        self.db.sql("ALTER TABLE invoices ADD CHECK (id <> 'in_bad')")
        r = self.responder()
        bad = hook.paid("evt_bad", invoice="in_bad")
        for _ in range(2):
            self.assertAnswer(r.request(hook.signed(bad), bad), 500, "handler_failed")
        a = r.request(hook.signed(EVENT), EVENT)
        self.assertAnswer(a, 200, "processed")
        self.assertNotIn("tries=", a.log)

    def test_prepared_statements(self):
        """With several server connections a prepared statement is there and then not: that costs
        one error a process, or none with prepare = off, and no event."""
        self.pooler.reload(self.server, 3, "server_round_robin = 1\n")
        with ThreadPoolExecutor(3) as pool:  # all three are there: a later one would lack what the others have
            hook.wait_for(lambda: len({tuple(rows) for rows in pool.map(
                hook.psql, [self.env["DATABASE_URL"]] * 3, ["SELECT pg_backend_pid() FROM pg_sleep(0.2)"] * 3)}) == 3)
        conf = self.pooler.dir + "/conf"
        for prepare, most in (("on", 3), ("off", 0)):
            with open(conf, "w") as f:
                os.chmod(conf, 0o600)
                f.write("database = %s\nprepare = %s\n[endpoint billing]\npath = %s\nprovider = stripe\nsecret = %s\n"
                        % (self.env["DATABASE_URL"], prepare, hook.PATH, hook.SECRET))
            offset = hook.log_size()
            r = hook.Responder(hook.environment(HOOKONCE_CONF=conf), 3)
            self.addCleanup(r.stop)
            with ThreadPoolExecutor(3) as pool:
                bodies = [hook.paid("evt_%s_%d" % (prepare, i), invoice="in_%s_%d" % (prepare, i)) for i in range(60)]
                self.assertEqual({a.word for a in pool.map(r.deliver, bodies)}, {"processed"})
            errors = hook.error_lines(offset)
            self.assertLessEqual(len(errors), most, errors)
            self.assertTrue(all("prepared statement" in e for e in errors), errors)

    def test_prepared_by_another_process(self):
        """Two processes share a session, and one of them learns it by an error. What it then sends for the first time, and
        several times in one transaction, may have been prepared by the other: that costs no further error."""
        offset = hook.log_size()
        responders = [self.responder() for _ in range(2)]
        for kind, count in (("one", 1), ("two", 1), ("three", 1), ("crowd", 4), ("next", 6)):
            for n, r in enumerate([responders[0], *responders]):  # a statement is prepared at its second use
                bodies = [hook.paid("evt_%s_%d_%d" % (kind, n, i), invoice="in_%s_%d_%d" % (kind, n, i)) for i in range(count)]
                for answer in r.answers([(hook.signed(body), body) for body in bodies]):
                    self.assertAnswer(answer, 200, "processed")
        errors = hook.error_lines(offset)
        self.assertLessEqual(len(errors), 1, errors)

    @hook.long
    def test_sessions_of_the_pooler(self):
        """The server's sessions end, or lose what was prepared in them: every event is answered 200 and booked once,
        whether PgBouncer prepares statements itself or not."""
        url, booked = self.env["DATABASE_URL"], 0
        lost = "DO $$ BEGIN EXECUTE 'DEALLOCATE ALL'; END $$"  # unseen by PgBouncer
        for prepares in ("", *("max_prepared_statements = %d\n" % n for n in (0, 200) if pooler.prepares())):
            self.pooler.close()
            self.pooler = pooler.Pooler(self.server, 3, "server_round_robin = 1\nserver_login_retry = 1\n" + prepares)
            self.env["DATABASE_URL"] = url = self.pooler.url(self.db.name)
            self.addCleanup(self.pooler.close)
            r = self.responder(processes=3)
            for happens in ("nothing", "RECONNECT", "DEALLOCATE ALL", "DISCARD ALL", "restart", lost):
                with self.subTest(happens, prepares=prepares), ThreadPoolExecutor(3) as pool:
                    if happens == "restart":
                        hook.cluster("restart")
                        hook.wait_for(lambda: self.pooler.answers(self.db.name), 60)  # it may have asked meanwhile
                    elif happens == "RECONNECT":
                        self.pooler.command(happens)
                    elif happens != "nothing":
                        for _ in range(3):  # in each session
                            hook.psql(url, happens)
                    bodies = [hook.paid("evt_%d" % i, invoice="in_%d" % i) for i in range(booked, booked + 12)]
                    answers = map(str, pool.map(r.deliver, bodies))
                    self.assertEqual([a for a in answers if "processed" not in a], [])
                    booked += 12
                    self.assertEqual(self.db.count("ledger_entries"), booked)

    def test_worker_through_the_pooler(self):
        """No LISTEN is needed: a worker behind the pooler takes a receipt up in its poll."""
        p = subprocess.Popen([hook.OPERATOR, "worker", "--database", self.env["DATABASE_URL"]], env=hook.environment(),
                             stderr=subprocess.DEVNULL)
        self.addCleanup(p.kill)
        hook.wait_for(lambda: self.db.count("webhook_workers"), 60)
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload)"
                    " VALUES ('stripe', 'billing', 'evt_1', 'a.b', '{}')")
        hook.wait_for(lambda: self.db.count("webhook_inbox", "outcome = 'ignored'") == 1, 1)
        p.terminate()
        self.assertEqual(p.wait(hook.PATIENCE), 0)

    def test_backend_ended_behind_the_pooler(self):
        """The server's side is ended in mid-statement: an answer within the limits, and
        the process serves on."""
        self.db.sql("CREATE FUNCTION die() RETURNS trigger LANGUAGE plpgsql AS"
                    " $$ BEGIN PERFORM pg_terminate_backend(pg_backend_pid()); RETURN NEW; END $$;"
                    "CREATE TRIGGER die BEFORE INSERT ON invoices FOR EACH ROW EXECUTE FUNCTION die()")
        r = self.responder()
        began = hook.idle_time()
        self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 503)
        self.assertLess(hook.idle_time() - began, 6)
        self.db.sql("DROP TRIGGER die ON invoices")
        self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 200, "processed")
