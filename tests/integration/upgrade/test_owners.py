"""Guarantee 11: whoever runs migrate, hookonce's objects stay with the inbox's owner, so the application's backup goes on working."""
import subprocess

import hook
import releases

# Every object that has an owner of its own. The test's roles are not pinned, so the catalogue records all of theirs.
OWNED = """SELECT pg_describe_object(classid, objid, 0) FROM pg_shdepend
            WHERE deptype = 'o' AND refobjid = '%s'::regrole AND dbid = (SELECT oid FROM pg_database WHERE datname = current_database())
            ORDER BY 1"""
USERS_OWN = """CREATE TABLE hookonce_notes (id serial); CREATE VIEW hookonce_mine AS SELECT 1;
               CREATE FUNCTION hookonce_once(integer) RETURNS integer LANGUAGE sql AS 'SELECT 1';
               CREATE SCHEMA other; CREATE TABLE other.outbox (); CREATE SEQUENCE other.outbox_lease_tokens"""


class Owners(hook.Case):
    """The application's role owns the database and the inbox."""

    def setUp(self):
        super().setUp()
        self.shop, self.admin = self.role()[1], self.role()[1]
        self.db.sql("ALTER ROLE %s SUPERUSER" % self.admin)

    def install(self, version, schema="public"):
        self.site, self.schema = hook.Database(migrate=False), schema
        self.addCleanup(self.site.close)
        self.site.sql("ALTER DATABASE %s OWNER TO %s" % (self.site.name, self.shop))
        self.run_as(self.shop, "CREATE SCHEMA IF NOT EXISTS %s; CREATE TABLE orders (id integer)" % schema)
        self.run_as(self.shop, releases.migrations(version))

    def url(self, role):
        return self.site.url.replace("user=postgres", "user=" + role)

    def run_as(self, role, sql):
        self.site.sql("BEGIN; SET LOCAL ROLE %s; SET LOCAL search_path = %s; %s; COMMIT" % (role, self.schema, sql))

    def migrate(self, role):
        self.write_conf("schema = " + self.schema if self.schema != "public" else "", hook.ENDPOINT, database=self.url(role))
        return self.hookonce("migrate")

    def owned(self, role):
        return [name for name, in self.site.sql(OWNED % role)]

    def dump(self):
        return subprocess.run(["pg_dump", "-d", self.url(self.shop)], capture_output=True, text=True)

    def assertHandedOver(self, role):
        dump = self.dump()
        self.assertEqual((self.owned(role), dump.returncode, dump.stderr), ([], 0, ""))
        self.assertIn("hookonce_exemptions", dump.stdout)
        run = self.migrate(self.shop)
        self.assertEqual((run.stdout.split(":")[0], run.stderr), ("nothing to do", ""))

    def migrate_as_1_8(self):
        self.install(49)
        self.run_as(self.admin, releases.migrations(50).removeprefix(releases.migrations(49)))
        self.assertIn("permission denied for table hookonce_exemptions", self.dump().stderr)

    def test_a_superuser_upgrades(self):
        """Since version 3, the migrations have added tables, views, sequences and functions."""
        self.install(3)
        self.assertIn("to the inbox's owner, " + self.shop, self.migrate(self.admin).stdout)
        self.assertHandedOver(self.admin)
        self.migrate(self.shop)
        self.assertAnswer(self.cgi(hook.paid("evt_1")), 200, "processed")

    @hook.long
    def test_a_member_upgrades_a_separate_schema(self):
        member = self.role()[1]
        self.db.sql("GRANT %s TO %s" % (self.shop, member))
        self.install(44, "hooks")
        self.migrate(member)
        self.assertHandedOver(member)

    @hook.long
    def test_repair_keeps_the_grants(self):
        monitor = self.role()[1]
        self.migrate_as_1_8()
        self.run_as(self.admin, "GRANT SELECT ON hookonce_exemptions TO " + monitor)
        self.assertRegex(self.migrate(self.shop).stderr, r"pg_dump.*table hookonce_exemptions \(%s\).*as a superuser" % self.admin)
        self.assertIn("run hookonce migrate as a superuser", " ".join(self.hookonce("causes", code=None).stdout.split()))
        self.assertNotIn("nothing to do", self.migrate(self.admin).stdout)
        self.assertHandedOver(self.admin)
        self.assertEqual(self.site.one("SELECT has_table_privilege('%s', 'hookonce_exemptions', 'SELECT')" % monitor), "t")
        self.assertEqual(self.site.sql("SELECT command, note FROM hookonce_actions"), [("migrate", "repaired the schema")])

    @hook.long
    def test_the_users_objects_stay(self):
        self.install(49)
        self.run_as(self.admin, USERS_OWN)
        before = self.owned(self.admin)
        self.migrate(self.admin)
        self.assertEqual((self.owned(self.admin), len(before)), (before, 7))

    @hook.long
    def test_another_holder_keeps_its_access(self):
        reader = self.role()[1]
        self.install(50)
        objects = "TABLE invoices", "VIEW hookonce_receipts", "SEQUENCE outbox_lease_tokens", "FUNCTION hookonce_once(text, text)"
        self.site.sql(";".join("ALTER %s OWNER TO %s" % (name, reader) for name in objects))
        self.assertIn(" and 1 more", self.migrate(self.shop).stderr)
        self.migrate(self.admin)
        self.assertHandedOver(reader)
        self.run_as(reader, "DELETE FROM invoices; SELECT nextval('outbox_lease_tokens')")
        self.assertEqual(self.site.sql("SELECT has_table_privilege('{0}', 'hookonce_receipts', 'SELECT'),"
                                       " has_function_privilege('{0}', 'hookonce_once(text, text)', 'EXECUTE')".format(reader)), [("t", "t")])
