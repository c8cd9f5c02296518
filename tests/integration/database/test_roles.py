"""db/roles.sql: each role does its whole job, and nothing more."""
import glob
import json
import os
import subprocess
import tempfile
import unittest

import guides
import hook
import releases

CONF = """database = %s
[endpoint billing]
path = /sync
provider = stripe
secret = {0}
[endpoint later]
path = /async
provider = stripe
secret = {0}
mode = async
[endpoint auto]
path = /auto
provider = stripe
secret = {0}
mode = auto
[sink mail]
type = exec
command = /bin/cat >/dev/null
event_type = InvoicePaymentBooked
[sink crm]
type = exec
command = /bin/false
event_type = Other
""".format(hook.SECRET)


class BeforeMigrate(unittest.TestCase):
    def setUp(self):
        self.db = hook.Database(migrate=False)
        self.addCleanup(self.db.close)

    def stops(self, *args, **more):
        run = subprocess.run(["psql", "-qX", "-d", self.db.url, *args], capture_output=True, text=True, cwd=hook.ROOT, **more)
        self.assertEqual((run.returncode, run.stderr.count("ERROR")), (3, 1), run.stderr)
        self.assertIn("run hookonce migrate first", run.stderr)

    def test_roles(self):
        self.stops("-v", "role=postgres", "-f", "db/roles.sql")
        with open(hook.ROOT + "/db/roles.sql") as f:
            self.stops("-v", "app=postgres", "-v", "schema=hooks", stdin=f)

    @hook.slow
    def test_roles_on_an_older_schema(self):
        self.db.sql("BEGIN; %s; COMMIT" % releases.migrations(40))
        self.stops("-v", "role=postgres", "-f", "db/roles.sql")

    @hook.slow
    def test_examples(self):
        """As their headers say to load them."""
        examples = glob.glob(hook.ROOT + "/db/examples/*.sql")
        self.assertTrue(examples)
        for path in examples:
            with open(path) as f:
                self.stops("-1", "-v", "ON_ERROR_STOP=1", "-c", "SET search_path = public, hooks", "-f", "-", stdin=f)


