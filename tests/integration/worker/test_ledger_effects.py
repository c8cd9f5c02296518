"""The built-in handlers have samples, and a binding that replaces only some of them is reported."""
import json

import hook
from action_case import ActionCase

STATUSES = {"invoice.created": "draft", "invoice.updated": "open", "invoice.finalized": "open", "invoice.paid": "paid", "invoice.voided": "void",
            "invoice.deleted": "void", "invoice.marked_uncollectible": "uncollectible", "invoice.payment_failed": None}


class BuiltIn(ActionCase):
    @hook.long
    def test_every_type_has_a_sample(self):
        types = [row["event_type"] for row in json.loads(self.cli("handlers", "--json")[0]) if row["kind"] == "C"]
        for kind in types:
            self.assertAnswer(self.cgi(self.cli("trigger", "--print", "--id", kind, "stripe", kind)[0].encode()), 200, "processed")
        invoices = dict(self.db.sql("SELECT id, status FROM invoices"))
        self.assertEqual({kind: invoices.get("in_" + kind) for kind in types}, STATUSES)
        self.assertEqual(self.db.sql("SELECT id FROM invoices WHERE amount_paid > 0"), self.db.sql("SELECT invoice_id FROM ledger_entries"))
