"""Mercado Pago's subscription events have distinct types, and settings for their bare actions go on selecting them."""
import json

import hook
import presets
from forward_case import Forward

SUBSCRIPTION, PLAN, CHARGE = TOPICS = "subscription_preapproval", "subscription_preapproval_plan", "subscription_authorized_payment"
SIX = [(topic, action) for topic in TOPICS for action in ("created", "updated")]


class Case(Forward):
    def use(self, *keys):
        self.write_conf(presets.section("mercadopago", more="".join(key + "\n" for key in keys)))

    def request(self, n, topic, action, **members):
        body = json.dumps({"id": n, "type": topic, "action": action, "version": 1, **members}).encode()
        headers = presets.mercadopago(presets.secret_of("mercadopago"), "mercadopago", body, str(n))
        return hook.variables(body, path="/webhooks/mercadopago", QUERY_STRING="data.id=" + headers.pop("?data.id"), headers=headers), body

    def post(self, request):
        return hook.cgi(self.env, *request).word

    def notify(self, *events):
        return [self.post(self.request(n, *event)) for n, event in enumerate(events)]


class Types(Case):
    def test_only_bare_actions_get_their_topic(self):
        self.use()
        self.notify(*SIX, ("payment", "payment.updated"), (CHARGE, "payment.created"))
        self.assertEqual(self.db.sql("SELECT event_id, event_type FROM webhook_inbox ORDER BY 1"),
                         [("%d:1" % n, "%s:%s" % event) for n, event in enumerate(SIX)] + [("6", "payment.updated"), ("7", "payment.created")])

    def test_event_stored_under_the_bare_action_stays_a_duplicate(self):
        self.use("type = body:action")
        first = self.request(1, SUBSCRIPTION, "updated")
        self.assertEqual(self.post(first), "ignored")
        self.use()
        self.assertEqual(self.post(first), "duplicate")
        self.assertEqual(self.db.sql("SELECT event_type, deliveries FROM webhook_inbox"), [("updated", "2")])
        self.assertEqual([self.db.count(table) for table in ("webhook_variants", "webhook_reviews")], [0, 0])

    def test_other_action_under_a_stored_id_is_still_a_conflict(self):
        self.use("type = body:action")
        self.post(self.request(1, SUBSCRIPTION, "updated"))
        self.use()
        self.post(self.request(1, SUBSCRIPTION, "created", data={"id": "7"}))
        self.assertEqual(self.db.sql("SELECT kind, event_type FROM webhook_variants"), [("conflict", SUBSCRIPTION + ":created")])

    def test_id_rule_for_the_bare_action(self):
        self.use("id = for updated use body:date", "id = body:id")
        self.post(self.request(1, CHARGE, "updated", date="today"))
        self.assertEqual(self.db.one("SELECT event_id FROM webhook_inbox"), "today")


class Bindings(Case):
    def bind(self, *types):
        """Binds to each type a function that records its binding, and the type that it is given."""
        self.db.sql("CREATE TABLE calls (id integer, binding text, given text)")
        for n, type in enumerate(types):
            self.db.sql("CREATE FUNCTION f{0}(event jsonb, receipt jsonb) RETURNS void LANGUAGE sql AS"
                        " $$ INSERT INTO calls VALUES ((event ->> 'id')::integer, '{1}', receipt ->> 'event_type') $$;"
                        "INSERT INTO webhook_handlers (provider, event_type, handler) VALUES ('mercadopago', '{1}', 'f{0}(jsonb,jsonb)')".format(n, type))

    def calls(self):
        return self.db.sql("SELECT binding, given FROM calls ORDER BY id")

    def test_bare_action_in_every_mode(self):
        self.bind("updated", "cre*")
        for mode in "sync", "auto", "async":
            with self.subTest(mode):
                self.db.sql("DELETE FROM calls; DELETE FROM webhook_inbox")
                self.use("mode = " + mode)
                self.notify(*SIX, ("payment", "payment.updated"))
                self.drain_queue()
                self.assertEqual(self.calls(), [("cre*", "created"), ("updated", "updated")] * 3)

    def test_most_specific_binding_wins(self):
        self.bind("*", "updated", CHARGE + ":updated", PLAN + ":*")
        self.use()
        self.notify((SUBSCRIPTION, "created"), (SUBSCRIPTION, "updated"), (PLAN, "updated"), (CHARGE, "updated"))
        self.assertEqual(self.calls(), [("*", SUBSCRIPTION + ":created"), ("updated", "updated"),
                                        (PLAN + ":*", PLAN + ":updated"), (CHARGE + ":updated", CHARGE + ":updated")])

    def test_binding_is_not_reported_as_mistyped(self):
        self.bind("updated")
        self.use()
        self.assertEqual(self.notify(*[(CHARGE, "updated")] * 25), ["processed"] * 25)
        self.assertNotIn("matched nothing", self.hookonce("causes", code=None).stdout)


class Filters(Case):
    def forwarded(self):
        return [row[0] for row in self.db.sql("SELECT source_event_id FROM outbox ORDER BY 1")]

    def test_event_type(self):
        for pattern, expected in ("updated", "135"), ("CRE*", "024"), (SUBSCRIPTION + ":*", "01"), (CHARGE + ":updated", "5"):
            with self.subTest(pattern):
                self.db.sql("TRUNCATE webhook_inbox, outbox, hookonce_queue CASCADE")
                self.use("forward = " + self.app.url, "event_type = " + pattern)
                self.notify(*SIX, ("payment", "payment.updated"))
                self.assertEqual(self.forwarded(), [n + ":1" for n in expected])

    def test_forward_is_sent_and_its_filter_is_not_reported(self):
        self.use("forward = " + self.app.url, "event_type = updated")
        self.notify(*[(CHARGE, "updated")] * 25)
        self.dispatch()
        self.assertEqual(len(self.app.requests), 25)
        self.assertNotIn("matched nothing", self.hookonce("causes", code=None).stdout)
