"""Advice names what the site lacks, and can be followed."""
import os

import health_case
import hook


class MissingPrograms(health_case.Case):
    @hook.long
    def test_a_worker_is_no_dispatcher(self):
        self.configure(self.sink)
        self.pay()
        self.age_messages("1 hour")
        self.db.sql("INSERT INTO webhook_workers VALUES ('receipts', 'host 1', true, now(), 'infinity')")
        finding, = self.findings()
        self.assertIn("no dispatcher is running", finding["error"])
        self.assertNotIn("worker", finding["advice"])
        self.assertRegex(self.hookonce("doctor", code=None).stdout, "dispatchers +none running")

    @hook.long
    def test_overdue_work_beside_cron(self):
        self.configure("mode = async\n" + self.sink)
        self.pay()
        self.drain_queue()
        self.pay()
        self.db.sql("UPDATE webhook_inbox SET available_at = now() - interval '1 hour';"
                    "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, created_at) VALUES ('a', 'a', 'A', '{}', now() - interval '1 hour')")
        errors = {finding["code"]: finding["error"] for finding in self.findings()}
        self.assertRegex(errors["events_overdue"], "^events are due, and the last scheduled run was .* ago$")
        self.assertEqual(errors["messages_overdue"], "messages are unsent")

    def test_a_spooling_sync_endpoint_needs_a_worker(self):
        self.configure(top=self.spool)
        self.assertNotRegex(self.hookonce("doctor", code=None).stdout, "workers +none running")
        self.configure("spool = on", top=self.spool)
        self.assertRegex(self.hookonce("doctor", code=None).stdout, "workers +none running")

    def test_a_misspelled_endpoint_is_not_healthy(self):
        self.assertEqual(self.ok("causes", "--endpoint", "billing"), "no problems found\n")
        run = self.hookonce("causes", "--endpoint", "biling", code=None)
        self.assertEqual((run.stdout, run.stderr), ("", "hookonce: the configuration has no endpoint biling; its endpoints: billing\n"))

    def test_an_endpoint_without_a_worker_is_not_healthy(self):
        self.configure("mode = async")
        self.pay()
        self.age("1 hour", "webhook_inbox", "available_at")
        self.assertIn("but the site's status is critical", self.ok("causes", "--endpoint", "billing"))

    def test_an_endpoint_s_page_mentions_the_site_s_problems(self):
        self.configure("mode = async")
        self.pay()
        self.assertNotIn("may affect", " ".join(self.page("endpoint?name=billing", env=self.env).texts))
        self.age("1 hour", "webhook_inbox", "available_at")
        self.assertIn("may affect", " ".join(self.page("endpoint?name=billing", env=self.env).texts))

    def test_status_says_that_its_counts_can_be_late(self):
        self.pay()
        self.assertRegex(self.ok("status"), r"last event .*\n  billing .*\n  \(responders report once a minute")

    def test_reconcile_needs_an_api_key(self):
        self.responses(503, "database_unavailable", "2 days", "2 days")
        self.assertNotIn("api_key", self.findings()[0]["advice"])
        with open(self.conf) as conf:
            self.write(conf.read().replace("api_key = rk_live_1", ""))
        self.assertIn("first set the endpoint's api_key", self.findings()[0]["advice"])


