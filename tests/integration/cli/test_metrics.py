"""What others read: Prometheus' metrics, the views for Grafana and its dashboard."""
import json
import os
import re
import subprocess
import tempfile

import guides
import hook
from cli_case import HandsCase

# Three deliveries fail within a minute, and none before or after: that is told for an hour. The metrics are written for an hour.
FAILURES = """
rule_files: [rules]
evaluation_interval: 1m
tests:
- interval: 1m
  input_series:
  - {series: 'hookonce_answers_total{endpoint="billing",status="503",reason="db_down"}', values: "_x60 3x90"}
  - {series: 'node_textfile_mtime_seconds{file="/var/lib/node/hookonce.prom"}', values: "0+60x60 3600x90"}
  alert_rule_test:
  - {eval_time: 59m, alertname: a1}
  - {eval_time: 65m, alertname: a1, exp_alerts: [{exp_labels: {endpoint: billing, status: 503, reason: db_down}}]}
  - {eval_time: 130m, alertname: a1}
  - {eval_time: 65m, alertname: a2}
  - {eval_time: 75m, alertname: a2, exp_alerts: [{exp_labels: {file: /var/lib/node/hookonce.prom}}]}
"""


def read(text):
    """{name and labels: value}."""
    return {line.rpartition(" ")[0]: float(line.rpartition(" ")[2]) for line in text.splitlines() if line[:1] != "#"}


class Metrics(HandsCase):
    def metrics(self, **more):
        return read(self.ok("status", "--prometheus", **more))

    def test_all(self):
        """promtool has nothing to say against them, and they are what happened."""
        self.assertAnswer(self.cgi(hook.paid("evt_1")), 200, "processed")
        self.assertAnswer(self.cgi(hook.paid("evt_2", amount_paid="x")), 200, "parked")
        self.db.sql("UPDATE webhook_inbox SET endpoint = E'a\"\\\\\\n' WHERE event_id = 'evt_2';"
                    "INSERT INTO webhook_answers VALUES ('2026-01-01 10:00Z', 'billing', 'h 1', 400, 'stale', 3, now()),"
                    " ('2026-01-01 10:00Z', 'billing', 'h 2', 400, 'stale', 4, now())")
        text = self.ok("status", "--prometheus")
        lint = subprocess.run(["promtool", "check", "metrics"], input=text, capture_output=True, text=True)
        self.assertEqual((lint.returncode, lint.stdout, lint.stderr), (0, "", ""))
        got = read(text)
        for name, value in (('hookonce_answers_total{endpoint="billing",status="400",reason="stale"}', 7),
                            ('hookonce_receipts{endpoint="a\\"\\\\\\n",state="resting"}', 1), ('hookonce_receipts{endpoint="billing",state="resting"}', 0),
                            ('hookonce_reviews{endpoint="billing",reason="parked"}', 1), ("hookonce_messages", 1),
                            ('hookonce_endpoint_silent{endpoint="billing"}', 0), ('hookonce_processes{program="worker"}', 0)):
            self.assertEqual(got[name], value, name)
        self.assertEqual(got["hookonce_tables_version"], got["hookonce_tables_version_needed"])
        self.assertGreater(got['hookonce_table_bytes{table="webhook_inbox"}'], 0)
        now = float(self.db.one("SELECT extract(epoch FROM now())"))
        self.assertLess(abs(got['hookonce_last_event_timestamp_seconds{endpoint="billing"}'] - now), 300)

    @hook.long
    def test_rules(self):
        """The rules of monitoring.md are rules, about metrics that there are, and tell of the first failure and of old metrics."""
        (rules,) = guides.blocks("monitoring", "Prometheus")
        text = "groups:\n- name: hookonce\n  rules:\n" + "".join("  - alert: a%d\n    expr: '%s'\n" % line for line in enumerate(rules.splitlines()))
        check = subprocess.run(["promtool", "check", "rules", "/dev/stdin"], input=text, capture_output=True, text=True)
        self.assertEqual(check.returncode, 0, check.stdout + check.stderr)
        self.assertIn("4 rules found", check.stdout)
        with tempfile.TemporaryDirectory() as folder:
            for name, content in (("rules", text), ("test", FAILURES)):
                with open(os.path.join(folder, name), "w") as file:
                    file.write(content)
            check = subprocess.run(["promtool", "test", "rules", "test"], cwd=folder, capture_output=True, text=True)
        self.assertEqual(check.returncode, 0, check.stdout + check.stderr)
        said = self.ok("status", "--prometheus")
        for name in re.findall(r"hookonce_\w+", rules):
            self.assertIn("# TYPE %s " % name, said)

    @hook.long
    def test_counters_never_fall(self):
        """What purge takes away is still counted, twice over too."""
        hook.avoid_full_hour()
        self.db.sql("INSERT INTO webhook_answers SELECT date_trunc('hour', now()) - n * interval '1 day', 'billing', 'h 1', 200, 'processed', 1, now()"
                    " FROM generate_series(1, 100) AS n")
        name = 'hookonce_answers_total{endpoint="billing",status="200",reason="processed"}'
        for answers, rows in (("60d", 60), ("30d", 30), ("30d", 30)):
            self.ok("purge", "--answers", answers)
            self.assertEqual((self.metrics()[name], self.db.count("webhook_answers")), (100, rows))
        self.assertEqual(self.db.one("SELECT sum(deliveries) FROM hookonce_deliveries"), "29")

    def test_monitor(self):
        """The monitoring role gets every metric. If it lacks a privilege, it is told to run roles.sql."""
        role = self.db.name + "_monitor"
        self.db.sql("CREATE ROLE %s LOGIN" % role)
        self.addCleanup(self.db.sql, "DROP OWNED BY %s; DROP ROLE %s" % (role, role))
        url = self.db.url.replace("user=postgres", "user=" + role)
        subprocess.run(["psql", "-q", "-X", "-v", "ON_ERROR_STOP=1", "-v", "monitor=" + role, "-d", self.db.url, "-f", hook.ROOT + "/db/roles.sql"], check=True)
        self.assertEqual(self.metrics().keys(), self.metrics(url=url).keys())
        self.db.sql("REVOKE SELECT ON webhook_answers FROM " + role)
        code, out, err = self.run_("status", "--prometheus", url=url)
        self.assertEqual((code, read(out)["hookonce_status"]), (4, 2))
        self.assertIn("db/roles.sql", err)


