"""Where the line between normal and faulty runs, and how failures are grouped."""
import json

import health_case
import hook
import receiver

FORGED, UNSIGNED, GOOD = (400, "signature_mismatch"), (400, "signature_missing"), (200, "processed")
REJECTED, SILENT = ["deliveries_rejected"], ["endpoint_silent"]
# A site, its responses as (status, reason, first age, last age, interval, how many each time), and the findings.
TRAFFIC = [
    ("two stray requests", [(*FORGED, "1 hour")], []),
    ("an uptime monitor", [(405, "method_not_allowed", "1 day", "0", "5 min")], []),
    ("a scanner at night", [(*GOOD, "1 day", "5 hours"), (*UNSIGNED, "1 min", "0", "1 s")], []),
    ("forgeries on a busy site", [(*GOOD, "1 day", "5 s", "5 s"), (*FORGED, "1 day", "0", "10 min")], []),
    ("a wrong secret on a busy site", [(*GOOD, "1 day", "2 min", "5 s"), (*FORGED, "110 s", "0", "5 s")], REJECTED),
    ("a wrong secret on a small site", [(*GOOD, "35 days", "15 days", "1 day"), (*FORGED, "14 days", "1 day", "1 day")], REJECTED),
    ("no secret at the provider", [(*GOOD, "3 days", "1 day"), (*UNSIGNED, "22 hours", "0", "2 hours")], REJECTED),
    ("one of two secrets is wrong", [(*GOOD, "1 day", "0", "2 hours"), (*FORGED, "23 hours", "1 hour", "2 hours")], REJECTED),
    ("a corrected secret", [(*FORGED, "1 day", "2 min", "1 min"), GOOD], []),
    ("a daily payment, 3 days late", [(*GOOD, "38 days", "3 days", "1 day")], []),
    ("a daily payment, 12 days late", [(*GOOD, "47 days", "12 days", "1 day")], SILENT),
    ("a weekly payment, 3 weeks late", [(*GOOD, "12 weeks", "3 weeks", "1 week")], []),
    ("a weekly payment, 12 weeks late", [(*GOOD, "24 weeks", "12 weeks", "1 week")], SILENT),
    ("only failures", [(503, "database_unavailable", "2 days", "2 days")], ["deliveries_failed"]),
]

# Sites with that finding, and whether its advice is to look for a second sender.
SENDERS = [
    ("copies follow each payment", [(*GOOD, "6 hours", "2 hours", "2 hours"), (*FORGED, "359 min", "119 min", "2 hours", 4)], True),
    ("unsigned calls beside signed ones", [(*GOOD, "1 day", "20 hours", "2 hours"), (*UNSIGNED, "1 day", "0", "1 hour", 3)], True),
    ("test mode at the live URL", [(*GOOD, "1 day", "0", "2 hours"), (*FORGED, "23 hours", "1 hour", "2 hours")], True),
    ("a secret that never worked", [(*FORGED, "3 hours")], False),
    ("a changed secret", [(*GOOD, "1 day", "5 hours"), (*FORGED, "3 hours")], False),
    ("the same after a stray request", [(*GOOD, "8 hours", "5 hours"), (*FORGED, "7 hours", "7 hours"), (*FORGED, "3 hours")], False),
    ("the same after an earlier mistake", [(*FORGED, "5 days", "4 days"), (*GOOD, "3 days", "5 hours"), (*FORGED, "3 hours")], False),
    ("the same among forgeries on a busy site", [(*GOOD, "1 day", "2 min", "5 s"), (*FORGED, "1 day", "2 hours", "10 min"), (*FORGED, "110 s", "0", "5 s")], False),
    ("a drifting clock", [(*GOOD, "1 day", "0", "2 hours"), (400, "signature_stale", "23 hours", "1 hour", "2 hours")], False),
]


