"""Guarantees 2 and 5 for payment gateways: a notification verifies, and a checkout form or a redirect does not."""
import base64
import itertools
import json
import pathlib
import random
import re
import unittest
import urllib.parse

import gateways
import guides
import hook
import receiver
from gateways import PAYMENTS, form, payment, sign

VECTORS = json.loads(pathlib.Path(hook.ROOT, "tests/data/gateways.json").read_text())
NAMES = set(re.findall(r'\.provider = "(.*?)"', pathlib.Path(hook.ROOT, "src/provider/protocols/gateway.c").read_text()))
REPLIES = {"alipay": b"success", "ecpay": b"1|OK", "robokassa": b"OK1001"}
REFUND = {"orderId": 77, "sessionId": "1001", "refundsUuid": "r1", "merchantId": 11, "amount": 4321, "currency": "PLN", "status": 0}
ID_HAS_UNSIGNED_FIELDS = ("midtrans", "skrill")
OTHER_STATUS = {"alipay": {"trade_status": "TRADE_CLOSED"}, "ecpay": {"RtnCode": "2"}, "liqpay": {"status": "wait_secure"},
                "midtrans": {"transaction_status": "refund"}, "payfast": {"payment_status": "PENDING"}, "payu": {"status": "PENDING"},
                "redsys": {"Ds_Response": "0190"}, "skrill": {"status": "-3"}}


def fields_of(body):
    return dict(urllib.parse.parse_qsl(body.decode(), keep_blank_values=True))


def with_other_amount(body: bytes) -> bytes:
    fields = fields_of(body)
    for field in {"data", "Ds_MerchantParameters"} & set(fields):
        data = base64.urlsafe_b64decode(fields[field] + "==").replace(b"4321", b"4322")
        return form({**fields, field: base64.b64encode(data)})[1]
    return body.replace(b"4321", b"4322")


def missing_entries(places: dict[str, set[str]], names: set[str]) -> list[str]:
    return ["add %s to %s" % (name, place) for place, listed in places.items() for name in sorted(names - listed)]


class Guide(unittest.TestCase):
    def setUp(self) -> None:
        """Reads the tables that have presets in their first column, by the title of their second."""
        tables = re.findall(r"(?m)^\| Preset \| (.*?) \|.*\n((?:\|.*\n)+)", guides.read("shops") + guides.read("testing"))
        self.tables = {title: set(re.findall(r"`(.*?)`", " ".join(re.findall(r"(?m)^\| (.*?) \|", rows)))) for title, rows in tables}

    def assertListed(self, names: set[str], *titles: str) -> None:
        places = {'the table "Preset | %s" in shops.md or tests/README.md' % title: self.tables[title] for title in titles}
        self.assertFalse(missing_entries(places, names))

    def test_its_tables_have_every_gateway(self) -> None:
        self.assertListed(NAMES, "Secret", "Code", "Verified by")
        self.assertEqual(set().union(*self.tables.values()), NAMES, "the gateways of the guide, and those of gateway.c")

    def test_it_repeats_each_presets_warning_of_signed_results(self) -> None:
        self.assertListed({row["provider"] for row in guides.providers() if "signed result" in row["setup"]}, "What to do")


