"""Guarantee 9: one alert when a finding opens and one when it clears, whatever else fails."""
import json
import os
import pathlib
import quopri
import re
import shutil
import subprocess
import threading
import time
import unittest

import alert_case
import hook
import systemd_units
from health_case import NOWHERE

OPENED, RESOLVED = ["opened events_dead"], ["resolved events_dead"]


class Lifecycle(alert_case.Case):
    def start(self, *args):
        process = subprocess.Popen([hook.OPERATOR, *args], env=self.env, stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.terminate)
        return process

    def await_exit(self):
        """Waits for the worker's session to end, and dates its exit 20 seconds back."""
        self.db.sql("UPDATE webhook_workers SET seen_at = now() - interval '20 s', alive_until = now() - interval '20 s'")
        hook.wait_for(lambda: not self.db.count("webhook_worker_status", "running > 0"), hook.PATIENCE)

    @hook.slow
    def test_stop_the_worker_then_the_database(self):
        def expect(*changes):
            self.assertEqual((self.tick(), self.tick()), (list(changes), []))

        def await_booked(count):
            hook.wait_for(lambda: self.db.count("ledger_entries") == count, hook.PATIENCE)
        self.alerts(self.webhook + self.heartbeat, "mode = async")
        worker = self.start("worker")
        self.pay()
        await_booked(1)
        hook.wait_for(lambda: self.db.count("webhook_workers"), hook.PATIENCE)
        expect()
        worker.terminate()
        worker.wait()
        self.await_exit()
        expect("opened worker_down")
        self.pay()
        self.age("6 min", "webhook_inbox", "available_at")
        self.assertEqual((self.codes(), self.tick()), (["events_overdue", "worker_down"], []))
        hook.cluster("stop")
        try:
            expect("opened database_unavailable")
        finally:
            hook.cluster("start")
        expect("resolved database_unavailable")
        self.start("worker")
        await_booked(2)
        expect("resolved worker_down")
        self.assertEqual([text.splitlines()[1].split(":")[0] for text in self.texts()],
                         ["*WARNING* `inbox", "*CRITICAL* `database", "*RESOLVED* `database unavailable`", "*RESOLVED* `inbox"])
        self.assertIn("Snooze: https://hooks.example/hooks/alerts", self.texts()[0])
        self.assertEqual(len(self.server.requests), 11)

    @hook.slow
    def test_a_limited_run_is_no_daemon(self):
        worker = self.start("worker", "--max-time", "1h")
        hook.wait_for(lambda: self.db.count("webhook_workers"), hook.PATIENCE)
        worker.terminate()
        worker.wait()
        self.await_exit()
        self.assertEqual(self.tick(), [])

    @hook.slow
    def test_a_restart_neither_opens_nor_resolves(self):
        for seen, expected in ("+1 hour", []), ("-20 s", ["opened worker_down"]), ("+1 hour", []):  # recent, however slow the test is
            self.db.sql("DELETE FROM webhook_workers; INSERT INTO webhook_workers VALUES ('receipts', 'host 1', true, now() + '%s', '-infinity')" % seen)
            self.assertEqual(self.tick(), expected)

    @hook.slow
    def test_heartbeats_missed_during_an_outage(self):
        self.alerts(database=NOWHERE)
        self.tick()
        self.db.sql("INSERT INTO webhook_responders VALUES ('host 1', now() - interval '5 min')")
        self.alerts()
        self.assertEqual(self.tick(), ["resolved database_unavailable"])
        self.elapse(75)
        self.assertEqual(self.tick(), ["opened responder_down"])

    @hook.slow
    def test_a_restart_of_the_database_sends_nothing(self):
        """The alerts' first connection is refused, as during a restart."""
        self.db.sql("INSERT INTO webhook_responders VALUES ('host 1', now() - interval '5 min')")  # it has missed its heartbeats
        self.env = self.usual_env
        hook.cluster("stop")
        try:
            run = self.start("alerts", "run")
            hook.wait_for(lambda: (self.state / "alerts.json").exists(), hook.PATIENCE)
            self.assertIn("[database_unavailable]", self.hookonce("status", "--check", code=3).stdout)
        finally:
            hook.cluster("start")
        self.assertEqual((run.wait(hook.PATIENCE), self.out.read_text()), (0, ""))

    def test_unknown_is_not_resolved(self):
        self.dead()
        self.assertEqual(self.tick(), OPENED)
        self.alerts(database=NOWHERE, secret="file:/nonexistent")
        self.assertEqual(self.tick(), ["opened database_unavailable", "opened secret_file"])
        self.alerts(top="nonsense")
        self.assertEqual(self.tick(), ["opened config_unusable"])
        self.alerts(database=NOWHERE, secret="env:UNSET")
        self.assertEqual(self.tick(), ["resolved config_unusable", "resolved secret_file"])
        self.alerts()
        self.assertEqual(self.tick(), ["resolved database_unavailable"])

    def test_flapping(self):
        seen = []
        for _ in range(4):
            self.alerts(database=NOWHERE, secret="file:/nonexistent")
            seen += self.tick()
            self.alerts(database=NOWHERE)
            seen += self.tick()
            self.elapse(2000)
        self.assertEqual(seen[1:], ["opened secret_file", "resolved secret_file", "opened secret_file"])
        self.assertIn("Recovering", self.page("alerts").texts)
        self.assertIn("recovering secret_file", self.ok("alerts"))
        self.elapse(2000)
        self.assertEqual(self.tick(), ["resolved secret_file"])
        self.elapse(3600)
        self.assertEqual(self.tick(), [])
        self.assertNotIn("secret_file", (self.state / "alerts.json").read_text())

    def test_failed_channel(self):
        self.alerts(self.webhook + self.heartbeat, database=NOWHERE)
        self.chat.answer = lambda request: (404, {}, b"no such hook " + request.path.encode())
        self.assertEqual([self.tick(code=1) for _ in range(3)], [["opened database_unavailable"], ["opened alerts_failing"], []])
        self.assertEqual((len(self.chat.requests), self.server.requests), (3, []))
        for text in (self.last.stderr, self.ok("alerts"), self.hookonce("causes", code=None).stdout, (self.state / "alerts.json").read_text()):
            self.assertIn("HTTP 404", text)
            self.assertNotRegex(text, "T0123456|lowercase|XyZ")
        self.elapse(300)
        self.tick(code=1)
        self.chat.answer = lambda request: 200
        self.tick(code=1)  # backoff
        self.elapse(900)
        self.assertEqual([self.tick(), self.tick()], [[], ["resolved alerts_failing"]])
        self.assertEqual((len(self.chat.requests), len(self.server.requests)), (5, 2))
        self.assertIn("*CRITICAL* `database: the database cannot be reached: connection", self.texts()[-1])

    @hook.slow
    def test_channel_that_missed_a_whole_incident(self):
        self.alerts(self.webhook)
        self.chat.answer = lambda request: 500
        self.dead()
        self.tick(code=1)
        self.repair()
        self.chat.answer = lambda request: 200
        self.tick()
        self.assertRegex(self.texts()[-1], "RESOLVED.*\n.*events_dead.*lasted")

    @hook.slow
    def test_escalation_and_new_cause(self):
        self.dead()
        self.assertEqual(self.tick(), OPENED)
        self.dead("no row for eva@example.org")
        self.assertEqual(self.tick(), ["new_cause events_dead"])
        self.assertIn("eva@", self.message["text"])
        self.assertNotIn("eva@", "".join(file.read_text() for file in self.state.iterdir()))  # erase need not look here
        for expected in (["escalated events_dead"], []):
            self.dead(count=10)
            self.assertEqual(self.tick(), expected)
            self.repair()
            self.dead()
            self.assertEqual(self.tick(), [])

    @hook.slow
    def test_severity_and_details(self):
        self.alerts("severity = critical", details="off")
        self.dead()
        self.assertEqual(self.tick(), [])
        self.dead(count=10)
        self.assertEqual(self.tick(), OPENED)
        self.assertNotIn("boom", self.out.read_text())

    def mail(self):
        """Returns the lines for an email channel, and the file that gets its messages."""
        file = pathlib.Path(self.dir, "mail")
        return "email = ops@example.com\nsendmail = cat >%s\n" % file, file

    @hook.long
    def test_only_email_quotes_errors_unless_the_user_asks(self):
        lines, mail = self.mail()
        self.dead("Duplicate entry anna@example.com")
        for details, quoted in (None, [True, False, False]), ("on", [True] * 3), ("yes", [True] * 3), ("off", [False] * 3):
            shutil.rmtree(self.state, ignore_errors=True)
            self.alerts(lines + self.webhook, details=details)
            self.assertEqual(self.tick(), OPENED)
            messages = quopri.decodestring(mail.read_bytes()).decode(), self.chat.requests.pop().body.decode(), self.out.read_text()
            self.assertEqual(["anna" in message for message in messages], quoted, details)
            self.assertEqual(["billing" in message and "What to do: " in message for message in messages], [True] * 3)

    @hook.long
    def test_a_mistyped_details_is_off(self):
        lines, mail = self.mail()
        self.dead()
        for line in "details = of", "detail = off", "details off":
            self.alerts(lines + line, details=None)
            self.elapse(86400)
            self.assertEqual(len(self.tick(code=3)), 2)
            text = quopri.decodestring(mail.read_bytes()).decode()
            self.assertIn("billing: events dead", text)
            self.assertIn(self.conf, text)
            self.assertNotIn("boom", text + self.out.read_text())

    @hook.slow
    def test_hundreds_of_findings_are_one_message(self):
        self.alerts(self.webhook)
        for n in range(200):
            self.receipts(1, "a.b", "<" * 300, "site%d" % n)
        self.assertEqual((self.tick(), self.tick()), (OPENED * 200, []))
        self.receipts(2, "a.b", "older", "one-more")  # displaces another from the list, which is limited to 200
        self.assertEqual(self.tick(), OPENED)
        self.repair()
        self.assertEqual(self.tick(), RESOLVED * 201)
        self.assertIn("And 181 more", self.message["text"])
        self.assertEqual([len(text) < 4000 for text in self.texts()], [True] * 3)

    @hook.slow
    def test_overlapping_and_killed_runs(self):
        release = threading.Event()
        self.addCleanup(release.set)
        self.chat.answer = lambda request: release.wait() and 200
        self.alerts(self.webhook + self.heartbeat, database=NOWHERE)
        first = self.start("alerts", "run")
        hook.wait_for(lambda: self.chat.requests, hook.PATIENCE)
        self.assertEqual((self.tick(), len(self.chat.requests), self.server.requests), ([], 1, []))
        self.ok("alerts", "snooze", "events_dead")
        first.kill()
        first.wait()
        release.set()
        self.assertEqual((self.tick(), len(self.chat.requests)), ([], 2))

    @hook.slow
    def test_new_channel_gets_open_alerts(self):
        self.alerts(self.webhook, database=NOWHERE)
        self.tick()
        self.alerts("webhook = %s/new\n" % self.chat.url + self.webhook, database=NOWHERE)
        self.assertEqual((self.tick(), [r.path for r in self.chat.requests]), ([], [alert_case.TOKEN, "/new"]))


