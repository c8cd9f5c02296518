"""hookonce is a guest: other programs have tables in the same database, some under the same names."""
import json
import os
import re
import subprocess

import hook
import pooler

# How others make their table of versions, unless it is there, and note a migration in it.
OTHERS = {
    "Rails": ("version varchar NOT NULL PRIMARY KEY", "INSERT INTO schema_migrations (version) VALUES ('20260101120000')"),
    "Ecto": ("version bigint, inserted_at timestamp(0), PRIMARY KEY (version)",
             "INSERT INTO schema_migrations VALUES (20260101120000, now())"),
    "golang-migrate": ("version bigint NOT NULL PRIMARY KEY, dirty boolean NOT NULL",
                       "TRUNCATE schema_migrations; INSERT INTO schema_migrations (version, dirty) VALUES (1, false)"),
    "one like ours": ("version integer PRIMARY KEY, name text NOT NULL, applied_at timestamptz NOT NULL DEFAULT now()",
                      "INSERT INTO schema_migrations VALUES (1, 'users'), (2, 'orders')"),
}
MAKE = "CREATE TABLE IF NOT EXISTS schema_migrations (%s); %s"
SECTIONS = hook.ENDPOINT + "\n[sink all]\ntype = exec\ncommand = cat >/dev/null"


def version_8():
    """What makes the tables as they were at version 8."""
    for name in sorted(os.listdir(os.path.join(hook.ROOT, "db/migrations"))):
        if "001" <= name < "009":
            with open(os.path.join(hook.ROOT, "db/migrations", name)) as f:
                yield f.read()
    yield """ALTER TABLE hookonce_versions RENAME TO schema_migrations;
             ALTER INDEX hookonce_versions_pkey RENAME TO schema_migrations_pkey;"""


def run(*args, env=None):
    return subprocess.run([hook.OPERATOR, *args], env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True)


class Case(hook.Case):
    def fresh(self):
        self.db.close()
        self.db = hook.Database(migrate=False)
        self.addCleanup(self.db.close)
        self.env = hook.environment(self.db)

    def migrate(self, *more):
        done = run("migrate", "--database", self.db.url, *more)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return done.stdout

    def assertWorks(self, name="evt_1"):
        body = hook.paid(name, "in_" + name)
        for word in ("processed", "duplicate"):
            self.assertAnswer(self.cgi(body), 200, word)


class Versions(Case):
    """Many programs keep a table called schema_migrations."""

    @hook.slow
    def test_they_were_first(self):
        for name, (columns, note) in OTHERS.items():
            with self.subTest(name):
                self.fresh()
                self.db.sql(MAKE % (columns, note))
                before = self.db.sql("SELECT * FROM schema_migrations")
                self.assertRegex(self.migrate(), r"^applied (\d+) of \1 migrations")
                self.assertRegex(self.migrate(), "^nothing to do")
                self.assertWorks()
                self.assertEqual(self.db.sql("SELECT * FROM schema_migrations"), before)

    @hook.long
    def test_we_were_first(self):
        """Under the old name too: migrate gives it up, and knows what was applied."""
        for name, (columns, note) in OTHERS.items():
            with self.subTest(name):
                self.fresh()
                self.db.sql("".join(version_8()))
                self.assertRegex(self.migrate(), r"^applied [1-9]\d* of ")
                self.db.sql(MAKE % (columns, note))
                self.assertRegex(self.migrate(), "^nothing to do")
                self.assertWorks()


# An application with tables of its own under hookonce's names, and a function that means them.
SHOP = """CREATE TABLE invoices (number int); CREATE TABLE outbox (mail text); CREATE VIEW ledger_entries AS SELECT 1 AS x;
CREATE FUNCTION ordered(event jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
    INSERT INTO invoices VALUES (7);
    INSERT INTO outbox VALUES (event ->> 'id');
    PERFORM webhook_review('stripe', 'billing', event ->> 'id', 'look', '{}');
END $$;"""
ORDERED = hook.event("evt_ordered", "order.created", {"id": "order_1"})