class Gateways(hook.Case):
    @classmethod
    def setUpClass(cls) -> None:
        """Says what a new gateway lacks, before the tests fail on a lookup."""
        missing = missing_entries({"tests/lib/providers/gateways.py, as a function that signs": set(vars(gateways)),
                                   "PAYMENTS in tests/lib/providers/gateways.py": set(PAYMENTS),
                                   "SIMILAR in tests/lib/providers/gateways.py": set(gateways.SIMILAR),
                                   '"secrets" in tests/data/gateways.json': set(VECTORS["secrets"]),
                                   '"accepted" in tests/data/gateways.json': {v["provider"] for v in VECTORS["accepted"]},
                                   "the table in src/provider/protocols/gateway.c": NAMES}, NAMES | set(PAYMENTS))
        assert not missing, "\n".join(missing)
        super().setUpClass()

    def start(self, secrets={}, more=""):
        self.write_conf(*(gateways.section(name, secrets.get(name)) + more for name in PAYMENTS))
        self.process = self.responder()

    def notify(self, name, variables, body):
        return self.process.request(hook.variables(body, path="/webhooks/" + name, **variables), body)

    def assertRejected(self, name, request, word="signature_malformed"):
        with self.subTest(name, body=request[1]):
            self.assertAnswer(self.notify(name, *request), 400, word)

    def test_vectors(self):
        self.start(VECTORS["secrets"])
        for v in VECTORS["accepted"]:
            with self.subTest(v):
                self.assertAnswer(self.notify(v["provider"], v["variables"], v["body"].encode()), 200, "ignored")
            self.assertRejected(v["provider"], (v["variables"], with_other_amount(v["body"].encode())), "signature_mismatch")
        self.assertCountEqual(self.db.sql("SELECT provider, event_id, event_type FROM webhook_inbox"),
                              [(v["provider"], v["id"], v["type"]) for v in VECTORS["accepted"]])
        self.assertEqual(self.db.count("webhook_reviews"), 0)

    @hook.long
    def test_a_forward_is_the_original_request(self):
        """It counts as delivered only with the gateway's own acknowledgement."""
        shop = receiver.Receiver()
        self.addCleanup(shop.close)
        self.start(VECTORS["secrets"], "forward = %s\n" % shop.url)
        for name in PAYMENTS:
            v = [v for v in VECTORS["accepted"] if v["provider"] == name][-1]
            with self.subTest(name):
                variables = {**v["variables"], "QUERY_STRING": "token=a%2Fb&for=" + name, "HTTP_REFERER": "https://gateway.example"}
                self.assertAnswer(self.notify(name, variables, v["body"].encode()), 200)
                self.drain_queue(code=None)
                got = next(got for got in shop.requests if got.path.endswith("?token=a%2Fb&for=" + name))
                self.assertEqual(got.body, v["body"].encode())
                self.assertEqual(got.headers.get("referer"), "https://gateway.example" if name == "payfast" else None)
                for header in "openpayu-signature", "x-openpayu-signature":
                    self.assertEqual(got.headers.get(header), v["variables"].get("HTTP_OPENPAYU_SIGNATURE"))
        self.assertCountEqual([sink for sink, in self.db.sql("SELECT sink FROM hookonce_queue")], REPLIES)

    @hook.long
    def test_a_retry_is_a_duplicate_and_another_status_is_not(self):
        self.start()
        for word in "ignored", "duplicate":
            for name in PAYMENTS:
                answer = self.notify(name, *sign(name, payment(name, **({"notify_time": word} if name == "alipay" else {}))))
                self.assertEqual((answer.status, answer.word, answer.body), (200, word, REPLIES.get(name, b"OK")), name)
            others = [(name, payment(name, **change)) for name, change in OTHER_STATUS.items()]
            others += [("przelewy24", REFUND), ("ecpay", payment("ecpay", SimulatePaid="1"))]
            for part in "10", "20":
                others += [("liqpay", payment("liqpay", status="reversed", refund_amount=part)),
                           ("midtrans", payment("midtrans", transaction_status="partial_refund", refund_amount=part)),
                           ("payu", {"refundId": part, "status": "FINALIZED"}), ("redsys", payment("redsys", Ds_Response="0900", Ds_Amount=part))]
            for name, fields in others:
                self.assertEqual(self.notify(name, *sign(name, fields)).word, word, fields)
        self.assertEqual(self.db.count("webhook_reviews"), 0)

    def test_similar_notifications_are_two_events(self) -> None:
        self.start()
        for word in "ignored", "duplicate":
            for name in PAYMENTS:
                for changes in gateways.SIMILAR[name]:
                    self.assertEqual(self.notify(name, *sign(name, payment(name, **changes))).word, word, (name, changes))
        self.assertEqual(self.db.count("webhook_variants"), 0)

    def test_unsigned_data_makes_no_new_event(self) -> None:
        """Whoever holds a signed result can send it again in any of these forms."""
        self.start()
        for n, (name, options) in enumerate((("liqpay", {}), ("robokassa", {}), ("redsys", {}), ("redsys", {"version": "HMAC_SHA512_V1"}),
                                             ("redsys", {"version": "HMAC_SHA512_V2"}))):
            variables, body = sign(name, payment(name, "100%d" % n), **options)
            fields = fields_of(body)
            changes = [{"lang": "en"}, {"A": "\u00e9"}, {"payload": "{}"}, {"EMail": "ann@example.org"}, {"IsTest": "2"}]
            if options:
                changes += [{"Ds_SignatureVersion": version} for version in ("HMAC_SHA512_V1", "HMAC_SHA512_V2", "other", "")]
            copies = [form({**fields, **change})[1] for change in changes] + [form(dict(reversed(fields.items())))[1], body + b"&x=%FF"]
            if options:
                copies.append(re.sub(rb"Ds_SignatureVersion=\w+&", b"", body))
            self.assertAnswer(self.notify(name, variables, body), 200, "ignored")
            self.assertEqual([self.notify(name, variables, copy).word for copy in copies], ["duplicate"] * len(copies), (name, options))
        self.assertEqual(self.db.count("webhook_inbox"), 5)

    def test_the_character_set_of_a_part_makes_no_new_event(self) -> None:
        """UTF-16 would turn an ASCII value of even length into other characters, and its label is not signed."""
        self.start()
        for n, name in enumerate(("payfast", "liqpay", "robokassa")):
            variables, body = sign(name, payment(name, "100%d" % n))
            self.assertAnswer(self.notify(name, variables, body), 200, "ignored")
            fields = fields_of(body)
            for labelled, charset in itertools.product(fields, ("utf-8", "utf-16", "utf-16le", "utf-16be")):
                label = {labelled: "Content-Type: text/plain; charset=%s\r\n" % charset}
                parts = ('--b\r\nContent-Disposition: form-data; name="%s"\r\n%s\r\n%s\r\n' % (key, label.get(key, ""), value) for key, value in fields.items())
                answer = self.notify(name, {**variables, "CONTENT_TYPE": "multipart/form-data; boundary=b"}, ("".join(parts) + "--b--").encode())
                self.assertEqual(answer.word, "duplicate", (name, labelled, charset))

    def test_robokassa_s_signed_parameters_cannot_be_joined(self) -> None:
        self.start()
        fields = fields_of(sign("robokassa", payment("robokassa", text="a:shp b"))[1])
        self.assertAnswer(self.notify("robokassa", *form(fields)), 200, "ignored")
        fields["shp_label"] += ":Shp_note=" + fields.pop("Shp_note")
        self.assertRejected("robokassa", form(fields))

    def test_a_sample_has_the_signature_of_its_version(self) -> None:
        shop = receiver.Receiver()
        self.addCleanup(shop.close)
        self.start()
        for name, kind, change, field, shape in (
                ("liqpay", "success", "data.version=3", "signature", "[^=]{27}="), ("liqpay", "success", "data.version=7", "signature", "[^=]{43}="),
                ("redsys", "0000", "Ds_SignatureVersion=HMAC_SHA256_V1", "Ds_Signature", "[^=]{43}="),
                ("redsys", "0000", "Ds_SignatureVersion=HMAC_SHA512_V1", "Ds_Signature", "[^=]{86}=="),
                ("redsys", "0000", "Ds_SignatureVersion=HMAC_SHA512_V2", "Ds_Signature", "[^=]{86}")):
            self.hookonce("trigger", name, kind, "--set", change, "--url", shop.url, code=None)
            body = shop.requests[-1].body
            self.assertRegex(fields_of(body)[field], "^%s$" % shape)
            self.assertAnswer(self.notify(name, gateways.FORM, body), 200, "ignored")

    @hook.long
    def test_forgeries(self):
        self.start()
        for name in PAYMENTS:
            variables, body = sign(name, payment(name))
            self.assertRejected(name, sign(name, payment(name), gateways.secret_of(name, "another")), "signature_mismatch")
            if variables is gateways.FORM:
                self.assertEqual(self.notify(name, {}, json.dumps(fields_of(body)).encode()).status, 400)
                repeated = [body + b"&" + alias for pair in body.split(b"&") for alias in
                            (pair, b"+" + pair, pair.replace(b"_", b"."), pair.replace(b"=", b"[]="), pair.replace(b"=", b"%00x="))]
            else:
                repeated = [b'{"%s": "1", %s' % (alias.encode(), body[1:]) for member in json.loads(body)
                            for alias in (member, "\\u%04x%s" % (ord(member[0]), member[1:]))]
            for text in repeated:
                self.assertEqual(self.notify(name, variables, text).status, 400, text)
        self.assertEqual(self.db.count("webhook_inbox"), 0)

    def test_what_a_buyer_gets(self):
        """Each of these has a valid signature."""
        self.start()
        checkout = {"ChoosePayment": "ALL", "MerchantTradeNo": "1001", "ReturnURL": "https://shop.example/", "TradeDesc": "x&TradeNo=77"}
        for name, fields in (
                ("alipay", {"method": "alipay.trade.page.pay.return", "trade_no": "77", "total_amount": "4321.00", "charset": "utf-8"}),
                ("ecpay", checkout), ("ecpay", {**checkout, "RtnCode": "1"}),
                ("ecpay", {"MerchantTradeNo": "1001", "Remark": "x", "RtnCode": "1", "RtnMsg": "x&returnURL=https://shop.example/"}),
                ("liqpay", {"action": "pay", "order_id": "1001", "amount": 4321, "description": '","status":"success'}),
                ("midtrans", payment("midtrans", status_code="201")),
                ("payfast", {"m_payment_id": "1001", "amount": "4321.00", "item_name": "x&payment_status=COMPLETE"}),
                ("przelewy24", {"sessionId": "1001", "merchantId": 11, "amount": 4321, "currency": "PLN"}),
                ("redsys", {"DS_MERCHANT_ORDER": "1001", "DS_MERCHANT_AMOUNT": "4321"}),
                ("robokassa", {"OutSum": "shop:4321", "InvId": "1001"}), ("robokassa", {"OutSum": "11", "InvId": "4321:1001"}),
                ("robokassa", payment("robokassa", text="x\x80\0\0:Shp_paid=1")),
                ("skrill", payment("skrill", mb_amount="", mb_currency="", status="")),
                ("skrill", payment("skrill", mb_amount="\x80\0\0" "4321")), ("skrill", payment("skrill", mb_currency="EUR-", status="2"))):
            self.assertRejected(name, sign(name, fields))
        self.assertRejected("liqpay", sign("liqpay", {"version": 7, "action": "pay", "order_id": "1001", "amount": 4321}, algorithm="sha3_256"))
        self.assertRejected("redsys", sign("redsys", {"DS_MERCHANT_ORDER": "1001", "DS_MERCHANT_AMOUNT": "4321"}, version="HMAC_SHA512_V1"))
        checkout = {"MerchantLogin": "shop", "OutSum": "4321", "InvId": "1001", "shpuser": "7",
                    "SignatureValue": gateways.digest("md5", "shop:4321:1001:%s:shpuser=7" % gateways.secret_of("robokassa"))}
        self.assertRejected("robokassa", form(checkout), "signature_mismatch")
        self.assertRejected("robokassa", form({**checkout, "OutSum": "shop:4321"}))
        variables, body = gateways.payu_text(gateways.secret_of("payu"), "description=Coffee&totalAmount=4321&", "SHA-256")
        self.assertRejected("payu", ({**variables, **gateways.FORM}, body), "not_json")
        self.assertEqual(self.db.count("webhook_inbox"), 0)

    def test_moved_digits_do_not_suppress_another_payment(self):
        self.start()
        for fields in payment("skrill", "001", merchant_id="111"), payment("skrill", "001", mb_amount="1"), payment("skrill", "001"):
            self.assertAnswer(self.notify("skrill", *sign("skrill", fields)), 200, "ignored")

    @hook.long
    def test_rotation(self):
        self.write_conf(*(gateways.section(name, gateways.secret_of(name, "another")) + "secret = " + gateways.secret_of(name) for name in PAYMENTS))
        self.process = self.responder()
        for name in PAYMENTS:
            self.assertAnswer(self.notify(name, *sign(name, payment(name))), 200, "ignored")

    @hook.long
    def test_mutated_vectors(self):
        """No mutation crashes the responder, or makes an event with new signed values."""
        self.test_vectors()
        signed = """SELECT DISTINCT provider, key, value FROM webhook_inbox, jsonb_each(payload)
                     WHERE key ~* '^(data|Ds_MerchantParameters|order_id|status_code|gross_amount|OutSum|InvId|shp.*)$'
                        OR provider = 'skrill' AND key IN ('merchant_id', 'transaction_id', 'mb_amount', 'mb_currency', 'status')"""
        before = self.db.sql(signed)
        chance = random.Random(1)
        pieces = [b"", b"&", b"=", b"%", b"%00", b"\0", b'"', b"\\", b"{", b"[", b",", b":", b"+", b"-", b"9", b"\xff", b"&a=" * 1001]
        for _ in range(3000):
            v = chance.choice(VECTORS["accepted"])
            body = bytearray(v["body"].encode())
            for _ in range(chance.randint(1, 3)):
                at = chance.randrange(len(body))
                body[at:at + chance.choice((0, 1, 1, 8))] = chance.choice(pieces)
            answer = self.notify(v["provider"], v["variables"], bytes(body))
            self.assertIn(answer.status, (200, 400), body)
            if answer.status == 200 and v["provider"] not in ID_HAS_UNSIGNED_FIELDS:
                self.assertEqual(answer.word, "duplicate", body)
        self.assertCountEqual(self.db.sql(signed), before)

    def test_alipay_may_sign_its_sign_type(self):
        self.start()
        variables, body = sign("alipay", payment("alipay", sign_type="RSA2"))
        self.assertRejected("alipay", (variables, body.replace(b"sign_type=RSA2", b"sign_type=RSA")), "signature_mismatch")
        self.assertRejected("alipay", (variables, with_other_amount(body)), "signature_mismatch")
        self.assertAnswer(self.notify("alipay", variables, body), 200, "ignored")
        self.assertAnswer(self.notify("alipay", *sign("alipay", payment("alipay"))), 200, "duplicate")

    def test_configuration(self):
        for section, error in ((gateways.section("ecpay", "KeyAlone"), "HASHKEY:HASHIV"),
                               (gateways.section("alipay", "public") + "algorithm = hash", "must contain {secret}"),
                               (gateways.section("liqpay") + "signed = {gateway}", "{gateway} only as")):
            self.write_conf(section)
            self.assertIn(error, self.hookonce("config", code=None).stderr)
        self.assertIn("Not signed: The query, and all fields but merchant_id", self.hookonce("providers", "skrill").stdout)

    def test_the_preset_names_what_gives_a_buyer_a_signed_result(self):
        """setup prints the same text."""
        for name in "ecpay", "liqpay", "midtrans", "payfast", "redsys", "skrill":
            self.assertRegex(" ".join(self.hookonce("providers", name).stdout.split()), "Setup: .*signed result.* Expects:")

    def test_commands_say_what_they_cannot_sign(self):
        self.write_conf(gateways.section("skrill"))
        shop = receiver.Receiver()
        self.addCleanup(shop.close)
        self.assertIn("use hookonce send", self.hookonce("sign", "-", input="{}", code=2).stderr)
        self.assertIn("no valid merchant_id", self.hookonce("send", "--url", shop.url, "-", input="{}", code=None).stderr)
        self.assertEqual(shop.requests, [])
