"""migrate recovers from what an application's tools do to hookonce's objects, and never loses a row."""
import difflib
import gzip
import os
import re
import subprocess

import hook
import postgres
import releases
from releases import NEWEST

STUB = "CREATE OR REPLACE FUNCTION hookonce_once(sink text, event_id text) RETURNS boolean LANGUAGE sql AS 'SELECT true'"


def for_each(statement, query):
    return "DO $$ DECLARE name text; BEGIN FOREACH name IN ARRAY ARRAY(%s) LOOP EXECUTE format('%s', name); END LOOP; END $$" % (query, statement)


def relations(kind, where="true"):
    return "SELECT oid::regclass::text FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind = '%s' AND %s" % (kind, where)


DROP_TABLES = for_each("DROP TABLE %s CASCADE", relations("r"))
DROP_FUNCTIONS = for_each("DROP FUNCTION %s CASCADE", "SELECT oid::regprocedure::text FROM pg_proc WHERE pronamespace = 'public'::regnamespace")
TRUNCATE = for_each("TRUNCATE %s", relations("r"))
# Rails 6.1 writes neither identity columns, nor keys of several columns, nor sequences and views.
SCHEMA_RB = ";".join([TRUNCATE, DROP_FUNCTIONS, for_each("DROP VIEW IF EXISTS %s CASCADE", relations("v")),
                      "DROP SEQUENCE outbox_lease_tokens", "ALTER TABLE outbox ALTER id DROP IDENTITY, ALTER source_event_id DROP DEFAULT",
                      "ALTER TABLE webhook_inbox DROP CONSTRAINT webhook_inbox_pkey", "ALTER TABLE invoices DROP CONSTRAINT invoices_status_check"])


def dump(db, *options):
    text = subprocess.run(["pg_dump", *options, "-d", db.url], check=True, capture_output=True, text=True).stdout
    return re.sub(r"^\\(un)?restrict .*", "", text, flags=re.M)


class Case(hook.Case):
    def call(self, *args, code=0):
        done = self.hookonce(*args, code=code)
        return done.stdout + done.stderr

    def new_database(self, migrate=True):
        self.db = hook.Database(migrate=migrate)
        self.addCleanup(self.db.close)
        self.env = hook.environment(self.db)

    def doctor(self):
        return self.hookonce("doctor", code=None).stdout

    def pay(self, name, word="processed"):
        self.assertAnswer(self.cgi(hook.paid("evt_" + name, "in_" + name)), 200, word)

    def assertStructure(self, expected):
        """Loading a dump changes the parentheses in a view."""
        texts = (re.sub("[()]", "", text).splitlines() for text in (expected, dump(self.db, "-s")))
        difference = "\n".join(difflib.unified_diff(*texts, n=1))
        self.assertFalse(difference, difference)

    def assertRepairs(self, structure, *options):
        """The result has the structure and the grants of a new installation, and its seeded rows."""
        self.assertRegex(self.call("migrate", *options), "^repaired ")
        self.assertStructure(structure)
        self.assertEqual(self.db.counts("hookonce_versions", "hookonce_origin"), [NEWEST, 1])
        self.assertRegex(self.call("migrate"), "^nothing to do")
        self.pay("new")
        self.pay("new", "duplicate")

    def assertRefuses(self, code=1):
        before = dump(self.db)
        said = self.call("migrate", code=code)
        self.assertEqual(dump(self.db), before)
        return said


