"""Guarantee 1: JSON with a byte order mark is read like any JSON. Signatures, digests and forwards keep the mark."""
import hashlib
import json
import pathlib
import urllib.parse

import every_sender
import hook
import presets
from forward_case import Forward
from scheme_case import FORM, mac

MARK = b"\xef\xbb\xbf"
ACME = "[endpoint acme]\npath = /a\nprovider = hmac\nsender = acme\nsecret = k\nheader = X-Sign\nretry_window = none\n"
BY_MEMBERS = "id = body:id\ntype = body:kind\n"


def marked(value):
    return MARK + json.dumps(value, indent=1).encode()


class Marks(Forward):
    def use(self, keys, *sink_keys):
        self.text = "spool = %s/spool\n%s%sforward = app\n%s" % (self.dir, ACME, keys, self.sink("app", *sink_keys))
        self.write_conf(self.text)

    def post(self, body, word="accepted", status=200, signed=None, **more):
        variables = hook.variables(body, path="/a", headers={"X-Sign": mac("k", signed or body).hex()}, **more)
        self.assertAnswer(hook.cgi(self.env, variables, body), status, word)

    def bodies(self):
        requests = self.dispatch()
        for request in requests:
            self.assertEqual(request.headers["X-Sign"], mac("k", request.body).hex())
        return [request.body for request in requests]

    def test_id_type_filter_and_forward(self):
        self.use(BY_MEMBERS, "when = body:total.cents 5")
        wanted, other = (marked({"id": id, "kind": "paid", "total": {"cents": cents}}) for id, cents in (("a", 5), ("b", 6)))
        self.post(wanted, "signature_mismatch", 400, signed=wanted[3:])
        self.post(wanted)
        self.post(wanted[3:], "duplicate")
        self.post(other, "ignored")
        self.assertEqual(self.receipts(), [("a", "paid", "2"), ("b", "paid", "1")])
        self.assertEqual((self.bodies(), self.db.count("webhook_variants")), ([wanted], 0))

    @hook.slow
    def test_order_time_spool_and_search(self):
        self.use(BY_MEMBERS + "event_time = body:at\n", "order = body:order", "latest = on")
        newer, older, other = (marked({"id": id, "kind": "state", "order": order, "at": 1700000000 + at})
                               for id, order, at in (("new", "o-17", 2), ("old", "o-17", 1), ("other", "o-18", 0)))
        pathlib.Path(self.conf).write_text("database = host=%s dbname=none\n%s" % (hook.NOWHERE, self.text))
        for body in newer, older, other:
            self.post(body, "spooled")
        self.write_conf(self.text)
        self.drain_queue()
        self.dispatch()
        self.assertCountEqual([request.body for request in self.app.requests], [newer, other])
        self.assertRegex(self.cli("find", "o-18"), r"\bother\b")

    @hook.slow
    def test_lists(self):
        self.use(BY_MEMBERS + "each = body:events\n")
        alone = marked({"events": [{"id": "a", "kind": "k"}]})
        self.post(alone)
        self.assertEqual(self.bodies(), [alone])
        self.post(marked({"events": [{"id": id, "kind": "k"} for id in "abc"]}))
        self.assertCountEqual([(body[:3], json.loads(body)["events"][0]["id"]) for body in self.bodies()], [(MARK, "b"), (MARK, "c")])

    @hook.slow
    def test_digest_forms_and_send(self):
        self.use("id = digest\ntype = body:kind\n")
        body = marked({"kind": "json"})
        form = urllib.parse.urlencode({"payload": marked({"kind": "field"})}).encode()
        self.post(body, CONTENT_TYPE=FORM)
        self.post(form, CONTENT_TYPE=FORM)
        self.assertEqual(self.receipts(), [(hashlib.sha256(body).hexdigest(), "json", "1"), (hashlib.sha256(form).hexdigest(), "field", "1")])
        self.assertCountEqual(self.bodies(), [body, form])

        self.write_conf(presets.section("microsoft-graph"))
        file = pathlib.Path(self.dir, "event.json")
        file.write_bytes(marked({"value": [{"id": "n"}]}))
        self.hookonce("send", "--url", self.app.url, str(file))
        self.assertEqual(self.app.requests[-1].body, MARK + b'{"value":[{"id":"n","clientState":"%s"}]}' % presets.secret_of("microsoft-graph").encode())

    @hook.slow
    def test_binary_cloudevent(self):
        self.write_conf(presets.section("cloudevents", more="forward = %s/app\n" % self.app.url))
        body = marked({"total": 5})
        headers = {"Authorization": "Bearer " + presets.secret_of("cloudevents"), "ce-specversion": "1.0", "ce-id": "1", "ce-source": "/s", "ce-type": "t"}
        self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/webhooks/cloudevents", headers=headers), body), 200, "accepted")
        self.assertEqual(self.db.sql("SELECT payload #>> '{data,total}' FROM webhook_inbox"), [("5",)])
        self.assertEqual([request.body for request in self.dispatch()], [body])


@hook.slow
class EveryProvider(every_sender.Case):
    HANDLER = "CREATE FUNCTION effect(event jsonb, about jsonb) RETURNS void LANGUAGE sql AS ''"

    def test_same_payload_as_without_a_mark(self):
        for sender in self.senders:
            body = json.dumps(sender.sample).replace("{tag}", "one").encode()
            variables, plain = sender.sign(body, "one")
            if plain[:1] not in b"{[":
                continue
            signs_body = plain == body
            marked_variables, with_mark = sender.sign(MARK + body, "one") if signs_body else (variables, MARK + plain)
            with self.subTest(sender.name):
                self.write_conf(sender.section)
                stored = []
                for given, sent in (variables, plain), (marked_variables, with_mark):
                    self.db.empty("webhook_inbox", "hookonce_signatures")
                    answer = hook.cgi(self.env, {**hook.variables(sent, path="/webhooks/" + sender.name), **given}, sent)
                    self.assertIn(answer.status, (200, 204), answer)
                    stored.append(self.db.sql("SELECT event_type, payload, last_error FROM webhook_inbox"))
                self.assertEqual(stored[1], stored[0])
                self.assertNotEqual(stored[0], [])
