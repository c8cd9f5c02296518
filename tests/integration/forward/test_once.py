"""hookonce_once, its privileges, and once = on."""
import concurrent.futures
import subprocess

import hook
import postgres
from forward_case import Forward, event

CALL = "SELECT %s.hookonce_once('app', 'evt_1')"


class Once(Forward):
    def connect(self, url=None):
        return postgres.Connection(url or self.db.url)

    def once(self, session, end="COMMIT", schema="public"):
        session.run("BEGIN")
        result = session.run(CALL % schema)[0][0]
        session.run(end)
        return result

    def assertState(self, state, sql, url=None):
        self.assertRaisesRegex(AssertionError, state, hook.psql, url or self.db.url, "\\set VERBOSITY verbose\n" + sql)

    def test_contract(self):
        self.forward()
        self.deliver(event("evt_1"))
        self.assertState("HK004", CALL % "public")
        for arguments in "'app', 'in_1'", "'other', 'evt_1'", "'app', NULL":
            self.assertState("HK003", "BEGIN; SELECT hookonce_once(%s)" % arguments)
        hook.psql(self.db.url, "BEGIN; SET CONSTRAINTS ALL IMMEDIATE; %s; ROLLBACK" % (CALL % "public"))
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            self.assertEqual(sorted(pool.map(self.once, [self.connect() for _ in range(4)])), ["f", "f", "f", "t"])
        self.assertEqual((self.sent(), self.forwards("delivered_to = '{app}'")), ([], ["evt_1"]))
        self.db.sql("DELETE FROM outbox")
        self.assertEqual(self.db.count("hookonce_applied"), 0)

    def test_the_mark_decides(self):
        session = self.connect()
        self.forward("once = on")
        self.deliver(event("evt_1"))
        self.app.answer = lambda request: self.once(session, "ROLLBACK") and 200
        self.dispatch("--max-attempts", "1")
        self.assertEqual(self.forwards("published_at IS NULL AND last_error LIKE '%no hookonce_once%'"), ["evt_1"])
        self.again()
        self.app.answer = lambda request: self.once(session) and 500
        self.assertEqual(self.sent("--max-attempts", "1"), ["evt_1"])
        self.assertEqual(self.forwards("delivered_to = '{app}' AND last_error = 'HTTP 500'"), ["evt_1"])

    @hook.slow
    def test_open_transaction(self):
        """It gets no second request, and holds up neither the dispatcher nor a redelivery."""
        session = self.connect()
        self.forward("once = on")
        self.deliver(event("evt_1"))
        self.hold_retries()
        self.app.answer = lambda request: self.once(session, "SELECT 1") and 500
        self.assertEqual(self.sent(), ["evt_1"])
        self.again()
        self.deliver(event("evt_1"), "duplicate")
        self.assertEqual(self.sent(), [])
        session.run("ROLLBACK")
        self.app.answer = lambda request: self.once(session) and 200
        self.assertEqual(self.sent(), ["evt_1"])

    @hook.slow
    def test_roles_and_schemas(self):
        """Least privilege, beside another installation, after a rename, on a host that grants everything by default."""
        owner, roles = self.db.url, {name: self.role() for name in ("app", "responder", "role", "stranger")}
        url = {name: env["DATABASE_URL"] for name, (env, _) in roles.items()}
        self.db.sql('ALTER SCHEMA public RENAME TO other; CREATE SCHEMA first; GRANT USAGE ON SCHEMA first TO {0};'
                    'ALTER DEFAULT PRIVILEGES GRANT ALL ON FUNCTIONS TO {0};'
                    'ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO {0}'.format(roles.pop("stranger")[1]))
        self.forward(top="schema = first")
        self.cli("migrate", "--second")
        self.db.sql("ALTER SCHEMA first RENAME TO another")
        subprocess.run(["psql", "-qX", "-vON_ERROR_STOP=1", "-vschema=another", "-d", owner, "-f", hook.ROOT + "/db/roles.sql",
                        *("-v%s=%s" % (name, role) for name, (_, role) in roles.items())], check=True)

        def act_as(name):
            self.db.url = url[name]
            self.forward("once = on", "latest = on", top="schema = another")
            self.db.url = owner
        act_as("responder")
        for name in "evt_0", "evt_1":
            self.deliver(event(name))
        session = self.connect(url["app"])
        session.run("CREATE TEMP TABLE outbox (); CREATE TEMP TABLE hookonce_applied ()")
        self.app.answer = lambda request: self.once(session, schema="another") and 200
        act_as("role")
        self.assertEqual(self.sent(), ["evt_1"])
        self.assertEqual(self.db.count("another.outbox", "delivered_to = '{app}'"), 1)
        session.run("DISCARD TEMP")
        self.assertState("HK003", CALL % "other")
        for name, sql in (("stranger", CALL % "another"), ("stranger", "DELETE FROM another.hookonce_applied"),
                          ("app", "DELETE FROM another.hookonce_applied"), ("app", "TABLE another.webhook_inbox")):
            self.assertState("42501", sql, url[name])
