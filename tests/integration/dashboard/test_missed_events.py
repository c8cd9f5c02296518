"""Guarantee 9 without a shell: the buttons of a finding about missed events recover or skip what its commands would."""
import json

import health_case
import hook
from dashboard_case import COMMAND_LINE, Forms, Page
from sql_handlers import bind, note


class Case(health_case.Case):
    def forward(self, *keys):
        self.configure("forward = crm\n" + self.sink + "\n".join(keys))

    def buttons(self, who="anna"):
        """The overview's buttons for events, by label."""
        forms = Forms(self.ask("", who=who).body.decode())
        return {label: fields for label, fields in forms.buttons if fields["deed"] in ("backfill", "skip-backfill", "retry-all", "skip-all")}

    def question(self, form, *shown, **more):
        """Posts a form, which must lead to a confirmation with these texts. Returns the confirmation's form."""
        answer = self.post(**form, **more)
        texts = Page(answer.body.decode()).texts
        self.assertEqual((answer.status, [text for text in shown if text not in texts], COMMAND_LINE.findall("\n".join(texts))), (409, [], []), texts)
        return dict(Forms(answer.body.decode()).buttons)["Confirm"]

    def received(self):
        self.ok("dispatch", "--drain")
        return sorted(json.loads(request.body)["id"] for request in self.server.requests)

    def audit_log(self):
        return self.db.sql("SELECT who, command, note FROM hookonce_actions WHERE who = 'anna' ORDER BY id")


class Backfill(Case):
    def miss(self):
        """evt_1 and evt_3 miss the forward because of a typo, which is then corrected. evt_2 gets a forward."""
        self.forward("event_type = order.payed, order.sent")
        for event_type in "order.paid", "order.sent", "order.paid", "customer.created":
            self.deliver(self.next_event(event_type))
        self.forward("event_type = order.paid, order.sent")

    def test_backfill(self):
        self.deliver(hook.event("evt_older", "order.paid", {}))  # before there was a forward
        self.age("1 hour", "webhook_inbox", "received_at")
        self.miss()
        self.ok("forward", "pause", "crm")
        confirmation = self.question(self.buttons()["Backfill"], "2 events will be forwarded.", "1 excluded: already forwarded",
                                     "forward crm is paused: its events wait until you resume it")
        self.assertEqual((self.db.count("outbox"), self.audit_log()), (1, []))
        self.assertIn("2 queued for crm", "\n".join(self.do(**confirmation).texts))
        self.ok("forward", "resume", "crm")
        self.assertEqual(self.received(), ["evt_1", "evt_2", "evt_3"])
        self.assertRegex(self.audit_log()[0][1], "^forward crm --since ")
        self.do(**self.question(self.buttons()["Skip missed events"], "1 event will be skipped and never forwarded.", note="too old"))
        self.assertEqual((self.received(), self.codes(), self.buttons()), (["evt_1", "evt_2", "evt_3"], [], {}))
        self.assertIn("Already submitted", self.do(409, **confirmation).texts)
        self.assertIn("nothing to forward: no matching events", self.do(**{**confirmation, "origin": "another"}).texts)

    def test_skip(self):
        self.miss()
        form = self.buttons()["Skip missed events"]
        self.assertIn("Nothing was changed: this action needs a note", self.do(**form, yes="1").texts)
        reason = "--help <b>'by phone'"
        confirmation = self.question(form, "2 events will be skipped and never forwarded.", reason, note=reason)
        self.assertEqual(self.codes(), ["forward_missing"])
        self.do(**confirmation)
        self.assertEqual((self.received(), self.codes()), (["evt_2"], []))
        (_, command, logged_note), = self.audit_log()
        self.assertEqual(("--skip" in command, logged_note), (True, reason))

    def test_other_events_need_another_confirmation(self):
        self.miss()
        confirmation = self.question(self.buttons()["Backfill"], "2 events will be forwarded.")
        self.forward("event_type = customer.created, order.paid")
        self.ok("skip", "evt_1", "--state", "ignored", "--note", "by phone", "--yes")
        confirmation = self.question(confirmation, "2 events will be forwarded.", "The matching events differ from those you saw.")
        self.assertEqual(self.db.count("outbox"), 1)
        self.do(**confirmation)
        self.assertEqual(self.received(), ["evt_2", "evt_3", "evt_4"])

    def test_superseded_events_end_the_finding(self):
        for event_type, created in ("order.payed", 1700000000), ("order.paid", 1700000001):
            self.forward("event_type = " + event_type, "order = all", "latest = on")
            self.deliver(self.next_event(top={"created": created}))
        self.assertEqual(self.codes(), ["forward_missing"])
        self.assertIn("1 excluded: superseded by a newer event", self.do(200, **self.buttons()["Backfill"]).texts)
        self.assertEqual(self.codes(), [])

    def test_an_unmatched_filter_is_corrected_first(self):
        self.forward("event_type = order.payed")
        self.deliver(self.next_event())
        self.assertEqual((self.codes(), self.buttons()), (["filter_unmatched"], {}))
        self.forward("event_type = order.paid")
        self.assertEqual(list(self.buttons()), ["Skip missed events", "Backfill"])

    def test_a_sink_is_given_an_endpoint_first(self):
        self.configure(self.sink + "event_type = order.paid")
        self.deliver(self.next_event())
        self.assertEqual((self.codes(), self.buttons()), (["forward_missing"], {}))
        self.do(400, deed="backfill", sink="crm", since="1h", yes="1")
        self.forward("event_type = order.paid")
        self.do(**self.question(self.buttons()["Backfill"], "1 event will be forwarded."))
        self.assertEqual((self.received(), self.codes()), (["evt_1"], []))

    def test_refusals(self):
        self.miss()
        form = {**self.buttons()["Backfill"], "yes": "1"}
        self.assertEqual((self.buttons("eve"), self.post("eve", **form).status), ({}, 403))
        for wrong in {"sink": "other"}, {"sink": ""}, {"sink": "crm/acme"}, {"since": ""}, {"since": "soon"}, {"since": "2099-01-01"}:
            self.do(400, **{**form, **wrong})
        self.assertEqual(self.db.count("outbox"), 1)

    @hook.long
    def test_a_forward_that_is_named_like_a_subcommand(self):
        self.deliver(self.next_event())
        self.configure("forward = skip\n" + self.sink.replace("crm", "skip"))
        self.do(**self.question(self.buttons()["Backfill"], "1 event will be forwarded."))
        self.assertEqual(self.received(), ["evt_1"])


