"""Guarantee 9: the check is OK only if it could verify that, whichever role runs it, and its remedy works."""
import json
import os
import re
import shlex
import shutil
import subprocess
import unittest

import health_case
import hook

EVERY_TABLE = ("DO $$ DECLARE t text; BEGIN FOR t IN SELECT tablename FROM pg_tables WHERE schemaname = 'public'"
               " LOOP EXECUTE format('%s', t); END LOOP; END $$")
ENABLE = EVERY_TABLE % "ALTER TABLE %I ENABLE ROW LEVEL SECURITY"
DISCARD = "CREATE FUNCTION discard() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$;"


class Roles(health_case.Case):
    """The programs run as self.web. self.monitor and the superuser check too."""

    def setUp(self):
        super().setUp()
        self.web, self.monitor = self.role()[1], self.role()[1]
        self.psql("-v", "role=" + self.web, "-v", "monitor=" + self.monitor, "-f", "db/roles.sql")
        self.run_as(self.web)

    def psql(self, *args):
        subprocess.run(["psql", "-qX", "-v", "ON_ERROR_STOP=1", "-d", self.db.url, *args], cwd=hook.ROOT, check=True)

    def url(self, role):
        return self.db.url.replace("user=postgres", "user=" + role)

    def run_as(self, role, more="", top=""):
        self.configure(more, top, database=self.url(role))

    def forward(self):
        self.run_as(self.web, "forward = %s/sink" % self.server.url)

    def seen_by(self, role):
        run = self.hookonce("status", "--check", "--warn-ignored", "9", "--database", self.url(role), code=None)
        return run.returncode != 0, re.findall(r" \[(\w+)\],", run.stdout)

    def assertAllSee(self, *codes):
        for role in self.web, self.monitor, "postgres":
            self.assertEqual(self.seen_by(role), (bool(codes), list(codes)), role)

    def follow_advice(self, text):
        """Runs the SQL or psql command that the one finding advises."""
        finding, = (f for f in self.findings("--database", self.db.url) if f["code"] != "messages_unrouted")
        self.assertIn(text, json.dumps(finding))
        advice = finding["advice"]
        if "this SQL: " in advice:
            self.db.sql(advice.split("this SQL: ")[1])
        else:
            self.psql(*shlex.split(advice.split("run psql ")[1]))
        self.assertAllSee()


