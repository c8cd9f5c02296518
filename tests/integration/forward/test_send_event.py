"""hookonce send --event."""
import json
import os
import pathlib
import subprocess

import hook
import marking_route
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
        run = self.hookonce("send", *args, code=code)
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
        self.write_conf(STRIPE + "[endpoint shop]\npath = /shop\nprovider = stripe\nsecret = whsec_shop\n")
        self.deliver(event("evt_1"), "ignored", path="/shop", secret="whsec_shop")
        request = self.received("--url", self.app.url)
        self.assertSigned(request, "whsec_shop")
        self.assertEqual(json.loads(request.body), json.loads(event("evt_1")))
        self.deliver(event("evt_1"), "ignored")
        self.assertFails(2, "use --endpoint", "--event", "evt_1", "--url", self.app.url)
        self.assertSigned(self.received("--url", self.app.url, "--endpoint", "billing"), hook.SECRET)

    def test_errors(self):
        self.write_conf(STRIPE)
        self.deliver(event("evt_1"), "ignored")
        valid = ("--event", "evt_1", "--url", self.app.url)
        self.assertFails(2, "needs a target", *valid[:2])
        self.assertFails(2, "either files or", *valid, "file.json")
        self.assertFails(2, "--forged applies only to files", *valid, "--forged")
        self.assertFails(2, "no endpoint typo", *valid, "--endpoint", "typo")
        self.assertFails(2, "no forward typo; its forwards: none; its endpoints: billing", *valid, "--sink", "typo")
        self.assertFails(1, "not found", "--event", "evt_'2", *valid[2:])
        self.app.answer = lambda request: (500, {}, b"no such order")
        self.assertFails(1, "500 no such order evt_1", *valid)
        self.db.sql("UPDATE webhook_inbox SET payload = '{}', raw_body = NULL")
        self.assertFails(1, "purged or erased", *valid)
        self.assertEqual(len(self.app.requests), 1)


