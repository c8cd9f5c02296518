"""The key decode, and tokens that are the event: every part of hookonce sees the content, and forwards keep the bytes."""
import json
import pathlib
import time

import app_stores
import chains
import hook
import presets
import tokens
from app_stores import APPLE_CLAIMS, apple_body, notification, pubsub_body, renewal, subject, transaction
from scheme_case import b64, mac

CUSTOM = "[endpoint acme]\npath = /webhooks/acme\nprovider = hmac\nsender = acme\nsecret = the secret\n%s\n"
HMAC = CUSTOM % "header = X-Sign\nid = body:id\ntype = is:any\n%s"
SUBSCRIPTION = ":projects/p/subscriptions/s"  # ends the id of an event from Pub/Sub
PERSON = "zoe@example.com"
EFFECTS = """CREATE TABLE effects (event jsonb);
    CREATE FUNCTION effect(event jsonb) RETURNS void LANGUAGE sql AS 'INSERT INTO effects VALUES (event)';
    INSERT INTO webhook_handlers (provider, event_type, handler)
    SELECT unnest(ARRAY['apple', 'google-pubsub', 'wix']), '*', 'effect(jsonb)'"""


class Members(app_stores.Case):
    def post_hmac(self, responder, event):
        body = json.dumps(event).encode()
        return responder.post("/webhooks/acme", body, {"HTTP_X_SIGN": mac("the secret", body).hex()})

    def test_any_content_is_stored(self):
        """Guarantee 1. By case: the member as it is sent, and the members that are stored."""
        deep, binary = "[" * 512 + "]" * 512, b64(b"\n\x0f" + PERSON.encode() + b"\0\xff\xfe")
        cases = [(b64(b' {"a": [1]} '), {"d": {"a": [1]}}), (b64("Zoë\n".encode()), {"d": "Zoë\n"}), (b64(b"12"), {"d": "12"}),
                 ("Pz8_\r\nPw", {"d": "????"}), (b64(b'{"a": "\\u0000"}'), {"d": {"a": "\ufffd"}}), (b64(deep.encode()), {"d": deep}),
                 (b64(b'{}, "id": "other"'), {"d": '{}, "id": "other"'}), (b64(b"x" * 100000), {"d": "x" * 100000}),
                 (binary, {"d": "\ufffd%s\ufffd" % PERSON, "d_base64": binary}),
                 (b64(b'{"inner": "{\\"b\\": 2}"}'), {"d": {"inner": {"b": 2}}}), (b64(b'{"inner": "{oops"}'), {"d": {"inner": "{oops"}}),
                 *((same, {"d": same}) for same in ("", "not base64!", "==", None, 5, {"a": 1}))]
        responder = self.start(HMAC % "decode = base64:d json:d.inner")
        for n, (sent, stored) in enumerate(cases):
            self.assertAnswer(self.post_hmac(responder, {"id": str(n), "d": sent}), 200, "ignored")
            self.assertEqual(self.payload(n), {"id": str(n), **stored})

    @hook.slow
    def test_each_element_is_decoded(self):
        responder = self.start(CUSTOM % ("header = X-Sign\neach = body:records\ndecode = base64:data\nid = body:data.id\ntype = body:data.kind\n"
                                         "forward = " + self.app.url))
        records = [{"data": b64(json.dumps({"id": name, "kind": "k" + name}).encode())} for name in "ab"]
        self.assertAnswer(self.post_hmac(responder, {"records": records}), 200)
        self.assertEqual(self.receipts(), [("a", "ka", "1"), ("b", "kb", "1")])
        self.assertCountEqual([json.loads(call.body) for call in self.dispatch()], [{"records": [record]} for record in records])

    @hook.slow
    def test_invalid_rules_are_explained(self):
        for rules in "data", "gzip:data", "base64:", "base64:body:data", "base64:a,json:b":
            self.assertIn("decode must be base64:PATH", self.refused(HMAC % ("decode = " + rules)))
        self.assertIn("needs algorithm = HS256", self.refused(HMAC % "decode = json:a token:a.b"))

    def test_only_verified_tokens_become_data(self):
        """Guarantee 5: neither what is beside the body's token, nor anything but a valid nested token."""
        responder = self.start(CUSTOM % "algorithm = HS256\nsignature = body:jwt\nclaim = aud us\ndecode = token:in\nid = body:id\ntype = is:any")
        old = {"paid": True, "iat": 1}
        cases = [(tokens.make("the secret", old), old), (tokens.make("another", old), None), (old, None), ("", None),
                 (tokens.make("the secret", {"aud": "them"}), None), (tokens.make("the secret", {"exp": 1}), None)]
        for n, (sent, stored) in enumerate(cases):
            claims = {"id": str(n), "aud": "us", "in": sent}
            answer = self.post(responder, "acme", json.dumps({"jwt": tokens.make("the secret", claims), "unsigned": True}).encode())
            self.assertAnswer(answer, 200, "ignored" if stored else "parked")
            self.assertEqual(self.payload(n), {**claims, "in": stored})


