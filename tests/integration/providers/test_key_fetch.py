"""Public keys that are fetched from the provider: the cache, rotation, outages and floods.

Every request is a plain CGI run inside the sandbox, with a stopped clock that the test advances."""
import concurrent.futures
import glob
import json
import os
import threading
import time

import hook
import presets
import tokens
from scheme_case import Shape

BODY = b'{"webhook_type": "ITEM", "webhook_code": "ERROR"}'
QUOTA, PERIOD, HOUR, DAY = 3, 10, 3600, 86400


class Case(Shape):
    def setUp(self):
        super().setUp()
        self.old, self.new = tokens.key("ES256", "old"), tokens.key("ES256", "new")
        self.source = tokens.KeyServer(self.old)
        self.addCleanup(self.source.close)
        self.write_conf(self.SECTION % self.source.url)
        self.env["TMPDIR"] = self.dir
        self.now = int(time.time())

    def request(self, key, client=None, **header):
        token = tokens.make(key, {"aud": "us", "iat": self.now, "request_body_sha256": tokens.sha256(BODY)}, **header)
        return hook.variables(BODY, path="/in", headers={"Plaid-Verification": token}, REMOTE_ADDR=client), BODY

    def clock(self):
        library, = glob.glob("/usr/lib/*/faketime/libfaketime.so.1")
        return {"LD_PRELOAD": library, "FAKETIME": time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(self.now)), "TZ": "UTC",
                "FAKETIME_DONT_FAKE_MONOTONIC": "1", "NO_FAKE_STAT": "1",
                "ASAN_OPTIONS": self.env.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}

    def expect(self, key, status, word=None, fetches=0, **more):
        before = len(self.source.requests)
        answer = hook.cgi({**self.env, **self.clock()}, *self.request(key, **more))
        self.assertAnswer(answer, status, word)
        self.assertEqual(len(self.source.requests) - before, fetches, answer)
        return answer

    def flood(self, quota, **more):
        for n in range(quota + 3):
            answer = self.expect(self.new, *((400, "signature_mismatch", 1) if n < quota else (503, "key_unknown", 0)),
                                 kid="junk %d %d" % (self.now, n), **more)
        self.assertIn("retry-after", answer.headers)


@hook.slow
class Jwks(Case):
    SECTION = ("[endpoint in]\npath = /in\nprovider = hmac\nalgorithm = ES256\nheader = Plaid-Verification\nclaim = aud us\n"
               "public_keys = %s/keys\nid = delivery\ntype = body:webhook_type\n")

    def test_rotation(self):
        self.expect(self.old, 200, fetches=1)
        self.expect(self.old, 200)
        self.expect(self.new, 400, "signature_mismatch", fetches=1, kid="old")
        self.source.keys = [self.old.jwk, self.new.jwk]
        self.expect(self.new, 200, fetches=1)
        self.source.keys = [self.new.jwk]
        self.now += 599
        self.expect(self.old, 200)
        self.now += 1
        self.expect(self.old, 400, "signature_mismatch", fetches=1)
        self.expect(self.new, 200)

    def test_key_replaced_under_its_id(self):
        self.expect(self.old, 200, fetches=1)
        self.source.keys = [{**self.new.jwk, "kid": "old"}]
        self.expect(self.new, 200, fetches=1, kid="old")
        for n in range(1, QUOTA + 2):
            self.expect(self.old, 400, "signature_mismatch", fetches=int(n < QUOTA))
        self.expect(self.new, 200, kid="old")

    def test_cache_control(self):
        for header, seconds in ("public, Max-Age=120, must-revalidate", 120), ("max-age=99999999999", HOUR), ("max-age=900, no-store", 10):
            self.source.headers = {"Cache-Control": header}
            self.expect(self.old, 200, fetches=1)
            self.now += seconds - 1
            self.expect(self.old, 200)
            self.now += 1

    def test_flood(self):
        """Guarantee 7: invented key ids cost few fetches, and delay a new key by one period."""
        self.expect(self.old, 200, fetches=1)
        self.flood(QUOTA - 1)
        self.expect(self.old, 200)
        self.source.keys = [self.new.jwk]
        self.expect(self.new, 503, "key_unknown")
        self.now += PERIOD
        self.expect(self.new, 400, fetches=1, kid="junk")
        self.expect(self.new, 200)

    def test_outage(self):
        """Guarantee 1: a delivery that cannot be checked is never rejected."""
        self.expect(self.old, 200, fetches=1)
        self.source.failure = 500
        self.now += HOUR
        self.expect(self.old, 200, fetches=1)
        self.expect(self.old, 200)
        self.expect(self.new, 503, "keys_unavailable", fetches=1)
        self.now += DAY
        for n in range(QUOTA + 1):
            self.assertIn("HTTP 500", self.expect(self.old, 503, "keys_unavailable", fetches=int(n < QUOTA)).log)
        self.source.failure = None
        self.now += PERIOD
        self.expect(self.old, 200, fetches=1)

    def test_useless_responses(self):
        padded = json.dumps({"keys": [self.old.jwk]}).encode().ljust(65537)
        for failure, says in (((200, {}, b"<html>"), "not a JWKS"), ((200, {}, b""), "not text"), ((200, {}, padded), "longer than 64K"),
                              ((302, {"Location": self.source.url}, b""), "HTTP 302"), ((200, {}, b'{"keys": []}'), "no usable key"),
                              (lambda call: call.hang_up(), "cannot fetch")):
            self.source.failure = failure
            self.now += PERIOD
            self.assertIn(says, self.expect(self.old, 503, "keys_unavailable", fetches=1).log)

    def test_source_that_never_responds(self):
        done = threading.Event()
        self.addCleanup(done.set)
        self.source.failure = lambda call: done.wait() and None
        self.expect(self.old, 503, "keys_unavailable", fetches=1)

    def test_burst_on_an_empty_cache(self):
        """Deliveries wait for the fetch of another process instead of using up the quota."""
        request, env = self.request(self.old), {**self.env, **self.clock()}
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            answers = list(pool.map(lambda _: hook.cgi(env, *request), range(8)))
        for answer in answers:
            self.assertIn(answer.status, (200, 503), answer)  # 503 only on a machine that stalls the fetch
        self.assertLessEqual(len(self.source.requests), QUOTA)
        self.expect(self.old, 200)

    def test_unknown_path_fetches_nothing(self):
        variables, body = self.request(self.old)
        self.assertAnswer(hook.cgi(self.env, {**variables, "PATH_INFO": "/other"}, body), 404)
        self.assertEqual(self.source.requests, [])

    def test_check_and_doctor_name_the_cause(self):
        """Guarantee 9."""
        self.assertRegex(self.hookonce("doctor", self.source.url + "/in", code=None).stdout, r"ok +keys")
        self.source.failure = 403
        r = self.responder()
        self.assertAnswer(r.request(*self.request(self.old)), 503, "keys_unavailable")
        r.stop()
        for command in ("status", "--check"), ("doctor", self.source.url + "/in"):
            run = self.hookonce(*command, code=None)
            self.assertNotEqual(run.returncode, 0, run)
            self.assertIn("cannot fetch the provider's keys (HTTP 403): check public_keys", " ".join(run.stdout.split()))