class Fetch(Case):
    def respond(self, request):
        """The account's webhook has been corrected by now."""
        if not request.path.startswith("/v2/core/event_destinations"):
            return super().respond(request)
        webhook = {"id": "we_1", "type": "webhook_endpoint", "status": "enabled", "enabled_events": ["*"], "event_payload": "snapshot",
                   "events_from": ["@self"], "updated": "2020-01-01T00:00:00Z", "webhook_endpoint": {"url": "https://hooks.example" + hook.PATH}}
        return 200, {}, json.dumps({"data": [webhook], "next_page_url": None}).encode()

    def test_the_button_of_a_finding_recovers_a_misrouted_event(self):
        self.pay()
        self.age("1 hour", "webhook_inbox", "received_at", "processed_at")
        self.pay(404, path="/stripe")
        form = dict(Forms(self.ask("endpoint?name=billing").body.decode()).buttons)["Fetch missed events"]
        self.do(403, who="viewer", **form)
        self.assertEqual(self.server.requests, [])
        page = self.do(**form)
        self.assertEqual(("Finished" in page.texts, COMMAND_LINE.findall(" ".join(page.texts))), (True, []), page.texts)
        self.assertEqual(self.db.sql("SELECT event_id, outcome FROM webhook_inbox ORDER BY 1"), [("evt_1", "processed"), ("evt_2", "processed")])
        self.assertEqual((self.db.count("ledger_entries"), [(who, command.split()[0]) for who, command, _ in self.audit_log()]), (2, [("anna", "reconcile")]))


class Ignored(Case):
    def skipped(self):
        return [event for event, in self.db.sql("SELECT event_id FROM webhook_inbox WHERE last_error = 'given up: by phone' ORDER BY 1")]

    def test_skip_takes_only_the_type_and_period_of_the_finding(self):
        self.db.sql(note("f") + bind("order.payed", "f(jsonb)"))
        self.deliver(self.next_event("customer.created"))
        self.deliver(self.next_event())
        self.db.sql("UPDATE webhook_handlers SET event_type = 'order.paid'")
        self.age("1 hour", "webhook_inbox", "received_at")
        form = self.buttons()["Skip 1 event"]
        self.db.sql("DELETE FROM webhook_handlers")
        self.deliver(self.next_event())  # ignored after the operator has seen the finding
        self.do(**self.question(form, "1 event will be skipped and never processed.", note="by phone"))
        self.assertEqual((self.skipped(), len(self.audit_log())), (["evt_2"], 1))

    def test_skip_takes_only_the_events_that_an_account_key_excluded(self):
        self.configure("account = acct_1")
        for account in "acct_2", "acct_1", "acct_2":
            self.deliver(self.next_event(top={"account": account}))
        self.configure("account = any\nforward = off")
        self.do(**self.question(self.buttons()["Skip 2 events"], note="by phone"))
        self.assertEqual((self.skipped(), self.codes()), (["evt_1", "evt_3"], []))


class Unknown(Case):
    def test_each_endpoint_has_its_own_named_button(self):
        self.configure("max_body = 1K\n[endpoint shop]\npath = /shop\nprovider = stripe\nmax_body = 1K\nsecret = " + hook.SECRET)
        body = hook.event("evt_large", "order.paid", {"logs": "x" * 2000})
        self.deliver(body, status=413)
        self.deliver(body, status=413, path="/shop")
        self.assertEqual(self.codes(), ["deliveries_rejected"] * 2)
        address = "event?id=hookonce.oversized"
        self.assertLessEqual({"Skip for billing…", "Skip for shop…"}, set(self.page(address).texts))
        for endpoint, left in ("shop", ["billing"]), ("billing", []):
            form, = (fields for label, fields in Forms(self.ask(address).body.decode()).buttons
                     if label == "Skip deliveries" and fields["id"] == [endpoint + " hookonce.oversized"])
            result = self.do(**form, note="resent")
            self.assertEqual([finding["subject"] for finding in self.findings()], left)
        self.assertIn("No failed delivery is left under this id.", result.texts)
