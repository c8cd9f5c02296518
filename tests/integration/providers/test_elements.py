"""Each element that carries a secret or signature is verified by itself, and forwarded with its own secret and the envelope."""
import glob
import hmac
import itertools
import json
import pathlib
import urllib.parse

import health_case
import hook
from graph_case import ONE, TWO, Graph, notification, tokens
from scheme_case import FORM, b64, mac

FORGED = notification("intruder", "not the secret of anybody")
GOOD = [notification(1, TWO), notification(2, ONE), notification(3, TWO)]
ADYEN_KEY = "DFB1EB5485895CFA84146406857104ABB4CBCABDC8AAF103A624C8F6A3EAAB00"


def adyen_item(reference, **changed):
    text = "%s::Shop:order:1130:EUR:CAPTURE:true" % reference
    signature = b64(hmac.new(bytes.fromhex(ADYEN_KEY), text.encode(), "sha256").digest())
    return {"NotificationRequestItem": {
        "pspReference": reference, "merchantAccountCode": "Shop", "merchantReference": "order", "eventCode": "CAPTURE", "success": "true",
        "amount": {"value": 1130, "currency": "EUR"}, "additionalData": {"hmacSignature": signature}, **changed}}


def secrets_with_one_tag():
    """Two secrets whose FNV-1a digests are equal modulo 251."""
    seen = {}
    for secret in ("a secret of some length, %d" % n for n in itertools.count()):
        digest = 14695981039346656037
        for byte in secret.encode():
            digest = (digest ^ byte) * 1099511628211 % 2**64
        if seen.setdefault(digest % 251, secret) != secret:
            return seen[digest % 251], secret


class Case(Graph):
    maxDiff = None

    def assertNotStored(self, *texts):
        rows = str(self.db.sql("SELECT payload, request, encode(raw_body, 'escape') FROM webhook_inbox"))
        self.assertEqual([text for text in texts if text in rows], [])

    def assertForwarded(self, elements, name="value", **envelope):
        self.assertCountEqual(self.forwarded(), [{name: [element], **envelope} for element in elements])


