"""Response times in the metrics, status and the dashboard, and when they become a finding."""
import json
import re
import subprocess

import health_case
import hook


class Case(health_case.Case):
    def histogram(self):
        """Returns the values by bound, and as sum and count."""
        run = self.hookonce("status", "--prometheus", code=None)
        health_case.check_flushed(run.stderr)
        self.text = run.stdout
        found = re.findall(r'(?m)^hookonce_response_duration_seconds_(\w+){endpoint="billing"(?:,le="(.*)")?} (.*)', self.text)
        return {bound or name: float(value) for name, bound, value in found}

    def history(self, *hours):
        """Each hour is its age, and the numbers of fast and of slow responses."""
        self.db.sql("DELETE FROM hookonce_durations; INSERT INTO hookonce_durations"
                    " SELECT date_trunc('hour', at), 'billing', 'p', false, bound, n, n * (ms > 8)::int, n * ms, ms, at, at"
                    "   FROM (VALUES %s) AS h (age, fast, slow), LATERAL (SELECT now() - age * interval '1h') AS t (at),"
                    "        LATERAL (VALUES (10, 8, fast), (5000, 3500, slow)) AS b (bound, ms, n) WHERE n > 0" % ", ".join(map(str, hours)))


@health_case.repeats_if_stalled
class Histogram(Case):
    @hook.long
    def test_both_transports(self):
        self.assertEqual(set(self.histogram().values()), {0})
        self.handler("PERFORM pg_sleep(0.06)")
        r = self.responder()
        for body in (self.payment(), self.payment()):
            self.assertAnswer(r.request(hook.signed(body), body), 200)
            health_case.check_flushed(self.cgi(self.payment()).log)
        self.pay(400, secret="whsec_other")
        health_case.flush(r)
        got = self.histogram()
        self.assertGreaterEqual(got.pop("sum"), 0.24)
        self.assertEqual((got["0.05"], got["+Inf"], got["count"], list(got.values())), (0, 4, 4, sorted(got.values())))
        self.assertIn('hookonce_provider_timeout_seconds{endpoint="billing"} 10\n', self.text)
        lint = subprocess.run(["promtool", "check", "metrics"], input=self.text, capture_output=True, text=True)
        self.assertEqual((lint.returncode, lint.stdout + lint.stderr), (0, ""))

    @hook.slow
    def test_purge_changes_nothing(self):
        self.history(*[(24 * day + 5, 3, 1) for day in range(100)])
        before = self.histogram()
        self.assertEqual((before["0.01"], before["3"], before["5"], before["sum"]), (300, 300, 400, 352.4))
        for days in (60, 30, 30):
            self.ok("purge", "--responses", "%dd" % days)
            self.assertEqual((self.histogram(), self.db.count("hookonce_durations")), (before, 2 * days + 2))

    @hook.long
    def test_status(self):
        self.history((0, 50, 0), (5, 48, 2), (26, 0, 500))
        times, = json.loads(self.ok("status", "--json"))["response_times"]
        self.assertEqual([tuple(b.values()) for b in times.pop("buckets") if b["responses"]], [(10, 98), (5000, 2)])
        self.assertEqual(times, {"endpoint": "billing", "responses": 100, "slow": 2, "p50_ms": 8, "p95_ms": 8, "p99_ms": 3500,
                                 "max_ms": 3500, "provider_timeout_ms": 10000})
        self.assertRegex(self.ok("status"), "billing +8 ms +8 ms +3.5 s +10 s\n")
        for to, pattern in (("", "billing 100 2 8 ms 8 ms 3.5 s 10 s"), ("endpoint?name=billing", "10 s up to 10 ms 98 .* up to 5 s 2 ")):
            self.assertRegex(re.sub(r"(<[^>]*>|\s)+", " ", self.ask(to).body.decode()), pattern)


@health_case.repeats_if_stalled
class Finding(Case):
    @hook.slow
    def test_rule(self):
        daily = [(24 * day, 1, 0) for day in range(4, 29)]
        for name, warns, hours in (
                ("one cold start", False, [(0, 0, 1)]),
                ("two in a month", False, [(0, 0, 1), (300, 0, 1), *daily]),
                ("a new site", True, [(0, 0, 2)]),
                ("one a day, slow for three days", True, [(20, 0, 1), (44, 0, 1), (68, 0, 1), *daily]),
                ("one a week", True, [(160, 0, 1), (328, 0, 1)]),
                ("one fast response is no recovery", True, [(0, 1, 0), (24, 0, 30)]),
                ("three are", False, [(0, 3, 0), (24, 0, 30)]),
                ("a busy site's outliers", False, [(0, 10000, 100)]),
                ("a busy site slows down", True, [(0, 1000, 100), (2, 100000, 0)]),
                ("and recovers", False, [(0, 1000, 0), (2, 0, 1000)]),
                ("no longer used", False, [(240, 0, 30)])):
            self.history(*hours)
            self.assertEqual(self.codes(), ["responses_slow"] * warns, name)

    def test_only_an_endpoint_with_handlers_is_told_to_speed_them_up(self) -> None:
        def advises_on_handlers(keys: str) -> bool:
            self.configure(keys)
            advice, = (f["advice"] for f in self.findings() if f["code"] == "responses_slow")
            return "handler" in advice
        self.history((30, 0, 5), (2, 0, 1))
        self.assertEqual([advises_on_handlers(keys) for keys in ("", "mode = async", "builtin_handlers = off")], [True, False, False])
        self.handler("NULL")
        self.assertTrue(advises_on_handlers("builtin_handlers = off"))

    def test_one_stall_is_a_notice(self):
        for hours, severity in ([(30, 0, 5)], "ok"), ([(30, 0, 5), (2, 0, 1)], "warning"):
            self.history(*hours)
            self.assertEqual([(f["code"], f["severity"]) for f in self.findings()], [("responses_slow", severity)])

    def test_a_longer_stall_is_a_warning_until_it_is_over(self):
        for age, severity in (1, "warning"), (3, "ok"):
            self.history((age, 0, 5))
            self.age("10 minutes", "hookonce_durations", "first_at")
            self.assertEqual([(f["code"], f["severity"]) for f in self.findings()], [("responses_slow", severity)])

    def deliver_slowly(self, event_type):
        """In mode auto, so that a stalled machine does not turn a slow response into a failure."""
        self.configure("mode = auto\nsends_once = on")
        self.handler("PERFORM pg_sleep(3)", event_type)
        for name in ("evt_1", "evt_2"):
            response = self.cgi(hook.event(name, event_type, {}))
            self.assertAnswer(response, 200)
            health_case.check_flushed(response.log)
        self.assertEqual(self.histogram()["2.5"], 0)
        return [(f["count"], f["error"].partition("; ")[2]) for f in self.findings() if f["code"] == "responses_slow"]

    @hook.slow
    def test_a_slow_handler(self):
        self.assertEqual(self.deliver_slowly("customer.created"), [(2, "the provider times out after 10 s")])

    @hook.slow
    def test_test_traffic(self):
        self.assertEqual(self.deliver_slowly("hookonce.selftest"), [])
        self.assertEqual(self.db.one("SELECT sum(slow) FROM hookonce_response_times"), "0")
