"""Guarantees 2 and 3: every provider takes the key id, and adding it to a live endpoint makes no redelivery new."""
import json

import every_sender
import hook
import presets
import senders
import simulated_time
from forward_case import STRIPE, Forward, event

RULE = "id = for order.paid use body:type + body:order\n"


class OwnId(Forward):
    def test_stripe(self):
        self.forward()
        self.deliver(event("evt_0", order="a"))
        self.forward(endpoint=RULE)
        self.deliver(event("evt_0", order="a", pending_webhooks=2), "duplicate")
        self.deliver(event("evt_1", order=7))
        self.deliver(event("evt_2", order=7), "duplicate")
        for id, more in ("evt_3", {}), ("evt_4", {"order": {"id": 7}}), ("evt_5", {"order": "x" * 300}), ("evt_6", {"type": "order.sent", "order": 7}):
            self.deliver(event(id, **more))
        self.assertCountEqual(self.sent(), ["evt_0", "order.paid:7", "evt_3", "evt_4", "evt_5", "evt_6"])
        self.assertEqual(self.db.count("webhook_reviews"), 0)

    @hook.slow
    def test_an_id_beyond_64_bits(self):
        self.forward()
        self.deliver(event("evt_0", order=2 ** 70))
        self.forward(endpoint=RULE)
        self.deliver(event("evt_0", order=2 ** 70), "duplicate")
        self.deliver(event("evt_1", order=2 ** 70 + 1))
        self.deliver(event("evt_2", order=2 ** 70 + 1), "duplicate")

    @hook.slow
    def test_change_and_removal(self):
        self.forward(endpoint=RULE)
        self.deliver(event("evt_1", order="a"))
        for keys in "id = body:order\n", "":
            self.forward(endpoint=keys + "previous_" + RULE)
            self.deliver(event("evt_1", order="a"), "duplicate")

    @hook.slow
    def test_too_many_lines(self):
        self.assertIn("the limit for stripe is 7", self.refused(STRIPE + "id = body:a\n" * 8))
        self.assertIn("all elements would have the same id", self.refused(presets.section("twilio-events", more="id = header:X-Batch\n")))

    @hook.slow
    def test_a_preset_still_verifies_its_signed_id(self):
        self.write_conf(presets.section("clerk", more="id = header:X-Order\n"))
        headers = {**presets.ROWS["clerk"][0](presets.secret_of("clerk"), "clerk", b'{"type": "t"}', "1"), "X-Order": "7"}
        self.assertAnswer(hook.cgi(self.env, hook.variables(b'{"type": "t"}', path="/webhooks/clerk", headers=headers), b'{"type": "t"}'), 200)
        self.assertEqual(self.receipts(), [("7", "t", "1")])

    @hook.slow
    def test_trigger_and_forwards_keep_the_providers_id(self):
        self.write_conf("[endpoint g]\npath = /g\nprovider = github\nsecret = k\nid = header:X-Order\ncontext = off\nforward = %s/app\n" % self.app.url)
        body = b"{}"
        variables = {**hook.variables(body, path="/g", headers={"X-Order": "7"}), **senders.github("k", body, 0, "one")}
        self.assertAnswer(hook.cgi(self.env, variables, body), 200, "accepted")
        forward, = self.dispatch()
        self.assertEqual((forward.headers["Hookonce-Event-Id"], forward.headers["X-GitHub-Delivery"]), ("7", "gh-one"))
        self.write_conf(STRIPE + "id = body:type + body:data.object.id\n")
        self.cli("trigger", "--url", self.app.url, "stripe", "invoice.paid")
        sample = json.loads(self.app.requests[-1].body)
        self.assertEqual((sample["id"][:6], sample["type"], sample["data"]["object"]["id"][:3]), ("sample", "invoice.paid", "in_"))

    @hook.slow
    def test_a_former_digest_does_not_hide_later_events(self):
        own_id, token = "id = header:X-Order\n", {"Authorization": "Bearer " + presets.secret_of("minio")}
        first, second = (presets.request("minio", b'{"EventName": "e"}', {**token, "X-Order": order}) for order in "12")
        for keys, word in ("", "ignored"), (own_id, "duplicate"):
            self.write_conf(presets.section("minio", more=keys))
            self.assertEqual(hook.cgi(self.env, *first).word, word)
        simulated_time.advance(2 * 86400, self.db, self.dir)
        self.assertEqual(hook.cgi(self.env, *second).word, "ignored")


@hook.slow
class EveryProvider(every_sender.Case):
    HANDLER = "CREATE FUNCTION effect(event jsonb, about jsonb) RETURNS void LANGUAGE sql AS ''"

    def receive(self, sender, keys, tag):
        """Returns the keys of the endpoint's receipts."""
        self.write_conf(sender.section + keys)
        variables, body = sender.sign(json.dumps(sender.sample).replace("{tag}", tag).encode(), tag)
        answer = hook.cgi(self.env, {**hook.variables(body, path="/webhooks/" + sender.name), **variables}, body)
        self.assertIn(answer.status, (200, 204), answer)
        return [key for key, in self.db.sql("SELECT event_id FROM webhook_inbox WHERE endpoint = '%s'" % sender.name)]

    def test_a_redelivery_stays_a_duplicate(self):
        for sender in (sender for sender in self.senders if sender.provider != "hmac"):
            with self.subTest(sender.name):
                self.receive(sender, "", "one")
                before = self.receive(sender, "", "one")
                if len(before) == 1:  # else every delivery is an event
                    self.assertEqual(self.receive(sender, "id = content + is:own\n", "one"), before)
                self.db.empty("webhook_inbox", "hookonce_signatures")
                self.assertEqual([key[-4:] for key in self.receive(sender, "id = content + is:own\n", "one")], [":own"])
