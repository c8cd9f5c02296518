"""A new occurrence of a recurring id never gets a key that the application has seen, whatever the inbox has lost."""
import json

import hook
from forward_case import Forward
from scheme_case import ListCase, mac

OPENED = {"eventId": "door", "kind": "opened"}
PAID = {"eventId": "order~0000000002", "kind": "paid"}


class RecurringKeys(Forward):
    def setUp(self):
        super().setUp()
        self.start_site()

    def start_site(self):
        self.write_conf(ListCase.SECTION % "body:events" + "recurring = opened\nforward = app2\n" + self.sink("app2"))

    def post(self, *events):
        body = json.dumps({"events": events}).encode()
        self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/c", HTTP_X_SIGN=mac("k", body).hex()), body), 200)

    def keys(self, *events):
        """Delivers a list, and returns the keys of its forwards by event id."""
        if events:
            self.post(*events)
        return {r.headers["Hookonce-Event-Id"]: {r.headers["Hookonce-Key"], r.headers["Idempotency-Key"]} for r in self.dispatch()}

    def wait_a_month(self):
        self.db.sql("UPDATE webhook_inbox SET received_at = received_at - interval '30 days'")

    @hook.long
    def test_rebuilt_inbox(self):
        """An ordinary id keeps its keys, also in the same list."""
        before = self.keys(OPENED, PAID, {**OPENED, "eventId": "gate"})
        self.assertEqual(self.keys(OPENED, PAID), {})
        self.db = hook.Database()
        self.addCleanup(self.db.close)
        self.start_site()
        after = self.keys(OPENED, PAID)
        self.assertEqual(after[PAID["eventId"]], before[PAID["eventId"]])
        self.assertEqual(after["door"] & before["door"], set())

    @hook.long
    def test_lost_occurrence(self):
        self.keys(OPENED)
        self.wait_a_month()
        lost = self.keys(OPENED)["door~0000000002"]
        self.db.sql("DELETE FROM webhook_inbox WHERE event_id <> 'door'")
        self.assertEqual(self.keys(OPENED)["door~0000000002"] & lost, set())

    def test_backfill_keeps_the_key(self):
        first = self.keys(OPENED, PAID)
        self.db.sql("DELETE FROM outbox")
        self.assertIn("2 queued", self.cli("forward", "app2", "--since", "1h", "--yes"))
        self.assertEqual(self.keys(), first)

    def test_backfill_skips_by_event_id(self):
        self.post(OPENED, PAID)
        self.db.sql("DELETE FROM outbox")
        self.assertIn("2 skipped", self.cli("forward", "app2", "--since", "1h", "--yes", "--skip", "--note", "test"))
        self.assertEqual(self.keys(), {})

    def test_receipt_of_an_earlier_release(self):
        self.post(OPENED)
        self.db.sql("DELETE FROM outbox; UPDATE webhook_inbox SET request = request - 'occurrences'")
        self.cli("forward", "app2", "--since", "1h", "--yes")
        self.assertIn("webhook:door:crm:crm:to:app2", self.keys()["door"])
