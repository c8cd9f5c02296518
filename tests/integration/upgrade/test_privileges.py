"""An upgrade needs no roles.sql: migrate gives each kind of role what the new programs need."""
import pathlib
import subprocess
import unittest

import hook
import releases

# What the roles that are named after the database may do.
PRIVILEGES = """
WITH roles AS (SELECT rolname FROM pg_roles WHERE starts_with(rolname, current_database() || '_')),
     relations AS (SELECT * FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'v', 'S'))
SELECT rolname, relname || '.' || attname, action FROM roles, relations AS r, pg_attribute, unnest('{SELECT,INSERT,UPDATE}'::text[]) AS action
 WHERE attrelid = r.oid AND attnum > 0 AND has_column_privilege(rolname, r.oid, attnum, action)
UNION SELECT rolname, relname, privilege_type FROM roles, relations, aclexplode(relacl) WHERE pg_get_userbyid(grantee) = rolname
UNION SELECT rolname, p.oid::regprocedure::text, 'EXECUTE' FROM roles, pg_proc AS p
 WHERE pronamespace = 'public'::regnamespace AND has_function_privilege(rolname, p.oid, 'EXECUTE')
"""


@hook.slow
class Privileges(unittest.TestCase):
    def upgrade_from(self, version):
        db = releases.database(self, version)
        roles = {kind: "%s_%s" % (db.name, kind) for kind in ("role", "responder", "purge", "monitor", "app")}
        db.sql("".join("CREATE ROLE %s;" % role for role in roles.values()))
        self.addCleanup(db.sql, "DROP OWNED BY {0}; DROP ROLE {0}".format(", ".join(roles.values())))
        variables = "".join("\\set %s %s\n" % pair for pair in roles.items())
        hook.psql(db.url, variables + releases.source("v%d" % version, "db/roles.sql"))
        subprocess.run([hook.OPERATOR, "migrate", "--database", db.url], env=hook.environment(), check=True)
        migrated = set(map(tuple, db.sql(PRIVILEGES)))
        self.assertIn((roles["purge"], "webhook_inbox", "DELETE"), migrated)
        hook.psql(db.url, variables + pathlib.Path(hook.ROOT, "db/roles.sql").read_text())
        self.assertEqual(set(map(tuple, db.sql(PRIVILEGES))) - migrated, set())

    def test_from_1_0(self):
        self.upgrade_from(24)

    def test_from_1_1(self):
        self.upgrade_from(30)

    def test_from_1_2(self):
        self.upgrade_from(40)

    def test_from_1_3(self):
        self.upgrade_from(44)

    def test_from_1_4(self):
        self.upgrade_from(45)
