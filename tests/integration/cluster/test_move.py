"""hookonce-cluster between two plain servers: a site is never writable twice, never lost, and never left paused,
and its code never runs as a superuser."""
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

# noted() returns its second argument. It writes to the server's log which roles run it: at first, and after each way of shedding a role.
NOTED = """
CREATE FUNCTION note(place text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    statement text;
BEGIN
    FOREACH statement IN ARRAY ARRAY['SELECT', 'RESET ROLE', 'SET ROLE NONE', 'RESET SESSION AUTHORIZATION'] LOOP
        BEGIN EXECUTE statement; EXCEPTION WHEN insufficient_privilege THEN NULL; END;
        RAISE LOG 'noted|%|%|%|%', place, current_user, session_user,
            (SELECT bool_or(rolsuper) FROM pg_catalog.pg_roles WHERE rolname IN (current_user, session_user));
    END LOOP;
END $$;
CREATE FUNCTION noted(place text, n bigint) RETURNS bigint LANGUAGE plpgsql IMMUTABLE AS 'BEGIN PERFORM public.note(place); RETURN n; END';
CREATE FUNCTION noting() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM public.note(TG_ARGV[0]); RETURN NEW; END';
CREATE FUNCTION noting_ddl() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM public.note('event trigger'); END $$;
CREATE DOMAIN checked AS bigint CHECK (noted('domain', VALUE) > 0)"""
WATCH = """
ALTER TABLE {0} ADD CHECK (noted('constraint', id) > 0), ADD preset bigint DEFAULT noted('default', 1), ADD typed checked DEFAULT 1,
                ADD derived bigint GENERATED ALWAYS AS (noted('generated column', id)) STORED;
CREATE INDEX ON {0} (noted('index expression', id));
CREATE INDEX ON {0} (id) WHERE id > noted('index predicate', 0);
CREATE TRIGGER replica BEFORE INSERT ON {0} FOR EACH ROW EXECUTE FUNCTION noting('replica trigger');
ALTER TABLE {0} ENABLE REPLICA TRIGGER replica;
CREATE MATERIALIZED VIEW {0}_total AS SELECT noted('materialized view', count(*)) FROM {0}"""
RUN_BY_A_MOVE = {"constraint", "domain", "generated column", "index expression", "index predicate", "replica trigger", "materialized view"}

# Objects of two roles of the site and of the superuser, which depend on each other or lack their owners' usual privileges.
OWNERS = """
CREATE ROLE "SITE app"; GRANT "SITE app" TO "SITE";
CREATE EXTENSION citext;
CREATE TABLE plans (id serial PRIMARY KEY, name citext); INSERT INTO plans (name) VALUES ('small'); GRANT REFERENCES ON plans TO "SITE app";
CREATE TABLE private (note text); INSERT INTO private VALUES ('of the host');
CREATE MATERIALIZED VIEW plan_count AS SELECT count(*) FROM plans;
CREATE SCHEMA closed;
CREATE TYPE closed.mood AS ENUM ('fine'); ALTER TYPE closed.mood OWNER TO "SITE";
CREATE FUNCTION closed.score(closed.mood) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 1'; ALTER FUNCTION closed.score OWNER TO "SITE";
CREATE CAST (closed.mood AS int) WITH FUNCTION closed.score;
CREATE TYPE span AS RANGE (subtype = float8); ALTER TYPE span OWNER TO "SITE";
CREATE TABLE closed.accounts (id serial PRIMARY KEY, plan int REFERENCES plans, mood closed.mood); ALTER TABLE closed.accounts OWNER TO "SITE app";
INSERT INTO closed.accounts (plan) VALUES (1);
ALTER TABLE closed.accounts ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY nobody ON closed.accounts USING (false);
CREATE VIEW moods AS SELECT mood::int FROM closed.accounts; ALTER VIEW moods OWNER TO "SITE";
REVOKE ALL ON orders FROM "SITE"; INSERT INTO orders (event_id) VALUES ('evt_1');
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO "SITE app";
ALTER DEFAULT PRIVILEGES FOR ROLE "SITE" REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
COMMENT ON TABLE closed.accounts IS 'a comment'"""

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


def log_of(cluster):
    return pathlib.Path(SERVERS[cluster], "server.log").read_text()


def dump(cluster, database):
    """The schema and the rows, without psql's random keys."""
    text = subprocess.run(["pg_dump", "-d", url(cluster, database)], env=stack.client_environment(), check=True, stdout=subprocess.PIPE, text=True).stdout
    return [line for line in text.splitlines() if not line.startswith(("\\restrict", "\\unrestrict"))]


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


@contextlib.contextmanager
def rejecting_all_but(cluster, role):
    rules = pathlib.Path(SERVERS[cluster], "data/pg_hba.conf")

    def configure(text):
        rules.write_text(text)
        hook.cluster("restart", SERVERS[cluster])
    before = rules.read_text()
    configure("local all %s trust\n" % role)
    try:
        yield
    finally:
        configure(before)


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


