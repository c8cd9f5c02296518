"""Guarantees 1 and 9: a provider's GET, form or request to another URL is stored, or reported with its cause."""
import json
import pathlib
import time
import urllib.parse

import health_case
import hook
import presets
import receiver
import sdks
import senders
from scheme_case import FORM, b64, mac

HERE = pathlib.Path(__file__).parent
URL = "https://shop.example/e"
TWILIO = "provider = twilio\nsecret = token\nurl = %s\n" % URL
QUERY = "CallSid=CA1&CallStatus=completed&To=%2B15550100&CallerName=Zo%C3%AB+%26+co"


class Case(health_case.Case):
    def use(self, keys):
        self.write_conf("[endpoint e]\npath = /e", keys)
        self.db.empty("hookonce_rejections", "webhook_answers")
        self.r = self.responder()

    def request(self, method, query="", headers=None, body=b"", path="/e", **more):
        variables = hook.variables(body, method=method, path=path, headers=headers, QUERY_STRING=query, **more)
        if method == "GET":
            variables = {name: value for name, value in variables.items() if not name.startswith("CONTENT_")}
        return self.r.request(variables, body)

    def assertReported(self, reason, hint, advice):
        health_case.flush(self.r)
        sample, = {(s["reason"], s["hint"]) for s in json.loads(self.ok("rejected", "--json"))}
        self.assertEqual(sample[0], reason)
        self.assertIn(hint, sample[1])
        finding, = [json.dumps(f) for f in self.findings() if f["code"] in ("deliveries_rejected", "deliveries_misrouted")]
        self.assertIn(advice, finding)

    def assertQuiet(self):
        health_case.flush(self.r)
        self.assertEqual(self.db.counts("hookonce_rejections", "webhook_answers"), [0, 0])


def twilio(url):
    return {"X-Twilio-Signature": b64(mac("token", url.encode(), "sha1"))}


@health_case.repeats_if_stalled
class Methods(Case):
    def test_twilio_get_is_stored(self):
        self.use(TWILIO)
        signed = twilio(URL + "?" + QUERY)
        self.assertAnswer(self.request("GET", QUERY + "&a=1", signed), 400, "signature_mismatch")
        self.assertAnswer(self.request("HEAD", QUERY, signed), 405)
        self.assertEqual([self.request("GET", QUERY, signed, b"CallStatus=forged").body for _ in range(2)], [b"<Response/>"] * 2)
        (kind, payload, deliveries), = self.db.sql("SELECT event_type, payload, deliveries FROM webhook_inbox")
        self.assertEqual((kind, json.loads(payload), deliveries), ("call.completed", dict(urllib.parse.parse_qsl(QUERY)), "2"))

    def test_a_get_is_forwarded_as_a_form_whatever_its_content_type(self):
        app = receiver.Route()
        self.addCleanup(app.close)
        self.use(TWILIO + "context = header:Content-Type\nforward = %s/app\n" % app.url)
        variables = hook.variables(b"", method="GET", path="/e", headers=twilio(URL + "?" + QUERY), QUERY_STRING=QUERY)
        self.assertAnswer(self.r.request({**variables, "CONTENT_TYPE": "application/json"}, b""), 200)
        self.ok("dispatch", "--drain")
        self.assertEqual([(r.headers["Content-Type"], r.body) for r in app.requests], [(FORM, QUERY.encode())])

    @hook.slow
    def test_twilios_sdk_signs_the_get_and_accepts_its_forward(self):
        app, oracle = receiver.Route(), sdks.Oracle(str(HERE / "oracle.js"))
        self.addCleanup(app.close)
        self.addCleanup(oracle.close)
        self.use(TWILIO.replace(URL, URL + "?shop=1#rc=3") + "forward = %s/app\n" % app.url)
        query = "shop=1&" + QUERY
        signature = oracle.call(HERE / "twilio_get.js", "sign", {"secret": "token", "url": URL + "?" + query})
        self.assertAnswer(self.request("GET", query, {"X-Twilio-Signature": signature}), 200)
        self.ok("dispatch", "--drain")
        forward, = app.requests
        self.assertEqual((forward.command, forward.headers["Content-Type"], forward.body), ("POST", FORM, query.encode()))
        self.assertIs(oracle.call(HERE / "twilio_get.js", "verify", {
            "secret": "token", "signature": forward.headers["X-Twilio-Signature"], "body": forward.body.decode(),
            "url": URL + "?" + forward.path.partition("?")[2] + "#rc=3"}), True)

    @hook.slow
    def test_other_deliveries_are_reported(self):
        token = "provider = hmac\nsecret = s3cret\nsigned = none\nid = digest\ntype = is:e\n"
        for keys, method, query, headers in (
                ("provider = stripe\nsecret = whsec_1\n", "GET", "", {"Stripe-Signature": hook.sign(b"", "whsec_1")}),
                (TWILIO, "PUT", "", twilio(URL)),
                (TWILIO.replace("twilio", "twilio-events"), "GET", QUERY, twilio(URL + "?" + QUERY)),
                ("provider = alertmanager\nsecret = s3cret\n", "PUT", "", {"Authorization": "Bearer s3cret"}),
                (token + "signature = query:key\n", "GET", "key=s3cret&status=paid", {})):
            self.use(keys)
            for _ in range(12):
                self.assertAnswer(self.request(method, query, headers), 405, "method_not_allowed")
            self.assertReported("not_a_post", "choose the method POST at the provider, and give it a URL that is not redirected", "is not redirected")

    @hook.slow
    def test_a_get_to_the_wrong_path_is_reported(self):
        self.use(TWILIO)
        self.assertAnswer(self.request("GET", QUERY, twilio(URL + "?" + QUERY), path="/other"), 404)
        self.assertReported("no_such_endpoint", "correct the URL", "correct the URL")

    @hook.slow
    def test_visitors_raise_nothing(self):
        for keys, query, headers in (
                (TWILIO, QUERY, {}),
                ("provider = alertmanager\nsecret = s3cret\n", "a=1", {"Authorization": "Bearer guess"}),
                ("provider = alertmanager\nsecret = s3cret\n", "", {"Authorization": "Bearer s3cret"}),
                ("provider = mailgun\nsecret = s3cret\n", "signature=1", {}),
                ("provider = hmac\nsecret = s3cret\nsigned = none\nid = digest\ntype = is:e\nsignature = query:key\n", "key=s3cret", {})):
            self.use(keys)
            for method in "GET", "HEAD", "OPTIONS", "DELETE":
                for path in "/e", "/.env":
                    self.assertAnswer(self.request(method, query, headers, path=path), 405)
            self.assertQuiet()


