"""A forward is the original request: only its signatures and timestamps are renewed."""
import hashlib
import json
import re
import time

import hook
import senders
from forward_case import Forward, event
from scheme_case import FORM, b64, mac

OLD, NEW = "old-secret-0123456789", "new-secret-0123456789"
ADDED = re.compile(r"Host|Accept|Content-Length|User-Agent|Hookonce-.*|Idempotency-Key|Fencing-Token")


def hex_mac(secret, data, algorithm="sha256"):
    return mac(secret, data, algorithm).hex()


class Original(Forward):
    def endpoint(self, provider, *keys, secrets=(OLD,), sink=()):
        self.write_conf("[endpoint in]\npath = /in\nprovider = %s\nforward = app\n%s\n%s" % (
            provider, "\n".join([*keys, *("secret = " + s for s in secrets)]), self.sink("app", *sink)))

    def post(self, body, headers, **variables):
        self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/in", headers=headers, **variables), body), 200, "accepted")

    def headers(self, request):
        """The sender's headers, in order."""
        return [(name, value) for name, value in request.headers.items() if not ADDED.fullmatch(name)]

    def stored(self):
        return self.db.one("SELECT string_agg(request::text, '') FROM webhook_inbox")

    def test_show_lists_headers_and_query(self):
        self.endpoint("gitea")
        self.post(b"{}", {"X-Gitea-Event": "push", "X-Gitea-Delivery": "d1", "X-Gitea-Signature": hex_mac(OLD, b"{}")}, QUERY_STRING="shop=7")
        shown = self.cli("show", "d1")
        self.assertRegex(shown, r"(?im)^(headers +| {13})x-gitea-event: push$")
        self.assertIn("\nquery        shop: 7\n", shown)

    def test_names_order_and_companions(self):
        self.endpoint("gitea")
        body = b'{"ref": "main"}'
        sent = {"X-Zebra": "z", "X-GitHub-Event": "push", "X-Hub-Signature-256": "sha256=" + hex_mac(OLD, body), "X-Gitea-Event": "push",
                "X-Gogs-Signature": hex_mac(OLD, body), "X-Gitea-Signature": hex_mac(OLD, body), "Traceparent": "00-1", "X-Gitea-Delivery": "d1"}
        self.post(body, {**sent, "X-Checksum": hex_mac(OLD, body), "X-Forwarded-For": "192.0.2.1", "Connection": "close", "Hookonce-Tenant": "other"})
        request, = self.dispatch()
        self.assertEqual(self.headers(request), [("Content-Type", "application/json"), *sent.items()])
        self.assertNotIn("Hookonce-Tenant", request.headers)
        self.assertNotIn(hex_mac(OLD, body), self.stored())
        self.assertNotIn("x-zebra", self.db.one("SELECT request -> 'headers' FROM webhook_inbox"))

    def test_withheld_values(self):
        self.forward(endpoint="context = query:pass header:Cookie header:X-Real-IP")
        private = {"Authorization": "Bearer private1", "Cookie": "a=private2", "X-Shop-Key": "private3", "X-Echo": hook.SECRET,
                   "X-Long": "private4" * 600, "Via": "private5", "X-Caller": "bearer private8", "X-User": "eyJprivate9.e30.c2ln",
                   "Referer": "https://a.example/?t=private10", "X-Psk": "private11", "Idempotency-Key": "private12",
                   "X-Access-Token": "private13", "X-Api-Key": "private14"}  # only their names reveal these two as credentials
        self.deliver(event("evt_1"), headers={**private, "X-Real-IP": "192.0.2.1"},
                     QUERY_STRING="z=%7e+1&key=6&pass=2&token=7&flag&z=2&" + hook.SECRET)
        request, = self.dispatch()
        self.assertEqual((request.path, request.headers["X-Real-IP"]), ("/app?z=%7e+1&key=6&pass=2&token=7&flag&z=2", "192.0.2.1"))
        self.assertNotRegex(self.stored() + str(request.headers), "private|" + hook.SECRET)
        self.assertEqual(request.headers["Idempotency-Key"], "webhook:evt_1:stripe:billing:to:app")
        advice = dict(re.findall(r"(?m)^withheld +(\S+): (.*)", self.cli("show", "evt_1")))
        self.assertEqual(set(advice), {"query:********", *("header:" + name.lower() for name in private)})
        for place in "header:x-shop-key", "header:via", "header:idempotency-key":
            self.assertIn("context = " + place, advice[place])
        for place in "header:x-access-token", "header:x-api-key":
            self.assertIn("it has the name of a credential; to keep it, set context = " + place, advice[place])
        self.assertIn("header = authorization: VALUE", advice["header:authorization"])
        self.assertEqual(re.findall(r"context cannot keep (\S+):", self.cli("config")), ["header:Cookie"])

    def test_rotation_with_one_signature(self):
        def signer(request):
            t, h1 = re.fullmatch(r"ts=(\d+);h1=(\w+)", request.headers["Paddle-Signature"]).groups()
            return {hex_mac(s, t.encode() + b":" + request.body): s for s in (OLD, NEW)}[h1]

        body, t = b'{"event_id": "evt_1", "event_type": "a.b"}', str(int(time.time()))
        self.endpoint("paddle", "tolerance = 1h")
        self.post(body, {"Paddle-Signature": "ts=%s;h1=%s" % (t, hex_mac(OLD, t.encode() + b":" + body))})
        self.endpoint("paddle", secrets=(NEW, OLD))
        self.app.answer = lambda request: 200 if signer(request) == NEW else 400
        for _ in range(3):
            self.dispatch()
            self.db.set_deliveries("available_at = now()")
        self.assertEqual([signer(request) for request in self.app.requests], [OLD, OLD, NEW])
        self.assertEqual(self.forwards("published_at IS NOT NULL"), ["evt_1"])

    @hook.slow
    def test_context_off(self):
        self.endpoint("github", "context = off")
        self.post(b"{}", {"X-GitHub-Event": "push", "X-GitHub-Delivery": "d1", "X-Other": "private", "X-Hub-Signature-256": "sha256=" + hex_mac(OLD, b"{}")},
                  QUERY_STRING="a=private")
        request, = self.dispatch()
        self.assertEqual([name for name, _ in self.headers(request)], ["Content-Type", "X-GitHub-Event", "X-GitHub-Delivery", "X-Hub-Signature-256"])
        self.assertNotIn("private", self.stored() + request.path)

    @hook.slow
    def test_id_that_contains_a_short_secret(self):
        self.endpoint("github", secrets=("test",))
        self.post(b"{}", {"X-GitHub-Event": "push", "X-GitHub-Delivery": "test-1", "X-Hub-Signature-256": "sha256=" + hex_mac("test", b"{}")})
        self.assertEqual(self.dispatch()[0].headers["X-GitHub-Delivery"], "test-1")

    @hook.slow
    def test_layout_and_no_invented_header(self):
        self.endpoint("hmac", "header = X-ACME-Signature", "separator = comma", "prefix = sha256=", "timestamp = t=", "signed = {body}{time}",
                      "id = header:ce-source + header:ce-id", "id = body:id", "type = header:ce-type", "type = body:type")
        body, t = b'{"id": "1", "type": "a"}', "%d205" % time.time()
        self.post(body, {"X-ACME-Signature": "sha256=%s, alg=hs, v0=%s, t=%s" % (hex_mac(OLD, body + t.encode()), "ab" * 32, t)})
        request, = self.dispatch()
        t = re.search(r"t=(\d{13})$", request.headers["X-ACME-Signature"])[1]
        self.assertEqual(self.headers(request)[1:], [("X-ACME-Signature", "sha256=%s, alg=hs, t=%s" % (hex_mac(OLD, body + t.encode()), t))])
        self.assertNotIn("abab", self.stored())

    @hook.slow
    def test_timestamp_in_the_body(self):
        self.endpoint("linear")
        template = b'{"type": "Issue", "data": {"webhookTimestamp": 1},\n "webhookTimestamp" : %d , "n": 1.0}'
        began = int(time.time())
        body = template % ((began - 3600) * 1000)
        self.post(body, {"Linear-Delivery": "d1", "Linear-Timestamp": str((began - 3600) * 1000), "Linear-Signature": hex_mac(OLD, body), "Content-MD5": "x"})
        request, = self.dispatch()
        stamp = json.loads(request.body)["webhookTimestamp"]
        for renewed in stamp, int(request.headers["Linear-Timestamp"]):
            self.assertIn(renewed // 1000, range(began - 1, int(time.time()) + 1))
        self.assertEqual((request.body, request.headers["Linear-Signature"]), (template % stamp, hex_mac(OLD, request.body)))
        self.assertNotIn("Content-MD5", request.headers)

    @hook.slow
    def test_hubspot_versions(self):
        url = "https://shop.example/in"
        self.endpoint("hubspot", "url = " + url)
        for version, signed in ("v1", OLD), ("v2", OLD + "POST" + url):
            body, t = b'[{"eventId":"%s","subscriptionType":"a.b","occurredAt":1}]' % version.encode(), "%d000" % time.time()
            sent = {"X-HubSpot-Signature-Version": version, "X-HubSpot-Signature": hashlib.sha256(signed.encode() + body).hexdigest()}
            self.post(body, {**sent, "X-HubSpot-Request-Timestamp": t, "X-HubSpot-Signature-v3": b64(mac(OLD, ("POST" + url).encode() + body + t.encode()))})
            request, = self.dispatch()
            self.assertEqual(self.headers(request)[1:3], list(sent.items()))
            self.assertNotIn(sent["X-HubSpot-Signature"], self.stored())

    @hook.slow
    def test_both_names_of_standard_webhooks(self):
        secret, body = senders.whsec("both"), b'{"type": "a.b"}'
        self.endpoint("clerk", secrets=(secret,))

        def signed(at):
            return {**senders.standard("SVIX")(secret, body, at, "1"), **senders.standard("WEBHOOK")(secret, body, at, "1")}

        self.post(body, {}, **signed(int(time.time()) - 100))
        request, = self.dispatch()
        self.assertGreater(int(request.headers["webhook-timestamp"]), time.time() - 100)
        for name, value in self.headers(request)[1:]:
            at = int(request.headers[name.split("-")[0] + "-timestamp"])
            self.assertEqual((name, value), (name.lower(), signed(at)["HTTP_" + name.upper().replace("-", "_")]))
        self.assertEqual(len(self.headers(request)), 7)

    @hook.slow
    def test_record_of_release_1_0_0(self):
        self.endpoint("github", "context = off", secrets=(OLD, NEW))
        self.post(b"{}", {"X-GitHub-Event": "push", "X-GitHub-Delivery": "d1", "X-Hub-Signature-256": "sha256=" + hex_mac(NEW, b"{}")})
        self.db.sql("""UPDATE webhook_inbox SET request = '{"headers": {}, "query": {"a": "b c"}, "original":
                       {"headers": {"content-type": "application/json"}, "signed_in": {"X-Hub-Signature-256": true}, "query": "a=b+c"}}'""")
        request, = self.dispatch()
        self.assertEqual((request.path, dict(self.headers(request))), ("/app?a=b+c", {
            "Content-Type": "application/json", "X-GitHub-Event": "push", "X-GitHub-Delivery": "d1",
            "X-Hub-Signature-256": "sha256=" + hex_mac(OLD, b"{}"), "X-Hub-Signature": "sha1=" + hex_mac(OLD, b"{}", "sha1")}))

    @hook.slow
    def test_sink_url_is_signed(self):
        def route(request):
            url = "%s://%s%s" % (request.headers.get("X-Forwarded-Proto", "http"), request.headers["Host"], request.path)
            return 200 if request.headers["x-square-hmacsha256-signature"] == b64(mac(OLD, url.encode() + request.body)) else 403

        self.app.answer, url = route, "https://shop.example/in?a=1"
        self.endpoint("square", "url = " + url)
        self.assertIn("set sign_url = forward in [sink app]", self.cli("config"))
        for event_id, headers in ("evt_1", ()), ("evt_2", ("header = Host: app.example", "header = X-Forwarded-Proto: https")):
            self.endpoint("square", "url = " + url, sink=("sign_url = sink", *headers))
            self.assertNotIn("signs the URL", self.cli("config"))
            body = json.dumps({"event_id": event_id, "type": "a.b"}).encode()
            self.post(body, {"x-square-hmacsha256-signature": b64(mac(OLD, url.encode() + body))}, QUERY_STRING="a=1")
            request, = self.dispatch()
            self.assertEqual((route(request), request.path, request.headers["X-Forwarded-Host"]), (200, "/app?a=1", None))
            self.cli("send", "--event", event_id, "--sink", "app")
            self.cli("send", "--event", event_id, "--url", self.app.url + "/elsewhere")
            self.cli("trigger", "square", "payment.updated", "--url", self.app.url + "/app")

    @hook.slow
    def test_sink_url_with_a_form(self):
        self.endpoint("twilio", "url = https://shop.example/in", sink=("sign_url = forward",))
        self.post(b"To=1", {"X-Twilio-Signature": b64(mac(OLD, b"https://shop.example/in?a=1To1", "sha1"))}, CONTENT_TYPE=FORM, QUERY_STRING="a=1")
        request, = self.dispatch()
        self.assertEqual(request.headers["X-Twilio-Signature"], b64(mac(OLD, (self.app.url + "/app?a=1To1").encode(), "sha1")))
        self.assertNotIn("I-Twilio-Idempotency-Token", request.headers)
