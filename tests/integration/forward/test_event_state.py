"""The operator's commands treat a receipt and its forwards as one event."""
import json
import re
import subprocess

import health_case
import hook
import postgres
from forward_case import Forward, event


class Case(Forward):
    def setUp(self):
        super().setUp()
        self.failing = set()
        self.hold_retries()
        self.app.answer = lambda request: 500 if request.path in self.failing else 200

    def two_sinks(self):
        self.forward(self.sink("crm"), endpoint="forward = crm")

    def handler(self, body="INSERT INTO runs DEFAULT VALUES"):
        self.db.sql("SET client_min_messages = warning; CREATE TABLE IF NOT EXISTS runs ();"
                    "CREATE OR REPLACE FUNCTION h(e jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN %s; END $$;"
                    "INSERT INTO webhook_handlers VALUES ('stripe', 'order.paid', 'h(jsonb)') ON CONFLICT DO NOTHING" % body)

    def attempt(self, *failing):
        """One attempt for each forward, which dead-letters those to the failing paths. Returns the requested paths."""
        self.failing = set(failing)
        return sorted(request.path for request in self.dispatch("--max-attempts", "1"))

    def rows(self, *args):
        return json.loads(self.cli(*args, "--json"))

    def says(self, *args, code=0):
        run = self.hookonce(*args, "--config", self.conf, code=code)
        return run.stderr + run.stdout

    def assertState(self, state):
        for args in ["list"], ["list", "--state", state], ["show", "evt_1"], ["find", "evt_1"]:
            self.assertEqual([row["state"] for row in self.rows(*args)], [state], args)
        self.assertEqual(self.db.sql("SELECT state FROM hookonce_receipts"), [(state,)])
        counts = re.findall(r"(?m)^(?:pending|dead-lettered) +(\d+) ", self.says("status"))
        self.assertEqual(counts, ["%d" % (state in ("waiting", "failing")), "%d" % (state == "resting")])

    def age(self, days):
        self.db.sql("UPDATE webhook_inbox SET received_at = received_at - interval '{0} days',"
                    " processed_at = processed_at - interval '{0} days'".format(days))