class LiveRoute(Forward):
    """A command that sends a stored event to the route of a configured forward."""

    def setUp(self):
        super().setUp()
        self.app.answer = self.route = marking_route.Route(os.path.join(hook._scratch, self.db.name + ".effects"))
        self.url = self.app.url + "/app"

    def send(self, *args):
        run = self.hookonce("send", *args)
        self.said = run.stderr
        return self.app.requests[-1].headers["Hookonce-Key"]

    def forwarded(self, *keys):
        self.forward(*keys)
        self.deliver(event("evt_1"))
        return self.dispatch()[0].headers["Hookonce-Key"]

    def effects(self):
        return len(self.route.effects.read_text().split())

    def records(self):
        return [row[0].rpartition(" by ")[0] for row in self.db.sql("SELECT what FROM hookonce_history ORDER BY at")]

    def test_the_mark_holds(self):
        key = self.forwarded("once = on")
        self.assertEqual((self.send("--event", "evt_1", "--url", self.url), self.effects()), (key, 1))
        self.assertIn("its mark makes the route skip it", self.said)
        self.assertIn("sent directly to app with its own key by ", self.cli("show", "evt_1"))
        self.assertEqual(self.db.sql("SELECT command FROM hookonce_actions WHERE command <> 'migrate'"), [("send --event evt_1 --forward app",)])

    @hook.long
    def test_every_way_to_name_the_route(self):
        key, file = self.forwarded("once = on"), pathlib.Path(hook._scratch, self.db.name + ".json")
        file.write_text(json.dumps(json.loads(event("evt_1"))))
        for args in (("--event", "evt_1", "--forward", "app"), (str(file), "--url", self.url), (str(file), "--url", self.url, "--secret", hook.SECRET),
                     ("--event", "evt_1", "--url", self.url.replace("127.0.0.1", "user:password@LocalHost") + "//?token=k7Qw2Lr9")):
            self.assertEqual(self.send(*args), key, args)
        self.assertEqual((self.effects(), self.records()), (1, ["sent directly to app with its own key"] * 4))
        self.assertEqual(self.db.count("hookonce_actions", "command LIKE 'send%' AND command <> 'send --event evt_1 --forward app'"), 0)
        file.write_bytes(event("evt_not_stored"))
        self.assertNotIn(key, (self.send("--event", "evt_1", "--url", self.url + "/copy"), self.send(str(file), "--url", self.url)))
        self.assertEqual(len(self.records()), 4)

    @hook.long
    def test_the_key_is_the_one_that_a_dispatcher_sends(self):
        """Before the forward exists, after a replay, and after the forward was purged."""
        self.forward("event_type = other")
        self.deliver(event("evt_1"), "ignored")
        key = self.send("--event", "evt_1", "--forward", "app")
        self.forward()
        self.cli("forward", "app", "--since", "1h", "--yes")
        self.assertEqual((self.dispatch()[0].headers["Hookonce-Key"], self.effects()), (key, 1))
        self.cli("retry", "--processed", "evt_1", "--yes")
        replayed = self.dispatch()[0].headers["Hookonce-Key"]
        self.assertEqual((self.send("--event", "evt_1", "--forward", "app"), self.effects()), (replayed, 2))
        self.db.empty("outbox")
        self.assertEqual(self.send("--event", "evt_1", "--forward", "app"), key)

    @hook.long
    def test_a_file_for_a_later_endpoint(self):
        """An edited file must not take the key of the real event, which has not been forwarded yet."""
        self.write_conf(STRIPE.replace("billing", "first") + STRIPE + "forward = " + self.url)
        self.deliver(event("evt_1"))
        file = pathlib.Path(hook._scratch, self.db.name + ".json")
        file.write_bytes(event("evt_1", amount=1))
        edited = self.send(str(file), "--url", self.url)
        self.assertIn("the file differs from the stored event", self.said)
        key = self.dispatch()[0].headers["Hookonce-Key"]
        file.write_bytes(event("evt_1"))
        self.assertEqual((edited == key, self.send(str(file), "--url", self.url), self.effects()), (False, key, 2))

    @hook.long
    def test_a_new_url_has_no_mark(self):
        self.forwarded("once = on")
        self.write_conf(STRIPE + "forward = app\n[forward app]\nurl = %s/new" % self.app.url)
        self.send("--event", "evt_1", "--forward", "app")
        self.assertIn("this URL has confirmed no mark for it", self.said)

    def test_forwards_that_share_a_route(self):
        self.write_conf(STRIPE + "forward = refunds\nforward = orders\n" + "".join(
            "[forward %s]\nurl = %s\nevent_type = %s\n" % (name, self.url, types) for name, types in (("refunds", "refund.*"), ("orders", "order.*"))))
        self.deliver(event("evt_1"))
        key = self.dispatch()[0].headers["Hookonce-Key"]
        self.assertEqual(self.send("--event", "evt_1", "--url", self.url), key)

    def at_a_terminal(self, reply, *args):
        keyboard, terminal = os.openpty()
        with open(keyboard, "wb", 0) as keys, open(terminal) as stdin:
            keys.write(reply)
            return subprocess.run([hook.OPERATOR, "send", "--event", "evt_1", "--url", self.url, *args], env=self.env, stdin=stdin,
                                  capture_output=True, text=True, timeout=hook.PATIENCE)

    @hook.long
    def test_a_second_effect_is_asked_for_and_recorded(self):
        self.forwarded("once = on")
        refused = self.at_a_terminal(b"n\n", "--key", "again")
        self.assertIn("may apply the event twice: --key gives it another key. Continue?", refused.stderr)
        self.assertEqual((refused.returncode, self.effects(), self.records()), (1, 1, []))
        self.assertEqual(self.at_a_terminal(b"y\n", "--key", "again").returncode, 0)
        self.assertEqual((self.effects(), self.records()), (2, ["sent directly to app with another key"]))

    def test_a_route_without_marks(self):
        self.app.answer = lambda request: 200
        self.forwarded()
        self.assertEqual((self.at_a_terminal(b"\n").returncode, len(self.app.requests)), (1, 1))
        self.send("--event", "evt_1", "--url", self.url)
        self.assertIn("warning: this is the route of forward app, which may apply the event twice", self.said)
        self.assertEqual(len(self.records()), 1)

    def test_nothing_is_sent_unrecorded(self):
        self.forwarded()
        self.db.sql("ALTER TABLE hookonce_history ADD CHECK (false)")
        run = self.hookonce("send", "--event", "evt_1", "--url", self.url, code=None)
        self.assertIn("nothing was sent: a request to the route of forward app must be recorded", run.stderr)
        self.assertEqual((run.returncode > 0, len(self.app.requests)), (True, 1))

    @hook.long
    def test_check_route_is_recorded(self):
        self.forwarded("once = on")
        self.hookonce("check-route", "--event", "evt_1", "--forward", "app", "--yes", code=None)
        self.assertEqual(self.records(), ["sent directly to app with another key"])
