"""The schema gate: responders also run on the previous release's schema. On any schema that is too old for them, programs change
nothing, lose nothing, and ask for migrate."""
import json
import os
import pathlib
import subprocess

import hook
import pooler
import releases
import senders
from releases import NEWEST, PREVIOUS_SCHEMA

DASHBOARD = os.path.join(hook.BUILD, "hookonce-page.cgi")
REMEDY = "hookonce migrate"

# Every command that needs the database, except those that diagnose or create the schema.
COMMANDS = """worker --drain|dispatch --drain|rejected|list|find cus_1|tail|export|show evt_s1|preview evt_s1|retry --state failing --yes
skip evt_x1 --note x --yes|pause billing|resume billing|review|review resolve 194 --note x|variants|outbox|outbox retry --yes|outbox pause mail|log|handlers
purge --payload 900d --keys 999d|erase cus_1 --yes""".replace("\n", "|").split("|")

CONTENTS = """SELECT tablename, sha256(convert_to(query_to_xml(format('SELECT t::text FROM %I AS t ORDER BY 1', tablename), true, false, '')::text, 'UTF8'))
                FROM pg_tables WHERE schemaname = 'public' ORDER BY 1"""


def payment(name):
    body = hook.paid(name, "in_" + name)
    return hook.signed(body, path="/billing"), body


def push(name):
    """GitHub never retries, so its events are spooled."""
    body = senders.body_of(name)
    return {**hook.variables(body, path="/deploys"), **senders.github("a secret's text", body, 0, name)}, body


class Outdated(releases.Old):
    left, version = "v12", None
    has_unreachable_sink = False

    @classmethod
    def prepare_template(cls):
        for path in releases.MIGRATIONS[int(cls.left[1:]):cls.version]:
            cls.template.sql(path.read_text())

    def assertAsksForMigrate(self):
        for line in COMMANDS:
            with self.subTest(line):
                run = self.call(*line.split())
                self.assertEqual((run.returncode, REMEDY in run.stderr), (4, True), run.stderr)
        for page in "", "events", "setup":
            with self.subTest(page=page):
                response = hook.cgi(self.env, hook.variables(method="GET", path="/" + page, REMOTE_USER="anna"), program=DASHBOARD)
                self.assertIn(b"migrate", response.body.lower(), response)

    def assertReportsVersion(self):
        self.assertEqual(json.loads(self.call("status", "--json").stdout)["tables"], self.version)
        for command in "status", "doctor":
            self.assertRegex(self.call(command).stdout, r"(?s)schema[^\n]* %d\b.*%s" % (self.version, REMEDY))
        check = self.call("status", "--check")
        self.assertEqual(check.returncode, 2, check)
        self.assertRegex(check.stdout, r"^HOOKONCE CRITICAL - .*%s \[schema_outdated\]" % REMEDY)

    def assertPurgeRoleWaits(self):
        """The purge role of roles.sql may not read the version."""
        role = self.role()[1]
        purge = "purge", "--payload", "900d", "--keys", "999d", "--database", self.db.url.replace("user=postgres", "user=" + role)
        run = self.call(*purge)
        self.assertEqual((run.returncode, REMEDY in run.stderr), (4, True), run.stderr)
        self.run_new("migrate")
        subprocess.run(["psql", "-qX", "-v", "purge=" + role, "-d", self.db.url, "-f", hook.ROOT + "/db/roles.sql"], check=True)
        self.db.sql("REVOKE ALL ON hookonce_versions FROM " + role)
        self.run_new(*purge)


class OldestForReceiving(hook.Case):
    def test_a_payment_is_processed(self):
        """A statement that uses a later column would pass the gate, and then fail."""
        self.db = releases.database(self, PREVIOUS_SCHEMA)
        for word in "processed", "duplicate":
            self.assertAnswer(self.cgi(hook.paid("evt_1")), 200, word)

    def test_role_that_may_not_read_the_version(self):
        """The catalogue tells the versions apart."""
        role = self.role()[1]
        for version, status, word in (PREVIOUS_SCHEMA - 1, 503, "schema_too_old"), (PREVIOUS_SCHEMA, 200, "processed"), (NEWEST, 200, "processed"):
            db = releases.database(self, version)
            db.sql("GRANT ALL ON ALL TABLES IN SCHEMA public TO {0}; GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO {0};"
                   "GRANT ALL ON ALL FUNCTIONS IN SCHEMA public TO {0}; REVOKE ALL ON hookonce_versions FROM {0}".format(role))
            self.assertAnswer(self.cgi(hook.paid("evt_1"), DATABASE_URL=db.url.replace("user=postgres", "user=" + role)), status, word)


