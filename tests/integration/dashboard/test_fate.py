"""An event's page and hookonce show say what has become of it. Only what matters to the site looks successful or faulty."""
import json

import hook
from action_case import ActionCase
from dashboard_case import Forms
from receiver import Route

LEDGER_STEPS = "(?i)booked|InvoicePayment|committed|processed"
OTHER = "[endpoint other]\npath = /other\nprovider = stripe\nsecret = whsec_x"


class Case(ActionCase):
    def setUp(self):
        super().setUp()
        self.response = 500
        self.app = Route(lambda request: self.response)
        self.addCleanup(self.app.close)
        self.only_forward()

    def only_forward(self, *more):
        self.write_conf("page_operators = anna", hook.ENDPOINT, "forward = " + self.app.url, *more)

    def pay(self):
        self.assertAnswer(self.cgi(hook.paid("evt_1", "in_1")), 200)
        self.cli("dispatch", "--drain")

    def views(self):
        """The text of the page and of show, without the payload and the page's advice."""
        return " ".join(self.page("event?id=evt_1").texts).replace("A skipped event is never processed", ""), self.cli("show", "evt_1")[0].partition("\npayload")[0]

    def badges(self, to="event?id=evt_1"):
        return [attrs["class"].split()[1] for _, attrs in self.page(to).seen if attrs.get("class", "").startswith("badge")]


class OnlyForwards(Case):
    def test_a_failing_forward_has_no_successful_step(self):
        self.response = (500, {}, b"no such order " * 30)
        self.pay()
        for text in self.views():
            self.assertNotRegex(text, LEDGER_STEPS)
            self.assertRegex(text, "ledger +payment of 12.00 USD")
            self.assertRegex(text, r"HTTP 500: (no such order ){13}[a-z ]*…")
        self.assertRegex(self.views()[0], "Retrying +Its forward to the application is being retried +HTTP 500.*Timeline")
        self.assertNotIn("good", self.badges())
        story = [step["what"] for step in json.loads(self.cli("show", "evt_1", "--json")[0])[0]["story"]]
        self.assertEqual(story[:3], ["received", "processed", "booked payment of 12.00 USD for in_1"])
        self.assertIn("message InvoicePaymentBooked has no destination", story)

    def test_a_delivered_forward_has_no_faulty_step(self):
        self.response = 200
        self.pay()
        self.assertEqual(set(self.badges()), {"good"})
        self.assertIn("It was delivered to the application", self.views()[0])
        self.assertNotRegex("".join(self.views()), "InvoicePayment")

    def test_a_skipped_forward_is_no_success(self):
        self.pay()
        self.cli("skip", "evt_1", "--note", "x", "--yes")
        self.assertNotIn("good", self.badges())
        self.assertRegex(self.views()[1], "state +ignored")
        self.assertNotRegex("".join(self.views()), LEDGER_STEPS)
        self.assertEqual(json.loads(self.cli("show", "evt_1", "--json")[0])[0]["state"], "ignored")

    def test_an_invoice_without_a_forward_is_said_to_have_none(self):
        self.only_forward("event_type = order.*")
        self.pay()
        self.assertRegex(self.views()[0], "Processed +It is only in the ledger, and was not forwarded")
        self.assertRegex(self.views()[1], "state +processed\nforwarded +no: it is only in the ledger")

    @hook.long
    def test_a_site_that_uses_the_ledger_or_a_handler_sees_it(self):
        def sees_ledger():
            return ["booked payment of 12.00 USD" in text for text in self.views()]

        self.pay()
        self.only_forward("[sink crm]\ntype = stdout")
        self.assertEqual(sees_ledger(), [True, True])
        self.write_conf(hook.ENDPOINT, "forward = off", OTHER, "forward = " + self.app.url)
        self.assertEqual(sees_ledger(), [True, True])
        self.only_forward()
        self.db.sql("CREATE FUNCTION licence() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';"
                    "CREATE TRIGGER licence AFTER INSERT ON ledger_entries EXECUTE FUNCTION licence()")
        self.assertEqual(sees_ledger(), [True, True])
        self.db.sql("DROP TRIGGER licence ON ledger_entries")
        self.assertEqual(sees_ledger(), [False, False])
        self.db.sql("CREATE FUNCTION ours(event jsonb) RETURNS void LANGUAGE sql AS '';"
                    "INSERT INTO webhook_handlers (provider, event_type, handler) VALUES ('stripe', 'invoice.*', 'ours(jsonb)')")
        self.assertEqual(sees_ledger(), [True, True])

    def test_a_handler_s_failure_is_not_the_forward_s(self):
        self.pay()
        self.db.sql("UPDATE webhook_inbox SET processed_at = NULL, outcome = NULL, attempts = 1, last_error = 'P0001 broken'")
        self.assertRegex(self.views()[0], "Its handler is being retried +P0001 broken")


class Paused(Case):
    def test_the_forwards_of_a_paused_endpoint(self):
        self.pay()
        self.cli("pause", "billing")
        self.assertAnswer(self.cgi(hook.event("evt_2", "order.paid", {})), 200)
        self.assertRegex(" ".join(self.page("outbox").texts), "endpoint billing is paused +paused.*evt_1.*paused until it is resumed +HTTP 500")
        buttons = dict(Forms(self.ask("outbox").body.decode()).buttons)
        self.assertEqual(("Pause" in buttons, buttons["Resume endpoint"]["endpoint"]), (False, ["billing"]))
        self.assertRegex(" ".join(self.page("endpoint?name=billing").texts), "paused, with 2 events held.*Forwards to +paused")
        self.assertRegex(self.views()[0], "Retrying +Its forward to the application is held +endpoint billing is paused")
        self.assertNotIn("retried automatically", self.views()[0])

    def test_another_endpoint_s_problem_does_not_affect_this_one(self):
        self.only_forward(OTHER)
        self.pay()
        self.cli("pause", "billing")
        self.receipts(1, "a.b", "P0001 broken", endpoint="removed")
        self.db.set_state("dead")
        self.assertEqual(self.page("endpoint?name=other").notices, [])


class Amounts(Case):
    def test_a_review_shows_money_if_its_unit_is_known(self):
        for n, (reason, currency) in enumerate((("payment_for_void_invoice", "usd"), ("void_for_paid_invoice", "jpy"), ("ours", "eur"))):
            self.db.sql("""SELECT webhook_review('stripe', 'billing', 'evt_%d', '%s', '{"amount": 12900, "currency": "%s"}')""" % (n, reason, currency))
        for text in " ".join(self.page("reviews").texts), self.cli("review")[0]:
            self.assertRegex(text, r'(?s)amount"?: "?129.00 USD.*amount"?: "?12900 JPY.*amount"?: 12900\b.*eur')
        self.assertEqual(json.loads(json.loads(self.cli("review", "--json")[0])[0]["detail"]), {"amount": 12900, "currency": "usd"})
