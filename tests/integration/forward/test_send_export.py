"""hookonce send posts the events of an export as their forwards would go, but signed with the local secret."""
import base64
import hmac
import json
import pathlib
import subprocess
import urllib.parse

import gateways
import hook
from forward_case import STRIPE, Forward, event

LOCAL = "whsec_local"
GITHUB = "[endpoint code]\npath = /code\nprovider = github\nsecret = %s\n"
PUSH = b'{"ref":  "refs/heads/main",\n "n": 123456789012345678901234567890}'


class SendExport(Forward):
    def setUp(self):
        super().setUp()
        self.write_conf(STRIPE, "forward = %s/live\n" % self.app.url,
                        GITHUB % "live" + "context = header:X-Api-Token\nforward = %s/live-code\n" % self.app.url)
        self.to_route = "--url", self.app.url + "/local", "--secret", LOCAL
        self.body = event("evt_1", name="Zoë")
        self.deliver(self.body)

    def push(self):
        headers = {"HTTP_X_HUB_SIGNATURE_256": "sha256=" + hmac.new(b"live", PUSH, "sha256").hexdigest(), "HTTP_X_GITHUB_EVENT": "push",
                   "HTTP_X_GITHUB_DELIVERY": "d-1", "HTTP_X_GITHUB_HOOK_ID": "42", "HTTP_X_API_TOKEN": "hunter2hunter2", "QUERY_STRING": "site=a%20b"}
        self.assertAnswer(hook.cgi(self.env, {**hook.variables(PUSH, path="/code"), **headers}, PUSH), 200)

    def export(self, *args):
        return self.cli("export", "--payloads", *args).encode()

    def send(self, text, *args, code=0, says="", env=None):
        """Returns the requests that the route gets. The laptop has no database."""
        before = len(self.app.requests)
        run = subprocess.run([hook.OPERATOR, "send", *(args or self.to_route), "-"], input=text, env=env or hook.environment(), capture_output=True)
        self.assertEqual(run.returncode, code, run.stderr)
        self.assertIn(says, (run.stdout + run.stderr).decode())
        return self.app.requests[before:]

    def assertSigned(self, request, secret=LOCAL):
        signature = request.headers["Stripe-Signature"]
        self.assertEqual(signature, hook.sign(request.body, secret, signature[2:].split(",")[0]))

    def test_original_bytes_and_headers_of_several_providers(self):
        self.push()
        exported = self.export()
        self.assertNotIn(b"hunter2", exported)
        stripe, github = self.send(exported, says="push d-1\n")
        self.assertSigned(stripe)
        self.assertEqual((stripe.body, github.body, github.path), (self.body, PUSH, "/local?site=a%20b"))
        self.assertEqual(github.headers["X-Hub-Signature-256"], "sha256=" + hmac.new(LOCAL.encode(), PUSH, "sha256").hexdigest())
        [forward] = [request for request in self.dispatch() if "/live-code" in request.path]
        differing = {name for name in {*forward.headers, *github.headers} if forward.headers[name] != github.headers[name]}
        self.assertEqual({name.lower() for name in differing},
                         {"x-hub-signature-256", "x-api-token", "hookonce-key", "hookonce-signature", "idempotency-key", "fencing-token"})

    def test_each_event_gets_the_secret_of_its_endpoint(self):
        self.push()
        local = pathlib.Path(self.dir, "local.conf")
        local.touch(0o600)
        local.write_text("database = dbname=unused\n[endpoint first]\npath = /a\nprovider = stripe\nsecret = whsec_first\n"
                         "[endpoint billing]\npath = /b\nprovider = stripe\nsecret = %s\n" % LOCAL)
        options = "--config", str(local), *self.to_route[:2]
        [request] = self.send(self.export(), *options, code=1, says="no endpoint of provider github")
        self.assertSigned(request)
        [request] = self.send(self.export(), *options, "--endpoint", "first", code=1, says="endpoint first is for stripe, but an event is from github")
        self.assertSigned(request, "whsec_first")
        [request] = self.send(self.export(), *self.to_route, "--provider", "github", code=1, says="order.paid evt_1 was not sent")
        self.assertEqual(request.body, PUSH)

    @hook.slow
    def test_a_signature_in_the_body_gets_the_local_secret(self):
        """Only Alipay signs with a private key. The test's own signer says what each gateway would have sent."""
        for name in sorted(set(gateways.PAYMENTS) - {"alipay"}):
            with self.subTest(name):
                live = gateways.secret_of(name)
                local = live[:4] + "AB"[live[4] == "A"] + live[5:]
                self.write_conf(gateways.section(name), "forward = %s/live\n" % self.app.url)
                variables, body = gateways.sign(name, gateways.payment(name))
                self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/webhooks/" + name, **variables), body), 200)
                [request] = self.send(self.export("--endpoint", name), *self.to_route[:2], "--secret", local)
                read = json.loads if body.startswith(b"{") else urllib.parse.parse_qs
                self.assertEqual(read(request.body), read(gateways.sign(name, gateways.payment(name), local)[1]))

    def test_an_event_is_sent_before_the_pipe_ends(self):
        with subprocess.Popen([hook.OPERATOR, "send", *self.to_route, "-"], env=hook.environment(), bufsize=0,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as send:
            for _ in range(2):
                send.stdin.write(b"  " + self.export())
                self.assertRegex(send.stdout.readline(), b"^200 .*order.paid evt_1\n")
        self.assertEqual(send.returncode, 0)

    def test_other_layouts(self):
        self.push()
        text = self.export().decode()
        records = [json.loads(line) for line in text.splitlines()]
        for other in ("".join(json.dumps(record, indent=2) + "\n" for record in records).encode(), json.dumps(records, sort_keys=True).encode(),
                      text.replace("\n", "\r\n\r\n").encode("utf-8-sig"), text.encode("utf-16"), text.strip().encode()):
            self.assertEqual([request.body for request in self.send(other)], [self.body, PUSH], other)

    def test_without_the_raw_body_the_payload_is_sent(self):
        record = json.loads(self.export())
        del record["raw_body_base64"], record["request"], record["purged"]
        record["payload"]["name"] = "edited"
        [request] = self.send(json.dumps(record).encode())
        self.assertSigned(request)
        self.assertEqual(json.loads(request.body), record["payload"])
        self.assertEqual(self.send(json.dumps({**record, "payload": {}}).encode(), code=1, says="purged or erased"), [])

    def test_what_is_no_usable_export_is_not_posted(self):
        for text, code, says in ((self.cli("export").encode(), 2, "run export with --payloads"), (b"", 1, "standard input is empty"), (b"  ", 1, "is empty"),
                                 (self.export("--format", "csv"), 2, "in CSV"), (self.export("--format", "excel"), 2, "in CSV"),
                                 (self.export()[:40], 1, "line 1, was not sent: the record is cut off")):
            self.assertEqual(self.send(text, code=code, says=says), [])

    def test_a_bad_record_stops_no_other(self):
        good = self.export()
        self.cli("erase", "evt_1", "--unprocessed", "--yes")
        for bad, says in ((self.export(), "order.paid evt_1 was not sent: its payload was purged or erased"),
                          (good[:150] + b"\n", "line 2, was not sent: the record is cut off"), (b"{\n", "line 2, was not sent"),
                          (good.replace(base64.b64encode(self.body), b"!"), "not base64"), (good.replace(b"evt_1", rb"a\nb"), "plain text"),
                          (b'"hookonce: this export is incomplete\n', "ends early"), (b'{"id": 1}\n', "not an exported event")):
            self.assertEqual([request.body for request in self.send(good + bad + good, code=1, says=says)], [self.body] * 2)
        self.assertEqual(len(self.send(b"Welcome!\n" + good, code=1, says="line 1, was not sent")), 1)

    def test_without_a_url_nothing_goes_to_a_configured_server(self):
        self.write_conf("base_url = " + self.app.url, STRIPE)
        self.assertEqual(self.send(self.export(), "--config", self.conf, env=self.env, code=2, says="goes only to hookonce serve"), [])

    def test_a_live_route_gets_the_real_key(self):
        [forward] = self.dispatch()
        [request] = self.send(self.export(), "--url", self.app.url + "/live", "--config", self.conf, env=self.env, says="may apply the event twice")
        self.assertEqual(request.headers["Hookonce-Key"], forward.headers["Hookonce-Key"])
        self.assertNotEqual(self.send(self.export())[0].headers["Hookonce-Key"], forward.headers["Hookonce-Key"])
