"""hookonce-cluster between two plain servers: a site is never writable twice, never lost, and never left paused."""
import contextlib
import itertools
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import threading
import unittest

import hook
import postgres
import process_tree
import stack

PROGRAM = str(stack.SHIPPED / "hookonce_cluster.py")
PYTHON = ["/usr/bin/python3", "-B"]
SERVERS = {"a": hook.SERVER + "-a", "b": hook.SERVER + "-b"}
ROLLBACK_STEPS = ["remove the replication slot", "drop the copy", "close the move"]
UNCOMMITTED_STEPS = ["register the move", "create the roles and the database", "copy the schema", "start replication", "copy the rows",
                     "pause the site", "copy the tables without a key", "fence the source", "verify the copy", "detach the copy", "commit"]
COMMITTED_STEPS = ["open the site on the target", "close the move"]
NAMES = ("shop-%d" % n for n in itertools.count())

UNUSUAL = r"""
CREATE ROLE "Read ers"; CREATE ROLE analyst LOGIN PASSWORD 'secret' CONNECTION LIMIT 7 IN ROLE "Read ers", pg_monitor;
ALTER ROLE analyst SET work_mem = '7MB';
CREATE SCHEMA "My ""App"" %s";
CREATE TABLE "My ""App"" %s"."Keyless *.%" (note json, gone int, amount float8, at timestamptz, twice float8 GENERATED ALWAYS AS (amount * 2) STORED);
ALTER TABLE "My ""App"" %s"."Keyless *.%" DROP gone;
INSERT INTO "My ""App"" %s"."Keyless *.%" VALUES ('{"é": 1}', 0.1, now()), ('{"é": 1}', 0.1, now()), (NULL, NULL, NULL);
CREATE TABLE "My ""App"" %s"."Keyed *.%" (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY);
INSERT INTO "My ""App"" %s"."Keyed *.%" DEFAULT VALUES;
CREATE UNLOGGED TABLE cache (id int PRIMARY KEY REFERENCES "My ""App"" %s"."Keyed *.%"); INSERT INTO cache VALUES (1);
CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY HASH (id);
CREATE TABLE part0 PARTITION OF parts FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE part1 PARTITION OF parts FOR VALUES WITH (MODULUS 2, REMAINDER 1);
INSERT INTO parts SELECT generate_series(1, 100);
CREATE MATERIALIZED VIEW total AS SELECT sum(id) FROM parts;
CREATE EXTENSION citext;
SELECT lo_from_bytea(4711, 'document');
GRANT SELECT (id) ON parts TO "Read ers"; GRANT SELECT ON LARGE OBJECT 4711 TO analyst;
ALTER FUNCTION place_order RENAME TO renamed;
GRANT CONNECT ON DATABASE SITE TO analyst;
COMMENT ON DATABASE SITE IS 'it''s 100%';
ALTER DATABASE SITE CONNECTION LIMIT 30;
ALTER DATABASE SITE SET TimeZone = 'Asia/Tokyo';
ALTER DATABASE SITE SET search_path = "$user", 'My "App" %s', public;
ALTER ROLE analyst IN DATABASE SITE SET statement_timeout = '3s'"""
PROPERTIES = """
SELECT datdba::regrole, (SELECT array_agg(a::text ORDER BY a::text) FROM unnest(datacl) AS a), datconnlimit, shobj_description(oid, 'pg_database'), encoding,
       (SELECT array_agg(setrole::regrole || setconfig::text ORDER BY setrole = 0) FROM pg_db_role_setting WHERE setdatabase = d.oid)
  FROM pg_database AS d WHERE datname = current_database();
SELECT rolpassword, rolconnlimit, rolconfig FROM pg_authid JOIN (SELECT oid, rolconfig FROM pg_roles) AS r USING (oid) WHERE rolname = 'analyst';
SELECT pg_has_role('analyst', 'pg_monitor', 'USAGE'), has_column_privilege('analyst', 'parts', 'id', 'SELECT');
SELECT lo_get(oid), lomacl FROM pg_largeobject_metadata;
SELECT * FROM "Keyless *.%"; SELECT * FROM cache; SELECT * FROM total; SELECT count(*) FROM parts;
INSERT INTO "Keyed *.%" DEFAULT VALUES RETURNING id; DELETE FROM "Keyed *.%" WHERE id > 1; SELECT setval('"Keyed *.%_id_seq"', 1)"""