class Secrets(Case):
    def test_only_verified_elements_are_kept(self):
        self.write_conf(self.section())
        junk = [FORGED, {**FORGED, "clientState": None}, {**FORGED, "clientState": ""}, {**FORGED, "clientState": "x" * 5000}, "intruder", [FORGED]]
        answer = self.post({"value": [FORGED, GOOD[0], *junk, *GOOD[1:], FORGED], "validationTokens": tokens(3)})
        self.assertAnswer(answer, 200, "accepted")
        self.assertRegex(answer.log, 'elements=3 .*rejected=8 list="dropped 8 of 11 elements, first number 1: signature_mismatch"')
        self.assertNotStored("intruder", ONE, TWO, "secret_tags")
        self.assertForwarded(GOOD, validationTokens=tokens(3))
        self.assertAnswer(self.post({"value": GOOD[::-1]}), 200, "duplicate")

    def test_nothing_verifies(self):
        self.write_conf(self.section())
        for elements, reason in ([FORGED, {}], "signature_mismatch"), ([{}, FORGED], "signature_missing"), ([], "signature_missing"):
            self.assertAnswer(self.post({"value": elements}), 400, reason)
        answer = self.post({"value": [GOOD[0]] + [FORGED] * 1001})
        self.assertAnswer(answer, 400, "signature_mismatch")
        self.assertIn("more than 1000 elements do not verify", answer.log)
        self.assertEqual(self.db.count("webhook_inbox"), 0)
        self.assertAnswer(self.post({"value": [FORGED] * 1000 + [GOOD[0]]}), 200, "accepted")

    def test_rejected_elements_are_reported(self):
        hook.avoid_full_hour()
        r = self.start(self.section())
        self.assertAnswer(r.request(*self.request({"value": [GOOD[0], FORGED]})), 200, "accepted")
        self.assertAnswer(r.request(*self.request({"value": GOOD})), 200, "accepted")  # a success does not bring the element back
        health_case.flush(r)
        self.dispatch()
        self.assertEqual(self.db.sql("SELECT status, reason, sum(answers) FROM webhook_answers GROUP BY 1, 2 ORDER BY 1"),
                         [("200", "accepted", "2"), ("400", "element_rejected", "1")])
        sample, = json.loads(self.cli("rejected", "--json"))
        self.assertEqual([sample[name] for name in ("kind", "status", "reason", "hint")],
                         ["authentic", 200, "element_rejected", "dropped 1 of 2 elements, first number 2: signature_mismatch"])
        self.assertRegex(self.hookonce("causes", code=None).stdout, "(?s)element_rejected: dropped 1 of 2.*secret of every subscription")
        self.assertEqual(self.hookonce("status", "--check", code=None).returncode, 1)

    def test_spool(self):
        spool = "spool = %s/spool\n" % self.dir
        self.write_conf(spool + self.section())
        path = pathlib.Path(self.conf)
        path.write_text(path.read_text().replace(self.db.url, "host=%s dbname=none" % hook.NOWHERE))
        self.assertAnswer(self.post({"value": [FORGED, *GOOD], "validationTokens": tokens(3)}), 200, "spooled")
        file, = glob.glob(self.dir + "/spool/new/*")
        self.assertEqual([text for text in ("intruder", ONE, TWO) if text.encode() in pathlib.Path(file).read_bytes()], [])
        self.write_conf(spool + self.section(secrets=(TWO, ONE)))
        self.drain_queue()  # which also forwards
        self.assertCountEqual([json.loads(request.body) for request in self.app.requests],
                              [{"value": [element], "validationTokens": tokens(3)} for element in GOOD])

    def test_own_secret_while_it_is_configured(self):
        secrets = secrets_with_one_tag()
        elements = [notification(n, secret) for n, secret in enumerate(secrets)]
        self.write_conf(self.section(secrets=secrets))
        self.post({"value": elements})
        self.write_conf(self.section(secrets=(ONE, *secrets[::-1])))
        self.app.answer = lambda request: 422
        for attempts in 0, 2, 3:
            self.db.set_deliveries("available_at = now(), attempts = %d" % attempts)
            self.assertForwarded(elements)
        self.write_conf(self.section(secrets=(ONE, TWO)))
        self.again()
        self.assertForwarded([{**element, "clientState": ONE} for element in elements])

    def test_variant_has_its_own_secret(self):
        self.write_conf(self.section("signature = body:0.key", "signed = none", "each = body", "id = body:id", "type = is:t", provider="hmac"))
        self.post([{"id": "1", "key": TWO}, {"id": "2", "key": ONE}])
        self.post([{"id": "3", "key": ONE}, {"id": "1", "key": TWO, "changed": True}])
        tag = "request #> '{original,secret_tag}', request -> 'original' ? 'secret_tags'"
        self.assertEqual(self.db.sql("SELECT %s FROM webhook_variants" % tag), self.db.sql("SELECT %s FROM webhook_inbox WHERE event_id = '1'" % tag))

    def test_large_envelope_is_withheld_and_reported(self):
        self.write_conf(self.section())
        answer = self.post({"value": [notification(n) for n in range(20)], "validationTokens": ["t" * (1 << 20)]})
        self.assertAnswer(answer, 200, "accepted")
        self.assertIn("withheld=envelope", answer.log)
        self.assertRegex(self.cli("show", self.forwards()[0]), "withheld +envelope: .* exceeds 16 MiB")
        self.assertForwarded([notification(n) for n in range(20)])

    def test_encoded_secrets_in_a_form(self):
        self.write_conf(self.section("signature = body:list.0.key", "signed = none", "encoding = base64", "form = payload", "each = body:list",
                                     "id = body:id", "type = is:t", provider="hmac"))
        good = [{"id": secret[0], "key": b64(secret.encode())} for secret in (TWO, ONE)]
        body = urllib.parse.urlencode({"payload": json.dumps({"list": [{"id": "intruder", "key": "AAAA"}, *good]})}).encode()
        self.assertAnswer(self.post(body, CONTENT_TYPE=FORM), 200, "accepted")
        self.assertNotStored("intruder", good[0]["key"], good[1]["key"])
        self.assertCountEqual([json.loads(urllib.parse.parse_qs(request.body.decode())["payload"][0]) for request in self.dispatch()],
                              [{"list": [element]} for element in good])

    def test_without_each(self):
        """The body is split only if its id comes from the element."""
        for rule, bodies in ("body:value.0.id", [[element] for element in GOOD]), ("digest", [GOOD]):
            self.write_conf(self.section("signature = body:value.0.clientState", "signed = none", "id = " + rule, "type = is:t", provider="hmac"))
            self.assertAnswer(self.post({"value": [FORGED, *GOOD], "note": "********"}), 200, "accepted")
            self.assertNotStored("intruder", ONE, TWO)
            self.assertCountEqual(self.forwarded(), [{"value": elements, "note": "********"} for elements in bodies])


