"""The history of failed attempts: how it is shown, and how purge and erase remove it."""
import json
import re
import subprocess

import dashboard_case
import hook
from forward_case import Forward, event

URL = "https://app.example/hook"


class Case(Forward):
    """evt_1 has a forward, row 1, and an ordinary message, row 2. Both were written a day ago."""

    def setUp(self):
        super().setUp()
        self.forward()
        self.deliver(event("evt_1"))
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, idempotency_key, source_provider,"
                    " source_endpoint, source_event_id) VALUES ('Order', '1', 'Paid', '{\"n\": 1}', 'paid', 'stripe', 'billing', 'evt_1');"
                    "UPDATE outbox SET created_at = now() - interval '1 day'; UPDATE webhook_inbox SET received_at = now() - interval '1 day'")

    def fail_(self, message, attempts, age="1 hour", error="HTTP 503: <b>busy</b>", sink="app"):
        self.db.sql("INSERT INTO hookonce_attempts (message_id, lease_token, at, attempt, duration_ms, status, sink, destination, error)"
                    " SELECT %d, nextval('outbox_lease_tokens'), now() - interval '%s' + n * interval '1 second', n, 12, 503, '%s', '%s', '%s'"
                    " FROM unnest(ARRAY%s) AS n" % (message, age, sink, URL, error, attempts))

    def finish(self, message):
        self.db.sql("UPDATE outbox SET published_at = now(), delivered_to = '{app}' WHERE id = %d" % message)

    def kept(self):
        return [int(row[0]) for row in self.db.sql("SELECT message_id FROM hookonce_attempts ORDER BY 1")]

    def shown(self):
        return json.loads(self.cli("show", "evt_1", "--json"))[0]


