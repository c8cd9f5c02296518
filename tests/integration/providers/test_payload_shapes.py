"""Signatures and payloads that differ from a provider's usual ones: each event is stored, and stored once."""
import hashlib
import json
import time

import every_sender
import hook
import presets
import scheme_case
import simulated_time

ORDER = {"id": "30", "type": "topic_merchant_order_wh", "action": "update", "version": 1}
OPEN = {"RecordType": "Open", "MessageID": "m", "MessageStream": "outbound", "ReceivedAt": "2026-01-31T12:00:00Z", "Recipient": "a@example.com"}
CLICK = {**OPEN, "RecordType": "Click", "OriginalLink": "https://example.com/a"}
ALERT = {"alertTypeId": "settings_changed", "occurredAt": "1", "sentAt": "1"}


class Case(scheme_case.Shape):
    def use(self, name, more="", secret=None):
        self.name = name
        section = presets.section(name, more=more)
        self.write_conf(section.replace(presets.secret_of(name), secret) if secret else section)

    def post(self, body, headers=None, **variables):
        return hook.cgi(self.env, hook.variables(body, path="/webhooks/" + self.name, headers=headers or {}, **variables), body)

    def expect(self, word, *events):
        for event in events:
            body = json.dumps(event).encode()
            variables, body = every_sender.preset_sender(self.name).sign(body, hashlib.sha256(body).hexdigest())
            self.assertAnswer(self.post(body, **variables), 200, word)

    def expect_distinct(self, *events):
        self.expect("ignored", *events)
        self.expect("duplicate", *events)
        self.assertEqual(self.db.count("webhook_reviews"), 0)


class Signatures(Case):
    def test_polar_keys(self):
        body, as_text = b'{"type":"order.paid"}', presets.standard("webhook", key=str.encode)
        for n, (secret, sign, more, word) in enumerate((
                (presets.WHSEC, as_text, "", "ignored"), (presets.WHSEC, presets.standard("webhook"), "", "ignored"),
                ("not base64!", as_text, "", "ignored"), (presets.WHSEC, as_text, "key = base64\n", "signature_mismatch"),
                ("not base64!", presets.standard("webhook", key=lambda _: b""), "", "signature_mismatch"))):
            self.use("polar", more, secret)
            self.assertEqual(self.post(body, sign(secret, "polar", body, str(n))).word, word, n)

    def test_orb_several_signatures_and_local_zone(self):
        self.use("orb")
        body = b'{"id":"a","type":"invoice.issued"}'
        headers = presets.ROWS["orb"][0]("a secret", "orb", body, "")
        headers["X-Orb-Signature"] += " v1=" + "0" * 64
        self.assertAnswer(self.post(body, headers, TZ="JST-9"), 200, "ignored")

    def test_mercadopago_manifest(self):
        self.use("mercadopago")
        for n, (query, request, manifest, status) in enumerate((
                ("data.id=ORD1", "R", "id:ORD1;request-id:R;", 200), ("data.id=ORD1", "R", "id:ord1;request-id:R;", 200),
                ("", "r", "request-id:r;", 200), ("data.id=", "s", "request-id:s;", 200), ("data.id=1", None, "id:1;", 200),
                ("data.id=1", "t", "request-id:t;", 400), ("", "u", "id:1;request-id:u;", 400), ("data.id=ORD2", None, "id:ord1;", 400))):
            now = int(time.time())
            signature = scheme_case.mac("a secret", ("%sts:%d;" % (manifest, now)).encode()).hex()
            headers = {"x-signature": "ts=%d,v1=%s" % (now, signature), **({"x-request-id": request} if request else {})}
            self.assertEqual(self.post(b'{"id":%d,"type":"order"}' % n, headers, QUERY_STRING=query).status, status, manifest)

    def test_plus_in_a_query_secret(self):
        self.use("mailchimp", secret="+private/+x=")
        for given, status in ("+private/+x=", 200), ("%2Bprivate%2F%2Bx%3D", 200), ("+private/+y=", 400), ("private/x=", 400):
            self.assertEqual(self.post(b"type=subscribe", QUERY_STRING="secret=" + given, CONTENT_TYPE=scheme_case.FORM).status, status, given)
        self.assertEqual(self.db.count("webhook_inbox", "strpos(webhook_inbox::text, 'private') > 0"), 0)


@hook.slow
class Keys(Case):
    def test_mercadopago(self):
        self.use("mercadopago")
        self.expect_distinct(ORDER, {**ORDER, "version": 2}, *({"action": "order.processed", "data": {"id": id}} for id in "AB"),
                             *({"id": "intent", "state": state} for state in ("CONFIRMATION_REQUIRED", "FINISHED")))

    def test_postmark(self):
        self.use("postmark")
        self.expect_distinct(OPEN, {**OPEN, "Recipient": "b@example.com"}, CLICK, {**CLICK, "OriginalLink": "https://example.com/b"},
                             {"MessageID": "mail", "Attachments": [{"Content": "A" * 2**20}]})
        self.assertIn(("mail", "Inbound", "2"), self.receipts())

    def test_meraki(self):
        self.use("meraki")
        self.expect_distinct(ALERT, {"alertId": "1", "occurredAt": "2", "alertType": "Settings changed"})
        self.expect("duplicate", {**ALERT, "sentAt": "2"})

    def test_patreon_member_joins_again(self):
        self.use("patreon")
        for _ in range(2):
            self.expect_distinct({"data": {"id": "member"}})
            simulated_time.advance(40 * 86400, self.db, self.dir)

    def test_sendgrid_without_id(self):
        self.use("sendgrid")
        events = [{"event": "unsubscribe", "email": name + "@example.com"} for name in "ab"]
        self.expect_distinct(events[:1], events[1:])
        self.expect("duplicate", events)

    def test_quickbooks_legacy_format(self):
        self.use("quickbooks")
        event = {"eventNotifications": [{"realmId": "1"}]}
        self.expect_distinct(event)
        self.assertEqual(self.receipts(), [(hashlib.sha256(json.dumps(event).encode()).hexdigest(), "events", "2")])

    def test_receipts_under_previous_ids(self):
        for name, previous, event, change in (
                ("mercadopago", "body:id", ORDER, {"version": 2}), ("meraki", "digest", ALERT, {"occurredAt": "2"}),
                ("postmark", "body:MessageID + body:RecordType + body:ReceivedAt", CLICK, {"OriginalLink": "https://example.com/b"})):
            self.use(name, "id = %s\n" % previous)
            self.expect("ignored", event)
            self.use(name)
            self.expect("duplicate", event)
            self.expect_distinct({**event, **change})
