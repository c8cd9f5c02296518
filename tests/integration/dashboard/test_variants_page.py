"""An operator decides about one event's variants, and is warned before one is applied."""
import json

import hook
from action_case import ActionCase, hidden_fields
from dashboard_case import Forms


class Variants(ActionCase):
    def setUp(self):
        super().setUp()
        for name in "evt_a", "evt_b":
            for version in "2024-06-20", "2025-03-31":
                self.post_event(name, version, 1)

    def post_event(self, name, version, amount):
        body = json.dumps({"id": name, "type": "order.paid", "api_version": version, "data": {"object": {"amount": amount}}}).encode()
        self.assertEqual(hook.cgi(self.env, {**hook.signed(body), "HTTP_X_REGION": "north"}, body).status, 200)

    def form(self, label, event):
        return dict(Forms(self.ask("event?id=" + event).body.decode()).buttons)[label]

    def pending(self):
        return [variant["event_id"] for variant in json.loads(self.cli("variants", "--json")[0])]

    def assertReviewNames(self, event, other):
        self.assertEqual([(event in text, other in text) for text in (self.ask("reviews").body.decode(), self.cli("review")[0])], [(True, False)] * 2)

    def test_dismiss_takes_only_the_event_s_own(self):
        self.do(**self.form("Dismiss", "evt_a"), note="known")
        self.assertEqual(self.pending(), ["evt_b"])
        self.assertReviewNames("evt_b", "evt_a")
        self.assertNotIn("Open reviews", self.page("event?id=evt_a").texts)
        self.do(**self.form("Dismiss", "evt_b"), note="known too")
        self.assertEqual(self.db.sql("SELECT resolved_at IS NOT NULL, note FROM webhook_reviews"), [("t", "known too")])
        self.assertEqual(self.db.sql("SELECT command, changed FROM hookonce_actions WHERE command <> 'migrate' ORDER BY id"),
                         [("review resolve 1 --event evt_" + name, "1") for name in "ab"])

    def test_the_command_does_the_same(self):
        self.assertEqual(self.cli("review", "resolve", "1", "--event", "evt_b", "--note", "x")[0], "1 variant dismissed\n")
        for review, event in ("1", "evt_b"), ("1", "evt_none"), ("2", "evt_a"):
            self.assertIn("no pending variant of that event", self.cli("review", "resolve", review, "--event", event, "--note", "x", code=1)[1])
        self.assertEqual(self.pending(), ["evt_a"])

    def test_apply_warns_first(self):
        self.post_event("evt_c", "2024-06-20", 1)
        self.post_event("evt_c", "2024-06-20", 2)
        for event, warning in ("evt_a", "it gets the event twice"), ("evt_c", "is doubled"):
            question = self.do(409, **self.form("Apply variant", event), note="needed")
            self.assertIn(warning, " ".join(question.notices))
            self.assertIn("Variant " + hidden_fields(question)["id"], question.texts)
            self.assertEqual(self.db.count("webhook_inbox", "event_id LIKE '%s.variant%%'" % event), 0)
            self.do(deed="apply-variant", **hidden_fields(question))
            self.assertEqual(self.db.count("webhook_inbox", "event_id LIKE '%s.variant%%'" % event), 1)
        self.assertReviewNames("evt_b", "evt_a")

    def test_a_revision_is_listed(self):
        self.post_event("evt_c", "2024-06-20", 1)
        self.post_event("evt_c", "2024-06-20", 2)
        self.assertIn('href="./reviews?variants=1"', self.ask("reviews").body.decode())
        texts = self.page("reviews?variants=1").texts
        self.assertEqual([text for text in texts if text.startswith("evt_") or text in ("revision", "conflict")],
                         ["evt_c", "revision", "evt_b", "conflict", "evt_a", "conflict"])

    def test_the_comparison_has_no_internal_json(self):
        self.configure("context = header:X-Region")
        self.post_event("evt_c", "2024-06-20", 1)
        self.post_event("evt_c", "2024-06-20", 2)
        shown, = (text for text in self.do(**self.form("Show values", "evt_c")).texts if text.startswith("variant "))
        self.assertEqual([line.strip() for line in shown.splitlines()[1:]], ["data.object.amount: 1 -> 2", "sent with the header x-region: north"])