class Dashboard(HandsCase):
    """httpd-conf/monitoring/grafana.json, as Grafana asks its questions: with the macros written out, as the monitor's role."""
    with open(os.path.join(hook.ROOT, "httpd-conf/monitoring", "grafana.json")) as file:
        panels = json.load(file)["panels"]

    def ask(self, title, role):
        """The rows of a panel, each a tuple."""
        (target,) = next(panel["targets"] for panel in self.panels if panel["title"] == title)
        sql = target["rawSql"].replace("$__interval", "'5m'")
        sql = re.sub(r"\$__timeGroupAlias\((\w+), '5m'\)", r'floor(extract(epoch FROM \1) / 300) * 300 AS "time"', sql)
        sql = re.sub(r"\$__timeFilter\((\w+)\)", r"\1 BETWEEN now() - interval '2 days' AND now() + interval '1 hour'", sql)
        self.assertNotIn("$", sql)
        if target["format"] == "time_series":
            self.assertRegex(sql, r"(?s)[ \"]time\b.* AS metric.* AS value")
        return self.db.sql("SET LOCAL ROLE %s; %s" % (role, sql))

    def test_panels(self):
        """Each panel has its figures, and they are right."""
        role = self.db.name + "_monitor"
        self.db.sql("CREATE ROLE %s" % role)
        self.addCleanup(self.db.sql, "DROP OWNED BY %s; DROP ROLE %s" % (role, role))
        subprocess.run(["psql", "-q", "-X", "-v", "ON_ERROR_STOP=1", "-v", "monitor=" + role, "-d", self.db.url, "-f", hook.ROOT + "/db/roles.sql"], check=True)
        self.assertAnswer(self.cgi(hook.paid("evt_1")), 200, "processed")
        self.assertAnswer(self.cgi(hook.paid("evt_2", amount_paid="x")), 200, "parked")
        self.db.sql("INSERT INTO webhook_answers VALUES (date_trunc('hour', now()), 'billing', 'h 1', 400, 'stale', 3, now())")
        for title, want in (("Pending", [("0",)]), ("Dead-lettered", [("1",)]), ("Open reviews", [("1",)]), ("Unsent messages", [("1",)])):
            self.assertEqual(self.ask(title, role), want, title)
        self.db.sql("UPDATE outbox SET created_at = now() - interval '1 day'")
        self.assertEqual(self.ask("Oldest unsent message", role), [("0",)])  # nothing is late where nobody dispatches
        self.db.sql("SELECT nextval('outbox_lease_tokens')")
        self.assertGreater(float(self.ask("Oldest unsent message", role)[0][0]), 86000)
        taken = self.ask("Events received, by endpoint", role)
        self.assertEqual((taken[0][1], sum(int(row[2]) for row in taken)), ("billing", 2))
        self.assertEqual([row[1:] for row in self.ask("Deliveries rejected or failed, by hour", role)], [("billing 400 stale", "3")])
        self.assertEqual(self.ask("Retrying and dead-lettered events", role)[0][1:5], ("billing", "invoice.paid", "resting", "1"))
        self.assertEqual(self.ask("Queue latency, 95th percentile", role), [])  # not 0 for an event that was never queued
        self.db.sql("UPDATE webhook_inbox SET processed_at = processed_at + interval '7s'; DELETE FROM hookonce_durations;"
                    "INSERT INTO hookonce_durations SELECT date_trunc('hour', now()), 'billing', 'p', false, *, now(), now()"
                    "  FROM (VALUES (10, 90, 0, 700, 9), (1500, 9, 0, 13000, 1500), (2147483647, 1, 1, 11000, 11000)) AS v")
        for title, want in (("Queue latency, 95th percentile", "7"), ("Response time, 95th percentile", "1.5"), ("Slow responses, by hour", "1")):
            self.assertEqual([row[1:] for row in self.ask(title, role)], [("billing", want)], title)
        self.assertEqual(self.ask("Response time histogram", role), [("0.01 s", "90"), ("1.5 s", "9"), ("longer", "1")])
        for panel in self.panels:
            self.assertTrue(self.ask(panel["title"], role), panel["title"])
        with self.assertRaisesRegex(AssertionError, "permission denied"):
            self.db.sql("SET LOCAL ROLE %s; SELECT payload FROM webhook_inbox" % role)

    @hook.slow
    def test_delays_include_forwards(self):
        """The event is stored at once, but its forward waits."""
        _, role = self.role()
        subprocess.run(["psql", "-qX", "-v", "ON_ERROR_STOP=1", "-v", "monitor=" + role, "-d", self.db.url, "-f", hook.ROOT + "/db/roles.sql"], check=True)
        with tempfile.NamedTemporaryFile("w") as conf:
            conf.write("database = %s\n[endpoint billing]\npath = %s\nprovider = stripe\nsecret = %s\nforward = app\n"
                       "[sink app]\ntype = exec\ncommand = cat >/dev/null\n" % (self.db.url, hook.PATH, hook.SECRET))
            conf.flush()
            env, body = hook.environment(HOOKONCE_CONF=conf.name), hook.event("evt_1", "a.b", {})
            self.assertAnswer(hook.cgi(env, hook.signed(body), body), 200)
            self.db.sql("UPDATE outbox SET created_at = now() - interval '1 hour'; UPDATE hookonce_queue SET waiting_since = now() - interval '1 hour'")
            self.assertGreaterEqual(float(self.ask("Oldest unsent message", role)[0][0]), 3600)  # although no dispatcher has ever run
            (_, series, seconds), = self.ask("Queue latency, 95th percentile", role)
            self.assertEqual((series, float(seconds) >= 3600), ("billing to app", True))
            subprocess.run([hook.OPERATOR, "dispatch", "--drain"], env=env, check=True, capture_output=True)
        self.db.sql("UPDATE outbox SET created_at = published_at - interval '40 s'")
        self.db.sql("UPDATE webhook_inbox SET received_at = (SELECT published_at FROM outbox) - interval '41 s'")
        self.assertCountEqual([row[1:] for row in self.ask("Queue latency, 95th percentile", role)], [("billing", "41"), ("billing to app", "40")])
        self.assertEqual(self.ask("Oldest unsent message", role), [("0",)])
