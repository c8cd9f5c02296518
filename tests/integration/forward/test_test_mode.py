"""Guarantee 11: a route would reject an event of Stripe's test mode that came directly, so hookonce never gives one the live signature."""
import hashlib
import hmac
import json
import tempfile
import time

import hook
from forward_case import Forward, event
from receiver import Receiver

TEST, LIVE = "whsec_Tm4Xq8Rb2Vn6Kc0Hs1Fp5Gj9YaZw7Le3", "whsec_Lv9Rt4Vb8Nc3Kd6Hs1Fp5Gj0YaZq7Lm2"


def short_tag(secret):
    """The secret_tag of original.h."""
    digest = 0xcbf29ce484222325
    for byte in secret.encode():
        digest = (digest ^ byte) * 0x100000001b3 % 2 ** 64
    return digest % 251


class TestMode(Forward):
    def site(self, *secrets, keys="", forwards=True, top="", database=None):
        self.write_conf(top, "[endpoint billing]\npath = %s\nprovider = stripe" % hook.PATH, *("secret = " + secret for secret in secrets), keys,
                        *(["forward = app", self.sink("app")] if forwards else []), database=database)

    def rehearse(self, event_id="evt_test", word="accepted", secret=TEST, **members):
        self.assertAnswer(self.cgi(event(event_id, livemode=False, **members), secret), 200, word)

    def signers(self, request):
        """The secrets with which the route could verify a request."""
        header = request.headers["Stripe-Signature"]
        signed = header.split(",")[0].removeprefix("t=").encode() + b"." + request.body
        return [secret for secret in (TEST, LIVE) if hmac.new(secret.encode(), signed, hashlib.sha256).hexdigest() in header]

    def assertRefused(self, event_id="evt_test"):
        self.assertNotIn(event_id, self.sent())
        (state, error), = self.db.sql("SELECT state, q.last_error FROM hookonce_queue AS q JOIN outbox ON id = message_id WHERE source_event_id = '%s'" % event_id)
        self.assertEqual(state, "dead")
        self.assertRegex(error, "^test-mode event.*skip it.*livemode = false")

    def replay(self):
        self.cli("retry", "--processed", "--yes")

    def test_replay_after_going_live(self):
        self.site(TEST)
        self.rehearse()
        self.assertEqual([self.signers(request) for request in self.dispatch()], [[TEST]])
        self.site(LIVE)
        self.assertAnswer(self.cgi(event("evt_live"), LIVE), 200, "accepted")
        self.assertEqual(self.sent(), ["evt_live"])
        self.site("whsec_rotated")
        self.replay()
        self.assertEqual(self.sent(), ["evt_live"])
        self.assertRefused()

    def test_the_advice_works(self):
        self.site(TEST)
        self.rehearse("evt_1")
        self.rehearse("evt_2")
        self.site(LIVE)
        self.assertRefused("evt_1")
        findings = json.loads(self.hookonce("causes", "--json", code=None).stdout)
        finding, = [f for f in findings if f["code"] == "messages_dead"]
        self.assertRegex(finding["advice"], "skip them.*livemode = false")
        self.assertNotIn("application", finding["advice"])
        self.assertRegex(finding["alternative"], "^(hookonce )?skip --endpoint billing ")
        self.cli("skip", "evt_1", "--cause", finding["cause"], "--note", "a test", "--yes")
        self.site(LIVE, keys="livemode = false")
        self.cli("retry", "--cause", finding["cause"], "--yes")
        self.assertEqual(self.sent(), ["evt_2"])

    def test_livemode_true_refuses_whatever_the_secret(self):
        self.site(TEST)
        self.rehearse()
        self.site(TEST, keys="livemode = true")
        self.assertRefused()

    def test_an_endpoint_with_both_secrets(self):
        self.site(LIVE, TEST)
        self.rehearse()
        self.assertAnswer(self.cgi(event("evt_live"), LIVE), 200, "accepted")
        requests = {request.headers["Hookonce-Event-Id"]: request for request in self.dispatch()}
        self.assertEqual({name: self.signers(request) for name, request in requests.items()}, {"evt_test": [TEST], "evt_live": [TEST, LIVE]})
        self.cli("send", "--event", "evt_test", "--url", self.app.url + "/other")
        self.assertEqual(self.signers(self.app.requests[-1]), [TEST])
        signed = requests["evt_live"], requests["evt_test"], self.app.requests[-1]  # once() verifies this header
        self.assertEqual([request.headers["Hookonce-Signature"].count("v1=") for request in signed], [2, 1, 1])

    def test_a_live_secret_with_the_same_short_tag(self):
        self.site(TEST)
        self.rehearse()
        twin = next(secret for secret in ("whsec_%d" % n for n in range(10000)) if short_tag(secret) == short_tag(TEST))
        self.assertEqual(self.db.one("SELECT request #>> '{original,secret_tag}' FROM webhook_inbox"), str(short_tag(twin)))
        self.site(twin)
        self.assertRefused()

    def test_events_of_earlier_releases(self):
        """They have only the short tag."""
        self.site(TEST)
        self.rehearse()
        self.db.sql("UPDATE webhook_inbox SET request = request - 'test_secret'")
        self.assertEqual(self.sent(), ["evt_test"])
        self.site(LIVE)
        self.replay()
        self.assertRefused()

    def test_events_of_release_1_0(self):
        """They have no record, so they are sent as before, until there is a sign of live mode."""
        self.site(TEST)
        self.rehearse()
        self.db.sql("UPDATE webhook_inbox SET request = (request - 'test_secret') #- '{original,secret_tag}'")
        self.assertEqual(self.sent(), ["evt_test"])
        self.site(TEST, LIVE)
        self.replay()
        self.assertRefused()
        self.site(LIVE)
        self.assertAnswer(self.cgi(event("evt_live"), LIVE), 200, "accepted")
        self.cli("retry", "evt_test", "--yes")
        self.assertRefused()

    def test_backfill(self):
        self.site(TEST, forwards=False)
        self.rehearse("evt_1", "ignored")
        self.site(TEST)
        self.cli("forward", "app", "--since", "1d", "--yes")
        self.assertEqual(self.sent(), ["evt_1"])
        self.site(TEST, forwards=False)
        self.rehearse("evt_2", "ignored")
        self.site(LIVE)
        self.cli("forward", "app", "--since", "1d", "--yes")
        self.assertRefused("evt_2")

    @hook.long
    def test_spool(self):
        spool = "spool = " + self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp"))
        self.site(TEST, top=spool, database="host=%s dbname=none" % hook.NOWHERE)
        self.rehearse(word="spooled")
        self.site(LIVE, top=spool)
        hook.wait_for(lambda: self.drain_queue() and self.forwards(), hook.PATIENCE)
        self.assertRefused()
        self.site(TEST, top=spool)
        self.again()
        self.assertEqual(self.sent(), ["evt_test"])

    @hook.long
    def test_reconcile(self):
        """A fetched event has no signature. The site goes live, but keeps its api_key for test mode."""
        listed = []
        api = Receiver(lambda r: (200, {}, json.dumps({"data": listed, "has_more": False}).encode()) if "/v1/" in r.path else 403)
        self.addCleanup(api.close)

        def fetch(event_id, secret):
            listed[:] = [json.loads(event(event_id, object="event", livemode=False, created=int(time.time()) - 3600))]
            self.site(secret, keys="api = %s\napi_key = rk_test_1\naccount = none" % api.url)
            self.cli("reconcile", "billing", "--since", "1d", "--type", "order.paid")

        self.site(TEST)
        self.rehearse()
        fetch("evt_rehearsal", TEST)
        self.assertEqual(sorted(self.sent()), ["evt_rehearsal", "evt_test"])
        fetch("evt_switched", LIVE)
        self.assertRefused("evt_switched")
        self.assertAnswer(self.cgi(event("evt_live"), LIVE), 200, "accepted")
        self.rehearse("evt_connected", "ignored", LIVE, account="acct_1")  # Stripe sends these to a live webhook
        fetch("evt_later", LIVE)
        self.assertRefused("evt_later")

    def test_send_event(self):
        self.site(TEST)
        self.rehearse()
        send = "send", "--event", "evt_test", "--url", self.app.url + "/other"
        self.cli(*send)
        self.assertEqual([self.signers(request) for request in self.app.requests], [[TEST]])
        self.site(LIVE)
        for command in send, ("check-route", *send[1:]):
            self.assertRegex(self.hookonce(*command, code=1).stderr, "evt_test is a test-mode event.*livemode = false")
        self.assertEqual(len(self.app.requests), 1)

    @hook.long
    def test_check_route_can_still_forge_a_signature(self):
        self.site(TEST)
        self.rehearse()
        self.hookonce("check-route", "--event", "evt_test", "--url", self.app.url + "/other", "--yes", code=None)
        self.assertEqual(self.signers(self.app.requests[0]), [])

    def test_samples(self):
        """A new sample may be retried after a wrong secret was corrected. A replayed or an old one may not."""
        self.site(TEST)
        self.rehearse("evt_new")
        self.rehearse("evt_old")
        self.db.sql("UPDATE webhook_inbox SET test = true; UPDATE webhook_inbox SET received_at = now() - interval '2 days' WHERE event_id = 'evt_old'")
        self.site(LIVE)
        self.assertEqual(self.sent(), ["evt_new"])
        self.assertRefused("evt_old")
        self.cli("replay", "evt_new", "--yes")
        self.assertRefused("evt_new")