# hookonce-cluster recover, delayed once after it has disconnected the copy, until the copy is back.
RECOVER_SLOWLY = """
import pathlib, sys, clusters, move
terminate = clusters.Session.terminate

def terminate_and_wait(session, processes, *parameters):
    terminate(session, processes, *parameters)
    if "pg_replication_slots" in processes:
        clusters.Session.terminate = terminate
        clusters.wait_until(lambda: session.run(processes, *parameters))
        print("reconnected")

clusters.Session.terminate = terminate_and_wait
move.recover(clusters.load(pathlib.Path(sys.argv[1])))
"""


def url(cluster, database="postgres", user="postgres"):
    return "host=%s/sock dbname=%s user=%s" % (SERVERS[cluster], database, user)


def sql(cluster, database, text):
    return postgres.Connection(url(cluster, database)).run(text)


def start_server(cluster):
    hook.cluster("start", SERVERS[cluster], "--no-sync", "wal_level = logical", "wal_retrieve_retry_interval = 100ms", "wal_writer_delay = 20ms")


@contextlib.contextmanager
def without_standby(cluster):
    """Sets what Patroni sets when no standby is left."""
    def configure(value):
        sql(cluster, "postgres", "ALTER SYSTEM SET synchronous_standby_names = '%s'" % value)
        sql(cluster, "postgres", "SELECT pg_reload_conf()")
        hook.wait_for(lambda: sql(cluster, "postgres", "SELECT current_setting('synchronous_standby_names') = '%s'" % value) == [("t",)])
    configure("*")
    try:
        yield
    finally:
        configure("")


class Writer(threading.Thread):
    """A client without a pooler that writes to whichever server lets it, and keeps its connections."""

    def __init__(self, site, user):
        super().__init__(daemon=True)
        self.sessions = [postgres.Session(url(cluster, site, user)) for cluster in SERVERS]
        self.committed, self.stop = [], threading.Event()
        self.start()

    def run(self):
        for number, session in enumerate(itertools.cycle(self.sessions)):
            with contextlib.suppress(postgres.Refused):
                self.committed += session.run("INSERT INTO orders (event_id) VALUES ('%d') RETURNING id, event_id" % number)
            if self.stop.wait(0.03):
                return