class RowLevelSecurity(Roles):
    def test_without_policies(self):
        self.pay()
        self.db.sql(ENABLE)
        self.pay(500)
        self.assertEqual([self.seen_by(role) for role in (self.web, "postgres")], [(True, ["schema_unusable"])] * 2)
        self.assertIn("row-level security hides rows of", self.hookonce("list", code=None).stderr)

    @hook.slow
    def test_every_view_and_the_remedy(self):
        self.forward()
        self.pay()
        self.db.sql(ENABLE)
        self.assertViews(["schema_unusable"], "critical")
        self.assertAllSee("schema_unusable")
        for command in ("list", "show evt_1", "find evt_1", "review", "outbox", "log", "dispatch --drain", "worker --drain",
                        "retry --endpoint billing --yes", "export", "purge"):
            run = self.hookonce(*command.split(), code=None)
            self.assertNotEqual(run.returncode, 0, run)
            self.assertIn("row-level security", run.stderr, command)
        self.follow_advice("row-level security hides")
        self.pay()
        self.ok("dispatch", "--drain")
        self.assertEqual(len(self.server.requests), 2)
        self.assertViews([], "ok")

    @hook.slow
    def test_policies_that_hide_nothing_keep_working(self):
        self.forward()
        self.db.sql(ENABLE + ";" + EVERY_TABLE % "CREATE POLICY p ON %I USING (true)")
        for n, condition in enumerate(("true", "current_user <> ''anon''"), 1):
            self.db.sql(EVERY_TABLE % ("ALTER POLICY p ON %I USING (" + condition + ")"))
            self.pay()
            self.ok("dispatch", "--drain")
            self.assertEqual((len(self.server.requests), self.ok("list").count("evt_")), (n, n))
            if condition == "true":
                self.assertAllSee()
        self.follow_advice("may hide")  # the check cannot evaluate a condition for another role

    @hook.slow
    def test_partial_policies(self):
        self.pay()
        self.db.sql("ALTER TABLE webhook_inbox ENABLE ROW LEVEL SECURITY")
        for policy in ("USING (event_id <> 'evt_1')", "USING (current_user = 'postgres')", "TO %s USING (true)" % self.monitor,
                       "FOR SELECT USING (true)", "USING (true); CREATE POLICY q ON webhook_inbox AS RESTRICTIVE USING (test)"):
            with self.subTest(policy):
                self.db.sql("DROP POLICY IF EXISTS p ON webhook_inbox; DROP POLICY IF EXISTS hookonce ON webhook_inbox;"
                            "CREATE POLICY p ON webhook_inbox " + policy)
                self.assertAllSee("schema_unusable")
                self.assertIn("hides rows of webhook_inbox", self.drain_queue(code=None).stderr)
                self.follow_advice(self.web)

    @hook.slow
    def test_forced_on_the_owner_of_the_views(self):
        owner = self.role()[1]
        self.addCleanup(self.db.sql, "REASSIGN OWNED BY %s TO postgres" % owner)
        self.db.sql("GRANT ALL ON ALL TABLES IN SCHEMA public TO {0}; GRANT ALL ON ALL FUNCTIONS IN SCHEMA public TO {0};"
                    "GRANT ALL ON outbox_lease_tokens TO {0}".format(owner))
        self.pay()
        self.db.sql(EVERY_TABLE % ("ALTER TABLE %I OWNER TO " + owner) + "; ALTER VIEW hookonce_receipts OWNER TO %s;" % owner
                    + "ALTER TABLE webhook_inbox ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON webhook_inbox TO %s, %s USING (true)" % (self.web, self.monitor))
        self.assertEqual(self.seen_by(owner), (False, []))
        self.db.sql("ALTER TABLE webhook_inbox FORCE ROW LEVEL SECURITY")
        self.assertEqual(self.seen_by(owner), (True, ["schema_unusable"]))
        self.assertAllSee("schema_unusable")
        self.assertIn("evt_1", self.ok("export"))  # it reads the table, as a role that sees every row
        self.db.sql("ALTER VIEW hookonce_forwards OWNER TO %s; ALTER TABLE outbox ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;"
                    "CREATE POLICY p ON outbox TO %s, %s USING (true)" % (owner, self.web, self.monitor))
        self.assertIn("hides rows of hookonce_forwards", self.hookonce("export", code=None).stderr)
        self.follow_advice(owner)
        self.assertIn("evt_1", self.ok("export"))

    @hook.slow
    def test_roles_that_are_meant_to_be_kept_out(self):
        self.db.sql("GRANT ALL ON ALL TABLES IN SCHEMA public TO {0}; GRANT ALL ON ALL FUNCTIONS IN SCHEMA public TO {0};".format(self.role()[1])
                    + ENABLE + ";" + EVERY_TABLE % ("CREATE POLICY p ON %%I TO %s, %s USING (true)" % (self.web, self.monitor)))
        self.assertAllSee()

    @hook.slow
    def test_a_running_responder_does_not_ignore_events_whose_binding_is_hidden(self):
        self.handler("NULL", "customer.created")
        self.via = self.responder()
        *earlier, last = (hook.event("evt_%d" % n, "customer.created", {"id": "cus_1"}) for n in range(4))
        for body in earlier:
            self.deliver(body, "processed")
        self.db.sql("ALTER TABLE webhook_handlers ENABLE ROW LEVEL SECURITY")
        self.deliver(last, status=500)
        self.db.sql("CREATE POLICY p ON webhook_handlers USING (true); ALTER TABLE invoices ENABLE ROW LEVEL SECURITY")
        self.deliver(last, "processed")

    def test_the_list_of_tables_is_complete(self):
        with open(os.path.join(hook.ROOT, "src/postgres/db_policies.c")) as source, open(os.path.join(hook.ROOT, "db/schema.sql")) as schema:
            listed = re.findall(r"\w+", re.search(r'db_tables\[\] =(.*?);', source.read(), re.S)[1])
            self.assertEqual(listed, sorted(re.findall(r"^CREATE TABLE (\w+)", schema.read(), re.M)))