class Roles(hook.Case):
    def setUp(self):
        super().setUp()
        self.write_conf(hook.ENDPOINT)  # a role's environment names its own file instead
        self.db.sql("REVOKE CREATE ON SCHEMA public FROM PUBLIC;"  # as it is since PostgreSQL 15
                    "CREATE FUNCTION fails(event jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'no'; END $$;"
                    "INSERT INTO webhook_handlers VALUES ('stripe', 'x.y', 'fails(jsonb)')")

    def role(self, **more):
        """The environment of a new role that got what roles.sql gives its kind."""
        (kind, more), = more.items()
        env, role = super().role()
        subprocess.run(["psql", "-q", "-X", "-v", "ON_ERROR_STOP=1", "-v", "%s=%s" % (kind, role), *more, "-d", self.db.url,
                        "-f", os.path.join(hook.ROOT, "db/roles.sql")], check=True)
        return self.configured(env["DATABASE_URL"])

    def configured(self, url):
        conf = tempfile.NamedTemporaryFile("w", suffix=".conf")
        self.addCleanup(conf.close)
        conf.write(CONF % url)
        conf.flush()
        return hook.environment(HOOKONCE_CONF=conf.name, URL=url)

    def run_as(self, env, *args, code=0):
        run = self.hookonce(*args, code=code, **env)
        self.assertNotIn("42501", run.stderr)
        return run.stdout

    def assertDenied(self, env, *statements):
        for sql in statements:
            with self.subTest(sql), self.assertRaisesRegex(AssertionError, "permission denied|must be owner"):
                hook.psql(env["URL"], sql)

    def deliveries(self, env):
        """Every outcome in every mode."""
        for mode in ("sync", "async", "auto"):
            first = "accepted" if mode == "async" else "processed"
            for name, body, word in (
                    ("paid", hook.paid("evt_" + mode, "in_" + mode), first),
                    ("again", hook.paid("evt_" + mode, "in_" + mode), "duplicate"),
                    ("twin", hook.paid("evt_twin_" + mode, "in_" + mode), first),
                    ("void", hook.event("evt_void_" + mode, "invoice.voided", {"id": "in_" + mode}), first),
                    ("half a cent", hook.paid("evt_half_" + mode, amount_paid=0.5), "parked"),
                    ("test mode", hook.event("evt_other_" + mode, "invoice.paid", {"id": "in_1"}, account="acct_1"), "ignored"),
                    ("nobody's", hook.event("evt_none_" + mode, "a.b", {}), "accepted" if mode == "async" else "ignored")):
                with self.subTest(mode, name=name):
                    self.assertNotIn("42501", self.deliver(body, word, path="/" + mode, **env).log)
        self.assertNotIn("42501", self.deliver(hook.event("evt_fails", "x.y", {}), "accepted", path="/auto", **env).log)

    @hook.long
    def test_responder(self):
        """It takes deliveries, and cannot read what others booked, bind a function or take an event back."""
        env = self.role(responder=())
        self.deliveries(env)
        self.assertDenied(env, "SELECT amount FROM ledger_entries", "SELECT payload FROM outbox",
                          "INSERT INTO webhook_handlers VALUES ('stripe', '*', 'fails(jsonb)')", "UPDATE webhook_inbox SET payload = '{}'",
                          "UPDATE outbox SET published_at = now()", "DELETE FROM webhook_inbox", "UPDATE ledger_entries SET amount = 1",
                          "DELETE FROM invoices", "DROP TABLE outbox", "CREATE TABLE mine ()")

    @hook.long
    def test_one_for_all(self):
        """The responder's role as it was before, which works, sends and looks as well."""
        env = self.role(role=())
        self.deliveries(env)
        self.run_as(env, "worker", "--drain", "--max-attempts", "1")
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload) VALUES ('A', '1', 'Other', '{}'), ('A', '2', 'Other', '{}')")
        self.run_as(env, "dispatch", "--drain")
        self.assertEqual(self.db.count("outbox", "delivered_to = '{mail}'"), 3)
        self.assertEqual(self.db.count(hook.MESSAGES, "last_error IS NOT NULL"), 2)
        for line in ("status", "status --json", "list", "list --state resting", "show evt_sync", "review", "review resolve 1 --note seen",
                     "outbox", "outbox retry outbox:4 --yes", "outbox skip outbox:5 --yes", "handlers", "retry --state resting --yes",
                     "retry evt_none_sync --ignored --yes"):
            self.run_as(env, *line.split())
        with tempfile.NamedTemporaryFile() as event:
            event.write(hook.paid("evt_trial", "in_trial"))
            event.flush()
            self.assertIn("ledger_entries", self.run_as(env, "handlers", "test", "--endpoint", "billing", "invoice.paid", event.name))
        self.assertDenied(env, "INSERT INTO webhook_handlers VALUES ('stripe', '*', 'fails(jsonb)')", "DELETE FROM webhook_inbox",
                          "UPDATE ledger_entries SET amount = 1", "DELETE FROM invoices", "DROP TABLE outbox", "CREATE TABLE mine ()")

    @hook.long
    def test_purge(self):
        """It takes away what is old or names a customer, and changes nothing else."""
        for body in (hook.paid("evt_1"), hook.paid("evt_2")):
            self.cgi(body)
        self.db.sql("UPDATE webhook_inbox SET processed_at = now() - CASE event_id WHEN 'evt_1' THEN interval '500 days' ELSE '50 days' END")
        env = self.role(purge=())
        self.assertEqual(self.run_as(env, "purge"), "1 payloads redacted, 1 receipts deleted\n")
        self.run_as(env, "purge", "--resting", "1d", "--outbox", "0s", "--reviews", "0s")
        self.cgi(hook.paid("evt_3"))
        self.assertRegex(self.run_as(env, "erase", "cus_1", "--yes"), r"\n2 erased\n0 remaining\n$")
        self.assertDenied(env, "SELECT FROM ledger_entries", "UPDATE outbox SET attempts = 0", "INSERT INTO webhook_inbox SELECT * FROM webhook_inbox",
                          "UPDATE webhook_inbox SET attempts = 0")

    @hook.long
    def test_monitor(self):
        """Without the configuration it sees all that is late, and no payload."""
        env, as_told = self.role(monitor=()), ("status", "--check", "--database")
        self.assertIn("HOOKONCE OK", self.run_as(env, *as_told, env["URL"]))
        self.cgi(hook.paid("evt_1"))
        self.db.sql("UPDATE outbox SET created_at = now() - interval '6 hours'")
        self.assertIn("unsent=0s", self.run_as(env, *as_told, env["URL"]))  # nobody dispatches
        self.db.sql("SELECT nextval('outbox_lease_tokens')")
        self.assertRegex(self.run_as(env, *as_told, env["URL"], code=2), "CRITICAL.*messages unsent for 6h 0m")
        self.assertEqual(json.loads(self.run_as(env, "status", "--json", "--database", env["URL"]))["unsent_seconds"] // 60, 360)
        self.assertIn("invoice.paid", self.run_as(env, "status", "--database", env["URL"]))
        self.db.set_state("dead", last_error="'HTTP 500'")
        self.db.sql("UPDATE webhook_inbox SET processed_at = NULL, outcome = NULL, available_at = 'infinity', attempts = 1, last_error = 'x'")
        self.assertRegex(self.run_as(env, "status", "--json", "--database", env["URL"]), "(?s)events_dead.*messages_dead|messages_dead.*events_dead")
        self.assertDenied(env, "SELECT payload FROM webhook_inbox", "SELECT raw_body FROM webhook_inbox", "SELECT payload FROM outbox",
                          "SELECT FROM outbox_events", "SELECT detail FROM webhook_reviews", "SELECT amount FROM ledger_entries",
                          "SELECT customer_id FROM invoices", "SELECT nextval('outbox_lease_tokens')", "UPDATE webhook_inbox SET attempts = 0",
                          "UPDATE webhook_reviews SET resolved_at = now()", "DELETE FROM webhook_inbox", "CREATE TABLE mine ()")

    @hook.long
    def test_as_told(self):
        """The commands of database.md, one after the other, where nobody may create in public; then each role does its part."""
        names = ["hooks_owner", "hookonce", "hooks_worker", "hooks_monitor"]
        hook.psql(hook.CONNINFO, "CREATE DATABASE billing TEMPLATE template0 ENCODING UTF8")
        self.addCleanup(hook.psql, hook.CONNINFO, "DROP DATABASE billing WITH (FORCE); DROP ROLE %s" % ", ".join(names))
        url = hook.CONNINFO.replace("dbname=postgres", "dbname=billing")
        hook.psql(url, "REVOKE CREATE ON SCHEMA public FROM PUBLIC")
        env = {"PATH": "%s:%s" % (hook.BUILD, os.environ["PATH"]), "PGHOST": url.split("host=")[1].split()[0], "PGUSER": "postgres"}
        (commands,) = guides.blocks("database", "Roles")
        run = subprocess.run(["sh", "-eu"], input=commands, env=env, cwd=hook.ROOT, capture_output=True, text=True)
        self.assertEqual((run.returncode, run.stderr), (0, ""), run.stdout)
        self.assertRegex(run.stdout, "(?s)the schema is at version .*HOOKONCE OK")
        owner, web, worker, _ = (self.configured(url.replace("user=postgres", "user=" + name)) for name in names)
        self.assertNotIn("42501", self.deliver(hook.paid("evt_1"), "processed", path="/sync", **web).log)
        self.assertNotIn("42501", self.deliver(hook.paid("evt_2", "in_2"), "accepted", path="/async", **web).log)
        for command in ("worker --drain", "dispatch --drain", "purge"):
            self.run_as(worker, *command.split())
        self.assertIn("nothing to do", self.run_as(owner, "migrate"))
        self.assertEqual(hook.psql(url, "SELECT count(*), (SELECT count(delivered_to) FROM outbox) FROM ledger_entries"), [("2", "2")])

    @hook.long
    def test_schema_of_its_own(self):
        """Where the search_path does not reach the tables, and nobody may call what another role made, roles.sql is told the
        schema, and lets the role in."""
        self.db.sql("CREATE SCHEMA hooks; ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC")
        self.run_as(hook.environment(), "migrate", "--database", self.db.url + " options='-c search_path=hooks'")
        hooks = " options='-c search_path=hooks,public'"
        self.db.sql("SET LOCAL search_path = hooks; INSERT INTO webhook_handlers VALUES ('stripe', 'x.y', 'public.fails(jsonb)')")
        for kind in ("role", "responder"):
            env = self.role(**{kind: ("-v", "schema=hooks")})
            self.deliveries(self.configured(env["URL"] + hooks))
            self.db.empty("hooks.webhook_inbox", "hooks.invoices", "hooks.ledger_entries", "hooks.outbox", "hooks.webhook_reviews")
        self.assertEqual(self.db.count("public.webhook_inbox"), 0)
