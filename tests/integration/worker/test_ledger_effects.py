"""The built-in handlers have samples, and a binding that replaces only some of them is reported."""
import json
import subprocess

import hook
from action_case import ActionCase
from sql_handlers import bind, note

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

    def reported(self):
        """The types that doctor reports as replaced. hookonce handlers must say the same."""
        notes = [line["says"] for line in json.loads(self.cli("doctor", "--json")[0]) if line["result"] == "note" and "ledger" in line["says"]]
        self.assertEqual([line for line in self.cli("handlers")[0].splitlines() if "ledger" in line], notes)
        return [text.partition(":")[0] for text in notes]

    def test_a_partly_replaced_set_is_reported(self):
        self.db.sql(note("mine") + bind("invoice.paid", "mine(jsonb)"))
        self.assertEqual(self.reported(), ["stripe invoice.paid"])

    @hook.long
    def test_nothing_else_is_reported(self):
        self.db.sql(note("mine") + bind("invoice.*", "mine(jsonb)") + bind("invoice.payment_failed", "mine(jsonb)"))
        self.assertEqual(self.reported(), [])
        self.db.sql(bind("invoice.voided", "mine(jsonb)"))
        self.configure("builtin_handlers = off")
        self.assertEqual(self.reported(), [])
        self.configure("builtin_handlers = off\n" + "".join("[endpoint {0}]\npath = /{0}\nprovider = stripe\nsecret = {1}\n".format(name, hook.SECRET)
                                                            for name in ("two", "three")))
        self.assertEqual(self.reported(), ["stripe invoice.voided"])
        self.db.sql("".join(bind(kind, "mine(jsonb)") for kind in STATUSES if kind not in ("invoice.voided", "invoice.payment_failed")))
        self.assertEqual(self.reported(), [])

    @hook.long
    def test_the_database_warns_when_the_binding_is_made(self):
        def warned(*types):
            rows = ", ".join("('stripe', '%s', 'mine(jsonb)')" % kind for kind in types)
            run = subprocess.run(["psql", "-qX", self.db.url, "-c", "DELETE FROM webhook_handlers; INSERT INTO webhook_handlers VALUES " + rows],
                                 capture_output=True, text=True, check=True)
            return "WARNING" in run.stderr
        self.db.sql(note("mine"))
        self.assertEqual([kind for kind in (*STATUSES, "invoice.*") if warned(kind)], [kind for kind in STATUSES if STATUSES[kind]])
        self.assertFalse(warned(*STATUSES))
