"""Guarantee 9: a stranger's junk raises no finding, and hides no rejection of the provider's events."""
import gzip
import json
import re

import every_sender
import gateways
import health_case
import hook

JUNK = (b"log=admin&pwd=admin", b"id=1&type=x", b'{"jsonrpc": "2.0", "method": "eth_accounts", "id": 1}', b"<methodCall/>", b"\0\xff")


@health_case.repeats_if_stalled
class Stripe(health_case.Case):
    def reject(self, requests):
        responder = hook.Responder(self.env)
        self.addCleanup(responder.stop)
        for variables, body in requests:
            self.assertEqual(responder.request(variables, body).status // 100, 4)
        health_case.flush(responder)

    def test_a_scanner(self):
        self.pay()
        self.reject([(sign(body), body) for body in JUNK for sign in (hook.variables, lambda body: hook.signed(body, "made up"))]
                    + [(hook.variables(b""), b"")] * 3)
        self.assertEqual(self.findings(), [])
        self.ok("status", "--check", "--warn-rejected", "1")
        self.assertEqual(self.db.sql("SELECT endpoint, reason, sum(deliveries) FROM hookonce_deliveries WHERE status >= 400 GROUP BY 1, 2"),
                         [("billing", "not_an_event", "13")])
        self.assertIn("signature_mismatch", self.ok("rejected"))

    def test_another_provider_s_events_are_a_warning_until_the_first_event(self):
        body = b'{"event_id": "evt_1", "event_type": "transaction.completed"}'
        self.reject([(hook.variables(body), body)] * 3)
        self.assertEqual([(f["code"], f["severity"], f["count"]) for f in self.findings()], [("deliveries_rejected", "warning", 3)])
        self.assertRegex(self.ok("causes"), r"^- +billing: 3 rejected")  # no age, because there was no last event
        self.pay()
        self.assertEqual(self.findings(), [])

    def test_a_compressed_body(self):
        body = gzip.compress(self.next_event())
        self.reject([({**hook.signed(body, "another"), "HTTP_CONTENT_ENCODING": "gzip"}, body)] * 3)
        self.assertEqual([(f["code"], f["severity"]) for f in self.findings()], [("deliveries_rejected", "warning")])

    def test_a_wrong_secret_among_junk(self):
        self.reject([(hook.signed(body, "another"), body) for body in (*JUNK, self.next_event(), self.next_event(), self.next_event())])
        self.assertEqual([(f["code"], f["severity"], f["count"]) for f in self.findings()], [("deliveries_rejected", "warning", 3)])

    def test_a_stripped_header(self):
        self.reject([(hook.variables(body), body) for body in (self.next_event(), self.next_event(), self.next_event())])
        self.assertEqual(self.codes(), ["deliveries_rejected"])

    def test_a_lost_body(self):
        self.reject([({**hook.signed(self.next_event()), "CONTENT_LENGTH": "0"}, b"")] * 3)
        self.assertEqual(self.codes(), ["deliveries_rejected"])


@health_case.repeats_if_stalled
class Ping(health_case.Case):
    def test_an_unsigned_ping_does_not_prove_the_secret(self):
        self.write_conf("[endpoint billing]", "path = /shop", "provider = woocommerce", "secret = not the shop's secret")
        self.responses(400, "signature_mismatch", "5 hours", "1 hour")
        responder = self.responder()
        self.assertEqual(responder.post("/shop", b"webhook_id=1", {"CONTENT_TYPE": "application/x-www-form-urlencoded"}).status, 200)
        health_case.flush(responder)
        self.assertEqual([(f["code"], f["severity"]) for f in self.findings()], [("deliveries_rejected", "warning")])


@hook.slow
class EveryProvider(every_sender.Case):
    HANDLER = "CREATE FUNCTION effect(jsonb, jsonb) RETURNS void LANGUAGE sql AS ''"

    def path_of(self, sender):
        return re.search(r"(?m)^path = (\S+)", sender.section)[1].replace("{secret}", "wrong")

    def test_an_event_without_its_signature_is_never_junk(self):
        """The request keeps only its content type, as behind a proxy that strips headers. A body with a signature is altered."""
        counted = []
        for sender in (*self.senders, *map(every_sender.gateway_sender, gateways.PAYMENTS)):
            responder = self.start(sender.section)
            variables, body = sender.sign(json.dumps(sender.sample).replace("{tag}", "t1").encode(), "t1")
            for changed in body, re.sub(rb"[0-9]", b"7", body):
                response = responder.post(self.path_of(sender), changed, {"CONTENT_TYPE": variables.get("CONTENT_TYPE", "application/json")})
                counted += [sender.name] * (response.status // 100 == 4)
            responder.stop()
        self.assertGreater(len(set(counted)), 100)
        self.assertEqual(self.db.sql("SELECT DISTINCT endpoint FROM hookonce_deliveries WHERE reason = 'not_an_event'"), [])

    def test_which_providers_show_no_shape(self):
        senders = {sender.provider: sender for sender in (*self.senders, *map(every_sender.gateway_sender, gateways.PAYMENTS))}
        for sender in senders.values():
            responder = self.start(sender.section)
            responder.post(self.path_of(sender), JUNK[0], {"CONTENT_TYPE": "application/x-www-form-urlencoded"})
            responder.stop()
        shaped = {row[0] for row in self.db.sql("SELECT endpoint FROM hookonce_deliveries WHERE reason = 'not_an_event'")}
        shapeless = {provider for provider, sender in senders.items() if sender.name not in shaped}
        print(len(shapeless), "of", len(senders), sorted(shapeless))
        self.assertLessEqual({"github", "shopify", "woocommerce", "twilio"}, shapeless)  # as the manual says
        self.assertLess(len(shapeless), len(senders) / 2)