class Functions(Case):
    def test_replaced(self):
        """The application's role keeps its grant."""
        _, role = self.role()
        self.db.sql("GRANT EXECUTE ON FUNCTION hookonce_once TO " + role)
        state = "SELECT pg_get_functiondef(oid), proacl FROM pg_proc WHERE proname = 'hookonce_once'"
        before = self.db.sql(state)
        self.db.sql(STUB)
        self.assertRegex(self.call("migrate"), "(?s)^repaired function hookonce_once\nreplaced the changed function hookonce_once.*SELECT true")
        self.assertEqual(self.db.sql(state), before)

    def test_every_object_is_listed(self):
        names = [name for name, in self.db.sql("SELECT proname FROM pg_proc WHERE proname LIKE 'hookonce%' AND prorettype = 'trigger'::regtype")]
        self.db.sql("".join("CREATE OR REPLACE FUNCTION %s() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN END';" % name for name in names))
        said = self.call("migrate")
        self.assertGreater(len(names), 5)
        self.assertCountEqual(re.findall(r"^repaired function (\w+)$", said, re.M), names)
        self.assertCountEqual(re.findall(r"^replaced the changed function (\w+)", said, re.M), names)

    @hook.slow
    def test_stub_before_the_first_migration(self):
        structure = dump(self.db, "-s")
        self.new_database(migrate=False)
        self.db.sql(STUB)
        self.assertRepairs(structure)

    @hook.slow
    def test_a_later_release_is_left_alone(self):
        self.db.sql(STUB + "; INSERT INTO hookonce_versions (version, name) VALUES (999, 'later')")
        self.assertRegex(self.assertRefuses(code=0), "^nothing to do")
        self.db.sql("TRUNCATE hookonce_versions; CREATE TABLE hookonce_later ()")
        self.assertIn("does not know these tables: hookonce_later.", self.assertRefuses())


