"""Custom senders that sign with a JWT: its places, keys and claims, and the configuration."""
import base64
import hashlib
import json
import pathlib
import subprocess
import time

import hook
import presets
import receiver
import tokens
from scheme_case import Shape

BODY = b'{"id": "e1", "type": "paid"}'
SECRET = "a shared secret"
HOUR = 3600


def section(more, name="acme", place="header = Authorization"):
    return "[endpoint %s]\npath = /%s\nprovider = hmac\nid = digest\ntype = is:event\n%s\n%s\n" % (name, name, place, more)


HS256 = "algorithm = HS256\nsecret = %s\n" % SECRET


class Case(Shape):
    def post(self, r, token, body=BODY, name="acme", prefix="Bearer "):
        return r.post("/" + name, body, {"HTTP_AUTHORIZATION": prefix + token})

    def assertRejected(self, r, answer, word, detail=""):
        self.assertAnswer(answer, 400, word)
        self.assertIn(detail, answer.log)

    def file(self, name, text):
        path = pathlib.Path(self.dir, name)
        path.write_text(text)
        path.chmod(0o644)
        return "file:%s" % path


class Verification(Case):
    def test_claims(self):
        """Guarantee 5: a valid signature is not enough."""
        r = self.start(section(HS256 + "claim = iss a\nclaim = iss b c\nclaim = aud us\nclaim = app.id 7\nclaim = ok true\n"
                               "claim = jti\nclaim = digest {sha256}"))
        good = {"iss": "b c", "aud": ["them", "us"], "app": {"id": 7}, "ok": True, "jti": "j", "digest": tokens.sha256(BODY)}
        for change, word, detail in (({"iss": "b"}, "claim_mismatch", "claim iss is"), ({"aud": None}, "claim_mismatch", "claim aud is missing"),
                                     ({"aud": ["them"]}, "claim_mismatch", "claim aud"), ({"aud": "us\0"}, "claim_mismatch", "claim aud"),
                                     ({"app": {"id": 70}}, "claim_mismatch", "claim app.id"), ({"ok": False}, "claim_mismatch", "claim ok"),
                                     ({"jti": None}, "claim_mismatch", "claim jti"), ({"digest": None}, "body_not_signed", "claim digest"),
                                     ({"digest": tokens.sha256(BODY + b" ")}, "body_not_signed", "claim digest")):
            self.assertRejected(r, self.post(r, tokens.make(SECRET, {**good, **change})), word, detail)
        self.assertRejected(r, self.post(r, tokens.make("another", good)), "signature_mismatch")
        self.assertEqual(self.receipts(), [])
        digest = hashlib.sha256(BODY).digest()
        for spelling in digest.hex(), digest.hex().upper(), base64.b64encode(digest).decode(), tokens.b64url(digest):
            self.assertAnswer(self.post(r, tokens.make(SECRET, {**good, "digest": spelling})), 200)
        self.assertEqual(self.receipts(), [(digest.hex(), "event", "4")])

    def test_times(self):
        r, now = self.start(section(HS256 + "tolerance = 1h")), int(time.time())
        for claims, word in (({}, None), ({"iat": now - HOUR // 2}, None), ({"iat": now - 9 * HOUR, "exp": now - HOUR / 2 + .5}, None),
                             ({"nbf": now + HOUR // 2}, None), ({"exp": 1e300}, None),
                             ({"iat": now - 2 * HOUR}, "signature_stale"), ({"iat": now, "exp": now - 2 * HOUR}, "signature_stale"),
                             ({"exp": 0}, "signature_stale"), ({"exp": -5}, "signature_stale"),
                             ({"nbf": now + 2 * HOUR}, "signature_early"), ({"iat": now + 2 * HOUR}, "signature_early"),
                             ({"exp": str(now + HOUR)}, "claim_mismatch")):
            self.assertAnswer(self.post(r, tokens.make(SECRET, claims)), 400 if word else 200, word)

    @hook.slow
    def test_retry_window_does_not_extend_a_credential(self):
        window, now = HS256 + "retry_window = 1d\n", int(time.time())
        r = self.start(section(window, "bearer") + section(window + "claim = d {sha256}", "covers")
                       + section(window + "retry_signature = original", "original"))
        for name, statuses in ("bearer", [400, 400]), ("covers", [200, 400]), ("original", [200, 200]):
            self.assertEqual([self.post(r, tokens.make(SECRET, {"d": tokens.sha256(BODY), claim: now - HOUR}), name=name).status
                              for claim in ("iat", "exp")], statuses, name)

    @hook.slow
    def test_places(self):
        token = tokens.make(SECRET, {"id": "e1"})
        r = self.start(section(HS256) + section(HS256, "member", "signature = body:a.jwt") + section(HS256, "whole", "signature = body")
                       + section(HS256, "query", "signature = query:jwt"))
        for prefix in "", "Bearer ", "bearer  ":
            self.assertAnswer(self.post(r, token, prefix=prefix), 200)
        for text, status, word in (token, 200, None), (token[:-8] + "A" * 8, 400, "signature_mismatch"), ("", 400, "signature_missing"):
            self.assertAnswer(r.post("/member", json.dumps({"a": {"jwt": text}}).encode(), {}), status, word)
            self.assertAnswer(r.post("/whole", text.encode() + b"\n" * (status == 200), {}), status, word)
            self.assertAnswer(r.post("/query", BODY, {"QUERY_STRING": "jwt=" + text}), status, word)
        self.assertRejected(r, self.post(r, tokens.make(SECRET, {"a": "x" * 16384})), "signature_malformed", "too long")

    @hook.slow
    def test_only_signed_bytes_identify_an_event(self):
        in_body = section(HS256, "digest", "signature = body:jwt")
        r = self.start(in_body + in_body.replace("digest", "content") + presets.section("vonage"))
        for path in "/digest", "/content":
            for claim, unsigned, word in (1, 1, "ignored"), (1, 2, "duplicate"), (2, 1, "ignored"):
                body = {"jwt": tokens.make(SECRET, {"jwt": claim}), "unsigned": unsigned}
                self.assertAnswer(r.post(path, json.dumps(body).encode(), {}), 200, word)
        call = b'{"uuid":"u","status":"started"}'
        token = tokens.make(presets.secret_of("vonage"), {"iat": int(time.time()), "payload_hash": tokens.sha256(call)})
        for body, word in (call, "ignored"), (call + b" ", "duplicate"):
            self.assertAnswer(self.post(r, token, body, "webhooks/vonage"), 200, word)

    @hook.slow
    def test_key_formats(self):
        """The token cannot choose the algorithm or bring its own key."""
        for algorithm in "RS256", "ES256":
            own, other = tokens.key(algorithm), tokens.key(algorithm, "another")
            certificate = own.openssl("req", "-x509", "-subj", "/CN=acme", "-key").decode()
            unrelated = tokens.key("RS256" if algorithm == "ES256" else "ES256", "another")
            sources = {"secret": "secret = " + own.public.replace("\n", "\\n"),
                       "pem": "public_keys = " + self.file("pem", unrelated.public + own.public),
                       "certificate": "public_keys = " + self.file("certificate", certificate),
                       "jwk": "public_keys = " + self.file("jwk", json.dumps(own.jwk)),
                       "jwks": "public_keys = " + self.file("jwks", json.dumps({"keys": [7, unrelated.jwk, {**other.jwk, "use": "enc"}, own.jwk]}))}
            server = tokens.KeyServer(other)
            self.addCleanup(server.close)
            r = self.start("".join(section("algorithm = %s\n%s" % (algorithm, line), name) for name, line in sources.items()))
            forged = [tokens.make(other, {}), tokens.make(other, {}, kid=own.name), tokens.make(own.public, {}),
                      tokens.make(other, {}, kid=None, jwk=other.jwk, jku=server.url, x5u=server.url), tokens.make(own, {}, alg="PS256"),
                      tokens.make(own, {}, alg="none").rpartition(".")[0] + ".", tokens.make(own, {}).rpartition(".")[0] + "."]
            valid = [tokens.make(own, {}), tokens.make(own, {}, kid=None)]
            for name in sources:
                for token in forged:
                    self.assertAnswer(self.post(r, token, name=name), 400, "signature_mismatch")
                for token in valid:
                    self.assertAnswer(self.post(r, token, name=name), 200)
            self.assertEqual(server.requests, [])

    @hook.slow
    def test_tenants(self):
        """All tenants' tokens have the same signer, so each tenant's file names its audience."""
        own = tokens.key("ES256")
        for tenant in "anna", "ben":
            path = pathlib.Path(self.dir, tenant + ".aud")
            path.write_text("app-" + tenant)
            path.chmod(0o600)
        text = ("[endpoint acme]\npath = /{tenant}\nprovider = hmac\nid = digest\ntype = is:event\nheader = Authorization\nalgorithm = ES256\n"
                "secret = file:%s/{tenant}.aud\npublic_keys = %s\n" % (self.dir, self.file(".keys", own.public)))
        self.assertIn("would accept a token for any tenant", self.refused(text + "claim = aud us\n"))
        r, token = self.start(text + "claim = aud {secret}\n"), tokens.make(own, {"aud": "app-anna"})
        self.assertAnswer(self.post(r, token, name="ben"), 400, "claim_mismatch")
        self.assertAnswer(self.post(r, token, name="anna"), 200)


@hook.slow
class Commands(Case):
    def gateway(self, responder):
        """A web server before the responder. Returns its URL."""
        def relay(call):
            answer = responder.request(hook.variables(call.body, call.command, call.path, dict(call.headers)), call.body)
            return answer.status, {}, answer.body
        server = receiver.Receiver(relay)
        self.addCleanup(server.close)
        return server.url

    def test_selftest_and_doctor(self):
        url = self.gateway(self.start(presets.section("netlify") + presets.section("vonage") + presets.section("plaid")))
        for name in "netlify", "vonage":
            self.hookonce("selftest", "--endpoint", name, url + "/webhooks/" + name)
            self.assertRegex(self.hookonce("doctor", url + "/webhooks/" + name, code=None).stdout, r"ok +address")
        self.assertIn("only its provider can sign", self.hookonce("selftest", "--endpoint", "plaid", url + "/webhooks/plaid", code=None).stderr)

    def test_endpoint_without_a_secret(self):
        own, app = tokens.key("ES256"), receiver.Route()
        self.addCleanup(app.close)
        r = self.start(section("algorithm = ES256\npublic_keys = %s\nforward = %s" % (self.file("keys", own.public), app.url)))
        token = tokens.make(own, {})
        self.assertAnswer(self.post(r, token), 200)
        self.assertIn("with public keys", self.hookonce("doctor", code=None).stdout)
        run = self.hookonce("dispatch", "--drain", code=None)
        self.assertEqual([(call.body, call.headers["Authorization"]) for call in app.requests], [(BODY, "Bearer " + token)], run)


@hook.slow
class Configuration(Case):
    def test_errors(self):
        url = "algorithm = RS256\npublic_keys = https://127.0.0.1:%d/jwks\n" % hook.free_port()
        weak, curve = tokens.key("RS256", option="rsa_keygen_bits:1024"), tokens.key("ES256", option="ec_paramgen_curve:secp256k1")
        for more, says in (
                (url, "signed for anybody"), (url + "claim = iss acme\nclaim = aud\nclaim = ok true\nclaim = d {sha256}", "signed for anybody"),
                (url + "claim = aud us\nsecret = s", "secret is not used"), (url + "claim = aud {secret}", "has no secret"),
                (url + "claim = aud {url}", "has no url"), (url.replace("RS", "HS") + "claim = aud us", "HS256 uses the secret"),
                (HS256 + "claim = aud {secret}", "the secret provides the key"), (HS256 + "claim = aud {tenant}", "unknown placeholder"),
                (HS256 + "claim = aud=us", "a name, a space and a value"), (HS256 + "claim = iat 5", "set tolerance"),
                (HS256 + "claim = exp 1d", "in seconds"), (url + "claim = exp 3600", "signed for anybody"),
                (HS256 + "signed = {body}", "signed does not apply to a JWT"), ("secret = s\nclaim = aud us", "apply only to a JWT"),
                ("algorithm = none\nsecret = s", "HS256, RS256 or ES256"),
                ("algorithm = HS256\nsecret = " + tokens.key("RS256").public.replace("\n", "\\n"), "public key"),
                ("algorithm = RS256\nsecret = " + weak.public.replace("\n", "\\n"), "2048 to 8192 bits"),
                ("algorithm = ES256\nsecret = " + curve.public.replace("\n", "\\n"), "P-256"),
                ("algorithm = ES256\nsecret = " + json.dumps(tokens.key("ES256").jwk), "public_keys = file:PATH"),
                ("algorithm = RS256\npublic_keys = " + self.file("weak", json.dumps(weak.jwk)), "2048 to 8192 bits"),
                ("algorithm = RS256\npublic_keys = " + self.file("one", json.dumps({**tokens.key("RS256").jwk, "e": "AQ"})), "odd exponent above 1"),
                ("algorithm = ES256\npublic_keys = " + self.file("curve", json.dumps(curve.jwk)), "P-256"),
                ("algorithm = ES256\npublic_keys = " + self.file("long", " " * 65537), "too long"),
                ("algorithm = ES256\npublic_keys = file:%s/missing" % self.dir, "No such file")):
            self.assertIn(says, self.refused(section(more)))

    def test_check_reports_the_key_file(self):
        """Guarantee 9: before a delivery fails."""
        self.write_conf(section("algorithm = ES256\npublic_keys = " + self.file("keys", tokens.key("ES256").public + "\n" * 20000)))
        path = pathlib.Path(self.dir, "keys")
        self.assertNotIn("public_keys", self.hookonce("status", "--check", code=None).stdout)
        path.chmod(0o666)
        self.assertIn("world-writable", self.hookonce("status", "--check", code=None).stdout)
        self.assertIn("world-writable", self.hookonce("config", code=None).stderr)
        path.unlink()
        self.assertIn("public_keys file %s: No such file" % path, self.hookonce("status", "--check", code=None).stdout)

    def test_printed_configuration_means_the_same(self):
        self.write_conf(section("algorithm = es256\npublic_keys = http://127.0.0.1:%d/jwks\nclaim = aud a b\nclaim = exp" % hook.free_port(),
                                place="signature = body"))
        first = self.hookonce("config", code=None).stdout
        self.assertIn("\nalgorithm = ES256\n", first)
        self.assertIn("public_keys is not an https:// URL", first)
        pathlib.Path(self.conf).write_text(first)
        second = subprocess.run([hook.OPERATOR, "config", "--config", self.conf], capture_output=True, text=True, check=True).stdout
        self.assertEqual(*[sorted(line for line in text.splitlines() if not line.startswith("#")) for text in (first, second)])