@hook.slow
class Paths(app_stores.Case):
    """Each provider's event has PERSON, at self.PLACES, only in encoded form."""
    PLACES = {"apple": "data.signedTransactionInfo.appAccountToken", "google-pubsub": "message.data.email", "wix": "data.data.email"}

    def sections(self, more=""):
        return self.apple(APPLE_CLAIMS + more) + self.wix(more) + presets.section("google-pubsub", more=more)

    def bodies(self, person=PERSON, attempt=1):
        """A later attempt is signed anew."""
        later = {"signedDate": (chains.NOW + attempt) * 1000}
        data = subject(signedTransactionInfo=chains.token(transaction(appAccountToken=person, **later), nonce=attempt),
                       signedRenewalInfo=chains.token(renewal(**later)))
        n = str(len(person))
        return {"apple": apple_body(notification("a" + n, data=data, **later), nonce=attempt),
                "google-pubsub": pubsub_body("g" + n, {"email": person}, deliveryAttempt=attempt),
                "wix": app_stores.wix_body({"id": "w" + n, "email": person}, iat=chains.NOW + attempt, exp=chains.NOW + 9000 + attempt)}

    def deliver_all(self, responder, word, **more):
        for name, body in self.bodies(**more).items():
            self.assertAnswer(self.post(responder, name, body), 200, word)

    def assertHandled(self, times):
        found = "coalesce(%s)" % ", ".join("event #>> '{%s}'" % place.replace(".", ",") for place in self.PLACES.values())
        self.assertEqual(self.db.sql("SELECT %s FROM effects" % found), [(PERSON,)] * 3 * times)

    def spooling(self, more=""):
        """A responder whose database is down."""
        self.file("down.conf", "database = host=%s\nspool = %s/spool\n%s" % (hook.NOWHERE, self.dir, self.sections(more)))
        self.write_conf("spool = %s/spool\n%s" % (self.dir, self.sections(more)))
        return self.responder(HOOKONCE_CONF=self.dir + "/down.conf")

    def setUp(self):
        super().setUp()
        self.db.sql(EFFECTS)

    def test_sync_and_retried_deliveries(self):
        responder = self.start(self.sections("mode = sync\n"))
        self.deliver_all(responder, "processed")
        self.deliver_all(responder, "duplicate", attempt=2)
        self.assertHandled(1)
        self.assertEqual((json.loads(self.cli("variants", "--json")), self.db.count("webhook_reviews")), ([], 0))
        self.assertEqual(self.db.count("webhook_variants", "kind <> 'retry'"), 0)

    def test_worker_and_replay(self):
        self.deliver_all(self.start(self.sections("mode = async\n")), "accepted")
        self.drain_queue()
        self.assertHandled(1)
        self.cli("retry", "--yes", "--processed", "a15", "g15" + SUBSCRIPTION, "w15")
        self.drain_queue()
        self.assertHandled(2)

    def test_spool_and_forward(self):
        responder = self.spooling("forward = %s\n" % self.app.url)
        self.deliver_all(responder, "spooled")
        responder.stop()
        self.drain_queue()
        self.dispatch()
        self.assertHandled(1)
        self.assertCountEqual([call.body for call in self.app.requests], self.bodies().values())

    def test_filters(self):
        sinks = "".join(self.sink(name, "when = body:%s %s" % (place, PERSON)) for name, place in self.PLACES.items())
        responder = self.start(self.apple(APPLE_CLAIMS + "forward = apple\n") + self.wix("forward = wix\n") +
                               presets.section("google-pubsub", more="forward = google-pubsub\n") + sinks)
        for person in PERSON, "somebody@example.com":
            self.deliver_all(responder, None, person=person)
        self.assertCountEqual(self.sent(), ["a15", "g15" + SUBSCRIPTION, "w15"])

    def test_find_show_export_and_erase(self):
        responder = self.start(self.sections())
        for person, attempt in (PERSON, 1), (PERSON, 2), ("somebody@example.com", 1):
            self.deliver_all(responder, None, person=person, attempt=attempt)
        self.assertAnswer(self.post(responder, "google-pubsub", pubsub_body("binary", b"\n\x0f" + PERSON.encode() + b"\xff")), 200)
        self.drain_queue()
        self.assertCountEqual([row["event_id"] for row in json.loads(self.cli("find", PERSON, "--json"))],
                              ["a15", "g15" + SUBSCRIPTION, "w15", "binary" + SUBSCRIPTION])
        for event_id in "a15", "g15" + SUBSCRIPTION, "w15":
            self.assertIn(PERSON, self.cli("show", event_id))
        self.assertEqual(self.cli("export", "--payloads").count(PERSON), 4)
        self.cli("erase", "--yes", PERSON)
        self.assertEqual(self.db.sql("SELECT event_id FROM webhook_inbox WHERE raw_body IS NOT NULL OR payload <> '{}' ORDER BY 1"),
                         [("a20",), ("g20" + SUBSCRIPTION,), ("w20",)])
        self.assertEqual(self.db.count("webhook_variants", "raw_body IS NOT NULL OR payload IS NOT NULL"), 0)

    def test_find_by_the_ids_of_the_stores(self):
        responder = self.start(self.sections() + presets.section("google-play"))
        self.deliver_all(responder, None, person="account-7")
        self.assertAnswer(self.post(responder, "google-play", pubsub_body("p", app_stores.play_notification(token="Abc.de-f"))), 200)
        for word, found in ("1001", "a9"), ("1002", "a9"), ("account-7", "w9 g9%s a9" % SUBSCRIPTION), ("Abc.de-f", "p"), ("site-1", "w9"):
            self.assertEqual([row["event_id"] for row in json.loads(self.cli("find", word, "--json"))], found.split(), word)

    def test_more_than_the_largest_message_is_refused_unread(self):
        self.write_conf(self.sections())
        variables = hook.variables(path="/webhooks/google-pubsub", CONTENT_LENGTH=str((14 << 20) + 1))
        self.assertAnswer(hook.cgi(self.env, variables), 413, "body_too_large")

    def test_unwrapped_messages_have_their_id_in_a_header(self):
        responder = self.start(self.sections())
        token = "Bearer " + app_stores.google_token("google-pubsub")
        for message, word in ("1", "processed"), ("2", "processed"), ("1", "duplicate"):
            headers = {"HTTP_AUTHORIZATION": token, "HTTP_X_GOOG_PUBSUB_MESSAGE_ID": message}
            self.assertAnswer(responder.post("/webhooks/google-pubsub", b'{"a": 1}', headers), 200, word)

    def test_a_notification_for_another_app_counts_as_signed(self):
        responder = self.start(self.sections())
        self.assertAnswer(self.post(responder, "apple", apple_body(notification(data=subject(bundleId="other")))), 400, "claim_mismatch")
        responder.stop()
        self.assertRegex(self.cli("rejected"), r"apple +signed ")

    def test_erase_removes_spool_files(self):
        responder = self.spooling()
        for person in PERSON, "somebody@example.com":
            self.deliver_all(responder, "spooled", person=person)
        responder.stop()
        self.write_conf("spool = %s/spool\n%s" % (self.dir, HMAC % ""))  # without their endpoints, the files cannot be replayed
        self.cli("erase", "--yes", "--unprocessed", PERSON)
        left = [file.read_bytes() for file in pathlib.Path(self.dir).glob("spool/*/*")]
        self.assertEqual([b"somebody@example.com" in content for content in left], [True] * 3)