@hook.slow
class Tampering(Roles):
    def test_a_responder_that_cannot_report_its_failures(self):
        for fault, text in (("REVOKE ALL ON ALL TABLES IN SCHEMA public FROM {}", "INSERT on webhook_inbox"),
                            ("REVOKE DELETE ON hookonce_queue FROM {}", "DELETE on hookonce_queue"),
                            ("REVOKE USAGE ON SCHEMA public FROM PUBLIC, {}; GRANT USAGE ON SCHEMA public TO " + self.monitor, "USAGE on the schema"),
                            ("REVOKE CONNECT ON DATABASE {1} FROM PUBLIC; GRANT CONNECT ON DATABASE {1} TO " + self.monitor, "CONNECT")):
            with self.subTest(fault):
                self.db.sql(fault.format(self.web, self.db.name))
                self.assertEqual(self.seen_by(self.monitor), (True, ["schema_unusable"]))
                self.follow_advice(text)

    def test_an_event_that_a_trigger_discards_is_not_acknowledged(self):
        self.db.sql(DISCARD + "CREATE TRIGGER t BEFORE INSERT ON webhook_inbox FOR EACH ROW EXECUTE FUNCTION discard()")
        self.assertGreaterEqual(self.cgi(self.payment()).status, 500)

    def test_what_intercepts_or_displaces_a_table(self):
        for fault, text in (
                (DISCARD + "CREATE TRIGGER t BEFORE INSERT ON outbox FOR EACH ROW EXECUTE FUNCTION discard()", "trigger t on outbox"),
                ("CREATE RULE r AS ON INSERT TO hookonce_queue DO INSTEAD NOTHING", "rule r on hookonce_queue"),
                ("ALTER TABLE webhook_handlers RENAME TO old; CREATE VIEW webhook_handlers AS SELECT * FROM old WHERE false;"
                 "GRANT SELECT ON webhook_handlers TO PUBLIC", "webhook_handlers"),
                ("ALTER TABLE webhook_reviews RENAME TO old", "webhook_reviews"),
                ("ALTER ROLE %s SET session_replication_role = replica" % self.web, "do not fire")):
            with self.subTest(fault):
                self.db.sql(fault)
                self.assertAllSee("schema_unusable")
                self.follow_advice(text)

    def test_a_trigger_that_returns_its_row_is_harmless(self):
        self.db.sql(DISCARD + "CREATE TRIGGER t AFTER INSERT ON outbox FOR EACH ROW EXECUTE FUNCTION discard()")
        self.hold_retries()
        self.assertAllSee()

    def test_what_a_trigger_returns(self):
        for operations, body, codes in (
                ("INSERT", "/* we return the row **/ RAISE DEBUG 'return of %', TG_OP; RETURN (NEW); -- return it\n", []),
                ("UPDATE OR DELETE", "RETURN CASE WHEN TG_OP = 'DELETE' THEN OLD ELSE NEW END;", []),
                ("DELETE", "RAISE 'forbidden';", []),
                ("INSERT", "RETURN CASE WHEN NEW.test THEN NULL WHEN true THEN NEW END;", ["schema_unusable"]),
                ("INSERT", "IF NEW.test THEN RETURN(NULL); END IF; RETURN NEW;", ["schema_unusable"]),
                ("INSERT", "RETURN OLD;", ["schema_unusable"]),
                ("INSERT OR DELETE", "RETURN NEW;", ["schema_unusable"])):
            with self.subTest(body):
                self.db.sql("DROP FUNCTION IF EXISTS f CASCADE; CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN %s END $$;"
                            "CREATE TRIGGER t BEFORE %s ON outbox FOR EACH ROW EXECUTE FUNCTION f()" % (body, operations))
                self.assertEqual(self.seen_by(self.monitor), (bool(codes), codes))

    def test_grants_for_handlers_make_no_worker_of_a_responder(self):
        responder = self.role()[1]
        self.psql("-v", "responder=" + responder, "-f", "db/roles.sql")
        self.db.sql("GRANT ALL ON ALL TABLES IN SCHEMA public TO {0}; GRANT ALL ON ALL FUNCTIONS IN SCHEMA public TO {0}".format(responder))
        self.assertAllSee()

    def test_a_table_that_comes_first_in_the_search_path(self):
        self.db.sql("CREATE SCHEMA app; CREATE TABLE app.webhook_handlers (LIKE webhook_handlers); GRANT USAGE ON SCHEMA app TO PUBLIC;"
                    "GRANT SELECT ON app.webhook_handlers TO PUBLIC; ALTER DATABASE %s SET search_path = app, public" % self.db.name)
        self.assertAllSee("schema_unusable")
        self.assertIn("set schema = public", self.findings()[0]["advice"])
        self.run_as(self.web, top="schema = public")
        self.ok("status", "--check")

    def test_changed_functions(self):
        for fault in ("DROP FUNCTION hookonce_matches", "CREATE OR REPLACE FUNCTION hookonce_pad() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$"):
            with self.subTest(fault):
                self.db.sql(fault)
                self.assertAllSee("schema_outdated")
                self.ok("migrate", "--database", self.db.url)
                self.assertAllSee()

    def test_forwards_that_are_in_no_queue(self):
        self.forward()
        for n, loss in enumerate(("DELETE FROM hookonce_queue", "TRUNCATE hookonce_queue"), 1):
            with self.subTest(loss):
                self.pay()
                self.db.sql(loss)
                self.assertAllSee("messages_overdue")
                self.follow(self.findings()[0])
                self.ok("dispatch", "--drain")
                self.assertEqual(len(self.server.requests), n)
                self.assertAllSee()

    def test_sites(self):
        sites = os.path.join(self.dir, "sites")
        os.mkdir(sites)
        self.run_as(self.monitor)
        subprocess.run(["cp", "-p", self.conf, sites + "/shop.conf"], check=True)
        self.db.sql("ALTER TABLE hookonce_pauses ENABLE ROW LEVEL SECURITY")
        run = self.hookonce("status", "--check", "--config", sites, code=None)
        self.assertEqual((run.returncode, re.findall(r"\[(\w+)\]", run.stdout)), (3, ["schema_unusable"]), run)
        self.assertIn('hookonce_status{site="shop"} 2', self.hookonce("status", "--prometheus", "--config", sites, code=None).stdout)


