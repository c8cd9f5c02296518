"""Guarantee 9 on a host that is not ours: cron does not run, attempts are killed, or a secret was never filled in."""
import os
import subprocess

import health_case
import hook
import servers
import simulated_time
import worker_case
from simulated_time import DAY, HOUR, MINUTE

LOST = "no result: the process was killed"


class Case(health_case.Case):
    def after(self, seconds):
        """Returns the findings' codes, that much later."""
        hook.wait_for(lambda: not self.db.count("pg_stat_activity", "datname = current_database() AND application_name ~ 'worker|dispatch'"))
        simulated_time.age(self.db, seconds)
        return self.codes()

    def start(self, *args):
        process = subprocess.Popen([hook.OPERATOR, *args], env=self.env, stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process


@hook.slow
class Cron(Case):
    def test_never_ran_and_stopped(self):
        self.configure("mode = async")
        self.db.sql("UPDATE hookonce_versions SET applied_at = now()")
        for cause in "no scheduled run has been recorded", "the last scheduled run was":
            self.assertEqual(self.after(65 * MINUTE), [])
            self.assertEqual(self.after(15 * MINUTE), ["cron_missing"])
            self.assertIn(cause, self.hookonce("doctor", code=None).stdout)
            self.drain_queue("--max-time", "50s")
            self.assertEqual(self.after(0), [])
            self.assertRegex(self.hookonce("doctor", code=None).stdout, "ok +cron.*the last scheduled run was")

    def test_healthz_counts_but_no_delivery(self):
        def healthz():
            subprocess.run([hook.FCGI], env={**self.env, **hook.variables(method="GET", path="/healthz")}, input=b"", capture_output=True, check=True)
        self.configure(self.sink, top="healthz = on")
        self.after(DAY)
        healthz()
        self.assertEqual(self.codes(), ["cron_missing"], "without drain, healthz does no work")
        self.configure(self.sink, top="healthz = on\ndrain = 20s")
        self.pay()
        self.assertEqual((len(self.server.requests), self.codes()), (1, ["cron_missing"]))
        healthz()
        self.assertEqual(self.after(HOUR), [])

    def test_sync_needs_none(self):
        self.configure(top="drain = 20s\n" + self.spool)
        self.assertEqual(self.after(DAY), [])
        self.drain_queue()
        self.assertEqual(self.after(DAY), [])

    def test_daemon_needs_none(self):
        self.configure(self.sink, top="drain = 20s")
        self.drain_queue()
        self.assertEqual(self.after(DAY), ["cron_missing"])
        daemon = self.start("dispatch")
        hook.wait_for(lambda: self.db.count("webhook_workers", "daemon"))
        self.drain_queue()
        self.age("1 day", "webhook_workers", "seen_at")
        self.assertEqual(self.codes(), [])
        daemon.terminate()
        daemon.wait()
        self.assertEqual(self.after(DAY), ["cron_missing"])
        self.configure(self.sink)
        self.assertEqual(self.codes(), [])

    def test_rare_runs_for_a_serverless_database(self):
        self.configure(self.sink, top="idle_poll = 6h")
        self.drain_queue()
        self.assertEqual((self.after(7 * HOUR), self.after(HOUR)), ([], ["cron_missing"]))


@hook.slow
class Killed(Case):
    def after_cron(self, seconds):
        self.after(seconds)
        self.drain_queue()
        return self.codes()

    def test_one_crash_is_no_finding(self):
        self.kill_attempt(events=5)
        self.assertRegex(self.ok("show", "evt_1"), "attempt 1 failed\n +" + LOST)
        self.assertEqual(self.db.count("hookonce_attempts"), self.db.count(hook.MESSAGES, "attempts = 2"))
        self.assertEqual((self.db.count("webhook_workers", "queue = 'killed'"), self.codes()), (1, []))
        self.db.sql("INSERT INTO webhook_workers SELECT queue, n, daemon, seen_at, alive_until"
                    "  FROM webhook_workers, generate_series(1, 3) AS n WHERE queue = 'killed'")
        self.assertEqual(self.codes(), [], "several dispatchers have recorded it at once")

    def test_ends_with_a_success_or_after_a_day(self):
        for codes in [], [], ["attempts_killed"]:
            self.kill_attempt()
            self.assertEqual(self.codes(), codes)
        self.pay()
        self.assertEqual((self.after_cron(0), self.after_cron(2 * HOUR)), (["attempts_killed"], []))
        self.kill_attempt()
        self.assertEqual((self.after_cron(20 * HOUR), self.after_cron(4 * HOUR)), (["attempts_killed"], []))

    def test_worker(self):
        self.configure("mode = async")
        self.handler("PERFORM pg_advisory_xact_lock(1)")
        self.pay()
        for _ in range(3):
            with servers.Lock(self.db, "SELECT pg_advisory_lock(1)"):
                worker = self.start("worker", "--drain")
                hook.wait_for(lambda: self.db.one(worker_case.WAITING) == "1")
                worker.kill()
                worker.wait()
                self.db.sql("SELECT pg_terminate_backend(pid) FROM pg_locks WHERE NOT granted")
                self.after(300)
        self.assertEqual(self.after_cron(0), ["attempts_killed"])
        self.assertIn("attempts 1 to 3 failed: " + LOST, self.ok("show", "evt_1"))

    def test_failures_are_not_kills(self):
        self.configure("mode = auto\nforward = %s/sink" % self.server.url)
        self.handler("RAISE 'no'")
        self.sink_status = 500
        self.pay()
        for _ in range(4):
            self.assertNotIn("attempts_killed", self.after_cron(HOUR))
        self.assertNotIn(LOST, self.ok("show", "evt_1"))


@hook.slow
class EmptySecret(Case):
    def blank(self, name):
        with open(os.open(os.path.join(self.dir, name), os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
            f.write(" \r\n")
        return "file:%s/%s" % (self.dir, name)

    def test_every_form(self):
        self.env["EMPTY"] = ""
        for secret in "", '""', self.blank("blank"), "env:EMPTY", hook.SECRET + "\nsecret =":
            with self.subTest(secret):
                self.configure(secret=secret)
                self.assertEqual(self.codes(), ["secret_empty"])
        self.configure(secret="env:ONLY_THE_WEB_SERVER_HAS_IT")
        self.assertEqual(self.codes(), [])

    def test_every_owner(self):
        os.mkdir(self.dir + "/tenants")
        tenants = self.blank("tenants/acme").replace("acme", "{tenant}")
        for section in ("[endpoint e]\npath = /e\nprovider = github\nsecret =",
                        "[endpoint e]\npath = /e\nprovider = discord\nsecret =",
                        "[endpoint e]\npath = /e\nprovider = stripe\nsecret = %s\napi_key =" % hook.SECRET,
                        "[endpoint e]\npath = /e/{tenant}\nprovider = stripe\nsecret = " + tenants,
                        "[sink e]\ntype = http\nurl = %s\nsecret =" % self.server.url,
                        "forward = %s\nforward_secret =" % self.server.url):
            with self.subTest(section):
                self.configure(section)
                self.assertEqual(self.codes(), ["secret_empty"], self.findings())