class Verdicts(health_case.Case):
    @hook.slow
    def test_share_and_duration(self):
        for site, responses, codes in TRAFFIC:
            self.db.empty("webhook_answers")
            for row in responses:
                self.responses(*row)
            self.assertEqual(self.codes(), codes, site)

    @hook.slow
    def test_second_sender_or_wrong_secret(self):
        for site, responses, is_second in SENDERS:
            self.db.empty("webhook_answers")
            for row in responses:
                self.responses(*row)
            finding, = self.findings()
            self.assertEqual((finding["code"], "second sender" in json.dumps(finding)), (*REJECTED, is_second), site)

    @hook.slow
    def test_explicit_threshold_counts_every_rejection(self):
        self.responses(*FORGED, "1 min", "1 min", each=5)
        self.responses(*GOOD, each=1000)
        self.assertEqual([self.hookonce("status", "--check", *args, code=None).returncode for args in ([], ["--warn-refused=5"], ["--warn-refused=6"])], [0, 1, 0])

    def test_test_traffic_raises_nothing(self):
        self.responses(*FORGED, each=9)
        self.responses(500, "handler_failed")
        self.receipts(1, "a.b", "P0001 no", "billing")
        self.receipts(1, "hookonce.selftest", "P0001 no", "billing")
        self.db.sql("UPDATE webhook_answers SET test = true; UPDATE webhook_inbox SET test = event_type = 'a.b'")
        # A cause's key includes the column test, so a selftest's event that lacks that mark has a notice of its own.
        self.assertEqual([(f["code"], f["severity"], f["count"]) for f in self.findings()], [("events_dead", "ok", 1)] * 2)

    def test_test_traffic_raises_no_severity(self):
        self.receipts(12, "a.test", "P0001 no", "billing")
        self.receipts(1, "a.real", "P0001 no", "billing")
        self.db.sql("UPDATE webhook_inbox SET test = event_type = 'a.test', available_at = 'infinity'")
        self.assertEqual([(f["severity"], f["count"]) for f in self.findings()], [("warning", 1), ("ok", 12)])

    def test_silence_returns_after_a_reconcile(self):
        self.responses(*GOOD, "50 days", "20 days")
        self.db.sql("INSERT INTO webhook_reconciled VALUES ('billing', now() - interval '21 days', now() - interval '1 day')")
        self.assertEqual(self.codes(), SILENT)

    def test_one_fault_is_one_cause(self):
        for name in ("ann", "bob", "cy", "dee", "eve"):
            self.receipts(1, "type." + name, "P0001 %s has no account" % name)
        for error in ("no order ABC", "no order xYz", "no order a@b.org", "wrong amount"):
            self.receipts(1, "a.b", "parked: " + error)
        self.receipts(2, "a.b", '42P01 relation "orders" does not exist')
        findings = self.findings()
        self.assertEqual(sorted(f["count"] for f in findings), [1, 2, 3, 5])
        for f in findings:
            self.assertEqual(len(json.loads(self.ok("list", "--json", "--cause", f["cause"]))), f["count"])

    @hook.slow
    def test_output_is_bounded(self):
        for n in range(30):
            self.receipts(1, "a.b", "X%04d failed" % n)
        self.assertIn("and 10 more", self.ok("causes"))
        self.assertIn("And 10 more.", self.page("").texts)
        self.assertIn("22 more findings", self.hookonce("status", "--check", code=None).stdout)
        self.assertIn('subject="shop"} 30\n', self.ok("status", "--prometheus"))


class MessagesOfTestEvents(health_case.Case):
    def trigger(self):
        def relay(request):
            return hook.cgi(self.env, hook.variables(request.body, "POST", request.path, dict(request.headers)), request.body).status
        server = receiver.Receiver(relay)
        self.addCleanup(server.close)
        self.hookonce("trigger", "stripe", "invoice.paid", "--url", server.url + hook.PATH, code=None)
        self.drain_queue()

    @hook.slow
    def test_they_raise_nothing(self):
        for mode in ("sync", "async"):
            self.configure("mode = " + mode)
            self.trigger()
        self.configure(self.sink)
        self.assertEqual(self.db.sql("SELECT test FROM outbox"), [("t",)] * 2)
        self.age_messages("1 hour")
        self.assertEqual(self.codes(), [])
        self.sink_status = 500
        self.hookonce("dispatch", "--drain", "--max-attempts", "1", code=None)
        self.assertEqual(self.db.count("hookonce_messages", "state = 'resting'"), 2)
        for findings in self.findings(), self.monitor_findings():
            self.assertEqual([(f["code"], f["severity"]) for f in findings], [("messages_dead", "ok")])
        self.db.empty("outbox", "webhook_reviews")
        self.configure(self.sink + "event_type = Other")
        self.trigger()
        self.ok("dispatch", "--drain")
        self.assertGreater(self.db.count("hookonce_messages", "state = 'ignored'"), 0)
        self.assertEqual(self.codes(), [])

    def test_unless_they_block_a_real_one(self):
        self.handler("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload) VALUES ('shop', '1', 'Paid', e)")
        self.trigger()
        self.pay()
        self.configure(self.sink)
        self.sink_status = 500
        self.hookonce("dispatch", "--drain", "--max-attempts", "1", code=None)
        self.assertEqual(self.db.sql("SELECT test FROM outbox ORDER BY id"), [("t",), ("f",)])
        self.assertEqual(self.codes(), ["messages_dead"])