@hook.slow
class Figures(health_case.Case):
    @unittest.skipIf(os.getuid() != 0, "only root can act as a second user")
    def test_a_spool_that_the_user_cannot_read(self):
        self.configure("spool = on", top=self.spool)
        os.mkdir(self.dir + "/spool", 0o700)
        os.chmod(self.dir, 0o755)
        conf, program = shutil.copy(self.conf, self.dir), shutil.copy(hook.OPERATOR, self.dir)
        shutil.chown(conf, "daemon", "nogroup")
        os.chmod(conf, 0o640)
        check = [program, "status", "--check", "--config", conf]
        run = subprocess.run(check, env=self.env, user="nobody", group="nogroup", capture_output=True, text=True)
        self.assertEqual((run.returncode, re.findall(r"(\w+): .* \[(\w+)\],", run.stdout)), (1, [("spool", "check_incomplete")]), run)
        shutil.chown(self.dir + "/spool", "daemon")
        run = subprocess.run(check, env=self.env, user="daemon", group="nogroup", capture_output=True, text=True)
        self.assertEqual(run.returncode, 0, run)

    def test_a_gone_tenant_counts_only_its_own_forwards(self):
        self.db.sql("INSERT INTO outbox (sink, aggregate_type, aggregate_id, event_type, payload, source_provider, source_endpoint, source_event_id)"
                    " SELECT 'billing', 'forward:billing', n, 't', '{}', 'stripe', 'billing/' || CASE WHEN n < 3 THEN 'ann' ELSE 'bob' END, n"
                    "   FROM generate_series(1, 7) AS n; INSERT INTO hookonce_sinks (name, gone, failed_at) VALUES ('billing/ann', true, now())")
        self.configure("forward = %s/sink" % self.server.url)
        self.assertEqual([(f["subject"], f["count"]) for f in self.findings() if f["code"] == "sink_gone"], [("billing/ann", 2)])


class Metrics(health_case.Case):
    def test_a_scrape_succeeds_while_the_database_is_down(self):
        self.configure(database=health_case.NOWHERE)
        answer = self.ask("metrics", env=self.env)
        self.assertEqual((answer.status, b"\nhookonce_status 2\n" in answer.body), (200, True))

    @hook.slow
    def test_a_failing_query_of_the_metrics_is_critical(self):
        env, role = self.role()
        self.grant(role)
        self.db.sql("REVOKE SELECT ON hookonce_durations FROM " + role)
        self.configure(database=env["DATABASE_URL"])
        answer = self.ask("metrics", env=self.env)
        self.assertEqual(answer.status, 200)
        for text in answer.body.decode(), self.hookonce("status", "--prometheus", code=None).stdout:
            self.assertEqual(re.findall(r"^hookonce_status (\d)", text, re.M), ["2"])
