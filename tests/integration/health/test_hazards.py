"""What the health check says while no event is overdue: of a brief outage, and of settings, roles and retention."""
import json
import os
import shutil
import subprocess

import health_case
import hook
import simulated_time


class Case(health_case.Case):
    def verdicts(self):
        """The findings, after asserting that doctor and the check fail together."""
        findings = [(f["code"], f["severity"]) for f in self.findings()]
        failed = any(severity != "ok" for _, severity in findings)
        self.assertEqual([self.hookonce(*command, code=None).returncode != 0 for command in (["doctor"], ["status", "--check"])], [failed] * 2, findings)
        return findings


@hook.slow
class Outage(Case):
    def test_nothing_is_called_ok_before_the_alert(self):
        alerts = "[alerts]\ncommand = cat >>%s/sent\nstate = %s/alerts" % (self.dir, self.dir)
        self.configure("forward = %s/sink\n[sink billing]\nonce = on\n%s" % (self.server.url, alerts))
        self.library = "shop/1.0; function"
        self.pay()
        self.ok("dispatch", "--drain")
        self.assertEqual(self.ok("doctor", "--forwards").count("ok      billing        the application"), 2)
        self.library, self.sink_status = None, 500
        self.pay()
        hook.wait_for(lambda: self.hookonce("dispatch", "--drain", "--max-time", "1s", code=None)
                      and self.db.count("hookonce_queue", "last_error IS NOT NULL"), hook.PATIENCE, "a failed attempt")

        self.assertRegex(self.ask("", env=self.env).body.decode(), "(?s)<title>hookonce: forwards are failing<.*>Forwards are failing</h1>")
        self.assertRegex(self.ok("status"), r"\nstatus +failing\n  notice +\[messages_retrying\] .+\n    for the remedies: hookonce causes\n$")
        self.assertRegex(self.ok("status", "--check"), r"^HOOKONCE OK - 0 pending, .*, but forwards are failing \| waiting=0 ")
        self.assertNotRegex(self.ok("doctor", "--forwards"), r"\bok (\[|.*the application| +inbox)")
        os.mkdir(self.dir + "/sites", 0o755)
        shutil.copy(self.conf, self.dir + "/sites/shop.conf")
        self.assertRegex(self.ok("status", "--config", self.dir + "/sites"), "shop +failing ")
        self.assertIn("OK - shop failing: forwards are failing, 0 of 1 sites ok |", self.ok("status", "--check", "--config", self.dir + "/sites"))
        self.assertEqual(json.loads(self.ok("status", "--json"))["status"], "ok")
        self.assertIn("\nhookonce_status 0\n", self.ok("status", "--prometheus"))
        self.ok("alerts", "run")
        self.assertFalse(os.path.exists(self.dir + "/sent"))

        simulated_time.age(self.db, 301)
        self.ok("alerts", "run")
        with open(self.dir + "/sent") as sent:
            self.assertIn("messages_retrying", sent.read())


@hook.slow
class Hazards(Case):
    def test_a_setting_sends_an_alert(self):
        self.configure("[alerts]\ncommand = cat >>%s/sent\nstate = %s/alerts" % (self.dir, self.dir))
        with health_case.server_setting("fsync", "off"):
            self.ok("alerts", "run")
        with open(self.dir + "/sent") as sent:
            self.assertIn("What to do: set fsync = on.", sent.read())

    def test_neon_needs_no_fsync(self):
        self.db.sql("ALTER DATABASE %s SET neon.timeline_id = 'b93d'" % self.db.name)
        with health_case.server_setting("fsync", "off"):
            self.assertEqual(self.verdicts(), [])

    def test_full_page_writes_may_be_off_on_purpose(self):
        with health_case.server_setting("full_page_writes", "off"):
            self.assertViews(["server_setting"], "ok")

    def test_advice_is_a_notice(self):
        self.db.sql("CREATE SCHEMA app; CREATE FUNCTION app.hookonce_once(text, text) RETURNS boolean LANGUAGE sql"
                    " AS 'SELECT public.hookonce_once($1, $2)'")
        self.assertViews(["once_shadowed"], "ok")
        self.db.sql("DROP SCHEMA app CASCADE")
        if int(self.db.one("SHOW server_version_num")) >= 140000:
            for timeout, findings in ("10min", [("server_setting", "ok")]), ("1d", []):
                self.db.sql("ALTER DATABASE %s SET idle_session_timeout = '%s'" % (self.db.name, timeout))
                self.assertEqual(self.verdicts(), findings)

    def test_a_purge_that_has_stopped(self):
        """Also behind more purged events than the check reads. A monitor sees neither payloads nor the audit log."""
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at)"
                    " SELECT 'stripe', 'old', n, 'a', '{\"email\": \"a@example.org\"}', t, t"
                    "   FROM generate_series(1, 300) AS n, LATERAL (SELECT now() - n * interval '1 day') AS times (t)")
        self.assertEqual(self.verdicts(), [("purge_overdue", "ok")])
        self.ok("purge")
        self.assertEqual((self.verdicts(), self.monitor_findings()), ([], []))
        self.age("4 days", "webhook_inbox", "received_at", "processed_at")
        self.assertViews(["purge_overdue"], "warning")
        self.assertIn("this role cannot verify", self.monitor_findings()[0]["error"])
        self.ok("purge", "--payload", "365d")
        self.assertEqual(self.verdicts(), [])

    def test_an_unsent_forward_keeps_its_payload(self):
        self.configure("forward = %s/sink" % self.server.url)
        self.pay()
        self.age("40 days", "webhook_inbox", "received_at", "processed_at")
        self.ok("purge")
        self.assertNotIn("purge_overdue", self.codes())

    def test_one_role_with_every_privilege(self):
        """As on a shared host, where another role owns the tables."""
        env, role = self.role()
        self.db.sql("".join("GRANT ALL ON ALL %s IN SCHEMA public TO %s;" % (kind, role) for kind in ("TABLES", "SEQUENCES", "FUNCTIONS")))
        self.configure(database=env["DATABASE_URL"])
        self.assertEqual(self.verdicts(), [])
        self.db.sql("REVOKE INSERT ON ledger_entries FROM " + role)
        self.assertEqual(self.verdicts(), [("schema_unusable", "warning")])

    def test_the_advice_accepts_a_role_that_needs_access(self):
        _, role = self.role()
        self.db.sql("GRANT SELECT ON ALL TABLES IN SCHEMA public TO " + role)
        self.assertEqual(self.verdicts(), [("tables_exposed", "warning")])
        subprocess.run(["psql", "-qX", "-v", "monitor=" + role, "-d", self.db.url, "-f", hook.ROOT + "/db/roles.sql"], check=True)
        self.assertEqual(self.verdicts(), [])

    def test_an_api_key_without_its_api(self):
        self.configure("[endpoint code]\npath = /code\nprovider = github\nsecret = 0123456789abcdef\napi_key = ghp_1")
        self.assertViews(["config_section"], "warning")
        self.assertEqual(self.hookonce("doctor", code=None).stdout.count("has no api"), 1)