@hook.slow
class PreviousSchema(Outdated):
    """Only receiving works."""
    version = PREVIOUS_SCHEMA

    def test_commands(self):
        before = self.db.sql(CONTENTS)
        self.configure(self.db.url, "dashboard_operators = anna\n")
        self.assertAsksForMigrate()
        self.assertReportsVersion()
        self.assertEqual(self.db.sql(CONTENTS), before)

    def test_role_that_may_not_read_the_version(self):
        self.assertPurgeRoleWaits()

    def test_dispatcher_waits(self):
        r = self.responder_of(releases.NEW)
        self.start(releases.NEW.operator, "dispatch", stderr=r.log_file)
        self.assertAnswer(r.request(*payment("evt_before")), 200, "processed")
        hook.wait_for(lambda: REMEDY in r.log, 60, "the request for migrate")
        self.assertFalse(os.path.exists(self.sent))
        self.run_new("migrate")
        self.assertAnswer(r.request(*payment("evt_after")), 200, "processed")
        hook.wait_for(lambda: self.db.count("outbox", "idempotency_key ~ ':evt_(before|after):' AND delivered_to = '{mail}'") == 2, 60, "both messages")

    def test_drain_waits(self):
        self.db.sql("DELETE FROM outbox; DELETE FROM webhook_inbox WHERE processed_at IS NULL;"
                    "INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload) VALUES ('stripe', 'later', 'queued', 'of.nobody', '{}')")
        conf = pathlib.Path(self.conf)
        conf.write_text(conf.read_text().replace("drain = off", "drain = 20s\nlog = %s/log" % self.dir))
        log = pathlib.Path(self.dir, "log")
        self.assertAnswer(hook.cgi(self.env, *payment("evt_before")), 200, "processed")
        hook.wait_for(lambda: REMEDY in log.read_text(), 60, "the request for migrate")
        self.assertFalse(os.path.exists(self.sent))
        self.assertEqual(self.db.sql("SELECT attempts FROM webhook_inbox WHERE processed_at IS NULL"), [("0",)])
        self.run_new("migrate")
        self.assertAnswer(hook.cgi(self.env, *payment("evt_after")), 200, "processed")
        hook.wait_for(lambda: not self.db.count("webhook_inbox", "processed_at IS NULL"), 60, "the queued event")
        hook.wait_for(lambda: self.db.count("outbox", "delivered_to = '{mail}'") == 2, 60, "both messages")


class TooOldForReceiving(Outdated):
    """The last schema that is too old for a responder. It would accept most statements."""
    version = PREVIOUS_SCHEMA - 1

    @hook.slow
    def test_spool_migrate_replay(self):
        self.configure(self.db.url, "dashboard_operators = anna\nspool = %s/spool\n" % self.dir)
        before = self.db.sql(CONTENTS)
        r = self.responder_of(releases.NEW)
        worker = self.start(releases.NEW.operator, "worker", stderr=r.log_file)
        hook.wait_for(lambda: REMEDY in r.log, 60, "the worker's complaint")
        for deliver in r.request, lambda *request: hook.cgi(self.env, *request):
            response = deliver(*payment("evt_gate"))
            self.assertAnswer(response, 503, "schema_too_old")
            self.assertRegex(response.log or r.log, "schema_too_old.*" + REMEDY)
            self.assertAnswer(deliver(*push("gate")), 200, "spooled")
        self.assertAsksForMigrate()
        self.assertReportsVersion()
        self.assertEqual(self.db.sql(CONTENTS), before)
        self.assertEqual(len(os.listdir(self.dir + "/spool/new")), 2)

        self.assertIn("upgraded from version %d\n" % self.version, self.run_new("migrate"))
        self.assertAnswer(r.request(*payment("evt_gate")), 200, "processed")
        hook.wait_for(lambda: self.db.count("webhook_inbox", "event_id = 'gh-gate' AND deliveries = 2"), 60, "the replay")
        self.assertIsNone(worker.poll())

    @hook.slow
    def test_role_that_may_not_read_the_version(self):
        self.assertPurgeRoleWaits()


@hook.slow
class Schema50(TooOldForReceiving):
    version = 50


@hook.slow
class Schema40(TooOldForReceiving):
    version = 40


@hook.slow
class Schema24(TooOldForReceiving):
    left, version = "v12", 24


@hook.slow
class Schema12(TooOldForReceiving):
    left, version = "v12", 12


@hook.slow
class Schema6(TooOldForReceiving):
    """Its versions are in schema_migrations."""
    left, version = "v6", 6


class Versions(hook.Case):
    def test_later_schema(self):
        self.db.sql("INSERT INTO hookonce_versions (version, name) VALUES (999, 'later'); ALTER TABLE webhook_inbox ADD later text")
        self.assertAnswer(self.cgi(hook.paid("evt_1")), 200, "processed")
        for line in "worker --drain", "list", "status":
            self.hookonce(*line.split())
        self.assertEqual(self.hookonce("migrate").stdout, "nothing to do: the schema is at version 999, of a later release\n")
        self.assertIn("\nhookonce_tables_version 999\n", self.hookonce("status", "--prometheus").stdout)

    @hook.slow
    def test_behind_pgbouncer(self):
        """Rejected transactions leave the pooler's one server connection and its prepared statements usable."""
        between = pooler.Pooler(hook.SERVER + "/sock")
        self.addCleanup(between.close)
        responders = [self.responder(DATABASE_URL=between.url(self.db.name)) for _ in range(2)]
        self.db.sql("DELETE FROM hookonce_versions WHERE version >= %d" % PREVIOUS_SCHEMA)
        bodies = [hook.paid("evt_%d" % n, "in_%d" % n) for n in range(6)]
        for n, body in enumerate(bodies):
            self.assertAnswer(responders[n % 2].request(hook.signed(body), body), 503, "schema_too_old")
        self.db.sql("INSERT INTO hookonce_versions (version, name) VALUES (%d, 'restored')" % PREVIOUS_SCHEMA)
        for n, body in enumerate(bodies):
            self.assertAnswer(responders[n % 2].request(hook.signed(body), body), 200, "processed")
