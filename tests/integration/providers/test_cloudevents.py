"""CloudEvents in binary, structured and batched mode: handlers see one form, an event has one key, and forwards are intact."""
import base64
import json
import os
import pathlib
import subprocess

import hook
import npm
import servers
from forward_case import Forward
from scheme_case import FORM, b64

TOKEN = "the-bearer-token-of-the-sender"
BEARER = {"Authorization": "Bearer " + TOKEN}
STRUCTURED, BATCH = "application/cloudevents+json; charset=utf-8", "application/cloudevents-batch+json"
ENDPOINT = "[endpoint ce]\npath = /webhooks/ce\nprovider = cloudevents\nsecret = %s\n" % TOKEN
ORIGIN = {"WebHook-Request-Origin": "events.example.com", "WebHook-Request-Rate": "120"}
DEEP = b"[" * 600 + b"]" * 600
# Content-Type, the body, and the members of the stored event that hold it.
DATA = (("application/json", b'{"n": 1.50}\n', {"data": {"n": 1.5}}), ("application/vnd.a+JSON; v=1", b"[1]", {"data": [1]}),
        (None, b"", {}), (None, b'"a"', {"data": "a"}), ("application/json", b"", {}), ("text/plain", "Zoë\r\n".encode(), {"data": "Zoë\r\n"}),
        ("text/plain", b'{"a":1}', {"data": '{"a":1}'}), ("application/xml", b'<a b="c"/>', {"data": '<a b="c"/>'}),
        (FORM, b"payload=%7B%7D", {"data": "payload=%7B%7D"}), ("application/json", b'1,"id":"x"', {"data": '1,"id":"x"'}),
        ("application/json", DEEP, {"data": DEEP.decode()}), ("text/plain", b"\xe9", {"data_base64": "6Q=="}),
        ("text/plain", b"--\0", {"data_base64": "LS0A"}), ("application/cloudevents+avro", b"ab", {"data_base64": "YWI="}))


def attributes(event_id, **more):
    return {"specversion": "1.0", "source": "/shop", "id": event_id, "type": "order.created", **more}


def as_headers(members):
    return {"ce-" + name: value for name, value in members.items()}


class Case(Forward):
    def begin(self, forward=True, top=""):
        self.r = self.start(top + ENDPOINT + "forward = %s/app\n" % self.app.url * forward)

    def post(self, content_type, body, headers=None, credentials=BEARER, **more):
        return self.r.request(hook.variables(body, path="/webhooks/ce", headers={**credentials, **(headers or {})},
                                             CONTENT_TYPE=content_type, **more), body)

    def payloads(self):
        return {event["id"]: event for event in (json.loads(text) for text, in self.db.sql("SELECT payload FROM webhook_inbox"))}