class Renewal(app_stores.Case):
    """An HS256 token of a forward has its original header and claims, but for the times."""

    def forwarded(self, keys, body, variables={}):
        responder = self.start(CUSTOM % ("algorithm = HS256\nid = body:id\ntype = is:any\ntolerance = 2h\nforward = %s\n%s" % (self.app.url, keys)))
        self.assertAnswer(responder.post("/webhooks/acme", body, variables), 200)
        self.assertNotIn("cannot be re-signed", self.cli("config"))
        self.began = int(time.time())
        return self.dispatch()[0]

    def old(self, **claims):
        issued = int(time.time()) - 3600
        return {"id": "1", "api_key": "a1", "iat": issued, "nbf": issued - 5, "exp": issued + 60, **claims}

    def assertRenewed(self, token, claims):
        now = tokens.claims_of(token)["iat"]
        self.assertGreaterEqual(now, self.began)
        self.assertEqual(token, tokens.make("the secret", {**claims, "iat": now, "nbf": now - 5, "exp": now + 60}, kid="first"))

    @hook.slow
    def test_in_a_header(self):
        body = b'{ "id": "1" }'
        claims = self.old(hash=b64(bytes.fromhex(tokens.sha256(body))))
        call = self.forwarded("header = Authorization\nclaim = hash {sha256}", body, {"HTTP_AUTHORIZATION": "Bearer " + tokens.make("the secret", claims, kid="first")})
        self.assertEqual(call.body, body)
        self.assertRenewed(call.headers["Authorization"].removeprefix("Bearer "), claims)

    @hook.slow
    def test_presets(self):
        """Vonage's routes choose the secret by a claim. Plaid's token cannot be renewed, and arrives as it was."""
        body, names = b'{"message_uuid": "m", "status": "read", "webhook_type": "ITEM", "webhook_code": "ERROR"}', ("netlify", "plaid", "vonage")
        responder = self.start("".join(presets.section(name, more="forward = %s/%s\n" % (self.app.url, name)) for name in names))
        sent = {name: getattr(presets, name)(presets.secret_of(name), name, body, "1") for name in names}
        for name in names:
            self.assertAnswer(responder.request(hook.variables(body, path="/webhooks/" + name, headers=sent[name]), body), 200)
        calls = {call.path[1:]: call for call in self.dispatch()}
        self.assertEqual([calls[name].body for name in names], [body] * 3)
        for name in "netlify", "plaid":
            self.assertEqual({header: calls[name].headers[header] for header in sent[name]}, sent[name])
        self.assertEqual(*({**tokens.claims_of(headers["Authorization"]), "iat": 0} for headers in (calls["vonage"].headers, sent["vonage"])))
        self.assertEqual([name for name in names if "events from %s cannot be re-signed" % name in self.cli("config")], ["plaid"])

    @hook.slow
    def test_for_an_element_of_a_list(self):
        body = b'[{"id": "1"}, {"id": "2"}]'
        claims = self.old(hash=tokens.sha256(body))
        call = self.forwarded("header = X-Token\nclaim = hash {sha256}\neach = body", body, {"HTTP_X_TOKEN": tokens.make("the secret", claims, kid="first")})
        self.assertRenewed(call.headers["X-Token"], {**claims, "hash": tokens.sha256(call.body)})

    @hook.slow
    def test_in_the_body(self):
        claims = self.old()
        for place, template, kind in (("body", "%s", "text/plain"), ("body:jwt", '{ "jwt": "%s", "v": 1 }', "application/json"),
                                      ("body:jwt", "v=1&jwt=%s", "application/x-www-form-urlencoded")):
            claims["id"] += "1"
            call = self.forwarded("signature = " + place, (template % tokens.make("the secret", claims, kid="first")).encode(), {"CONTENT_TYPE": kind})
            before, after = template.split("%s")
            self.assertRenewed(call.body.decode().removeprefix(before).removesuffix(after), claims)
            self.assertEqual(call.headers["Content-Type"], kind)