class Actions(Case):
    @hook.slow
    def test_states(self):
        self.forward("once = on")
        self.has_confirmed()
        self.deliver(event("evt_1"))
        self.assertState("waiting")
        self.attempt()
        self.assertState("resting")
        finding, = self.rows("causes")
        self.assertRegex(finding["advice"], "First look for the effect of each one that hookonce list --endpoint billing --cause %s lists.*Only then" % finding["cause"])
        self.assertTrue(finding["advice"].endswith("retry the rest by their ids"))
        self.assertEqual(len(self.rows("outbox", "--cause", finding["cause"])), 1)
        for cause in finding["command"].split()[-1], "hookonce_once":
            row, = self.rows("list", "--cause", cause)
            self.assertEqual((row["attempts"], "no hookonce_once" in row["last_error"]), (1, True))
        self.assertEqual(self.rows("list", "--state", "ignored,processed") + self.rows("list", "--cause", "other"), [])
        self.assertIn("1 skipped", self.says("skip", "evt_1", "--note", "obsolete", "--yes"))
        self.assertState("ignored")
        self.forward("once = off")
        self.cli("retry", "--ignored", "evt_1", "--yes")
        self.assertEqual(self.attempt(), ["/app"])
        self.drain_queue()
        self.assertState("processed")
        self.assertRegex(self.says("show", "evt_1"), "(?s)forward to app queued.*obsolete.*delivered to app")

    def test_outbox_retry_is_in_the_timeline(self):
        self.forward()
        self.deliver(event("evt_1"))
        self.attempt("/app")
        self.assertRegex(self.rows("causes")[0]["advice"], r"^fix the application, then retry\. If the route is not meant")
        self.assertNotRegex(self.says("show", "evt_1"), r"(?m)^processed")
        self.age(1)
        self.cli("outbox", "retry", "--yes")
        self.attempt()
        shown = self.says("show", "evt_1")
        self.assertRegex(shown, r"(?s)attempt 1 failed.*sent again by \w+\n.*delivered to app")
        delivered, = re.findall(r"(?m)^ *(.*?) +delivered to app", shown)
        self.assertRegex(shown, r"(?m)^processed +" + re.escape(delivered))

    @hook.long
    def test_only_the_failed_part(self):
        self.two_sinks()
        self.handler()
        self.deliver(event("evt_1"))
        self.attempt("/crm")
        self.assertState("resting")
        self.assertEqual([(f["sink"], f["state"]) for f in self.rows("show", "evt_1")[0]["forwards"]], [("app", "processed"), ("crm", "resting")])
        self.assertIn("nothing to replay", self.says("retry", "--processed", "--yes"))
        for args in ["retry"], ["retry", "evt_1"], ["replay", "evt_1"]:
            self.assertIn("1 requeued", self.says(*args, "--yes"))
            self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NULL") + self.db.count("webhook_reviews", "resolved_at IS NULL"), 0)
            self.assertEqual(self.attempt("/crm"), ["/crm"])

    @hook.slow
    def test_failed_handler(self):
        self.two_sinks()
        self.handler("RAISE 'broken'")
        self.deliver(event("evt_1"))
        self.cli("outbox", "pause", "crm")
        self.attempt()
        self.assertState("failing")
        self.assertIn("discards 1 unsent forward", self.says("skip", "evt_1", "--note", "x", "--dry-run"))
        self.assertNotIn("forward", self.says("skip", "--cause", "broken", "--note", "x", "--dry-run"))
        self.cli("replay", "evt_1", "--yes")
        self.assertEqual(self.attempt(), [])

    @hook.slow
    def test_replay(self):
        self.two_sinks()
        self.handler()
        self.deliver(event("evt_1"))
        self.attempt()
        session = postgres.Connection(self.db.url)
        for sql in "BEGIN", "SELECT hookonce_once('app', 'evt_1')", "COMMIT":
            session.run(sql)
        for sink, warning, sent in ("app", "will not be sent again", []), ("crm", "may repeat the effect", ["/crm"]):
            self.assertIn(warning, self.says("outbox", "replay", "--sink", sink, "--since", "1h", "--yes"))
            self.assertEqual(self.attempt(), sent)
        self.assertRegex(self.says("replay", "evt_1", code=1), "(?s)will process this event again.*is doubled.*Continue")
        for more, expected in (["--handler-only"], (1, 2, [])), ([], (0, 3, ["/app", "/crm"])):
            self.assertIn("1 requeued", self.says("replay", "evt_1", "--yes", *more))
            sent = self.attempt()
            self.drain_queue()
            self.assertEqual((self.db.count("hookonce_applied"), self.db.count("runs"), sent), expected)

    @hook.slow
    def test_filtered_event_is_forwarded_when_retried(self):
        self.forward(endpoint="account = none")
        self.deliver(event("evt_1", account="acct_1"), "ignored")
        self.forward(endpoint="account = any")
        self.cli("retry", "--ignored", "--yes")
        self.assertEqual(self.sent(), ["evt_1"])

    @hook.slow
    def test_least_privilege(self):
        self.forward("event_type = other")
        self.deliver(event("evt_1", email="kim@example.com"), "ignored")
        self.deliver(event("evt_2"), "ignored")
        self.forward()
        as_role = {}
        for name in "role", "purge", "monitor":
            env, role = self.role()
            subprocess.run(["psql", "-qX", "-vON_ERROR_STOP=1", "-v%s=%s" % (name, role), "-d", self.db.url, "-f", hook.ROOT + "/db/roles.sql"], check=True)
            as_role[name] = "--database=" + env["DATABASE_URL"]
        self.cli("forward", "app", "--since", "1h", "--yes", as_role["role"])
        self.attempt()
        self.cli("retry", "--processed", "--yes", as_role["role"])
        self.attempt("/app")
        self.assertEqual(len(self.rows("list", "--cause", "500", as_role["monitor"])), 2)
        self.cli("erase", "kim@example.com", "--unprocessed", "--yes", as_role["purge"])
        self.age(500)
        self.cli("purge", "--resting", "1d", as_role["purge"])
        self.assertEqual(self.db.count("outbox") + self.db.count("webhook_inbox"), 0)


