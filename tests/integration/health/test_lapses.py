"""Guarantee 9: events that miss the handler or sink of earlier ones are a finding until they are recovered.
The accounting test plays whole episodes; these are the changes that must raise nothing."""
import json
import re
import time

import health_case
import hook
from sql_handlers import bind, note


class Lapses(health_case.Case):
    def forward(self, *keys):
        self.configure("forward = crm\n" + self.sink + "\n".join(keys))

    @hook.long
    def test_a_deleted_binding(self):
        self.configure("forward = off")
        self.deliver(self.next_event())  # before there was a handler
        self.db.sql(note("f") + bind("order.paid", "f(jsonb)"))
        self.deliver(self.next_event())
        self.db.sql("DELETE FROM webhook_handlers")
        self.deliver(self.next_event())
        self.db.sql(bind("order.paid", "f(jsonb)"))
        self.assertEqual([(f["code"], f["severity"], f["subject"], f["event_type"], f["count"]) for f in self.findings()],
                         [("handler_missing", "warning", "billing", "order.paid", 1), ("handler_unmatched", "ok", "billing", None, 2)])

    @hook.long
    def test_a_deleted_binding_beside_one_for_a_rare_type(self):
        self.configure("forward = off")
        self.db.sql(note("f") + bind("order.paid", "f(jsonb)"))
        self.db.sql(bind("charge.dispute.created", "f(jsonb)"))
        self.deliver(self.next_event())
        self.db.sql("DELETE FROM webhook_handlers WHERE event_type = 'order.paid'")
        for _ in range(2):
            self.deliver(self.next_event())
        self.assertEqual([(f["code"], f["severity"]) for f in self.findings()], [("handler_missing", "warning"), ("handler_unmatched", "ok")])

    @hook.long
    def test_names_that_differ_only_in_a_quotation_mark(self):
        kept, dropped = '"f (1)"', '"f ""(1)"'
        for quoting in "off", "on":
            self.db.sql("DELETE FROM webhook_handlers")
            for event_type, name in ("a.kept", kept), ("a.dropped", dropped):
                self.db.sql("CREATE OR REPLACE FUNCTION %s(jsonb) RETURNS void LANGUAGE sql AS ''; SET quote_all_identifiers = %s;"
                            "INSERT INTO webhook_handlers VALUES ('stripe', '%s', '%s(jsonb)')" % (name, quoting, event_type, name))
            self.assertEqual(self.findings(), [])
            self.db.sql("DROP FUNCTION " + dropped)
            self.assertEqual([(f["code"], set(re.findall(r"a\.(?:kept|dropped)", str(f)))) for f in self.findings()], [("handler_missing", {"a.dropped"})])

    @hook.slow
    def test_a_handler_is_replaced_or_turned_off(self):
        self.db.sql(note("f") + bind("order.paid", "f(jsonb)"))
        self.deliver(self.next_event())
        self.pay()
        self.db.sql("DELETE FROM webhook_handlers")
        self.forward("event_type = order.paid")
        self.deliver(self.next_event())
        self.configure("builtin_handlers = off\nforward = crm\n" + self.sink + "event_type = order.paid")
        self.pay()
        self.assertEqual(self.codes(), [])

    def test_a_handled_event_misses_its_forward(self):
        """A handler has applied the event, so the rule for events that reached nothing does not report it."""
        self.forward()
        self.pay()
        self.configure()
        self.pay()
        self.forward()
        self.pay()
        findings = self.findings()
        self.assertEqual([(f["code"], f["severity"], f["subject"], f["event_type"], f["count"]) for f in findings],
                         [("forward_missing", "warning", "crm", "invoice.paid", 1)])
        self.follow(findings[0])
        self.drain_queue()
        self.assertCountEqual([json.loads(request.body)["id"] for request in self.server.requests], ["evt_1", "evt_2", "evt_3"])
        self.assertEqual(self.codes(), [])

    @hook.slow
    def test_a_missed_forward(self):
        self.deliver(self.next_event())  # before there was a sink
        time.sleep(1)  # a finding's --since has whole seconds
        self.forward()
        self.deliver(self.next_event())
        self.configure()
        self.deliver(self.next_event())
        self.forward()
        self.deliver(self.next_event())
        self.assertViews(["forward_missing"], "warning")
        finding, = self.findings()
        self.assertEqual((finding["subject"], finding["event_type"], finding["count"]), ("crm", "order.paid", 1))
        self.assertEqual([f["code"] for f in self.monitor_findings()], ["forward_missing"])
        self.follow(finding)
        first_event, = self.findings()
        self.assertEqual((first_event["code"], first_event["severity"], first_event["count"]), ("forward_missing", "ok", 1))
        self.assertLess(first_event["since"], finding["since"])
        self.follow(first_event)
        self.assertEqual(self.codes(), [])

    @hook.slow
    def test_a_filter_is_narrowed_or_widened(self):
        self.forward()
        self.deliver(self.next_event("order.sent"))
        self.forward("event_type = order.paid", "when = body:data.object.shop north")
        self.deliver(self.next_event(shop="north"))
        self.deliver(self.next_event(shop="south"))
        self.deliver(self.next_event("order.sent"))
        self.deliver(self.next_event("customer.created"))
        self.assertEqual(self.codes(), [])
        self.forward("event_type = order.paid, customer.created", "when = body:data.object.shop north", "when = body:data.object.shop south")
        self.assertEqual(self.codes(), [])