@hook.slow
class Move(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        subprocess.run([os.path.join(hook.TESTS, "packages.sh"), "python3-psycopg2"], check=True)
        cls.config = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()), "clusters.conf")
        cls.config.write_text("[DEFAULT]\nuser = postgres\n" + "".join("[%s]\nhost = %s/sock\n" % server for server in SERVERS.items()))
        for cluster in SERVERS:
            cls.addClassCleanup(hook.cluster, "remove", SERVERS[cluster])
            start_server(cluster)
        subprocess.run([*PYTHON, PROGRAM, "--config", cls.config, "init"], input=b"router\n", check=True)

    def setUp(self):
        self.site = next(NAMES)
        self.succeed("add", self.site, "--to", "a")
        self.addCleanup(self.succeed, "abort", self.site)  # a failed test's subscription would use up the replication workers
        self.owner("a", "CREATE TABLE orders (id bigserial PRIMARY KEY, event_id text)")

    def owner(self, cluster, text):
        return postgres.Connection(url(cluster, self.site, self.site)).run(text)

    def launch(self, *arguments, at=None):
        trap = [os.path.join(hook.TESTS, "tools/interrupt_at.py"), *at] if at else []
        process = subprocess.Popen([*PYTHON, *trap, PROGRAM, "--config", self.config, *arguments],
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, start_new_session=True)
        self.addCleanup(process_tree.kill_sessions, {process.pid: (process_tree.status(process.pid) or [0])[-1]})
        return process

    def finish(self, process, code):
        """The output ends when the supervisor has exited too."""
        output = process.communicate(timeout=hook.PATIENCE)[0]
        self.assertEqual(process.returncode, code, output)
        return output

    def succeed(self, *arguments):
        return self.finish(self.launch(*arguments), 0)

    def fail_with(self, message, *arguments):
        self.assertIn(message, self.finish(self.launch(*arguments), 1))

    def stopped_at(self, step, *options):
        mover = self.launch("move", self.site, "--to", "b", *options, at=(step, "stop"))
        self.assertTrue(os.WIFSTOPPED(os.waitpid(mover.pid, os.WUNTRACED)[1]))
        return mover

    def resume(self, mover, code):
        mover.send_signal(signal.SIGCONT)
        return self.finish(mover, code)

    def crash_at(self, step, target="b"):
        self.finish(self.launch("move", self.site, "--to", target, at=(step, "crash")), -signal.SIGKILL)
        hook.wait_for(lambda: not any(sql(server, "postgres", "SELECT 1 FROM pg_stat_activity WHERE application_name ~ '^hookonce_move_[0-9a-f]+$'"
                                          " AND backend_type = 'client backend'") for server in SERVERS))

    def open_on(self, user=None):
        found = []
        for cluster in SERVERS:
            with contextlib.suppress(postgres.Refused):
                postgres.Connection(url(cluster, self.site, user or self.site))
                found.append(cluster)
        return found

    def assert_settled_on(self, cluster):
        self.assertEqual(self.open_on(), [cluster])
        self.assertEqual(self.open_on("postgres"), [cluster])
        self.assertEqual(sql(cluster, self.site, "SELECT pubname FROM pg_publication"), [])
        for server in SERVERS:
            self.assertEqual(sql(server, "postgres", "SELECT id FROM hookonce_cluster.moves; SELECT slot_name FROM pg_replication_slots;"
                                 "SELECT subname FROM pg_subscription; SELECT datname FROM pg_database"
                                 " WHERE datname ~ '^hookonce_move_' OR datname ~ '^hookonce_moved_' AND datallowconn"), [])

    @contextlib.contextmanager
    def writing(self, user=None):
        """Afterwards, every commit that the client saw must be in the open copy."""
        writer = Writer(self.site, user or self.site)
        try:
            hook.wait_for(lambda: writer.committed)
            yield
            before = len(writer.committed)
            hook.wait_for(lambda: len(writer.committed) > before, what="a commit after the move")
        finally:
            writer.stop.set()
            writer.join()
        self.assertEqual(set(writer.committed) - set(self.owner(*self.open_on(), "SELECT id, event_id FROM orders")), set())

    def test_host_failure_before_each_step(self):
        with self.writing():
            for step, command in zip(UNCOMMITTED_STEPS, itertools.cycle((["recover"], ["abort", self.site]))):
                with self.subTest(step):
                    self.crash_at(step)
                    self.assertIn(self.open_on("postgres"), ([], ["a"]))
                    self.succeed(*command)
                    self.assert_settled_on("a")
            for step, target, command in zip(COMMITTED_STEPS, "ba", (["abort", self.site], ["move", self.site, "--to", "a"])):
                with self.subTest(step):
                    self.crash_at(step, target)
                    self.assertIn(self.open_on("postgres"), ([], [target]))
                    self.succeed(*command)
                    self.assert_settled_on(target)

    def test_interrupted_rollback_and_rerun(self):
        with self.writing():
            self.crash_at("verify the copy")
            self.assertIn("%s\ta\tmove to b: paused\n" % self.site, self.succeed("list"))
            for step in ROLLBACK_STEPS:
                self.finish(self.launch("recover", at=(step, "kill")), -signal.SIGKILL)
                self.assertEqual(self.open_on(), ["a"])
            steps = re.findall("step: (.*)", self.succeed("move", self.site, "--to", "b"))
        self.assertEqual(steps, ROLLBACK_STEPS + UNCOMMITTED_STEPS + COMMITTED_STEPS, "a step that no test interrupts")
        self.assert_settled_on("b")
        self.assertIn("already on cluster b", self.succeed("move", self.site, "--to", "b"))

    def test_copy_reconnects_before_its_slot_is_dropped(self):
        self.crash_at("pause the site")
        run = subprocess.run([*PYTHON, "-c", RECOVER_SLOWLY, self.config], cwd=stack.SHIPPED, capture_output=True, text=True, timeout=hook.PATIENCE)
        self.assertEqual((run.returncode, run.stdout), (0, "reconnected\n"), run.stderr)
        self.assert_settled_on("a")

    def test_killed_mover_reopens_the_site_by_itself(self):
        with self.writing():
            self.finish(self.launch("move", self.site, "--to", "b", at=("commit", "kill")), -signal.SIGKILL)
        self.assert_settled_on("a")

    def test_hung_mover_loses_to_the_pause_limit(self):
        with self.writing():
            mover = self.stopped_at("copy the tables without a key", "--max-pause", "3600")
            self.assertEqual(sql("a", "postgres", "UPDATE hookonce_cluster.moves SET paused_until = paused_until - interval '3600 s'"
                                 " RETURNING paused_until BETWEEN now() - interval '10 min' AND now()"), [("t",)])
            hook.wait_for(lambda: not sql("a", "postgres", "SELECT 1 FROM hookonce_cluster.moves"), hook.PATIENCE)
            self.assertIn("exceeds --max-pause", self.resume(mover, 1))
        self.assert_settled_on("a")

    def test_copy_does_not_replace_a_synchronous_standby(self):
        mover = self.stopped_at("pause the site")
        with without_standby("a"):
            hook.wait_for(lambda: not sql("a", "postgres", "SELECT 1 FROM pg_replication_slots"), hook.PATIENCE)
        self.assertIn("the source has no standby", self.resume(mover, 1))
        self.assert_settled_on("a")

    def test_cluster_without_a_standby_delays_no_other(self):
        self.crash_at("commit")
        first, self.site = self.site, next(NAMES)
        self.succeed("add", self.site, "--to", "b")
        self.crash_at("commit", "a")
        with without_standby("a"):
            recovery = self.launch("recover")
            hook.wait_for(lambda: self.open_on() == ["b"], hook.PATIENCE)
        self.finish(recovery, 0)
        self.assert_settled_on("b")
        self.site = first
        self.assert_settled_on("a")

    def test_running_move_excludes_another_and_can_be_aborted(self):
        mover = self.stopped_at("commit")
        self.succeed("recover")
        self.fail_with("is being moved", "move", self.site, "--to", "b")
        self.assertEqual(self.open_on("postgres"), [])
        self.succeed("abort", self.site)
        self.resume(mover, 1)
        self.assert_settled_on("a")

    def test_site_reopens_while_the_target_is_down(self):
        self.crash_at("commit")
        hook.cluster("kill", SERVERS["b"])
        self.fail_with("cluster b", "recover")
        self.assertEqual(self.open_on(), ["a"])
        self.assertEqual(sql("a", "postgres", "SELECT slot_name FROM pg_replication_slots"), [])
        start_server("b")
        self.succeed("recover")
        self.assert_settled_on("a")

    def test_superuser_is_fenced_too(self):
        with self.writing("postgres"):
            self.succeed("move", self.site, "--to", "b")
        self.assert_settled_on("b")

    def test_different_copy_is_rejected(self):
        self.owner("a", "INSERT INTO orders (event_id) VALUES ('original')")
        mover = self.stopped_at("verify the copy")
        sql("b", sql("a", "postgres", "SELECT id FROM hookonce_cluster.moves")[0][0], "UPDATE orders SET event_id = 'changed'; SELECT nextval('orders_id_seq')")
        self.assertIn("the copy differs in sequence public.orders_id_seq, table public.orders", self.resume(mover, 1))
        self.assert_settled_on("a")

    def test_schema_change_is_rejected(self):
        mover = self.stopped_at("pause the site")
        self.owner("a", "CREATE INDEX ON orders (event_id)")
        self.assertIn("schema or privileges changed", self.resume(mover, 1))
        self.assert_settled_on("a")

    def test_everything_arrives(self):
        self.owner("a", "DROP TABLE orders")
        subprocess.run([hook.OPERATOR, "migrate", "--database", url("a", self.site, self.site)], check=True, stdout=subprocess.DEVNULL)
        self.owner("a", stack.APPLICATION)
        sql("a", self.site, UNUSUAL.replace("SITE", '"%s"' % self.site))
        bodies = (hook.event(event_id, "checkout.session.completed", {"id": "cs_1"}) for event_id in ("evt_1", "evt_2"))
        first, second = ((hook.signed(body), body) for body in bodies)
        on_a, on_b = (hook.environment(DATABASE_URL=url(cluster, self.site, self.site), STRIPE_WEBHOOK_SECRET=hook.SECRET) for cluster in "ab")
        answer = hook.cgi(on_a, *first)
        self.assertEqual((answer.status, answer.word), (200, "processed"))
        before = sql("a", self.site, PROPERTIES)
        self.succeed("move", self.site, "--to", "b")
        self.assertEqual(sql("b", self.site, PROPERTIES), before)
        answers = hook.cgi(on_a, *second), hook.cgi(on_b, *first), hook.cgi(on_b, *second)
        self.assertEqual([a.word if a.status == 200 else a.status for a in answers], [503, "duplicate", "processed"])
        self.assertEqual(self.owner("b", "SELECT * FROM orders ORDER BY id"), [("1", "evt_1"), ("2", "evt_2")])
        self.assertEqual(self.owner("b", "SELECT handler, webhook_renamed(known_as) FROM webhook_handlers"), [("public.renamed(jsonb)", "renamed(jsonb)")])
        self.assertEqual(sql("b", "postgres", "SELECT role FROM hookonce_cluster.logins WHERE role = 'analyst'"), [("analyst",)])

    def test_triggers_on_the_bindings_do_not_fire(self):
        """They would run as the superuser. A row that one wrote on the source would be in the copy too."""
        self.owner("a", "DROP TABLE orders")
        subprocess.run([hook.OPERATOR, "migrate", "--database", url("a", self.site, self.site)], check=True, stdout=subprocess.DEVNULL)
        self.owner("a", stack.APPLICATION)
        self.owner("a", """
            CREATE FUNCTION "100%"(jsonb, jsonb) RETURNS void LANGUAGE sql AS '';
            INSERT INTO webhook_handlers VALUES ('stripe', 'invoice.paid', '"100%"(jsonb,jsonb)');
            ALTER FUNCTION place_order RENAME TO renamed;
            CREATE TABLE audit (who text);
            CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.audit VALUES (current_user); RETURN NULL; END';
            CREATE TRIGGER audit AFTER INSERT OR UPDATE ON webhook_handlers EXECUTE FUNCTION audit()""")
        self.succeed("move", self.site, "--to", "b")
        self.assertEqual(self.owner("b", "SELECT who FROM audit"), [])
        moved = self.owner("b", "SELECT * FROM webhook_handlers")
        self.assertCountEqual(moved, self.owner("b", "UPDATE webhook_handlers SET handler = handler RETURNING *"))

    def test_bad_input(self):
        self.fail_with("is on no cluster", "move", "x'; --", "--to", "b")
        self.fail_with("unknown cluster 'c'", "move", self.site, "--to", "c")
        self.fail_with("invalid site name", "add", "a = host=b", "--to", "a")
        self.fail_with("already exists on cluster a", "add", self.site, "--to", "b")
        sql("b", "postgres", "CREATE ROLE \"%s\" PASSWORD 'other'" % self.site)
        self.fail_with("different password hash", "move", self.site, "--to", "b")
        self.assert_settled_on("a")

    def test_configuration_saved_on_windows(self):
        text, expected = self.config.read_text(), self.succeed("list")
        self.addCleanup(self.config.write_text, text)
        for encoding in ("utf-8-sig", "utf-16"):
            self.config.write_text(text.replace("user = postgres", 'USER = "postgres"'), encoding, newline="\r\n")
            self.assertEqual(self.succeed("list"), expected)