@hook.slow
class Plaid(Case):
    SECTION = "[endpoint in]\npath = /in\nprovider = plaid\nsecret = a-client:revoked\napi = %s/\n"

    def setUp(self):
        super().setUp()
        self.write_conf(self.SECTION.replace("revoked", "a-secret") % self.source.url)

    def test_keys_by_id(self):
        self.expect(self.old, 200, fetches=1)
        self.expect(self.old, 200)
        self.expect(self.old, 400, "signature_malformed", kid=None)
        self.source.keys = [{**self.old.jwk, "expired_at": self.now}, self.new.jwk]
        self.expect(self.new, 200, fetches=1)
        self.now += HOUR
        self.expect(self.old, 400, "signature_mismatch", fetches=1)
        self.expect(self.old, 400, "signature_mismatch")
        self.assertEqual([row[1:] for row in self.receipts()], [("ITEM:ERROR", "1")] * 3)

    def test_credentials(self):
        self.write_conf(self.SECTION % self.source.url)
        log = self.expect(self.old, 503, "keys_unavailable", fetches=1).log
        self.assertIn("INVALID_API_KEYS): check secret", log)
        self.assertNotIn("revoked", log)
        self.assertIn("INVALID_API_KEYS", self.hookonce("doctor", self.source.url + "/in", code=None).stdout)
        self.write_conf(self.SECTION % self.source.url + "secret = %s\n" % presets.secret_of("plaid"))
        self.expect(self.old, 200, fetches=2)
        self.assertIn("CLIENT_ID:SECRET", self.refused(self.SECTION.replace(":revoked", "") % self.source.url))

    def test_flood_from_another_address(self):
        self.flood(QUOTA, client="192.0.2.1")
        self.expect(self.old, 200, fetches=1, client="192.0.2.2")
        self.assertEqual(len(glob.glob(os.path.join(self.dir, "hookonce-*", "keys-*"))), 1)

    def test_flood_through_the_same_proxy(self):
        """The provider's retry gets through, but not the repetition of an id that Plaid has denied."""
        self.flood(QUOTA)
        for _ in range(2):
            self.expect(self.new, 503, "key_unknown", kid="junk %d 0" % self.now)
        self.expect(self.old, 503, "key_unknown")
        self.expect(self.old, 200, fetches=1)