class CloudEvents(Case):
    def test_binary_data_is_stored_and_forwarded(self):
        self.begin()
        sent = {str(n): attributes(str(n), partitionkey="k") for n in range(len(DATA))}
        for n, (kind, body, _) in enumerate(DATA):
            self.assertAnswer(self.post(kind, body, as_headers(sent[str(n)])), 200, "accepted")
        payloads, forwards = self.payloads(), {request.headers["ce-id"]: request for request in self.dispatch()}
        for n, (kind, body, members) in enumerate(DATA):
            self.assertEqual(payloads[str(n)], {**sent[str(n)], **({"datacontenttype": kind} if kind else {}), **members})
            request = forwards[str(n)]
            self.assertEqual((request.body, request.headers["Content-Type"], request.headers["Authorization"]), (body, kind, "Bearer " + TOKEN))
            self.assertEqual({name: value for name, value in request.headers.items() if name.startswith("ce-")}, as_headers(sent[str(n)]))

    def test_one_key_in_every_mode(self):
        self.begin(forward=False)
        events = (({"source": "urn:a", "id": "b:c"}, {}), ({"source": "urn:a:b", "id": "c"}, {}), ({"source": "urn:a", "id": "b%3Ac"}, {"id": "b%253Ac"}),
                  ({"id": "€ +"}, {"id": "%e2%82%AC%20+"}), ({"id": 'a"b'}, {"id": r'"a\"b"'}), ({"id": "100%"}, {}), ({"id": "%C0%A0"}, {}),
                  ({"source": "/a%20b", "id": "1"}, {}), ({"source": "/a%20b", "id": "2"}, {"source": "/a%2520b"}), ({"source": "/s" * 200}, {}))
        for members, escaped in events:
            event = {**attributes("x"), **members}
            self.assertAnswer(self.post("text/plain", b"a", as_headers({**event, **escaped})), 200, "ignored")
            self.assertAnswer(self.post(STRUCTURED, json.dumps(event).encode(), as_headers(attributes("ignored"))), 200, "duplicate")
            self.assertAnswer(self.post(BATCH, json.dumps([event]).encode()), 200, "duplicate")
        self.assertEqual(self.db.counts("webhook_inbox", "webhook_reviews"), [len(events), 0])
        self.assertEqual(self.db.count("webhook_inbox", "event_id IN ('urn:a:b%3Ac', 'urn:a:b:c', '/shop:€ +')"), 3)

    @hook.slow
    def test_attributes_that_are_not_plain_text(self):
        """Node.js writes headers in ISO 8859-1."""
        self.begin()
        ids = {"é1": "%C3%A91", "è1": "%C3%A81", "a\tb": "a%09b"}
        for event_id in ids:
            header = event_id.encode("latin-1").decode("utf-8", "surrogateescape")
            self.assertAnswer(self.post("text/plain", b"a", as_headers(attributes(header))), 200, "accepted")
            self.assertAnswer(self.post(STRUCTURED, json.dumps(attributes(event_id)).encode()), 200, "duplicate")
        self.assertCountEqual(self.payloads(), ids)
        self.assertCountEqual([request.headers["ce-id"] for request in self.dispatch()], ids.values())

    @hook.slow
    def test_credentials_and_handshake(self):
        self.begin()
        body = json.dumps(attributes("1")).encode()
        self.assertAnswer(self.post(STRUCTURED, body, credentials={}), 400, "signature_missing")
        self.assertAnswer(self.post(STRUCTURED, body, credentials={}, QUERY_STRING="access_token=wrong"), 400, "signature_mismatch")
        self.assertAnswer(self.post(STRUCTURED, body, ORIGIN, {}, QUERY_STRING="a=1&access_token=" + TOKEN), 200, "accepted")
        request, = self.dispatch()
        self.assertEqual((request.path, request.body, request.headers["Authorization"]), ("/app?a=1", body, "Bearer " + TOKEN))
        answer = self.post(None, b"", ORIGIN, {}, method="OPTIONS")
        self.assertEqual([answer.status, *map(answer.headers.get, ("webhook-allowed-origin", "webhook-allowed-rate", "allow"))],
                         [200, "events.example.com", "*", "POST"])
        for headers in {}, {"WebHook-Request-Origin": "a\r\nSet-Cookie: b"}:
            self.assertAnswer(self.post(None, b"", headers, {}, method="OPTIONS"), 405)
        self.assertEqual(self.db.count("webhook_inbox", "request::text !~ '%s'" % TOKEN), 1)


