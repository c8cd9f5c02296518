"""db/schema.sql shows the schema that the migrations create. make schema regenerates it."""
import os
import re
import runpy
import types

import hook

generator = types.SimpleNamespace(**runpy.run_path(os.path.join(hook.TESTS, "tools/schema_sql.py")))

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


def comments(text):
    return re.findall(r"^ *--.*", text, re.M)


class SchemaSql(hook.Case):
    maxDiff = None

    def setUp(self):
        super().setUp()
        with open(os.path.join(hook.ROOT, "db/schema.sql")) as f:
            self.text = f.read()

    def test_equals_a_migrated_database(self):
        loaded = hook.Database(migrate=False)
        self.addCleanup(loaded.close)
        loaded.sql(self.text)
        for name, query in CATALOGUE.items():
            with self.subTest(name):
                self.assertTrue(self.db.sql(query))
                self.assertEqual(sorted(loaded.sql(query)), sorted(self.db.sql(query)), "run make schema")
        self.assertEqual(comments(self.text), comments(generator.generate(self.db.sql)), "run make schema")

    def test_every_object_needs_a_place_and_a_comment(self):
        self.db.sql("CREATE TABLE extra (); ALTER TABLE outbox ADD extra int; DROP VIEW hookonce_reviews;"
                    "CREATE FUNCTION extra() RETURNS void LANGUAGE sql AS ''")
        with self.assertRaises(generator.OutlineError) as raised:
            generator.generate(self.db.sql, generator.OUTLINE.read_text() + "function extra\n")
        self.assertEqual(re.findall(r": (.*)", str(raised.exception)), [
            "table extra has no place", "view hookonce_reviews does not exist", "function extra has no comment", "column outbox.extra has no comment"])
