"""The presets apple, google-play and wix, and keys from a certificate chain. test_app_store_oracles.py has the verdicts on
signatures."""
import hashlib
import json
import re
import ssl

import app_stores
import chains
import hook
import presets
from app_stores import APP, APPLE_CLAIMS, apple_body, notification, play_notification, pubsub_body, subject, wix_body
from chains import CHAIN, DAY, NOW, certificate, intermediate, leaf

CHAINED = ("[endpoint acme]\npath = /webhooks/acme\nprovider = hmac\nalgorithm = ES256\nsignature = body\npublic_keys = x5c\n"
           "id = body:id\ntype = is:any\n")


class Apple(app_stores.Case):
    def test_only_this_app_and_this_root(self):
        """Guarantee 5."""
        responder = self.start(self.apple())
        for body, word, hint in (
                (apple_body(notification(data=subject(bundleId="com.other"))), "claim_mismatch", "bundleId is"),
                (apple_body(notification(data=subject(environment="Sandbox"))), "claim_mismatch", "environment is"),
                (apple_body(notification(), chain=(CHAIN[0], intermediate(signer="another"), CHAIN[2])), "signature_mismatch", "not trusted"),
                (apple_body(notification(), chain=(leaf(marker=None), *CHAIN[1:])), "signature_mismatch", "lacks a required extension")):
            answer = self.post(responder, "apple", body)
            self.assertAnswer(answer, 400, word)
            self.assertIn(hint, answer.log + responder.log)
        self.assertAnswer(self.post(responder, "apple", apple_body(notification(subtype="BILLING_RECOVERY"))), 200)
        self.assertEqual(self.receipts(), [("n1", "DID_RENEW", "1")])

    @hook.slow
    def test_one_endpoint_for_both_environments_and_two_apps(self):
        section = self.apple(APPLE_CLAIMS + "claim = environment Sandbox\nclaim = bundleId a\nclaim = bundleId b\n")
        responder = self.start(re.sub("secret = .*\n", "", section))
        for n, (status, changes) in enumerate([(200, {}), (200, {"bundleId": "b"}), (200, {"environment": "Sandbox", "appAppleId": None}),
                                               (400, {"appAppleId": None}), (400, {"bundleId": APP})]):
            body = apple_body(notification(str(n), data=subject(**{"bundleId": "a", **changes})))
            self.assertAnswer(self.post(responder, "apple", body), status)

    @hook.slow
    def test_the_default_root_is_apples(self):
        responder = self.start(re.sub("certificate = .*\n", "", self.apple()))
        self.assertAnswer(self.post(responder, "apple", apple_body(notification())), 400, "signature_mismatch")
        with open(hook.FCGI, "rb") as f:
            roots = re.findall(b"-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----", f.read())
        self.assertIn("63343abfb89a6a03ebb57e9b3f5fa7be7c4f5c756f3017b3a8c488c3653e9179",
                      [hashlib.sha256(ssl.PEM_cert_to_DER_cert(root.decode())).hexdigest() for root in roots])

    @hook.slow
    def test_the_app_must_be_named(self):
        for section, message in (
                (self.apple(""), "must name its environment"),
                (self.apple("claim = environment Xcode\n"), "must name its environment"),
                (self.apple("claim = environment Sandbox\nclaim = environment\n"), "must name its environment"),
                (self.apple("claim = environment Production\n"), "claim = appAppleId NUMBER"),
                (self.apple("claim = environment Production\nclaim = appAppleId\n"), "claim = appAppleId NUMBER"),
                (self.apple(APPLE_CLAIMS + "claim = bundleId\n"), "claim = bundleId com.example.app"),
                (re.sub("secret = .*\n", "", self.apple()), "has no secret: .* Bundle ID"),
                (re.sub("package_name = .*\n", "", presets.section("google-play")), "add package_name")):
            self.assertRegex(self.refused(section), message)


@hook.slow
class GooglePlay(app_stores.Case):
    def test_types_have_names(self):
        def other(member, **content):
            return play_notification(subscriptionNotification=None, **{member: content})

        responder = self.start(presets.section("google-play"))
        cases = [(play_notification(4), "SUBSCRIPTION_PURCHASED"), (play_notification(22), "SUBSCRIPTION_PRICE_STEP_UP_CONSENT_UPDATED"),
                 (play_notification(14), "SUBSCRIPTION_14"), (play_notification(99), "SUBSCRIPTION_99"), (play_notification(-1), "SUBSCRIPTION"),
                 (other("oneTimeProductNotification", notificationType=2), "ONE_TIME_PRODUCT_CANCELED"),
                 (other("voidedPurchaseNotification", orderId="1"), "VOIDED_PURCHASE"), (other("testNotification"), "TEST"),
                 (other("pendingRefundReviewNotification", orderId="1"), "PENDING_REFUND_REVIEW"),
                 (other("futureKindNotification", notificationType=2), "FUTURE_KIND_2"),
                 ({"isNotification": True, "oldNotification": None, **other("testNotification")}, "TEST"),
                 (other("Notification"), "unknown"), (other("x" * 300 + "Notification"), "unknown"), (other("future"), "unknown")]
        for kind in presets.run("trigger", "google-play")[1].split():
            cases.append((json.loads(presets.run("trigger", "--print", "google-play", kind)[1])["message"]["data"], kind))
        for n, (data, _) in enumerate(cases):
            self.assertAnswer(self.post(responder, "google-play", pubsub_body("%02d" % n, data)), 200)
        self.assertEqual([row[1] for row in sorted(self.receipts())], [kind for _, kind in cases])

    def test_a_kind_that_was_stored_as_unknown_stays_a_duplicate(self):
        responder = self.start(presets.section("google-play"))
        body = pubsub_body("1", play_notification(subscriptionNotification=None, pendingRefundReviewNotification={}))
        self.assertAnswer(self.post(responder, "google-play", body), 200, "ignored")
        self.db.sql("UPDATE webhook_inbox SET event_type = 'unknown' WHERE event_id = '1'")
        self.assertAnswer(self.post(responder, "google-play", body), 200, "duplicate")
        self.assertEqual(self.receipts(), [("1", "unknown", "2")])

    def test_two_topics_may_use_one_id(self):
        for name in "google-play", "google-pubsub":
            responder = self.start(presets.section(name))
            for token, word, reviews in ("a", "ignored", 0), ("a", "duplicate", 0), ("b", "duplicate", 1):
                self.assertAnswer(self.post(responder, name, pubsub_body("1", play_notification(token=token))), 200, word)
                self.assertEqual(self.db.count("webhook_reviews", "reason = 'variant' AND provider = '%s'" % name), reviews)

    def test_other_apps_are_rejected_and_other_messages_parked(self):
        responder = self.start(presets.section("google-play").replace(APP, APP + " com.second"))
        for n, (data, status, word) in enumerate([(play_notification(packageName="com.second"), 200, "ignored"),
                                                  (play_notification(packageName="com.example"), 400, "claim_mismatch"),
                                                  (play_notification(packageName=APP + " com.second"), 400, "claim_mismatch"),
                                                  (play_notification(packageName=None), 200, "parked"), (b"hello", 200, "parked")]):
            self.assertAnswer(self.post(responder, "google-play", pubsub_body(str(n), data)), status, word)


