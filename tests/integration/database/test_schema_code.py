"""The functions and views of db/schema.sql reach a database after the migrations, in this release and in the next one."""
import os
import pathlib
import runpy
import shutil
import subprocess
import tempfile
import unittest

import hook
import postgres
import releases
from releases import NEWEST

# Replacing an object, or changing its owner or grants, gives its row another xmin.
ROWS = """SELECT proname, xmin FROM pg_proc WHERE pronamespace = 'public'::regnamespace UNION ALL
          SELECT relname, w.xmin FROM pg_rewrite AS w JOIN pg_class AS c ON c.oid = ev_class WHERE relnamespace = 'public'::regnamespace"""
CODE = """SELECT pg_get_functiondef(oid), proacl::text FROM pg_proc WHERE pronamespace = 'public'::regnamespace UNION ALL
          SELECT relname || pg_get_viewdef(oid), NULL FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind = 'v' ORDER BY 1"""
OLD_VIEW = "CREATE OR REPLACE VIEW hookonce_reviews AS SELECT created_at, resolved_at, provider, endpoint, event_id, reason FROM webhook_reviews WHERE false"


def run(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, **options)


def by_hand(db, *files):
    return run("psql", "-q", "-X", "-1", "-v", "ON_ERROR_STOP=1", "-d", db.url, *("--file=%s" % file for file in files))


class Case(hook.Case):
    def migrate(self, db, program=hook.OPERATOR):
        done = run(program, "migrate", "--database", db.url)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return done.stdout


class Script(Case):
    def test_leaves_alone_what_is_up_to_date(self):
        """It neither waits for a view's reader nor removes a setting that the site has added."""
        db = releases.database(self, NEWEST)
        db.sql("ALTER FUNCTION hookonce_pad() SET search_path = public")
        before = db.sql(ROWS)
        reader = postgres.Session(db.url)
        reader.run("BEGIN; TABLE hookonce_receipts")
        db.sql("SET lock_timeout = '1s';" + releases.CODE.read_text())
        reader.run("ROLLBACK")
        self.assertCountEqual(db.sql(ROWS), before)

    def test_restores_every_attribute(self):
        db = releases.database(self, NEWEST)
        db.sql("""ALTER FUNCTION hookonce_hold() SECURITY INVOKER; ALTER FUNCTION hookonce_park() RESET search_path;
                  ALTER FUNCTION hookonce_words(jsonb) PARALLEL UNSAFE; ALTER FUNCTION hookonce_steps(text) STABLE;
                  ALTER FUNCTION hookonce_in_transaction() SET search_path = pg_catalog, pg_temp;""" + OLD_VIEW)
        self.assertEqual(by_hand(db, releases.CODE).stderr, "")
        self.assertEqual(db.sql(CODE), self.db.sql(CODE))

    def test_upgrade_keeps_owners_grants_options_and_dependents(self):
        role = self.role()[1]
        db = releases.database(self, 50)
        db.sql(OLD_VIEW + """; ALTER VIEW hookonce_reviews SET (security_barrier = true); GRANT SELECT ON hookonce_reviews TO {0};
               CREATE VIEW report AS TABLE hookonce_reviews;
               CREATE OR REPLACE FUNCTION hookonce_once(sink text, event_id text) RETURNS boolean LANGUAGE sql AS 'SELECT true';
               GRANT EXECUTE ON FUNCTION hookonce_once TO {0}""".format(role))
        kept = """SELECT oid, relowner, relacl::text, reloptions FROM pg_class WHERE relname IN ('hookonce_reviews', 'report') UNION ALL
                  SELECT oid, proowner, proacl::text, NULL FROM pg_proc WHERE proname = 'hookonce_once' ORDER BY 1"""
        before = db.sql(kept)
        files = sorted(pathlib.Path(hook.ROOT, "db/migrations").iterdir())[50:]
        self.assertEqual(by_hand(db, *files, releases.CODE).stderr, "")
        self.assertEqual(db.sql(kept), before)
        db.sql("DROP VIEW report; REVOKE ALL ON FUNCTION hookonce_once FROM " + role)
        self.assertEqual(db.sql(CODE), self.db.sql(CODE))

    def test_names_a_view_that_it_cannot_replace(self):
        db = releases.database(self, 50)
        db.sql(OLD_VIEW.replace(" FROM ", ", note AS app_note FROM "))
        done = run(hook.OPERATOR, "migrate", "--database", db.url)
        self.assertIn("the view hookonce_reviews has edited columns: drop it", done.stderr)
        self.assertEqual(db.sql("SELECT max(version) FROM hookonce_versions"), [("50",)])
        db.sql("DROP VIEW hookonce_reviews")
        self.migrate(db)
        self.assertEqual(db.sql(CODE), self.db.sql(CODE))

    def test_refuses_an_older_schema(self):
        self.assertIn("Apply the missing migrations first", by_hand(releases.database(self, 50), releases.CODE).stderr)

    def test_migrate_makes_up_for_a_forgotten_script(self):
        db = releases.database(self, 50)
        self.assertEqual(by_hand(db, *sorted(pathlib.Path(hook.ROOT, "db/migrations").iterdir())[50:]).stderr, "")
        self.assertIn("repaired function hookonce_forget", self.migrate(db))
        self.assertEqual(db.sql(CODE), self.db.sql(CODE))