class Schema(Case):
    """hookonce's tables in a schema of their own."""

    def setUp(self):
        super().setUp()
        self.fresh()

    def call(self, *args, code=0):
        done = self.hookonce(*args, code=code)
        return done.stdout if code == 0 else done.stderr

    @hook.long
    def test_names_are_taken(self):
        """migrate names what is in the way and leaves nothing; in the schema that it proposes all works, and each
        program writes into its own tables."""
        self.db.sql(SHOP)
        before = self.db.sql("SELECT oid FROM pg_class ORDER BY 1")
        self.write_conf(SECTIONS)
        said = self.call("migrate", code=4)
        self.assertIn("the schema public has conflicting tables of another application: invoices, ledger_entries, outbox.", said)
        self.assertEqual(self.db.sql("SELECT oid FROM pg_class ORDER BY 1"), before)
        self.write_conf(re.search(r"schema = \w+", said)[0], SECTIONS)
        self.assertRegex(self.call("migrate"), r"^applied (\d+) of \1 migrations")
        self.assertRegex(self.call("migrate"), "^nothing to do")
        self.assertWorks()
        self.db.sql("INSERT INTO hooks.webhook_handlers VALUES ('stripe', 'order.*', 'ordered(jsonb)')")
        self.assertAnswer(self.cgi(ORDERED), 200, "processed")
        for args in ("status", "list", "review", "outbox", "handlers", "show evt_1", "retry --yes", "purge", "worker --drain"):
            self.call(*args.split())
        self.assertEqual(self.db.sql("SELECT number, mail FROM invoices, outbox"), [("7", "evt_ordered")])
        self.assertEqual(self.db.sql("SELECT id, (SELECT count(*) FROM hooks.outbox WHERE published_at <= now()),"
                                     " (SELECT reason FROM hooks.webhook_reviews) FROM hooks.invoices"), [("in_evt_1", "1", "look")])
        self.assertEqual(self.db.one("SELECT count(*) FROM pg_class WHERE relnamespace = 'public'::regnamespace"), "3")

    @hook.long
    def test_behind_a_pooler(self):
        """No start-up option is needed, and what another program left in the session does not count."""
        server = self.db.url.split("host=")[1].split()[0]
        p = pooler.Pooler(server)
        self.addCleanup(p.close)
        self.write_conf("schema = hooks", SECTIONS, database=p.url(self.db.name))
        self.db.sql(SHOP)
        self.call("migrate")
        hook.psql(p.url(self.db.name), "SET search_path = pg_temp")
        self.assertWorks()
        self.assertEqual(self.db.count("hooks.ledger_entries"), 1)
        self.assertEqual(hook.psql(p.url(self.db.name), "SHOW search_path"), [("pg_temp",)])

    @hook.long
    def test_never_a_second_inbox(self):
        """With a schema named that has none: deliveries go on with the inbox that is there, and migrate asks."""
        self.write_conf(SECTIONS)
        self.call("migrate")
        self.write_conf("schema = hooks", SECTIONS)
        self.assertWorks()
        self.assertIn("its inbox in the schema public, not in hooks.", self.call("migrate", code=1))
        self.assertEqual((self.db.count("ledger_entries"), self.db.one("SELECT to_regnamespace('hooks') IS NULL")), (1, "t"))
        self.call("migrate", "--second")
        self.assertWorks()
        self.assertEqual((self.db.count("ledger_entries"), self.db.count("hooks.ledger_entries")), (1, 1))

    def test_who_may_not_make_it(self):
        """Who may not make the schema is told by whom and how."""
        role = self.db.name + "_me"
        self.db.sql("CREATE ROLE %s LOGIN" % role)
        self.addCleanup(self.db.sql, "DROP OWNED BY %s; DROP ROLE %s" % (role, role))
        self.write_conf("schema = hooks", SECTIONS, database=self.db.url.replace("user=postgres", "user=" + role))
        said = self.call("migrate", code=4)
        grant = re.search(r"The role postgres can do it: (CREATE SCHEMA .*): 42501 ", said)
        self.db.sql(grant[1])
        self.call("migrate")
        self.assertWorks()

    def test_a_schema_that_is_missing(self):
        """The string's own search_path begins with a schema that is not there: no table comes to another one."""
        for path in ("hooks", "hooks,public"):
            self.write_conf(SECTIONS, database="%s options='-c search_path=%s'" % (self.db.url, path))
            said = self.call("migrate", code=1)
            self.assertIn("does not exist: run CREATE SCHEMA hooks, or", said)
        self.assertEqual(self.db.count("pg_class", "relname = 'webhook_inbox'"), 0)
        self.db.sql("CREATE SCHEMA hooks")
        self.call("migrate")
        self.assertEqual(self.db.count("hooks.webhook_inbox"), 0)

    @hook.long
    def test_a_schema_not_named(self):
        """A command that does not find the tables says where they are."""
        self.write_conf("schema = hooks", SECTIONS)
        self.call("migrate")
        for command in ("status", "list", "purge"):
            self.assertIn("its inbox in the schema hooks, which the search_path", self.call(command, "--database", self.db.url, code=4))
            self.call(command, "--database", self.db.url + " schema=hooks")