@hook.slow
class Wix(app_stores.Case):
    def test_only_newer_events_have_an_id(self):
        responder = self.start(self.wix())
        for body, word in ((wix_body({"id": "e1"}), "ignored"), (wix_body({"id": "p1", "price": 1}, "ProductChanged"), "ignored"),
                           (wix_body({"id": "p1", "price": 2}, "ProductChanged"), "ignored"),
                           (wix_body({"id": "p1", "price": 2}, "ProductChanged", iat=NOW - 1, exp=NOW + DAY), "duplicate")):
            self.assertAnswer(self.post(responder, "wix", body), 200, word)
        self.assertEqual(self.receipts()[0], ("e1", "wix.ecom.v1.order_created", "1"))

    def test_older_events_can_repeat(self):
        responder = self.start(self.wix())
        for kind in "AppInstalled", "com.wix.ecommerce.catalog.api.v1.ProductChanged":
            for issued, word in (NOW - 9, "ignored"), (NOW, "ignored"), (NOW, "duplicate"):
                self.assertAnswer(self.post(responder, "wix", wix_body({"a": 1}, kind, iat=issued)), 200, word)
        for words in ("ignored", "ignored"), ("duplicate", "ignored"):
            for kind, word in zip(("wix.ecom.v1.order_created", "SitePropertiesUpdated"), words):
                self.assertAnswer(self.post(responder, "wix", wix_body({"id": "e1"}, kind)), 200, word)
            self.db.sql("UPDATE webhook_inbox SET received_at = received_at - interval '3 days'")

    def test_a_slow_handler_is_left_to_the_worker(self):
        self.db.sql("CREATE FUNCTION slow(event jsonb) RETURNS void LANGUAGE sql AS 'SELECT pg_sleep(0.5)';"
                    "INSERT INTO webhook_handlers (provider, event_type, handler) VALUES ('wix', '*', 'slow(jsonb)')")
        responder = self.start(self.wix().replace("patience = 60s\n", ""))
        self.assertRegex(self.cli("config"), r"(?s)mode = auto\n.*deadline = 375ms\n")
        hook.wait_for(lambda: self.post(responder, "wix", wix_body({"id": "1"})).status == 200)
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NULL"), 1)


@hook.slow
class Chains(app_stores.Case):
    def test_a_custom_sender_has_any_chain_to_its_roots(self):
        second = certificate("second", "second", ca=True)
        roots = self.file("roots.pem", chains.pem(CHAIN[2]) + chains.pem(second))
        responder = self.start(CHAINED + "claim = aud us\ncertificate = file:%s\n" % roots)
        plain = (leaf(marker=None), intermediate(marker=None))
        cases = [(200, plain), (200, CHAIN), (200, (leaf(issuer="second"),)), (400, CHAIN[:1]), (400, ()), (400, CHAIN * 2),
                 (400, (leaf(issuer="leaf"),)), (400, (leaf(issuer="third"), certificate("third", "third", ca=True))),
                 (400, (CHAIN[0] + b"\0", CHAIN[1])), (400, (leaf(end=NOW - DAY), CHAIN[1]))]
        for n, (status, chain) in enumerate(cases):
            token = chains.token({"id": str(n), "aud": "us", "signedDate": (NOW - 2 * DAY) * 1000}, chain)
            self.assertEqual((n, self.post(responder, "acme", token.encode()).status), (n, status))

    def test_a_root_and_a_recipient_are_required(self):
        root = "certificate = file:%s\n" % self.file("root.pem", chains.pem(CHAIN[2]))
        self.assertIn("needs a trusted root", self.refused(CHAINED + "claim = aud us\n"))
        self.assertIn("claim = aud AUDIENCE", self.refused(CHAINED + root))
        self.assertIn("is not a certificate in PEM, DER or base64", self.refused(CHAINED + "claim = aud us\ncertificate = file:%s\n" % self.file("junk.pem", "junk")))
        self.assertIn("certificate is the root for", self.refused(self.wix(root)))