class Reconcile(health_case.Case):
    """The route may have had the events of a time in which hookonce got no request."""

    def setUp(self):
        super().setUp()
        self.configure("forward = %s/sink" % self.server.url)

    def fetched_by(self, command):
        self.hookonce(*command.split(), code=None)
        return [row[0] for row in self.db.sql("SELECT event_id FROM webhook_inbox WHERE request ? 'recovered' ORDER BY 1")]

    def test_a_silence_does_not_show_that_events_were_lost(self):
        self.deliver(self.payment(days_ago=7))
        self.age("7 days", "webhook_inbox", "received_at", "processed_at", "last_delivery_at")
        self.db.empty("webhook_answers")
        self.responses(200, "processed", "40 days", "6 days")
        self.payment(days_ago=5)
        self.assertEqual(self.fetched_by(self.findings()[0]["command"]), [])
        self.assertIn("reviews_open", self.codes())
        self.pay()
        gap, = [f["command"] for f in self.findings() if f["code"] == "endpoint_gap"]
        self.assertRegex(gap, r"^reconcile billing --from \S+$")

    def test_an_unknown_endpoint_may_forward(self):
        self.deliver(self.payment(days_ago=7))
        self.age("7 days", "webhook_inbox", "received_at", "processed_at", "last_delivery_at")
        self.db.empty("webhook_answers")
        self.responses(200, "processed", "40 days", "6 days")
        self.payment(days_ago=5)
        self.assertEqual(self.fetched_by(self.findings("--database", self.db.url)[0]["command"]), [])
        self.assertIn("reviews_open", self.codes())

    def test_a_wrong_first_secret_does_not_repeat_earlier_events(self):
        """The route had the first event directly, seconds before the webhook moved."""
        for seconds, pending in (7150, 0), (7130, 1):
            self.payment(days_ago=seconds / 86400)
            self.listed[-1]["pending_webhooks"] = pending
        self.responses(400, "signature_mismatch", "2 hours")
        self.assertEqual(self.fetched_by(self.findings()[0]["alternative"] + " --type invoice.paid"), ["evt_2"])
        self.assertIn("reviews_open", self.codes())


class NightlyReconcile(health_case.Case):
    """A shop with two events a day has had no delivery for eight days."""

    def goes_silent(self):
        self.responses(200, "processed", "40 days", "8 days")
        self.db.sql("DELETE FROM webhook_answers WHERE extract(hour FROM hour) NOT IN (9, 15)")
        self.assertEqual(self.codes(), ["endpoint_silent"])

    def had(self, endpoint):
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, livemode, received_at, processed_at, outcome)"
                    " VALUES ('stripe', '%s', 'evt_0', 'invoice.paid', '{}', true, now() - interval '9 days', now() - interval '9 days', 'processed')" % endpoint)

    def night(self, endpoint="billing", code=0):
        self.age("1 day", "webhook_inbox", "received_at", "processed_at")
        self.hookonce("reconcile", endpoint, "--all", code=code)
        return self.codes()

    def test_only_the_first_recovery_ends_the_silence(self):
        self.had("billing")
        self.goes_silent()
        self.payment()
        self.assertEqual([self.night(), self.night()], [[], []])
        self.payment()
        self.assertEqual([self.night(), self.night()], [["endpoint_silent"]] * 2)
        self.assertEqual([f["code"] for f in self.monitor_findings()], ["endpoint_silent"])
        self.assertIn("only a delivery from the provider ends it", self.findings()[0]["advice"])
        self.pay()
        self.assertNotIn("endpoint_silent", self.codes())

    @hook.long
    def test_a_run_that_records_no_period_does_not_end_it(self):
        self.had("billing")
        self.goes_silent()
        for keys in "", "mode = async", "forward = %s/sink" % self.server.url:
            self.configure(keys)
            self.payment()
            self.hookonce("reconcile", "billing", "--since", "1d", "--type", "invoice.paid")
            self.assertIn("endpoint_silent", [f["code"] for f in self.monitor_findings()])
        self.assertEqual(self.db.count("webhook_inbox"), 4)

    @hook.long
    def test_a_tenants_run_does_not_end_it(self):
        """The second run is incomplete, and records no period."""
        os.mkdir(self.dir + "/shops", 0o700)
        with open(os.open(self.dir + "/shops/a", os.O_WRONLY | os.O_CREAT, 0o600), "w") as secret:
            secret.write(hook.SECRET)
        self.write_conf("[endpoint billing]\npath = /shops/{tenant}\nprovider = stripe",
                        "secret = file:{0}/shops/{{tenant}}\napi_key = file:{0}/shops/{{tenant}}\napi = {1}".format(self.dir, self.server.url))
        self.had("billing/a")
        self.goes_silent()
        self.payment()
        self.assertIn("endpoint_silent", self.night("billing/a"))
        self.age("1 day", "webhook_reconciled", "covered_until")
        self.payment()
        self.listed.append({"created": self.listed[0]["created"]})
        self.assertIn("endpoint_silent", self.night("billing/a", code=1))
        self.assertEqual(self.db.count("webhook_inbox"), 3)


