"""hookonce send --event."""
import json

import hook
from forward_case import STRIPE, Forward, event
from receiver import KEY


class SendEvent(Forward):
    def received(self, *args):
        self.assertRegex(self.cli("send", "--event", "evt_1", *args), r"^20\d .*evt_1\n$")
        return self.app.requests[-1]

    def assertSigned(self, request, secret):
        signature = request.headers["Stripe-Signature"]
        self.assertEqual(signature, hook.sign(request.body, secret, signature[2:].split(",")[0]))

    def assertFails(self, code, message, *args):
        run = self.operator("send", *args, env=hook.environment())
        self.assertEqual(run.returncode, code, run)
        self.assertIn(message, run.stdout + run.stderr)

    def test_read_only(self):
        """The sink's credentials are sent only on request."""
        self.forward("secret = " + KEY, "header = Authorization: Bearer t")
        body = event("evt_1", name="Zoë")
        self.deliver(body)
        self.db.sql("ALTER DATABASE %s SET default_transaction_read_only = on" % self.db.name)
        self.app.answer = lambda request: 202
        request = self.received("--url", self.app.url)
        self.assertSigned(request, hook.SECRET)
        self.assertEqual((request.body, request.headers["Hookonce-Event-Id"], request.headers["Authorization"]), (body, "evt_1", None))
        request = self.received("--sink=app")
        self.assertEqual((request.path, request.signed_well(), request.headers["Authorization"]), ("/app", True, "Bearer t"))
        self.assertEqual(self.forwards("attempts = 0 AND published_at IS NULL"), ["evt_1"])

    def test_finds_the_endpoint(self):
        self.configure(STRIPE + "[endpoint shop]\npath = /shop\nprovider = stripe\nsecret = whsec_shop\n")
        self.deliver(event("evt_1"), "ignored", path="/shop", secret="whsec_shop")
        request = self.received("--url", self.app.url)
        self.assertSigned(request, "whsec_shop")
        self.assertEqual(json.loads(request.body), json.loads(event("evt_1")))
        self.deliver(event("evt_1"), "ignored")
        self.assertFails(2, "use --endpoint", "--event", "evt_1", "--url", self.app.url)
        self.assertSigned(self.received("--url", self.app.url, "--e", "billing"), hook.SECRET)

    def test_errors(self):
        self.configure(STRIPE)
        self.deliver(event("evt_1"), "ignored")
        valid = ("--event", "evt_1", "--url", self.app.url)
        self.assertFails(2, "needs a target", *valid[:2])
        self.assertFails(2, "either files or", *valid, "file.json")
        self.assertFails(2, "--forged applies only to files", *valid, "--forged")
        self.assertFails(2, "no endpoint typo", *valid, "--endpoint", "typo")
        self.assertFails(2, "is named typo", *valid, "--sink", "typo")
        self.assertFails(1, "not found", "--event", "evt_'2", *valid[2:])
        self.app.answer = lambda request: (500, {}, b"no such order")
        self.assertFails(1, "500 no such order evt_1", *valid)
        self.db.sql("UPDATE webhook_inbox SET payload = '{}', raw_body = NULL")
        self.assertFails(1, "purged or erased", *valid)
        self.assertEqual(len(self.app.requests), 1)