class Reminders(alert_case.Case):
    def printed(self, code=0):
        return re.findall(r"(?m)^(?:WARNING|CRITICAL|RESOLVED)(?: \(.*?\))?", self.hookonce("alerts", "run", "--print", code=code).stdout)

    def test_once_a_day_on_every_channel(self):
        self.alerts(self.webhook)
        self.dead()
        self.assertEqual(self.printed(), ["WARNING"])
        for _ in range(2):
            self.elapse(23 * 3600)
            self.assertEqual(self.printed(), [])
            self.elapse(3600)
            self.assertEqual((self.tick(), self.printed()), (["reminder events_dead"], ["WARNING (reminder)"]))
        self.assertEqual(len(self.texts()), 3)

    @hook.long
    def test_printing_needs_no_section(self):
        self.configure()
        self.addCleanup(shutil.rmtree, self.conf.removesuffix(".conf") + ".alerts", True)
        self.assertEqual(self.printed(), [])
        self.dead()
        self.assertEqual((self.ok("alerts", "run"), self.printed(), self.printed()), ("", ["WARNING"], []))
        self.ok("alerts", "snooze", "events_dead")
        self.dead(count=10)
        self.assertEqual(self.printed(), [])
        self.assertIn("Only cron's mail reports problems", self.page("alerts").texts)
        self.assertEqual(self.hookonce("alerts", "test", code=3).stdout, "")
        self.repair()
        self.assertEqual(self.printed(), ["RESOLVED"])

    @hook.long
    def test_each_error_in_the_configuration_is_printed(self):
        for top, expected in ("nonsense", ["CRITICAL"]), ("nonsense", []), ("max_bdy = 1", ["CRITICAL (new cause)"]), ("", ["RESOLVED"]):
            self.alerts(top=top)
            self.assertEqual(self.printed(), expected)

    @hook.long
    def test_printing_fails_only_if_it_is_unreliable(self):
        self.alerts(self.webhook)
        self.chat.answer = lambda request: 500
        self.dead()
        self.assertEqual((self.printed(), self.printed()), (["WARNING"], ["WARNING"]))  # the second is about the webhook
        (self.state / "alerts.json.new").mkdir()
        self.printed(code=1)