class Filtered(health_case.Case):
    @hook.long
    def test_an_erased_event_needs_no_retry(self):
        self.configure("livemode = false")
        self.pay()
        self.assertEqual(self.codes(), ["events_filtered"])
        self.ok("erase", "in_1", "--yes")
        self.assertEqual((self.codes(), self.monitor_findings()), ([], []))

    @hook.long
    def test_a_purged_event_needs_no_retry(self):
        self.configure("livemode = false")
        self.pay()
        self.age("2 days", "webhook_inbox", "received_at", "processed_at")
        self.assertEqual(self.codes(), ["events_filtered"])
        self.ok("purge", "--payload", "1d")
        self.assertEqual((self.codes(), self.monitor_findings()), ([], []))


class Skipping(health_case.Case):
    def test_a_test_event_s_remedy_spares_real_events(self):
        for n in "1", "2":
            self.deliver(hook.paid("evt_" + n, "in_" + n, amount_paid="12.50"), "parked")
        self.db.sql("UPDATE webhook_inbox SET test = true WHERE event_id = 'evt_1'")
        self.assertEqual([(f["severity"], bool(f["alternative"])) for f in self.findings()], [("warning", True), ("ok", True)])
        self.ok("skip", "--cause", self.findings()[1]["cause"], "--note", "only a test", "--yes")
        self.assertEqual(self.db.sql("SELECT event_id, state FROM hookonce_receipts ORDER BY 1"), [("evt_1", "ignored"), ("evt_2", "resting")])

    def test_a_renamed_endpoint_s_remedy_spares_the_new_forwards(self):
        self.configure("forward = crm\n" + self.sink)
        self.deliver(self.next_event())
        with open(self.conf) as conf:
            self.write(conf.read().replace("endpoint billing", "endpoint shop"))
        self.deliver(self.next_event())
        self.assertEqual([(f["code"], f["alternative"]) for f in self.findings()], [("forwards_orphaned", None)])
        self.drain_queue()
        self.ok("skip", "evt_1", "--note", "applied by hand", "--yes")
        self.assertEqual((self.codes(), len(self.server.requests)), ([], 1))


class RemovedForward(health_case.Case):
    def test_a_misspelt_header_removes_none(self):
        self.configure("forward = crm\n" + self.sink)
        self.deliver(self.next_event())
        with open(self.conf) as conf:
            right = conf.read()
        for wrong in "[endpont billing]", "[endpoint billing":
            with open(self.conf, "w") as conf:
                conf.write(right.replace("[endpoint billing]", wrong))
            self.assertEqual({(f["code"], f["alternative"]) for f in self.findings()}, {("config_section", None)})

    @hook.slow
    def test_is_not_said_to_be_retried(self):
        self.configure("forward = crm\n" + self.sink)
        self.sink_status = 500
        for event, options in (b"evt_1", ("--max-attempts", "1")), (b"evt_2", ()):
            self.assertAnswer(self.cgi(b'{"id": "%s", "type": "order.paid"}' % event), 200, "accepted")
            self.hookonce("dispatch", "--drain", *options, code=None)
            self.configure()
            said = self.hookonce("causes", code=None).stdout
            self.assertEqual(("forwards_orphaned" in said, "retries by itself" in said), (True, False), said)
            self.assertIn("no endpoint has the forward crm any more", said)
            self.configure("forward = crm\n" + self.sink)
