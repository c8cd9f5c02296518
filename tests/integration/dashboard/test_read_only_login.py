"""A read-only login learns nothing about a payload beyond the customer, object and amount that the pages show."""
import urllib.parse

import health_case
import hook

SEARCHES = "events?search=", "export?search=", "export?format=csv&search=", "about?id="


class Reader(health_case.Case):
    def setUp(self) -> None:
        super().setUp()
        self.deliver(hook.event("evt_first", "invoice.created", {
            "id": "in_1", "customer": "cus_1", "customer_email": "kim@example.com", "pin": 4711, "note": "PRIVATE 秘密 for lee@example.com"}))
        self.deliver(hook.event("evt_second", "charge.succeeded", {"id": "ch_1", "customer": "cus_1"}))

    def found(self, to: str, value: str, who: str) -> list[str]:
        response = self.ask(to + urllib.parse.quote(value), who=who)
        self.assertEqual(response.status, 200, response)
        return [name for name in ("first", "second") if ("evt_" + name).encode() in response.body]

    def test_a_condition_is_refused(self) -> None:
        for to in "events?when=", "events?when=&when=", "export?when=", "export?format=csv&when=":
            for pattern, expected in ("PRIV*", ["first"]), ("PRIX*", []):
                condition = "body:data.object.note " + pattern
                self.assertEqual(self.found(to, condition, "anna"), expected)
                response = self.ask(to + urllib.parse.quote(condition), who="ben")
                self.assertEqual((response.status, b"Only operators" in response.body, b"evt_" in response.body), (403, True, False), to)
        self.assertEqual(self.found("events?when=", "", "ben"), ["first", "second"])
        self.assertEqual([b'name="when"' in self.ask("events", who=who).body for who in ("anna", "ben")], [True, False])

    def test_no_form_counts_for_a_reader(self) -> None:
        for deed in "retry-all", "skip", "preview", "export", "payload":
            self.do(403, who="ben", deed=deed, id="billing evt_first", when="body:data.object.note PRIV*")

    def test_a_search_does_not_test_the_payload(self) -> None:
        for to in SEARCHES:
            for word in "PRIVATE", "4711", "秘", "lee@example.com":
                self.assertEqual([self.found(to, word, who) for who in ("anna", "ben")], [["first"], []], to + word)
        self.assertEqual([self.found("about?id=", "#4711", who) for who in ("anna", "ben")], [["first"], []])

    def test_a_search_finds_events_objects_and_customers(self) -> None:
        for to in SEARCHES:
            for word, expected in ("evt_f", ["first"]), ("ch_1", ["second"]), ("cus_1", ["first", "second"]), ("Kim@example.com", ["first", "second"]):
                self.assertEqual(self.found(to, word, "ben"), expected, to + word)