class Snoozes(alert_case.Case):
    @hook.slow
    def test_snooze(self):
        self.ok("alerts", "snooze", "events_dead", "elsewhere")
        self.dead()
        self.assertEqual(self.tick(), OPENED)
        self.ok("alerts", "snooze", "events_dead", "billing", "--for", "1h")
        self.dead(count=10)
        self.assertEqual((self.tick(), self.codes()), ([], ["events_dead"]))
        self.elapse(3600)
        self.assertEqual((self.tick(), self.tick()), (["reminder events_dead"], []))
        self.ok("alerts", "snooze", "all")
        self.repair()
        self.assertEqual(self.tick(), RESOLVED)

    def test_maintenance_is_silent_and_audited_later(self):
        self.alerts(database=NOWHERE)
        self.ok("alerts", "snooze", "all", "--for", "2h", "--note", "upgrade")
        self.assertEqual(self.tick(), [])
        self.elapse(3600)
        self.alerts()
        self.assertEqual(self.tick(), [])
        self.assertEqual(self.db.sql("SELECT note, at < now() - interval '1 hour' FROM hookonce_actions WHERE command ~ '^alerts'"), [("upgrade", "t")])
        self.ok("alerts", "unsnooze", "all")
        self.assertEqual(self.db.sql("SELECT command FROM hookonce_actions WHERE command ~ '^alerts' ORDER BY id"),
                         [("alerts snooze all --for 2h",), ("alerts unsnooze all",)])
        self.assertEqual(self.tick(), [])
        self.assertNotIn("upgrade", (self.state / "snoozes.json").read_text())

    @hook.slow
    def test_bad_input(self):
        for args in ((), ("nonsense",), ("all", ""), ("all", "a", "b"), ("all", "--for", "soon"), ("all", "--for", "400d")):
            run = self.hookonce("alerts", "snooze", *args, code=None)
            self.assertEqual((run.returncode, run.stderr.count("\n")), (2, 1), run)
        self.assertEqual(self.hookonce("alerts", "unsnooze", "all", code=None).returncode, 1)
        self.assertEqual(json.loads(self.ok("alerts", "--json"))["snoozes"], [])


