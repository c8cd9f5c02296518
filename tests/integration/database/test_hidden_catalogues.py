"""A shared host may keep its customers from listing its databases, roles and settings. Everything works there."""
import json
import os
import tempfile

import hook
import receiver

HIDE = "REVOKE ALL ON pg_database, pg_roles, pg_settings, pg_user, pg_group, pg_auth_members, pg_tablespace FROM PUBLIC"


class Hidden(hook.Case):
    def setUp(self):
        super().setUp()
        self.db = hook.Database(migrate=False)
        self.addCleanup(self.db.close)
        self.owner, self.route = self.role()[1], receiver.Route()
        self.addCleanup(self.route.close)
        self.db.sql("ALTER DATABASE %s OWNER TO %s; %s" % (self.db.name, self.owner, HIDE))
        self.addCleanup(self.db.sql, "REASSIGN OWNED BY %s TO postgres" % self.owner)
        self.connect_as(self.owner)
        self.hookonce("migrate")

    def connect_as(self, role):
        self.write_conf(hook.ENDPOINT, "mode = async", "forward = " + self.route.url, database=self.db.url + " user=" + role)

    def problems(self):
        return [f["error"] for f in json.loads(self.hookonce("status", "--json", code=None).stdout)["findings"] if f["code"] == "schema_unusable"]

    def check_works(self):
        self.deliver(hook.paid("evt_1", "in_1"), "accepted")
        self.via = self.responder()
        self.deliver(hook.paid("evt_2", "in_2"), "accepted")
        self.drain_queue()
        self.assertEqual((self.db.count("ledger_entries"), len(self.route.requests)), (2, 2))
        self.hookonce("status", "--check")

    def test_as_the_owner(self):
        self.check_works()
        for command in ("pause", "billing"), ("resume", "billing"), ("list",), ("show", "evt_1"), ("purge", "--payload", "0s"), ("migrate",):
            self.hookonce(*command)
        self.assertNotIn("permission denied", self.hookonce("doctor", code=None).stdout)

    def test_a_read_only_database_takes_no_event(self):
        """Neither on a connection that is already open, nor if the role's own setting hides the database's."""
        responder = self.via = self.responder()
        self.deliver(hook.paid("evt_1", "in_1"), "accepted")
        self.db.sql("ALTER ROLE %s SET default_transaction_read_only = on" % self.owner)
        self.db.sql("ALTER DATABASE %s SET default_transaction_read_only = on" % self.db.name)
        self.addCleanup(self.db.sql, "ALTER DATABASE %s RESET default_transaction_read_only" % self.db.name)
        body = hook.paid("evt_2", "in_2")
        self.assertEqual([self.cgi(body).status, responder.request(hook.signed(body), body).status], [503, 503])
        self.assertEqual(self.db.count("webhook_inbox"), 1)

    def test_row_level_security(self):
        role = self.role()[1]
        self.grant(role)
        self.connect_as(role)
        self.db.sql("ALTER TABLE webhook_handlers ENABLE ROW LEVEL SECURITY")
        self.deliver(hook.paid("evt_1", "in_1"), "accepted")
        self.assertIn("row-level security hides rows of webhook_handlers from " + role, " ".join(self.problems()))
        self.assertIn("row-level security", self.drain_queue(code=None).stderr)
        self.db.sql("CREATE POLICY every_row ON webhook_handlers USING (true); TRUNCATE webhook_inbox CASCADE; DELETE FROM hookonce_queue; DELETE FROM outbox")
        self.check_works()

    def test_role_that_bypasses_row_level_security(self):
        role = self.role()[1]
        self.grant(role)
        self.connect_as(role)
        self.db.sql("ALTER ROLE %s BYPASSRLS; ALTER TABLE webhook_handlers ENABLE ROW LEVEL SECURITY" % role)
        self.check_works()

    def test_another_roles_missing_privilege_is_reported(self):
        role = self.role()[1]
        self.grant(role)
        self.assertEqual(self.problems(), [])
        self.db.sql("REVOKE INSERT ON ledger_entries FROM " + role)
        self.assertIn("the role %s lacks" % role, " ".join(self.problems()))

    def test_migrate_names_who_may_grant(self):
        role = self.role()[1]
        self.write_conf("schema = other", hook.ENDPOINT, database=self.db.url + " user=" + role)
        self.assertIn("The role %s can do it" % self.owner, self.hookonce("migrate", "--second", code=None).stderr)

    def test_setup_names_the_role_whose_dump_would_fail(self):
        """That is the database's owner, who does not own the inbox here."""
        role = self.role()[1]
        self.db.sql("ALTER DATABASE %s OWNER TO %s" % (self.db.name, role))
        self.addCleanup(self.db.sql, "ALTER DATABASE %s OWNER TO postgres" % self.db.name)
        self.db.sql("GRANT CREATE ON SCHEMA public TO " + self.owner)
        user = ("--user", "nobody") if os.geteuid() == 0 else ()  # or setup would add its own user to this machine
        with tempfile.TemporaryDirectory() as directory:
            run = self.hookonce("setup", "--yes", "--config", directory + "/conf", "--database", self.db.url + " user=" + self.owner,
                                "--endpoint", "billing", "--secret", "env:SECRET", *user, "--server", "none",
                                SECRET=hook.SECRET, STATE_DIRECTORY=directory, code=None)
        self.assertIn("pg_dump as the role %s cannot read" % role, run.stdout + run.stderr)
