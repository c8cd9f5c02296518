"""Guarantee 11: a forward keeps the whole query and the headers that context lists, and no view for people shows their credentials."""
import json
import pathlib
import re

import hook
from dashboard_case import Program
from forward_case import event
from receiver import Route

QUERY = "route=pay%2Fnotify&token=hidden%2B1&flag&Secure_Key=hidden2&token=hidden3&key=hidden4&sig=hidd"
HEADERS = {"OpenPayu-Signature": "sender=checkout;signature=hidden5;algorithm=MD5", "X-Session-Id": "hidden6", "X-Caller": "Bearer hidden7"}
CONTEXT = "context = query:key " + " ".join("header:" + name for name in HEADERS)


class Listed(Program):
    def setUp(self):
        super().setUp()
        self.app = Route()
        self.addCleanup(self.app.close)

    def forward_with(self, *keys, query=""):
        self.conf = self.write_conf("dashboard_operators = anna", "log = stderr", hook.ENDPOINT, "forward = %s/app%s" % (self.app.url, query), *keys)

    def shown_request(self, event_id):
        return json.loads(self.hookonce("show", event_id, "--json").stdout)[0]["request"]

    def test_forwarded_unchanged(self):
        self.forward_with(CONTEXT)
        self.assertAnswer(self.cgi(event("evt_1"), headers=HEADERS, QUERY_STRING=QUERY), 200)
        self.drain_queue()
        request, = self.app.requests
        self.assertEqual((request.path, {name: request.headers[name] for name in HEADERS}), ("/app?" + QUERY, HEADERS))

    def test_masked_everywhere(self):
        """The route echoes the values, in a failure and in a success. The second request is a variant, and the third is rejected."""
        self.forward_with(CONTEXT)
        self.hold_retries()
        echo, shown = " ".join([QUERY, *HEADERS.values()]).encode(), []
        for body, secret in (event("evt_1"), hook.SECRET), (event("evt_1", data={"object": {"id": 2}}), hook.SECRET), (b"{}", "whsec_wrong"):
            shown.append(self.cgi(body, secret, headers=HEADERS, QUERY_STRING=QUERY).log)
        self.assertEqual(self.db.count("webhook_variants"), 1)
        for status in 500, 200:
            self.app.answer = lambda request: (status, {}, echo)
            self.db.set_deliveries("available_at = now()")
            shown += self.drain_queue().stderr, self.hookonce("causes").stdout
        for command in ("show evt_1", "export --payloads", "export --payloads --format csv", "variants --json", "rejected --json",
                        "forward list --state delivered --json", "send --event evt_1 --url %s/other" % self.app.url):
            run = self.hookonce(*command.split())
            shown += run.stdout, run.stderr
        shown += self.do(deed="payload", id="evt_1").texts + self.page("rejected").texts
        self.assertEqual([text for text in shown if "hidd" in text], [])
        receipt, = json.loads(self.hookonce("show", "evt_1", "--json").stdout)
        self.assertNotRegex(json.dumps(receipt), "hidd(?!en[467])")  # a handler gets these three too
        request = receipt["request"]
        self.assertEqual(receipt["variants"][0]["request"]["query"], request["query"])
        self.assertEqual(request["original"]["query"], re.sub("hidd(?!en4)[^&]*", "********", QUERY))
        self.assertEqual(request["query"], {"route": "pay/notify", "flag": "", "key": "hidden4", **dict.fromkeys(("token", "Secure_Key", "sig"), "********")})
        self.assertEqual(request["headers"], {"openpayu-signature": "********", "x-session-id": "hidden6", "x-caller": "Bearer hidden7"})

    def test_the_context_is_masked_only_for_people(self):
        """Without a forward, in a receipt of release 1.5.0, and with a forward."""
        markers = pathlib.Path(hook.ROOT, "src/provider/event/sensitive.c").read_text()
        names = re.findall(r'{"(.*)", \w+, SENSITIVE_MAYBE}', markers) + ["Order_Key"]
        query = "shop=1&keyword=2&" + "&".join(name + "=hidden" for name in names) + "&%6Bey=hidden"
        headers = {"X-Shop-Key": "hidden", "X-Caller": "Bearer hidden", "X-Event-Key": "order.paid"}
        context = "context = " + " ".join(["query:" + name for name in names] + ["header:" + name for name in headers])
        self.write_conf(hook.ENDPOINT, context)
        self.assertAnswer(self.cgi(event("evt_1"), headers=headers, QUERY_STRING=query), 200)
        self.forward_with(context)
        self.assertAnswer(self.cgi(event("evt_2"), headers=headers, QUERY_STRING=query), 200)
        self.db.sql("UPDATE webhook_inbox SET request = request #- '{original,masked}'")
        self.assertAnswer(self.cgi(event("evt_3"), headers=headers, QUERY_STRING=query), 200)
        self.assertIn("x-event-key: order.paid", self.hookonce("show", "evt_1").stdout)
        self.assertNotIn("hidd", self.hookonce("export", "--payloads").stdout)
        for event_id in "evt_1", "evt_2", "evt_3":
            request = self.shown_request(event_id)
            self.assertNotIn("hidd", "".join(self.do(deed="payload", id=event_id).texts) + self.hookonce("show", event_id).stdout)
            self.assertEqual(request["query"], {"shop": "1", "keyword": "2", **dict.fromkeys(names, "hidden"), "key": ["hidden"] * 2})
            self.assertEqual(request["headers"], {name.lower(): value for name, value in headers.items()})
        self.assertEqual(request["original"]["query"], query)

    def test_a_handler_gets_no_credential_of_the_forward(self):
        self.forward_with("context = query:key header:OpenPayu-Signature")
        self.db.sql("CREATE TABLE seen (receipt jsonb);"
                    "CREATE FUNCTION note(event jsonb, receipt jsonb) RETURNS void LANGUAGE sql AS 'INSERT INTO seen VALUES (receipt)';"
                    "INSERT INTO webhook_handlers (provider, event_type, handler) VALUES ('stripe', 'order.paid', 'note(jsonb, jsonb)')")
        self.assertAnswer(self.cgi(event("evt_1"), headers=HEADERS, QUERY_STRING=QUERY), 200)
        self.drain_queue()
        self.assertEqual(self.db.one("SELECT receipt #>> '{query,key}' FROM seen"), "hidden4")
        self.assertEqual(self.db.one("SELECT receipt #>> '{original,query}' FROM seen"), re.sub("hidd(?!en4)[^&]*", "********", QUERY))
        self.assertNotRegex(self.db.one("SELECT receipt::text FROM seen"), "hidd(?!en4)")

    def test_never_stored(self):
        headers = {"Authorization": "Basic hidden1", "X-Authorization": "Basic hidden1", "Proxy-Authorization": "hidden2", "Cookie": "a=hidden3",
                   "X-Token": hook.SECRET}
        self.forward_with("context = query:* header:X-* header:Stripe-Signature " + " ".join("header:" + name for name in headers))
        self.assertAnswer(self.cgi(event("evt_1"), headers={**headers, "X-Api-Token": "hidden4"}, QUERY_STRING="token=" + hook.SECRET), 200)
        self.write_conf(hook.ENDPOINT, "context = query:token header:X-Token")  # no forward needs them
        self.assertAnswer(self.cgi(event("evt_2"), headers={"X-Token": "hidden5"}, QUERY_STRING="token=hidden6"), 200)
        self.assertNotRegex(self.db.one("SELECT string_agg(request::text, '') FROM webhook_inbox"), "hidd|v1=[0-9a-f]|" + hook.SECRET)
        self.assertIn("context cannot keep query:token", self.hookonce("config").stdout)

    def test_the_whole_query_needs_no_key(self):
        """Only the route gets the credentials, even if it echoes them."""
        self.forward_with()
        self.db.sql("CREATE TABLE seen (receipt jsonb);"
                    "CREATE FUNCTION note(event jsonb, receipt jsonb) RETURNS void LANGUAGE sql AS 'INSERT INTO seen VALUES (receipt)';"
                    "INSERT INTO webhook_handlers (provider, event_type, handler) VALUES ('stripe', 'order.paid', 'note(jsonb, jsonb)')")
        query = QUERY + "&session_id=hidden8&%74oken=hidden9"
        self.app.answer = lambda request: (500, {}, request.path.encode())
        self.hold_retries()
        shown = [self.cgi(event("evt_1"), QUERY_STRING=query).log, self.drain_queue().stderr]
        self.assertEqual([request.path for request in self.app.requests], ["/app?" + query])
        for command in ("show evt_1", "show evt_1 --json", "causes", "export --payloads", "forward list --json", "find evt_1",
                        "send --event evt_1 --url %s/other" % self.app.url):
            run = self.hookonce(*command.split(), code=None)
            shown += run.stdout, run.stderr
        shown += self.do(deed="payload", id="evt_1").texts + [self.db.one("SELECT receipt::text FROM seen")]
        self.assertEqual([text for text in shown if "hidd" in text], [])
        self.assertEqual(self.db.one("SELECT receipt -> 'query' FROM seen"), '{"flag": "", "route": "pay/notify"}')

    def test_the_endpoints_secret_is_removed_from_the_query(self):
        self.forward_with()
        escaped = "".join("%%%02X" % ord(c) for c in hook.SECRET)
        self.assertAnswer(self.cgi(event("evt_1"), QUERY_STRING="token=%s&job_key=1&next=%s" % (hook.SECRET, escaped)), 200)
        self.drain_queue()
        self.assertEqual([request.path for request in self.app.requests], ["/app?job_key=1"])
        self.assertNotRegex(self.db.one("SELECT request::text FROM webhook_inbox"), hook.SECRET + "|" + escaped)

    def test_a_parameter_of_the_forwards_url_wins(self):
        self.forward_with(query="?token=fixed")
        self.assertAnswer(self.cgi(event("evt_1"), QUERY_STRING="token=sent&job_key=1"), 200)
        self.drain_queue()
        self.assertEqual([request.path for request in self.app.requests], ["/app?token=fixed&job_key=1"])