@hook.slow
class Hosts(alert_case.Case):
    def test_corrupt_state(self):
        self.alerts(database=NOWHERE)
        self.tick()
        file = self.state / "alerts.json"
        good = file.read_text()
        for text in ("", "\0" * 99, good[:-20], "[]", '{"runs": [null]}', good.replace('"event":0', '"event":77')):
            file.write_text(text)
            self.assertEqual(self.tick(code=1), ["opened database_unavailable", "opened alerts_failing"])
            self.assertEqual(self.tick(), ["resolved alerts_failing"])
        (self.state / "snoozes.json").write_text("{")
        self.assertEqual((self.tick(code=1), self.tick()), (["opened alerts_failing"], []))

    def test_unwritable_state(self):
        """Both without a directory, and when only saving fails, as on a full disk."""
        (self.state / "alerts.json.new").mkdir(parents=True)
        for self.state in (self.state, self.out / "impossible"):
            self.alerts(self.heartbeat, database=NOWHERE)
            for _ in range(2):
                self.assertEqual((self.tick(code=1), self.tick(code=1)), (["opened database_unavailable", "opened alerts_failing"], []))
                for stamp in self.out.parent.rglob("*.stamp"):
                    os.utime(stamp, (1, 1))
        self.assertEqual(self.server.requests, [])
        self.assertRegex(self.hookonce("doctor", code=None).stdout, "FAILED.*cannot use the state")

    @unittest.skipUnless(os.geteuid() == 0, "only root can act as two users")
    def test_two_users_share_the_configurations_group(self):
        def run(uid, *args):
            subprocess.run([program, "alerts", *args, "--config", conf], user=uid, group=uid, extra_groups=[61000], umask=0o077,
                           env={**self.env, "ASAN_OPTIONS": "detect_leaks=0"}, check=True, stdout=subprocess.DEVNULL)
        self.configure("[alerts]\n" + self.webhook, database=NOWHERE)
        program, conf = shutil.copy(hook.OPERATOR, self.dir), shutil.copy(self.conf, self.dir + "/site.conf")
        for path, mode in ((self.dir, 0o750), (conf, 0o640)):
            os.chown(path, 61001, 61000)
            os.chmod(path, mode)
        run(61001, "snooze", "all")
        run(61001, "run")
        run(61002, "unsnooze", "all")
        self.assertEqual(self.texts(), [])
        for uid in (61001, 61002, 0, 61001):
            run(uid, "run")
        self.assertEqual((len(self.texts()), os.stat(self.dir + "/site.alerts").st_mode & 0o777), (1, 0o770))

    def via_healthz(self, request):
        for beats, (database, status) in enumerate(((NOWHERE, 503), (self.db.url, 200)), 1):
            self.alerts(self.webhook + self.heartbeat + "via_healthz = on", top="healthz = on", database=database)
            self.assertEqual(request(hook.variables(method="GET", path="/webhooks/healthz")).status, status)
            hook.wait_for(lambda: len(self.server.requests) == beats, hook.PATIENCE)
            subprocess.run(["flock", self.state / "alerts.lock", "true"], check=True)
            os.utime(self.state / "healthz.stamp", (1, 1))
        self.assertEqual([json.loads(line)["alerts"][0]["event"] for line in self.out.read_text().splitlines()], ["opened", "resolved"])
        self.assertEqual(len(self.texts()), 2)

    def test_url_cron_without_the_secrets_of_other_programs(self):
        self.alerts(self.heartbeat + "via_healthz = on", re.sub("secret = .*", "secret = env:OF_THE_DISPATCHER", self.sink), top="healthz = on")
        pathlib.Path(self.conf).write_text(pathlib.Path(self.conf).read_text().replace("rk_live_1", "env:OF_RECONCILE"))
        hook.cgi(self.env, hook.variables(method="GET", path="/webhooks/healthz"))
        hook.wait_for(lambda: self.server.requests, hook.PATIENCE)
        self.assertEqual(self.out.read_text(), "")

    def test_url_cron_under_cgi(self):
        self.via_healthz(lambda variables: hook.cgi(self.env, variables))
        stamp, recent = self.state / "healthz.stamp", int(time.time()) + 45  # within the throttle's window for 95 s
        os.utime(stamp, (recent, recent))
        hook.cgi(self.env, hook.variables(method="GET", path="/webhooks/healthz"))
        self.assertEqual(stamp.stat().st_mtime, recent)

    def test_url_cron_under_fastcgi(self):
        def request(variables):
            responder = hook.Responder(self.env)
            self.addCleanup(responder.stop)
            return responder.request(variables)
        self.via_healthz(request)

    @unittest.skipIf(hook.SANITIZED or not shutil.which("systemd-analyze"), "needs systemd-analyze, and a build without sanitizers")
    def test_under_the_strictest_unit(self):
        self.alerts(self.webhook)
        os.chmod(self.conf, 0o640)
        self.dead()
        subprocess.run([*systemd_units.under(systemd_units.CONF + "/hookonce-check.service"), hook.OPERATOR, "alerts", "run"], env=self.env, check=True)
        self.assertEqual((len(self.texts()), self.tick()), (1, []))