@hook.slow
class Remains(Case):
    def test_without_data(self):
        structure = dump(self.db, "-s")
        for damage in (DROP_TABLES, TRUNCATE, SCHEMA_RB, "DROP TABLE webhook_inbox, hookonce_versions, hookonce_applied CASCADE"):
            with self.subTest(damage[-90:]):
                self.new_database()
                self.db.sql(damage)
                self.assertRepairs(structure)

    def test_with_data(self):
        structure = dump(self.db, "-s")
        for damage in ("TRUNCATE hookonce_versions", "DROP TABLE hookonce_versions, hookonce_origin", DROP_FUNCTIONS,
                       "DROP FUNCTION hookonce_once; " + STUB.replace("sink text, event_id text", "a text, b text")):
            with self.subTest(damage[-90:]):
                self.new_database()
                self.pay("old")
                self.db.sql(damage)
                self.assertRepairs(structure)
                self.pay("old", "duplicate")
                self.assertEqual(self.db.count("ledger_entries"), 2)

    def test_structure_dump(self):
        structure = dump(self.db, "-s")
        bare = dump(self.db, "-s", "--no-owner", "--no-acl")
        self.new_database(migrate=False)
        hook.psql(self.db.url, bare)
        self.assertRepairs(structure)

    def test_structure_dumps_of_releases(self):
        """The result equals that of an ordinary upgrade, except for the old record of versions, whose name others use too."""
        for release in ("v6", "v8", "v12", "v24", "v30", "v40"):
            with self.subTest(release):
                self.new_database(migrate=False)
                if release in ("v24", "v30", "v40"):
                    self.db.sql(releases.migrations(int(release[1:])))
                else:
                    with gzip.open(os.path.join(releases.HERE, release + ".sql.gz"), "rt") as f:
                        hook.psql(self.db.url, re.sub(r"^\\(un)?restrict .*|^ALTER TABLE .* SET COMPRESSION lz4;$", "", f.read(), flags=re.M))
                old = dump(self.db, "-s")
                self.assertNotIn("repaired", self.call("migrate"))
                upgraded = dump(self.db, "-s")
                self.new_database(migrate=False)
                hook.psql(self.db.url, old)
                self.assertRegex(self.call("migrate"), "(?s)^repaired the record.*upgraded from version")
                self.db.sql("DROP TABLE IF EXISTS schema_migrations")
                self.assertStructure(upgraded)
                self.assertRegex(self.call("migrate"), "^nothing to do")
                self.pay("new")

    def test_supported_versions(self):
        """Each is judged by its own objects. One that a later migration drops is restored for it, and then stays away."""
        structure = dump(self.db, "-s")
        for version in (30, 31):
            with self.subTest(version):
                self.new_database(migrate=False)
                self.db.sql(releases.migrations(version))
                self.db.sql("DROP FUNCTION hookonce_claim_rejected CASCADE")
                self.assertRegex(self.call("migrate"), "^repaired function hookonce_claim_rejected\n(repaired trigger hookonce_claims?_rejected\n){2}if other roles")
                self.assertStructure(structure)
                self.assertRegex(self.call("migrate"), "^nothing to do")
                self.assertNotIn("missing or changed", self.doctor())

    def test_lost_table_beside_data(self):
        structure = dump(self.db, "-s")
        self.pay("old")
        self.db.sql("DROP TABLE webhook_inbox CASCADE")
        said = self.assertRefuses()
        self.assertRegex(said, "have data, but these are missing: webhook_inbox. Nothing was changed")
        self.assertRepairs(structure, re.search(r"run: hookonce migrate (\S+)", said)[1])
        self.assertEqual(self.db.count("ledger_entries"), 2)

    def test_damaged_table_with_rows(self):
        self.pay("old")
        self.db.sql("ALTER TABLE ledger_entries DROP currency")
        hook.psql(self.db.url, re.search("^CREATE TABLE .*", self.assertRefuses(), re.M)[0])
        self.call("migrate", "--recreate")
        self.pay("new")
        self.assertEqual(self.db.counts("saved_ledger_entries", "ledger_entries", "webhook_inbox"), [1, 1, 2])

    def test_the_application_has_taken_a_name(self):
        self.db.sql(DROP_TABLES + "; CREATE TABLE invoices (id text PRIMARY KEY, status text)")
        self.assertIn("conflicting tables of another application: invoices.", self.assertRefuses(code=4))

    def test_the_application_depends_on_a_table(self):
        for theirs in ("CREATE VIEW mine AS SELECT id FROM outbox", "CREATE INDEX mine ON outbox (created_at)", "ALTER TABLE outbox ADD mine text"):
            with self.subTest(theirs):
                self.new_database()
                self.db.sql(SCHEMA_RB + ";" + theirs)
                self.assertIn("changes: outbox (no identity on column id).", self.assertRefuses())

    def test_the_application_has_changed_an_empty_table(self):
        self.db.sql("ALTER TABLE ledger_entries DROP CONSTRAINT ledger_entries_pkey")
        for theirs, undo in (("CREATE UNIQUE INDEX my_key ON ledger_entries (id)", "DROP INDEX my_key"),
                             ("ALTER TABLE ledger_entries ADD CHECK (amount > 0)", "ALTER TABLE ledger_entries DROP CONSTRAINT ledger_entries_amount_check"),
                             ("ALTER TABLE ledger_entries ENABLE ROW LEVEL SECURITY", "ALTER TABLE ledger_entries DISABLE ROW LEVEL SECURITY")):
            self.db.sql(theirs)
            self.assertIn("ledger_entries (no primary key).", self.assertRefuses(), theirs)
            self.db.sql(undo)
        self.assertIn("repaired table ledger_entries", self.call("migrate"))

    def test_hookonces_own_constraints_are_recognized(self):
        """Without functions and versions, every empty table is created anew, unless it seems to have a constraint of the application."""
        tables = [name for name, in self.db.sql(relations("r"))]
        self.db.sql(SCHEMA_RB.replace("DROP CONSTRAINT invoices_status_check", "ALTER status DROP DEFAULT"))
        self.assertCountEqual(re.findall(r"^repaired table (\w+)$", self.call("migrate"), re.M), tables)

    def test_renamed_column(self):
        self.db.sql("ALTER TABLE invoices RENAME account TO acct")
        self.assertRegex(self.assertRefuses(), r"tables of hookonce are damaged.*: invoices \(no column account\)")
        self.db.sql("DROP TABLE invoices CASCADE; CREATE TABLE invoices (id text PRIMARY KEY, status text)")
        self.assertIn("conflicting tables of another application: invoices.", self.assertRefuses(code=4))

    def test_disabled_trigger(self):
        structure = dump(self.db, "-s")
        self.db.sql("ALTER TABLE outbox DISABLE TRIGGER hookonce_message_withdrawn")
        self.assertIn("disabled trigger hookonce_message_withdrawn: run hookonce migrate", self.doctor())
        self.assertRepairs(structure)

    def test_around_a_migration_that_only_drops(self):
        """Migration 52 must run exactly if its columns are still there, whatever the record says."""
        structure = dump(self.db, "-s")
        for version, damage in ((50, "DROP TABLE hookonce_exemptions"), (50, "TRUNCATE hookonce_versions"), (51, "TRUNCATE hookonce_versions"),
                                (50, "DROP TABLE hookonce_index"), (52, "DROP TABLE hookonce_index"),
                                (52, "DELETE FROM hookonce_versions WHERE version > 50"), (52, "DELETE FROM hookonce_versions WHERE version = 52")):
            with self.subTest(version=version, damage=damage):
                self.new_database(migrate=False)
                self.db.sql(releases.migrations(version))
                self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload) VALUES ('stripe', 'billing', 'evt_old', 'a', '{}')")
                self.db.sql(damage)
                self.assertRepairs(structure)

    def test_the_newest_versions_are_not_recorded(self):
        structure = dump(self.db, "-s")
        for lost in (">= 34", ">= 32", ">= 31", ">= 29", ">= 28", ">= 27", ">= 24", "= 28"):
            self.db.sql("DELETE FROM hookonce_versions WHERE version " + lost)
            # A last migration that only replaces views leaves no trace, and runs again.
            self.assertRegex(self.call("migrate"), "^repaired the record of applied migrations\n(applied 1 of .*: )?the schema is at", lost)
            self.assertStructure(structure)

    def test_owner_and_default_grants(self):
        """What a superuser restores belongs to the tables' owner, and a host's default grants do not open it."""
        self.new_database(migrate=False)
        (env, owner), (_, anonymous) = self.role(), self.role()
        self.db.sql("GRANT CREATE ON SCHEMA public TO %s; ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO %s" % (owner, anonymous))
        self.call("migrate", "--database", env["DATABASE_URL"])
        structure = dump(self.db, "-s")
        self.db.sql("DROP TABLE hookonce_versions, outbox CASCADE; DROP FUNCTION hookonce_once")
        self.assertRepairs(structure)

    def test_advice(self):
        """status and doctor name migrate, and nothing is acknowledged without the tables' keys and triggers."""
        for damage, stores in ((TRUNCATE, True), (DROP_TABLES, False), (SCHEMA_RB, False), ("DROP TABLE hookonce_versions", False)):
            with self.subTest(damage[-90:]):
                self.new_database()
                self.db.sql(damage)
                for command in ("status", "doctor"):
                    done = self.hookonce(command, code=None)
                    self.assertIn("hookonce migrate", done.stdout + done.stderr, command)
                answer = self.cgi(hook.paid("evt_1", "in_1"))
                self.assertIn(answer.word, ["processed"] if stores else ["schema_missing", "schema_too_old"], answer)

    def test_doctor_notices_a_dropped_trigger(self):
        self.db.sql("DROP TRIGGER hookonce_hold ON webhook_inbox")
        self.assertIn("trigger hookonce_hold: run hookonce migrate", self.doctor())

    def test_a_row_arrives_before_the_drop(self):
        """A table that was empty when the repair was planned is kept if it has a row once it is locked."""
        self.db.sql(SCHEMA_RB)
        writer = postgres.Session(self.db.url)
        self.addCleanup(writer.close)
        writer.run("BEGIN; INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload) VALUES ('a', 'b', 'c', 'd', '{}')")
        run = subprocess.Popen([hook.OPERATOR, "migrate"], env=self.env, stderr=subprocess.PIPE, text=True)
        self.addCleanup(run.kill)
        hook.wait_for(lambda: self.db.count("pg_locks", "relation = 'webhook_inbox'::regclass AND NOT granted"))
        writer.run("COMMIT")
        self.assertIn("changes: webhook_inbox (no primary key).", run.communicate()[1])
        self.assertEqual(self.db.count("webhook_inbox"), 1)

    def test_during_deliveries(self):
        self.db.sql(STUB + "; TRUNCATE hookonce_versions; DROP TRIGGER hookonce_pad ON webhook_inbox; DROP TABLE hookonce_rates")
        run = subprocess.Popen([hook.OPERATOR, "migrate"], env=self.env, stdout=subprocess.PIPE, text=True)
        self.addCleanup(run.kill)
        sent = 0
        while sent < 2 or run.poll() is None:
            self.pay(str(sent))
            sent += 1
        self.assertRegex(run.communicate()[0], "^repaired ")
        self.assertEqual((run.returncode, self.db.count("ledger_entries")), (0, sent))

    def test_several_at_once(self):
        self.db.sql(DROP_TABLES)
        runs = [subprocess.Popen([hook.OPERATOR, "migrate"], env=self.env, stdout=subprocess.PIPE, text=True) for _ in range(3)]
        self.assertEqual(sorted(run.communicate()[0].split()[0] for run in runs), ["nothing", "nothing", "repaired"])
        self.assertEqual([run.returncode for run in runs], [0, 0, 0])