@hook.slow
@health_case.repeats_if_stalled
class OutdatedUrl(Case):
    def test_every_scheme_that_signs_it(self):
        body = b'{"id": "1", "event_id": "1", "eventId": 1, "action": {"id": "1"}}'  # an event of each provider
        rows = [(name, "s3cret", senders.URL + name, getattr(senders, name)("s3cret", body, 0, "1")) for name in ("square", "twilio")]
        for name in "hubspot", "trello", "twilio-events":
            given = presets.ROWS[name][0]("s3cret", name, body, "1")
            variables = {"HTTP_" + k.upper().replace("-", "_"): v for k, v in given.items() if k[0] != "?"}
            rows.append((name, "s3cret", presets.URL + name, {**variables, "QUERY_STRING": "&".join(k[1:] + "=" + v for k, v in given.items() if k[0] == "?")}))
        for name, secret, url, variables in rows:
            called, query = urllib.parse.urlsplit(url), variables.pop("QUERY_STRING", "")
            uri = called.path + "?" * bool(query) + query
            for seen, hint in (({"HTTP_HOST": called.netloc}, "url is wrong: the provider signs " + url),
                               ({"HTTP_HOST": "localhost", "HTTP_X_FORWARDED_HOST": called.netloc + ", proxy"}, "the provider signs " + url),
                               ({"HTTP_HOST": "localhost"}, "check that url is exactly")):
                with self.subTest(name, seen=seen):
                    self.use("provider = %s\nsecret = %s\nurl = https://old.example/e\n" % (name, secret))
                    for _ in range(12):
                        self.assertAnswer(self.request("POST", query, body=body, REQUEST_URI=uri, **seen, **variables), 400, "signature_mismatch")
                    self.assertReported("signature_mismatch", hint, "check that url is exactly")

    def test_the_audience_of_a_jwt(self):
        name = "google-pubsub"
        self.use(presets.section(name).replace(presets.URL, "https://old.example/").split("\n", 2)[2])
        for _ in range(12):
            self.assertAnswer(self.request("POST", "", presets.google(presets.secret_of(name), name, b"{}", "1"), b"{}"), 400, "claim_mismatch")
        self.assertReported("claim_mismatch", '%s%s", not the endpoint\'s url' % (presets.URL, name), "check that url is the audience")


@hook.slow
@health_case.repeats_if_stalled
class Forms(Case):
    def mail(self, token="t" * 50):
        now = str(int(time.time()))
        return {"sender": "a@example.com", "Message-Id": "<1@example.com>", "timestamp": now, "token": token,
                "signature": mac("s3cret", (now + token).encode()).hex()}

    def post(self, fields, multipart=False):
        if not multipart:
            return self.request("POST", body=urllib.parse.urlencode(fields).encode(), CONTENT_TYPE=FORM)
        parts = "".join('--b\r\nContent-Disposition: form-data; name="%s"\r\n\r\n%s\r\n' % field for field in fields.items())
        return self.request("POST", body=(parts + "--b--\r\n").encode(), CONTENT_TYPE="multipart/form-data; boundary=b")

    def test_a_signed_form_is_not_blamed_on_the_secret(self):
        for provider, fields in ("mailgun", self.mail()), ("adyen", {"eventCode": "AUTHORISATION", "additionalData.hmacSignature": "AAAA"}):
            self.use("provider = %s\nsecret = 5ec2e7\n" % provider)
            for n in range(12):
                self.assertEqual(self.post(fields, n % 2).word, "unexpected_form")
            self.assertReported("unexpected_form", "their own endpoint", "choose JSON at the provider")
        self.use("provider = mailgun\nsecret = s3cret\n")
        self.assertAnswer(self.post({"user": "admin"}), 400, "signature_missing")

    def test_the_guides_endpoint_for_mailguns_forms(self):
        guide = pathlib.Path(hook.ROOT, "src/doc/configure/custom-providers.md").read_text()
        keys = guide.partition("path = /hookonce/inbound-mail/mime\n")[2].partition("secret = ")[0]
        self.use(keys + "secret = s3cret\n")
        self.assertAnswer(self.post({**self.mail(), "signature": "0" * 64}), 400, "signature_mismatch")
        mails = self.mail(), self.mail("u" * 50), {**self.mail("v" * 50), "recipient": "b@example.com"}
        self.assertEqual([self.post(mail, n % 2).word for n, mail in enumerate(mails)], ["ignored", "duplicate", "ignored"])
        self.assertEqual(self.db.count("webhook_reviews"), 0)