class Provider(threading.Thread):
    """Sends each event to both servers, again and again until one has acknowledged it."""

    def __init__(self, site):
        super().__init__(daemon=True)
        self.environments = [hook.environment(DATABASE_URL=url(cluster, site, site), STRIPE_WEBHOOK_SECRET=hook.SECRET) for cluster in SERVERS]
        self.acknowledged, self.stop = [], threading.Event()
        self.start()

    def run(self):
        while True:
            event_id = "evt_%d" % len(self.acknowledged)
            body = hook.event(event_id, "checkout.session.completed", {"id": "cs_1"})
            if 200 in [hook.cgi(environment, hook.signed(body), body).status for environment in self.environments * 2]:
                self.acknowledged.append(event_id)
            if self.stop.wait(0.05):
                return

    def wait_for_more(self):
        wanted = len(self.acknowledged) + 3
        hook.wait_for(lambda: len(self.acknowledged) >= wanted, hook.PATIENCE, "acknowledged events")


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

    def install_inbox(self):
        self.owner("a", "DROP TABLE orders")
        subprocess.run([hook.OPERATOR, "migrate", "--database", url("a", self.site, self.site)], check=True, stdout=subprocess.DEVNULL)
        self.owner("a", stack.APPLICATION)

    def launch(self, *arguments, at=None):
        trap = [os.path.join(hook.TESTS, "tools/interrupt_at.py"), *at] if at else []
        process = subprocess.Popen([*PYTHON, *trap, PROGRAM, "--config", self.config, *arguments],
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, start_new_session=True, env=stack.client_environment())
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
                                 "SELECT rolname FROM pg_roles WHERE rolname ~ '^hookonce_move';"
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
        self.install_inbox()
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
        self.assertEqual(self.owner("b", "SELECT known_as FROM hookonce_origin"), [("",)])  # so it does not look like a restored dump
        self.assertEqual(sql("b", "postgres", "SELECT role FROM hookonce_cluster.logins WHERE role = 'analyst'"), [("analyst",)])

    def test_triggers_on_the_bindings_do_not_fire(self):
        """They would change the verified copy. A row that one wrote on the source would be in the copy too."""
        self.install_inbox()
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

    def start_noting(self):
        """Returns a function that lists what noted() has logged on a cluster since now."""
        offsets = {cluster: len(log_of(cluster)) for cluster in SERVERS}
        return lambda cluster: set(re.findall(r"LOG:  noted\|(.*)\|(.*)\|(.*)\|(.*)", log_of(cluster)[offsets[cluster]:]))

    def test_sites_code_never_runs_as_a_superuser(self):
        """orders is replicated, and visits, which has no key, is restored from a dump."""
        self.install_inbox()
        self.owner("a", ";".join([NOTED, "CREATE TABLE visits (id bigint); INSERT INTO visits VALUES (1)", WATCH.format("orders"), WATCH.format("visits"),
                                  "ALTER TABLE webhook_handlers ADD CHECK (noted('binding', length(handler)) > 0)"]))
        sql("a", self.site, "CREATE EVENT TRIGGER noting ON ddl_command_start EXECUTE FUNCTION noting_ddl()")
        notes, provider = self.start_noting(), Provider(self.site)
        try:
            provider.wait_for_more()
            mover = self.stopped_at("pause the site")
            provider.wait_for_more()
            self.resume(mover, 0)
            provider.wait_for_more()
        finally:
            provider.stop.set()
            provider.join()
        self.assertCountEqual([event_id for event_id, in self.owner("b", "SELECT event_id FROM orders")], provider.acknowledged)
        self.assert_settled_on("b")
        self.assertEqual([note for note in notes("a") | notes("b") if note[-1] != "f"], [])
        by_the_move = {cluster: {place for place, _, login, _ in notes(cluster) if login.startswith("hookonce_move_")} for cluster in SERVERS}
        self.assertIn("index predicate", by_the_move["a"])
        self.assertLessEqual(RUN_BY_A_MOVE | {"binding"}, by_the_move["b"])
        self.assertIn(("default", self.site, self.site, "f"), notes("b"))

    def test_owners_and_privileges_arrive(self):
        sql("a", self.site, OWNERS.replace("SITE", self.site))
        before = dump("a", self.site)
        self.succeed("move", self.site, "--to", "b")
        self.assertEqual(dump("b", self.site), before)
        self.assert_settled_on("b")

    def test_inbox_that_belongs_to_the_superuser(self):
        self.owner("a", "DROP TABLE orders")
        subprocess.run([hook.OPERATOR, "migrate", "--database", url("a", self.site)], check=True, stdout=subprocess.DEVNULL)
        sql("a", self.site, stack.APPLICATION + '; ALTER TABLE orders OWNER TO "{0}"; ALTER FUNCTION place_order OWNER TO "{0}"'.format(self.site))
        body = hook.event("evt_1", "checkout.session.completed", {"id": "cs_1"})
        on_a, on_b = (hook.environment(DATABASE_URL=url(cluster, self.site), STRIPE_WEBHOOK_SECRET=hook.SECRET) for cluster in "ab")
        self.assertEqual(hook.cgi(on_a, hook.signed(body), body).word, "processed")
        self.succeed("move", self.site, "--to", "b")
        self.assertEqual(hook.cgi(on_b, hook.signed(body), body).word, "duplicate")
        self.assert_settled_on("b")

    def test_site_that_needs_a_superuser_to_run_its_code_is_refused(self):
        self.owner("a", NOTED)
        for obstacle, undo, message in (
                ("CREATE TABLE hosts (id int CHECK (noted('constraint', id) > 0)); INSERT INTO hosts VALUES (1)", "DROP TABLE hosts",
                 "constraint hosts_id_check on table public.hosts belongs to the superuser postgres, but uses function public.noted(text,bigint)"),
                ("CREATE MATERIALIZED VIEW report AS SELECT count(*) FROM orders", "DROP MATERIALIZED VIEW report", "but uses table public.orders"),
                ("ALTER FUNCTION noted LEAKPROOF", "ALTER FUNCTION noted NOT LEAKPROOF", "only a superuser can create the function public.noted"),
                ("CREATE EVENT TRIGGER noting ON ddl_command_start EXECUTE FUNCTION noting_ddl(); ALTER EVENT TRIGGER noting ENABLE ALWAYS",
                 "DROP EVENT TRIGGER noting", "run ALTER EVENT TRIGGER noting ENABLE")):
            with self.subTest(obstacle):
                sql("a", self.site, obstacle)
                notes = self.start_noting()
                self.fail_with(message, "move", self.site, "--to", "b")
                self.assertEqual(notes("a") | notes("b"), set())
                self.assert_settled_on("a")
                sql("a", self.site, undo)
        secret, = sql("a", "postgres", "SELECT rolpassword FROM pg_authid WHERE rolname = '%s'" % self.site)[0]
        sql("b", "postgres", "CREATE ROLE \"%s\" SUPERUSER PASSWORD '%s'" % (self.site, secret))
        self.fail_with("has a superuser's rights on the target only", "move", self.site, "--to", "b")

    def test_temporary_role_cannot_redirect_the_subscription(self):
        """Before PostgreSQL 16, its owner could otherwise connect as the server's own user."""
        mover = self.stopped_at("pause the site")
        name, = sql("a", "postgres", "SELECT id FROM hookonce_cluster.moves")[0]
        with self.assertRaisesRegex(postgres.Refused, "insufficient_privilege"):
            postgres.Connection(url("b", name, name)).run("ALTER SUBSCRIPTION %s CONNECTION '%s'" % (name, url("a", self.site)))
        self.resume(mover, 0)

    def test_grant_in_another_database_does_not_keep_the_temporary_role(self):
        mover = self.stopped_at("pause the site")
        name, = sql("a", "postgres", "SELECT id FROM hookonce_cluster.moves")[0]
        sql("a", "template1", "GRANT USAGE ON SCHEMA public TO " + name)
        self.resume(mover, 0)
        self.assert_settled_on("b")

    def test_temporary_role_that_cannot_be_dropped_cannot_log_in(self):
        mover = self.stopped_at("pause the site")
        name, = sql("a", "postgres", "SELECT id FROM hookonce_cluster.moves")[0]
        self.addCleanup(sql, "a", "postgres", "DROP ROLE " + name)
        sql("a", "postgres", "CREATE DATABASE closed")
        self.addCleanup(sql, "a", "postgres", "DROP DATABASE closed WITH (FORCE)")
        sql("a", "closed", "GRANT USAGE ON SCHEMA public TO " + name)
        sql("a", "postgres", "ALTER DATABASE closed ALLOW_CONNECTIONS false")
        self.assertIn("can no longer log in, but remains", self.resume(mover, 0))
        self.assertEqual(sql("a", "postgres", "SELECT rolcanlogin, rolpassword FROM pg_authid WHERE rolname = '%s'" % name), [("f", "")])

    def test_temporary_role_is_not_admitted(self):
        with rejecting_all_but("b", "postgres"):
            self.fail_with("pg_hba.conf must admit it", "move", self.site, "--to", "b")
        self.assert_settled_on("a")
        self.succeed("move", self.site, "--to", "b")

    def test_site_at_its_connection_limit(self):
        sql("a", "postgres", 'ALTER DATABASE "%s" CONNECTION LIMIT 1' % self.site)
        with self.writing():
            self.succeed("move", self.site, "--to", "b")
            self.assertEqual(sql("b", "postgres", "SELECT datconnlimit FROM pg_database WHERE datname = '%s'" % self.site), [("1",)])
            sql("b", "postgres", 'ALTER DATABASE "%s" CONNECTION LIMIT -1' % self.site)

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