class Shown(Case):
    def test_show(self):
        self.fail_(1, [1, 5, 6, 1])
        self.fail_(2, [1, 3], sink="crm")
        attempts = self.shown()["failed_attempts"]
        self.assertEqual(sorted((a["sink"], a["attempt"], a["omitted_before"]) for a in attempts),
                         [("app", 1, 0), ("app", 1, 0), ("app", 5, 3), ("app", 6, 0), ("crm", 1, 0), ("crm", 3, 1)])
        at = self.db.one("SELECT to_char(max(at) AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"') FROM hookonce_attempts WHERE sink = 'crm'")
        last = {"message": "paid", "sink": "crm", "attempt": 3, "at": at, "destination": URL, "status": 503, "duration_ms": 12,
                "error": "HTTP 503: <b>busy</b>", "omitted_before": 1}
        self.assertIn(last, attempts)
        self.assertEqual(json.loads(self.cli("outbox", "show", "paid", "--json"))[0]["failed_attempts"][1], last)
        self.assertRegex(self.cli("show", "evt_1"), r"\n +forward to app: attempts 2 to 4 are not kept\n +[-\d]+ [:\d]+  "
                         r"forward to app: attempts 5 to 6 failed\n +HTTP 503: <b>busy</b>\n +%s, status 503, 12 ms\n" % URL)
        self.assertRegex(self.cli("outbox", "show", "paid"), r"(?s)attempt 2 is not kept.*crm +3 .* 503 +12 +%s.*busy" % URL)

    @hook.slow
    def test_written_by_the_dispatcher(self):
        self.hold_retries()
        self.app.answer = lambda request: 500
        for _ in range(12):
            self.db.set_deliveries("available_at = now()", "id = 1")
            self.assertEqual(len(self.dispatch()), 1)
        self.assertEqual([(a["attempt"], a["omitted_before"], a["status"], a["destination"]) for a in self.shown()["failed_attempts"]],
                         [(n, 2 if n == 4 else 0, 500, self.app.url + "/app") for n in (1, *range(4, 13))])

    @hook.slow
    def test_no_step_has_the_time_of_viewing(self):
        self.app.answer = lambda request: 403
        self.dispatch("--max-attempts", "1")
        self.db.sql("UPDATE webhook_reviews SET created_at = created_at - interval '2 hours';"
                    "UPDATE hookonce_attempts SET at = at - interval '3 hours';"
                    "UPDATE webhook_inbox SET processed_at = received_at")
        times = self.db.sql("SELECT to_char(at AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"') FROM unnest(ARRAY["
                            "(SELECT created_at FROM webhook_reviews), (SELECT created_at FROM outbox WHERE id = 2)]) AS at")
        dead, ignored = self.shown()["story"][-2:]
        self.assertRegex(dead["what"], "^forward to app is dead-lettered")
        self.assertEqual((ignored["what"], [(dead["at"],), (ignored["at"],)]), ("message Paid has no destination", times))
        self.assertRegex(self.cli("show", "evt_1"), r"\n {23}message Paid has no destination\n")

    @hook.slow
    def test_dashboard(self):
        """The Outbox and Reviews pages lead to the event, whose page has the attempts as text."""
        def page(to):
            path, _, query = to.partition("?")
            variables = hook.variables(method="GET", path="/" + path, headers={"Host": "hooks.example"}, QUERY_STRING=query,
                                       SCRIPT_NAME="/hooks", REMOTE_USER="anna")
            return hook.cgi(hook.environment(HOOKONCE_CONF=self.conf), variables, program=dashboard_case.PROGRAM).body.decode()

        self.fail_(1, [1])
        self.app.answer = lambda request: 403
        self.dispatch("--max-attempts", "1")
        for name in "outbox", "reviews":
            self.assertEqual(set(re.findall(r'href="[./]*([^"]*evt_1[^"]*)"', page(name))), {"event?id=evt_1"})
        self.assertIn("attempt 1 failed</b><small><code>HTTP 503: &lt;b&gt;busy&lt;/b&gt;</code></small><small>%s, status 503, 12 ms" % URL,
                      page("event?id=evt_1"))


class Removed(Case):
    def test_with_the_message(self):
        for change in ("UPDATE outbox SET redacted = true WHERE id = 2", "UPDATE webhook_inbox SET payload = '{}', raw_body = NULL",
                       "DELETE FROM outbox WHERE id = 2", "DELETE FROM webhook_inbox"):
            self.db.sql("DELETE FROM hookonce_attempts")
            self.finish(1)
            self.fail_(1, [1])
            self.fail_(2, [1])
            self.db.sql(change)
            self.assertEqual(self.kept(), [1] if "outbox" in change else [2], change)
        self.db.sql("TRUNCATE outbox")
        self.assertEqual(self.kept(), [])

    @hook.slow
    def test_by_age_and_by_word(self):
        """As the purge role. Row 1 is unsent."""
        env, role = self.role()
        subprocess.run(["psql", "-qX", "-v", "purge=" + role, "-d", self.db.url, "-f", hook.ROOT + "/db/roles.sql"], check=True)
        self.finish(2)
        for message in 1, 2:
            for age in "401 days", "31 days", "29 days":
                self.fail_(message, [1], age, "HTTP 422: kim@example.org is unknown")
        self.cli("purge", "--database", env["DATABASE_URL"])
        self.assertEqual(self.kept(), [1, 1, 2])
        self.assertRegex(self.cli("erase", "kim@example.org", "--endpoint", "billing", "--yes", "--database", env["DATABASE_URL"]),
                         r"(?s)attempts +billing +error +3 +erase.*3 erased\n0 remaining")
        self.assertEqual(self.db.sql("SELECT DISTINCT error FROM hookonce_attempts"), [("HTTP 422: [erased] is unknown",)])

    def test_published_database(self):
        """PostgreSQL rejects changes to a published table that has no replica identity."""
        self.assertEqual(self.db.sql("SELECT relname FROM pg_class AS c WHERE relnamespace = 'public'::regnamespace AND relkind = 'r'"
                                     " AND relreplident <> 'f' AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary)"), [])
        self.db.sql("SET client_min_messages = error; CREATE PUBLICATION everything FOR ALL TABLES")
        self.addCleanup(self.db.sql, "DROP PUBLICATION everything")
        self.cli("purge")