class Retention(Case):
    def purge(self, expected, *args):
        self.assertIn(expected, self.says("purge", "--dry-run", *args).replace("would be ", ""))
        self.assertIn(expected, self.says("purge", *args))

    def test_purge(self):
        self.forward()
        self.deliver(event("evt_1"))
        self.age(500)
        self.purge("0 payloads redacted, 0 receipts")
        self.purge("0 payloads redacted, 0 receipts", "--keys", "600d")
        self.db.sql("UPDATE webhook_inbox SET payload = '{}', raw_body = NULL; DELETE FROM webhook_inbox")  # as an older release's purge does
        self.assertEqual([request.body for request in self.dispatch()], [event("evt_1")])
        self.purge("1 payloads redacted", "--keys", "600d")
        self.assertEqual(self.forwards("redacted"), ["evt_1"])
        self.says("replay", "evt_1", "--yes", code=1)
        self.purge("1 receipts deleted")
        self.assertEqual(self.forwards(), [])

    @hook.slow
    def test_dead_letters(self):
        self.forward()
        self.deliver(event("evt_1"))
        self.attempt("/app")
        self.deliver(event("evt_2"))
        self.db.sql("UPDATE webhook_inbox SET processed_at = NULL, available_at = 'infinity' WHERE event_id = 'evt_2'")
        self.age(5)
        self.purge("1 dead-lettered receipts discarded", "--resting", "1d")
        self.assertEqual((self.forwards("redacted"), self.attempt()), (["evt_1"], ["/app"]))
        self.assertEqual(self.db.count("hookonce_queue") + self.db.count("webhook_reviews", "resolved_at IS NULL"), 0)

    @hook.slow
    def test_erase(self):
        self.forward("order = body:email")
        self.deliver(event("evt_1", email="kim@example.com"))
        self.attempt("/app")
        self.assertIn("--unprocessed", self.says("erase", "kim@example.com", "--yes", code=1))
        self.assertState("resting")
        self.cli("erase", "kim@example.com", "--unprocessed", "--yes")
        self.assertState("ignored")
        self.assertNotIn(b"kim@", subprocess.check_output(["pg_dump", "-a", "-d", self.db.url]))
        self.says("retry", "--ignored", "evt_1", "--yes", code=1)
        self.assertEqual((self.attempt(), self.rows("causes")), ([], []))


class Backfill(Case):
    def store(self, count):
        """evt_N arrived N seconds before noon."""
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at, outcome)"
                    " SELECT 'stripe', 'billing', 'evt_' || n, 'order.paid', jsonb_build_object('odd', n %% 2),"
                    " timestamptz '2025-01-01 12:00Z' - n * interval '1s', now(), 'ignored' FROM generate_series(1, %d) AS n" % count)

    def backfill(self, *args, **more):
        return self.says("forward", "app", "--since", "2024-12-01", *args, **more)

    def test_order_and_reruns(self):
        self.forward("when = body:odd 1")
        self.store(2020)
        self.db.sql("UPDATE webhook_inbox SET payload = '{}' WHERE event_id = 'evt_3'")
        self.assertIn("1 excluded: purged or erased\n1009 events will be forwarded", self.backfill(code=1))
        self.assertIn("1008 queued", self.backfill("--yes", "--until", "2025-01-01T11:59:58Z"))
        self.assertRegex(self.backfill("--yes"), "(?s)1008 excluded: already.*\n1 queued")
        self.assertEqual(self.forwards(), ["evt_%d" % n for n in range(2019, 0, -2) if n != 3])
        self.assertEqual(self.db.count("hookonce_actions", "command LIKE 'forward%'"), 3)
        self.says("forward", "app", code=2)
        self.says("forward", "other", "--since", "1h", code=1)

    @hook.slow
    def test_old_event_does_not_replace_a_newer_one(self):
        self.forward("latest = on", "order = body:odd")
        self.store(4)
        self.deliver(event("evt_new", odd=1))
        self.assertIn("3 excluded: superseded", self.backfill("--yes", "--until", "2025-02-01"))
        self.assertEqual(sorted(self.sent()), ["evt_2", "evt_new"])


class Site(health_case.Case):
    @hook.slow
    def test_reconcile_and_dashboard(self):
        self.configure("forward = crm\n" + self.sink + "event_type = order.*")
        for event_type in "order.paid", "charge.updated":
            self.payment()
            self.listed[-1]["type"] = event_type
            self.assertAnswer(self.cgi(event("evt_" + event_type, event_type, livemode=self.listed[-1].get("livemode"))), 200)
        self.ok("reconcile", "billing", "--since", "1h")
        self.assertEqual(self.db.sql("SELECT event_id FROM hookonce_forwards ORDER BY id"), [("evt_order.paid",), ("evt_1",)])
        self.assertEqual(self.db.count("webhook_inbox"), 3)
        self.sink_status = 500
        self.hookonce("dispatch", "--drain", "--max-attempts", "1", code=None)
        self.assertIn(b"evt_1", self.ask("events?state=resting", env=self.env).body)
        self.assertIn(b"forward to crm is dead-lettered", self.ask("event?id=evt_1", env=self.env).body)
        self.do(deed="retry", id="billing evt_1")
        self.do(deed="skip", id="billing evt_order.paid", note="obsolete", yes="1")
        self.assertEqual(self.db.sql("SELECT state FROM hookonce_forwards ORDER BY id"), [("ignored",), ("waiting",)])
