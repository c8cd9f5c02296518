"""What the most used providers send beside their usual requests."""
import json
import urllib.parse

import hook
import signature_vectors
from forward_case import Forward
from scheme_case import FORM, b64, mac

SETTINGS = "key=webhooks_sharedkey_00000000000000000000000001,algorithm=HMAC_SHA256"


class PopularPresets(Forward):
    def endpoint(self, provider, *lines):
        return self.start("\n".join(("[endpoint e]\npath = /e\nsecret = s3cret\nprovider = " + provider, "forward = " + self.app.url, *lines)))

    def test_vectors(self):
        signature_vectors.check(self, hook.FCGI)

    def test_twilio_is_signed_again_with_the_same_hash(self):
        r = self.endpoint("twilio", "url = https://example.com/e", "sign_url = forward", "context = off")
        for hash, settings in ("sha256", SETTINGS), ("sha1", None):
            def sign(url):
                return b64(mac("s3cret", (url + "MessageSid" + hash).encode(), hash))
            self.assertAnswer(r.post("/e", urllib.parse.urlencode({"MessageSid": hash}).encode(), {
                "CONTENT_TYPE": FORM, "HTTP_X_TWILIO_SIGNATURE": sign("https://example.com/e"), "HTTP_X_TWILIO_WEBHOOKS_SIGNATURE_SETTINGS": settings}), 200)
            request, = self.dispatch()
            self.assertEqual(request.headers["X-Twilio-Signature"], sign("http://" + request.headers["Host"] + request.path))
            self.assertEqual(request.headers["X-Twilio-Webhooks-Signature-Settings"], settings)

    def test_large_order_from_shopify(self):
        body = json.dumps({"id": 1, "note": "x" * (2 << 20)}).encode()
        self.assertAnswer(self.endpoint("shopify").post("/e", body, {
            "HTTP_X_SHOPIFY_HMAC_SHA256": b64(mac("s3cret", body)), "HTTP_X_SHOPIFY_WEBHOOK_ID": "w1", "HTTP_X_SHOPIFY_TOPIC": "orders/updated"}), 200)
        self.assertEqual([request.body for request in self.dispatch()], [body])

    def test_mailgun_does_not_repeat_every_event(self):
        self.endpoint("mailgun")
        self.assertIn("sends_once = on", self.cli("config"))
        self.assertRegex(self.hookonce("providers", "mailgun").stdout, "Expects: .*; events of the type delivered are never retried")
