"""db/schema.sql, which is written by hand, and the list of objects of make schema describe what the migrations create."""
import os
import re
import runpy
import subprocess
import types

import hook

objects = types.SimpleNamespace(**runpy.run_path(os.path.join(hook.TESTS, "tools/schema_objects.py")))

# Both databases are on one server, so it does not matter how a version of PostgreSQL prints these.
CATALOGUE = {
    "relations": "SELECT relname, relkind, relpersistence, relrowsecurity, relreplident, reloptions, coalesce(relacl, acldefault('r', relowner))"
                 " FROM pg_class WHERE relnamespace = 'public'::regnamespace",
    "columns": "SELECT relname, row_number() OVER (PARTITION BY attrelid ORDER BY attnum), attname, format_type(atttypid, atttypmod), attnotnull,"
               " attidentity, attgenerated, attcollation, attstorage, to_jsonb(a) -> 'attcompression', attacl, pg_get_expr(adbin, adrelid)"
               " FROM pg_class AS c JOIN pg_attribute AS a ON attrelid = c.oid LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)"
               " WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'v') AND attnum > 0 AND NOT attisdropped",
    "constraints": "SELECT conrelid::regclass, conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE connamespace = 'public'::regnamespace",
    "indexes": "SELECT indexdef FROM pg_indexes WHERE schemaname = 'public'",
    "sequences": "SELECT to_jsonb(s) - 'last_value' FROM pg_sequences AS s",
    "types": "SELECT typname, typtype FROM pg_type WHERE typnamespace = 'public'::regnamespace",
    "views": "SELECT viewname, definition FROM pg_views WHERE schemaname = 'public'",
    "functions": "SELECT pg_get_functiondef(oid), coalesce(proacl, acldefault('f', proowner)) FROM pg_proc WHERE pronamespace = 'public'::regnamespace",
    "triggers": "SELECT pg_get_triggerdef(oid), tgenabled FROM pg_trigger WHERE NOT tgisinternal",
    "versions": "SELECT version, name FROM hookonce_versions",
}

# Columns with these names need no comment.
OBVIOUS = {"id", "provider", "endpoint", "event_id", "event_type", "created_at", "updated_at", "received_at"}


def uncommented(text):
    """The objects and columns that have no comment on the line above them."""
    missing = re.findall(r"^(?!--).*\n(?=(CREATE .*))", text, re.M)
    for table, body in re.findall(r"^CREATE TABLE (\w+) \((.*?)^\)", text, re.M | re.S):
        missing += [table + "." + name for name in re.findall(r'^(?! *--).*\n(?=    "?([a-z_]+)"? )', body, re.M) if name not in OBVIOUS]
    return missing


class SchemaSql(hook.Case):
    maxDiff = None

    def setUp(self):
        super().setUp()
        with open(os.path.join(hook.ROOT, "db/schema.sql")) as f:
            self.text = f.read()

    @hook.long
    def test_equals_a_migrated_database(self):
        loaded = hook.Database(migrate=False)
        self.addCleanup(loaded.close)
        loaded.sql(self.text)
        for name, query in CATALOGUE.items():
            with self.subTest(name):
                self.assertTrue(self.db.sql(query))
                self.assertEqual(sorted(loaded.sql(query)), sorted(self.db.sql(query)), "db/schema.sql (-) differs from the migrations (+)")

    def test_first_line_has_the_version(self) -> None:
        with open(os.path.join(hook.ROOT, "db/schema.sql")) as f:
            self.assertEqual(f.readline().split()[-1], self.db.one("SELECT max(version) FROM hookonce_versions"))

    def test_released_code_changes_only_with_the_version(self):
        checked = subprocess.run([os.path.join(hook.ROOT, "src/admin/schema_release.sh"), "--check"], capture_output=True, text=True)
        self.assertEqual((checked.returncode, checked.stderr), (0, ""))

    def test_new_migrations_have_no_functions_or_views(self):
        for version, text in objects.migrations().items():
            objects.check_code(version, text)
        objects.check_code(51, "-- CREATE VIEW v\nDROP VIEW IF EXISTS v; CREATE TRIGGER g AFTER INSERT ON t EXECUTE FUNCTION f();")
        for text in ("CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$;", "DROP FUNCTION f;",
                     "create or\nreplace view v AS TABLE t;", "DO $$ BEGIN EXECUTE 'CREATE VIEW v AS TABLE t'; END $$;",
                     "SELECT '--'; ALTER FUNCTION f() SET jit = off;"):
            with self.subTest(text), self.assertRaises(objects.MigrationError):
                objects.check_code(51, text)

    def test_every_object_and_column_has_a_comment(self):
        self.assertEqual(uncommented(self.text), [])
        self.assertEqual(uncommented("-- Why.\nCREATE TABLE t (\n    id int,\n    -- Why.\n    a int,\n    b int\n);\n\nCREATE VIEW v AS TABLE t;\n"),
                         ["CREATE VIEW v AS TABLE t;", "t.b"])


class ObjectList(hook.Case):
    maxDiff = None

    def generate(self, *texts):
        empty = hook.Database(migrate=False)
        self.addCleanup(empty.close)
        return objects.generate(empty.sql, dict(enumerate(texts, 1)))

    @hook.slow
    def test_is_up_to_date(self):
        self.assertEqual(objects.PATH.read_text(), self.generate(), "run make schema")

    def test_drops_and_replacements_end_a_row(self):
        text = self.generate(
            "CREATE TABLE t (a int, b int); CREATE INDEX i ON t (b); CREATE VIEW v AS SELECT a FROM t; -- not ; this\n"
            "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$;"
            "CREATE TRIGGER g AFTER INSERT ON t EXECUTE FUNCTION f();",
            "ALTER TABLE t DROP b; DROP FUNCTION f CASCADE; CREATE VIEW w AS SELECT a FROM t; CREATE OR REPLACE VIEW v AS TABLE w;")
        self.assertEqual(re.findall(r"^\((.*)\),?$", text.replace("::text[]", "").replace("'", ""), re.M), [
            "table, t, 1, NULL, {1.1,1.2,2.1}, {}", "columns, t, 1, 2, {}, {b}", "columns, t, 1, NULL, {}, {a}", "parts, t, 1, 2, {}, {i}",
            "function, f(), 1, 2, {1.4}, {md5=a4fdf9bee8bf0a191d8423c503e36a79}",
            "view, w, 2, NULL, {2.3}, {}", "view, v, 1, 2, {1.3}, {}", "view, v, 2, NULL, {2.4}, {}",
            "trigger, g, 1, 2, {1.5}, {t}"])

    def test_what_could_not_be_restored_is_rejected(self):
        for text, error in (("DO $$ BEGIN CREATE TABLE a (); CREATE TABLE b (); END $$;", "1.1 changes . and ."),
                            ("CREATE TABLE a (); ALTER TABLE a RENAME TO b;", "1.2 renames the table b"),
                            ("CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1';", "1.1 must quote")):
            with self.assertRaisesRegex(objects.MigrationError, error):
                self.generate(text)