NEXT_MIGRATION = """
CREATE FUNCTION hookonce_sign() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN coalesce(NEW, OLD); END $$;
CREATE TRIGGER hookonce_sign BEFORE INSERT ON hookonce_actions FOR EACH ROW EXECUTE FUNCTION hookonce_sign();
INSERT INTO hookonce_versions (version, name) VALUES (%d, 'next');
""" % (NEWEST + 1)
NEXT_CODE = """
CREATE FUNCTION hookonce_sign() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    NEW.note := 'signed';
    RETURN NEW;
END $$;
CREATE VIEW hookonce_signed AS SELECT id FROM hookonce_actions;
REVOKE ALL ON FUNCTION hookonce_sign FROM PUBLIC;
"""


@hook.slow
class NextRelease(Case):
    """Follows contributing.md: releases this tree, changes a function, adds a trigger and a view, and builds the result."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        if os.path.basename(hook.BUILD) != "build":
            raise unittest.SkipTest("another build's objects need its flags to link")
        cls.tree = tree = pathlib.Path(tempfile.mkdtemp())
        cls.addClassCleanup(shutil.rmtree, tree)
        for name in "db", "include", "src/admin", "src/sdk":
            shutil.copytree(os.path.join(hook.ROOT, name), tree / name)
        shutil.copy(os.path.join(hook.ROOT, "Makefile"), tree)
        plain = {"cwd": tree, "env": {"PATH": os.environ["PATH"]}, "check": True}
        (tree / "include/common/version.h").write_text('#define HOOKONCE_VERSION "99.0.0"\n')
        subprocess.run(["make", "-s", "version"], **plain)

        schema = tree / "db/schema.sql"
        schema.write_text(schema.read_text().replace("    variant bigint;\n", "    variant bigint; -- next\n") + NEXT_CODE)
        cls.without_migration = run(tree / "src/admin/schema_release.sh", "--check")
        schema.write_text(schema.read_text().replace("version %d\n" % NEWEST, "version %d\n" % (NEWEST + 1), 1))
        cls.migration = tree / ("db/migrations/%03d_next.sql" % (NEWEST + 1))
        cls.migration.write_text(NEXT_MIGRATION)

        tool = runpy.run_path(os.path.join(hook.TESTS, "tools/schema_objects.py"))
        tool["check_code"](NEWEST + 1, NEXT_MIGRATION)
        empty = hook.Database(migrate=False)
        cls.addClassCleanup(empty.close)
        (tree / "src/admin/schema_objects.sql.in").write_text(tool["generate"](empty.sql, {**tool["migrations"](), NEWEST + 1: NEXT_MIGRATION}))
        generated = ["build/migrations.c", "build/schema_code.o", "build/schema_objects.o"]
        subprocess.run(["make", "-s", *generated], **plain)
        cls.program = tree / "hookonce"
        subprocess.run(["gcc", "-Iinclude", "-o", cls.program, hook.BUILD + "/main/cli.o", *generated, hook.BUILD + "/hookonce.a",
                        "-ljson-c", "-lcrypto"], **plain)

    def setUp(self):
        super().setUp()
        self.site = releases.database(self, NEWEST)

    def assertUpgraded(self):
        self.assertEqual(self.site.one("INSERT INTO hookonce_actions (who, command) VALUES ('a', 'b') RETURNING note"), "signed")
        self.assertEqual(self.site.count("pg_proc", "proname = 'hookonce_forget' AND prosrc ~ '-- next'"), 1)
        self.assertEqual(self.site.count("hookonce_signed"), self.site.count("hookonce_actions"))
        self.assertRegex(self.migrate(self.site, self.program), "^nothing to do")

    def test_a_change_without_a_migration_is_noticed(self):
        self.assertEqual(self.without_migration.returncode, 1)
        self.assertRegex(self.without_migration.stderr, r"add a migration.*\nhookonce_forget\(\)\n")

    def test_upgrade_recognizes_this_release(self):
        role = self.role()[1]
        self.addCleanup(self.site.sql, "DROP OWNED BY " + role)
        self.site.sql("ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO {0}; ALTER DEFAULT PRIVILEGES GRANT ALL ON FUNCTIONS TO {0}".format(role))
        self.assertRegex(self.migrate(self.site, self.program), "^applied 1 of")
        self.assertUpgraded()
        self.assertEqual(self.site.one("SELECT has_table_privilege('{0}', 'hookonce_signed', 'SELECT')"
                                       " OR has_function_privilege('{0}', 'hookonce_sign()', 'EXECUTE')".format(role)), "f")

    def test_upgrade_by_hand(self):
        for file in self.migration, self.tree / "build/999_code.sql":
            self.assertEqual(by_hand(self.site, file).stderr, "")
        self.assertUpgraded()

    def test_upgrade_repairs_this_release(self):
        self.site.sql("DROP FUNCTION hookonce_forget CASCADE; DROP VIEW hookonce_unsent CASCADE; TRUNCATE hookonce_versions")
        said = self.migrate(self.site, self.program)
        for line in "function hookonce_forget\n", "trigger hookonce_forget_payload\n", "view hookonce_messages\n", "applied 1 of":
            self.assertIn(line, said)
        self.assertUpgraded()

    def test_new_objects_are_repaired(self):
        self.migrate(self.site, self.program)
        self.site.sql("DROP FUNCTION hookonce_sign CASCADE; DROP VIEW hookonce_signed")
        self.assertRegex(self.migrate(self.site, self.program),
                         "^repaired function hookonce_sign\nrepaired view hookonce_signed\nrepaired trigger hookonce_sign\n")
        self.assertUpgraded()

    def test_this_release_leaves_the_newer_code_alone(self):
        self.migrate(self.site, self.program)
        before = self.site.sql(ROWS)
        self.assertIn("of a later release", self.migrate(self.site))
        self.assertIn("Use the files of the later release", by_hand(self.site, releases.CODE).stderr)
        self.assertCountEqual(self.site.sql(ROWS), before)