class Signatures(Case):
    def adyen(self, *items, **envelope):
        return self.post({"live": "false", "notificationItems": items, **envelope})

    def test_adyen(self):
        self.write_conf(self.section(secrets=[ADYEN_KEY], provider="adyen"))
        good, forged = [adyen_item("1"), adyen_item("2"), adyen_item("3")], adyen_item("4", merchantReference="intruder")
        self.assertAnswer(self.adyen(forged, forged), 400, "signature_mismatch")
        for items in (good[0], forged), (forged, good[0], good[1], good[2]), (good[2],):
            answer = self.adyen(*items)
            self.assertEqual((answer.status, answer.body.strip()), (200, b"[accepted]"))
        self.assertEqual(sorted(self.receipts()), [("%d:CAPTURE:true" % n, "CAPTURE", count) for n, count in ((1, "2"), (2, "1"), (3, "2"))])
        self.assertEqual(self.db.sql("SELECT DISTINCT payload ->> 'live', jsonb_array_length(payload -> 'notificationItems') FROM webhook_inbox"), [("false", "1")])
        self.assertEqual(self.db.counts("webhook_variants", "webhook_reviews"), [0, 0])
        self.assertNotStored("intruder")
        self.assertForwarded(good, "notificationItems", live="false")

    def test_envelope_limit(self):
        self.write_conf(self.section(secrets=[ADYEN_KEY], provider="adyen"))
        answer = self.adyen(*[adyen_item("1")] * 200, padding="x" * 100000)
        self.assertAnswer(answer, 413, "body_too_large")
        self.assertIn("times its 200 elements, exceeds 16 MiB", answer.log)

    def test_each(self):
        """A signature may also cover a member of the envelope."""
        self.write_conf(self.section("signature = body:items.0.mac", "signed = {body:shop}.{body:items.0.id}", "each = body:items",
                                     "id = body:id", "type = is:t", provider="hmac"))
        good = [{"id": name, "mac": mac(secret, b"a." + name.encode()).hex()} for name, secret in (("1", ONE), ("2", TWO))]
        self.assertAnswer(self.post({"shop": "b", "items": good}), 400, "signature_mismatch")
        self.assertAnswer(self.post({"shop": "a", "items": [good[0], {**good[0], "id": "intruder"}, good[1]]}), 200, "accepted")
        self.assertNotStored("intruder")
        self.assertForwarded(good, "items", shop="a")

    def test_only_a_list_has_elements(self):
        """The step 0 also finds an object's member, whose signature must not cover its neighbours."""
        good = {"id": "1", "mac": mac(ONE, b"1").hex()}
        for each in ["each = body:items", "id = body:id"], ["id = body:items.0.id"]:
            self.write_conf(self.section("signature = body:items.0.mac", "signed = {body:items.0.id}", *each, "type = is:t", provider="hmac"))
            self.assertAnswer(self.post({"items": {"0": good, "id": "intruder"}}), 400, "signature_missing")
            self.assertEqual(self.post({"items": [good]}).status, 200)
        self.assertNotStored("intruder")

    def test_array_of_signatures_is_not_a_list_of_events(self):
        self.write_conf(self.section("signature = body:macs.0.value", "signed = {body:id}", "id = body:id", "type = is:t", provider="hmac"))
        body = {"id": "1", "macs": [{"value": mac(ONE, b"1").hex()}, {"value": "of another kind"}]}
        self.assertNotIn("rejected", self.post(body).log)
        self.assertEqual(self.forwarded(), [body])
