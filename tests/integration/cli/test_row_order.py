"""Rows of one transaction share their time. They are shown in one order, whichever plan the server chooses."""
import json
import re

import hook

PLANS = ("", "-c enable_indexscan=off", "-c enable_sort=off", "-c enable_hashagg=off -c enable_nestloop=off")
NAMES = ["n%02d" % number for number in range(12)]


class RowOrder(hook.Case):
    def test_a_timeline_has_the_messages_in_the_order_written(self):
        self.deliver(hook.event("evt_1", "order.paid", {}))
        written = NAMES[::-1]
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, source_provider, source_endpoint, source_event_id)"
                    " SELECT 'order', '1', name, '{}', provider, endpoint, event_id FROM webhook_inbox, unnest(ARRAY%s) AS name" % written)
        for plan in PLANS:
            with self.subTest(plan):
                story = json.dumps(json.loads(self.hookonce("show", "--json", "evt_1", PGOPTIONS=plan).stdout)[0]["story"])
                self.assertEqual(re.findall(r"\bn\d\d\b", story), written + written)  # when it was written, and its state

    def test_findings_of_one_time_are_sorted_by_subject(self):
        self.db.sql("INSERT INTO webhook_reviews (provider, endpoint, event_id, reason)"
                    " SELECT 'stripe', name, 'evt_1', 'amount' FROM unnest(ARRAY%s) AS name" % NAMES[::-1])
        for plan in PLANS:
            with self.subTest(plan):
                findings = json.loads(self.hookonce("status", "--json", code=None, PGOPTIONS=plan).stdout)["findings"]
                self.assertEqual([finding["subject"] for finding in findings if finding["subject"] in NAMES], NAMES)