@hook.slow
class CloudEventsSlow(Case):
    def sdk(self, tasks):
        command = npm.command(os.path.join(hook.TESTS, "data/cloudevents_sdk.cjs"), "cloudevents@10.0.0")
        return json.loads(subprocess.run(command, input=json.dumps(tasks), capture_output=True, text=True, check=True).stdout)

    def test_sdk_writes_deliveries_and_reads_forwards(self):
        self.begin()
        kinds = ({"data": {"name": "Zoë"}, "datacontenttype": "application/json"}, {}, {"data": "a text", "datacontenttype": "text/plain"},
                 {"data": "<a/>", "datacontenttype": "application/xml"}, {"datacontenttype": "application/octet-stream"})
        tasks = [{"attributes": attributes("%s%d" % (mode, n), subject="a b", tenant="t", **kind), **({"bytes": "AP8B"} if n == 4 else {})}
                 for mode in ("binary", "structured") for n, kind in enumerate(kinds)]
        originals, expected = [], {}
        for task, messages in zip(tasks, self.sdk(tasks)):
            event_id = task["attributes"]["id"]
            originals.append(messages[event_id[:-1]])
            for message, word in (originals[-1], "accepted"), (messages["binary"], "duplicate"), (messages["structured"], "duplicate"):
                headers = dict(message["headers"])
                self.assertAnswer(self.post(headers.pop("content-type"), base64.b64decode(message["body"]), headers), 200, word)
            expected[event_id] = json.loads(base64.b64decode(messages["structured"]["body"]))
        payloads = self.payloads()
        self.assertEqual(payloads["binary1"].pop("datacontenttype"), "application/json; charset=utf-8")  # the SDK's default header
        self.assertEqual(payloads, expected)
        self.assertAnswer(self.post(BATCH, json.dumps([attributes("b1"), expected["binary0"], attributes("b2")]).encode()), 200, "accepted")
        forwards = [{"headers": {name.lower(): value for name, value in request.headers.items()}, "body": b64(request.body)}
                    for request in self.dispatch()]
        read = {event["id"]: event for event, in self.sdk(forwards)}
        self.assertEqual([read.pop(event_id)["type"] for event_id in ("b1", "b2")], ["order.created"] * 2)
        self.assertEqual(read, {event["id"]: event for event, in self.sdk(originals)})
        self.assertEqual(self.db.count("webhook_reviews"), 0)
        self.cli("trigger", "cloudevents", "a.b", "--url", self.app.url)
        request = self.app.requests[-1]
        self.assertEqual(self.sdk([{"headers": dict(request.headers), "body": b64(request.body)}])[0][0]["type"], "a.b")

    def test_handler_gets_attributes_after_the_spool(self):
        spool = pathlib.Path(hook.tempfile.mkdtemp(prefix="spool", dir="/var/tmp"))
        self.addCleanup(hook.shutil.rmtree, spool)
        self.db.sql("CREATE TABLE seen (event jsonb); CREATE FUNCTION see(e jsonb) RETURNS void LANGUAGE sql AS 'INSERT INTO seen VALUES (e)';"
                    "INSERT INTO webhook_handlers VALUES ('cloudevents', 'order.created', 'see(jsonb)')")
        self.begin(top="spool = %s\n" % spool)
        allow = "ALTER DATABASE %s ALLOW_CONNECTIONS " % self.db.name
        hook.server_session(hook.CONNINFO).run(allow + "false")
        self.assertAnswer(self.post(None, b"", as_headers(attributes("1", tenant="t"))), 200, "spooled")
        self.assertAnswer(self.post("image/png", b"\0\xff", as_headers(attributes("2"))), 200, "spooled")
        self.r.stop()
        hook.server_session(hook.CONNINFO).run(allow + "true")
        hook.wait_for(lambda: self.drain_queue(code=None) and self.db.count("seen") == 2, 60, "the replay")
        self.assertEqual(self.db.sql("SELECT event ->> 'tenant', event ->> 'data_base64' FROM seen ORDER BY event ->> 'id'"), [("t", ""), ("", "AP8=")])
        self.assertEqual(sorted(request.body for request in self.app.requests), [b"", b"\0\xff"])

    def test_receipt_without_headers_is_forwarded_structured(self):
        self.begin(forward=False)
        self.assertAnswer(self.post("text/plain", ("a " + TOKEN).encode(), as_headers(attributes("1"))), 200, "ignored")
        self.assertEqual(self.db.one("SELECT encode(raw_body, 'escape') FROM webhook_inbox"), "a ********")
        self.begin()
        self.db.sql("""SELECT hookonce_forward('cloudevents', 'ce', ARRAY['/shop:1'], '[{"sink": "ce"}]')""")
        request, = self.dispatch()
        self.assertEqual((request.headers["Content-Type"], json.loads(request.body)),
                         (STRUCTURED, attributes("1", datacontenttype="text/plain", data="a ********")))

    def test_through_web_servers(self):
        for kind, conf in ("lighttpd", "lighttpd-binpath.conf"), ("apache", "apache-fcgid.conf"), ("nginx", "nginx.conf"):
            web = servers.Instance(kind, conf, group="nogroup" if kind == "nginx" else "www-data", spawned=kind == "nginx")
            self.addCleanup(web.stop)
            web.write("/etc/hookonce.conf", "database = %s\n%s" % (self.db.url, ENDPOINT), 0o640, web.group)
            web.start()
            answer = hook.http(web.port, method="OPTIONS", path="/webhooks/ce", headers=ORIGIN, length=False)
            self.assertEqual((answer.status, answer.headers.get("webhook-allowed-origin")), (200, "events.example.com"), kind)
            self.assertAnswer(hook.http(web.port, path="/webhooks/ce", headers={**BEARER, **as_headers(attributes(kind))}), 200, "ignored")
        self.assertEqual(sorted(self.payloads()), ["apache", "lighttpd", "nginx"])