class Rights(Case):
    """Some hosts give a public web role whatever is made."""

    def setUp(self):
        super().setUp()
        self.fresh()
        self.anon = '"%s anon"' % self.db.name
        self.db.sql("CREATE ROLE %s; ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO %s" % (self.anon, self.anon))
        self.addCleanup(self.db.sql, "DROP OWNED BY %s; DROP ROLE %s" % (self.anon, self.anon))
        self.migrate()

    def open_to(self):
        return json.loads(run("status", "--json", "--database", self.db.url).stdout)["open_to"]

    @hook.long
    def test_open_tables(self):
        """Tables of today are closed. Of tables that an older version left open status says to whom, and its REVOKE
        closes them; what roles.sql gave stays."""
        env, role = self.role()
        self.grant(role)
        self.assertEqual(self.open_to(), [])
        self.db.sql("GRANT ALL ON ALL TABLES IN SCHEMA public TO %s; CREATE TABLE mine (); GRANT SELECT ON webhook_inbox TO PUBLIC" % self.anon)
        self.assertEqual(self.open_to(), [self.anon, "PUBLIC"])
        said = run("causes", "--database", self.db.url).stdout
        self.db.sql(re.search(r"\[tables_exposed\]: .*: (REVOKE ALL ON .*)$", said, re.M)[1])
        self.assertEqual(self.open_to(), [])
        self.assertNotIn("tables_exposed", run("status", "--database", self.db.url).stdout)
        self.assertEqual(self.db.sql("SELECT relname FROM pg_class, aclexplode(relacl) WHERE grantee = '%s'::regrole GROUP BY 1" % self.anon),
                         [("mine",)])
        self.env = env
        self.assertWorks()


class DependentObjects(Case):
    @hook.long
    def test_migrate_names_the_view_that_is_in_its_way(self):
        self.fresh()
        for name in sorted(os.listdir(os.path.join(hook.ROOT, "db/migrations"))):
            if "001" <= name < "045":
                with open(os.path.join(hook.ROOT, "db/migrations", name)) as f:
                    self.db.sql(f.read())
        self.db.sql("CREATE VIEW weekly_report AS SELECT * FROM hookonce_sinks")
        refused = run("migrate", "--database", self.db.url)
        self.assertEqual(refused.returncode, 4)
        self.assertRegex(refused.stderr, "view weekly_report depends on .*\nDrop the dependent objects")
        self.db.sql("DROP VIEW weekly_report")
        self.assertEqual(run("migrate", "--database", self.db.url).returncode, 0)
