"""hookonce at its route's own URL: loops, and the commands. docs/test_keep_url.py has the real web servers."""
import json
import tempfile

import hook
from receiver import Receiver
from scheme_case import mac

OWN_HEADERS = "hookonce-", "fencing-token", "idempotency-key"
TOKEN = "0b7d41c9e2a85f36d1c40b7d41c9e2a8"


class RouteUrl(hook.Case):
    """The server applies the guide's rule, behind a proxy that removes the headers with the prefixes in self.removed."""

    def setUp(self):
        super().setUp()
        self.removed, self.skipped, self.target, self.hides_outcome = (), {"hookonce-key", "origin"}, hook.PATH, False
        self.at_shop, self.shop_response, self.supplied = [], 200, {}
        server = Receiver(self.apply_rule)
        self.addCleanup(server.close)
        self.url = server.url + "/index.php?route=pay"
        self.forward = "forward = " + self.url
        self.write_conf("[endpoint other]\npath = /other\nprovider = github\nsecret = x", self.forward + "2", hook.ENDPOINT, self.forward)

    def apply_rule(self, request):
        headers = {name.lower(): value for name, value in request.headers.items() if not name.lower().startswith(self.removed)}
        if self.target is None or request.command != "POST" or self.skipped & headers.keys():
            self.at_shop.append(request)
            return self.shop_response
        headers.update(self.supplied)
        answer = hook.cgi(self.env, hook.variables(request.body, path=self.target, headers=headers, CONTENT_TYPE=headers["content-type"]), request.body)
        outcome = {"Hookonce-Outcome": answer.word} if answer.status == 200 and not self.hides_outcome else {}
        return answer.status, {**outcome, "Cache-Control": answer.headers["cache-control"]}, answer.body

    def rule_lines(self, with_url=True):
        rows = json.loads(self.hookonce("doctor", "--json", *[self.url] * with_url, code=None).stdout)
        return "\n".join("%(result)s: %(says)s" % row for row in rows if row["check"] == "rule")

    def receive_without_id(self):
        self.write_conf("[endpoint billing]", "path = " + hook.PATH, "provider = gitlab", "secret = " + TOKEN, "id = delivery", self.forward)
        self.assertAnswer(self.cgi(b"{}", headers={"X-Gitlab-Token": TOKEN, "X-Gitlab-Event": "Push Hook"}), 200)

    def check_return(self, events):
        self.hold_retries()
        self.drain_queue("--max-time", "20s", code=None)
        self.assertEqual((self.db.count("webhook_inbox"), self.at_shop), (events, []))
        self.assertRegex(self.hookonce("causes", "--json", code=None).stdout, "from hookonce itself.*Hookonce-Key")

    def test_a_returned_forward_waits_for_the_repair(self):
        self.removed, self.hides_outcome = ("hookonce-",), True
        self.receive_without_id()
        self.check_return(1)
        self.removed = ()
        self.db.set_state("due")
        self.drain_queue()
        self.assertEqual(len(self.at_shop), 1)

    @hook.long
    def test_a_returned_duplicate_is_not_delivered(self):
        self.removed, self.hides_outcome = ("hookonce-key", "idempotency-key"), True
        self.cgi(hook.paid("evt_1"))
        self.check_return(1)

    def test_a_duplicate_without_any_header_is_not_delivered(self):
        self.removed, self.hides_outcome = OWN_HEADERS, True
        self.write_conf(hook.ENDPOINT, self.forward, "reply = OK", "success_text = OK")
        self.cgi(hook.paid("evt_1"))
        self.check_return(1)

    @hook.long
    def test_a_rule_that_takes_forwards(self):
        self.skipped = set()
        self.receive_without_id()
        self.check_return(1)
        self.assertRegex(self.rule_lines(), "failed: forwards return.*\nfailed: a buyer's POST.*\nfailed: .*id = delivery")

    def test_an_element_of_a_list_does_not_loop(self):
        self.skipped = set()
        self.write_conf("[endpoint billing]", "path = " + hook.PATH, "provider = hmac", "signature = header:X-Sign", "secret = " + TOKEN,
                        "each = body", "type = is:paid", "id = delivery", self.forward)
        body = b'[{"n": 1}, {"n": 2}]'
        self.assertAnswer(self.cgi(body, headers={"X-Sign": mac(TOKEN, body).hex()}), 200)
        self.check_return(2)

    @hook.long
    def test_a_loop_without_any_header_stops(self):
        self.removed, self.hides_outcome = OWN_HEADERS, True
        self.forward += "\nconcurrency = 1"  # or the second event could be sent before the response that reveals the loop
        self.receive_without_id()
        self.check_return(2)
        self.assertIn("sink_gone", self.hookonce("causes", code=None).stdout)

    @hook.long
    def test_doctor(self):
        for self.target, line in (hook.PATH, "ok: active.* billing"), ("/other", "failed: .*not to endpoint billing"), (None, "failed: not active"):
            self.assertRegex(self.rule_lines(), r"\A%s.*\Z" % line)
        self.target = "/in/" + TOKEN
        self.write_conf("[endpoint billing]\npath = /in/{secret}\nprovider = hmac\ntype = is:paid\nid = digest\nsecret = " + TOKEN, self.forward)
        self.assertIn("failed: the rule supplies the token", self.rule_lines())
        self.assertEqual(self.db.counts("webhook_inbox", "webhook_answers"), [0, 0])

    def test_a_supplied_token_stays_reported(self):
        """The health check reads no secrets, so it cannot tell whether the URL's query has the token."""
        self.supplied = {"x-gitlab-token": TOKEN}
        state = tempfile.TemporaryDirectory()
        self.addCleanup(state.cleanup)
        self.write_conf("[alerts]\ncommand = true\nstate = " + state.name, "[endpoint billing]", "path = " + hook.PATH,
                        "provider = gitlab", "secret = " + TOKEN, "id = digest", self.forward, "rule = plain")
        self.assertIn("the rule supplies the token", self.rule_lines())
        self.assertIn("the rule supplies the token", self.hookonce("status", "--check", code=2).stdout)
        self.supplied = {}
        self.hookonce("status", "--check")

    def test_doctor_without_a_url_calls_no_route(self):
        self.target = None
        self.assertEqual(self.rule_lines(with_url=False), "")
        self.write_conf(hook.ENDPOINT.replace("= stripe", "= robokassa"), self.forward)
        self.assertRegex(self.rule_lines(with_url=False), r"\Anote: not checked for forward billing.*\Z")
        self.assertEqual(self.at_shop, [])

    def test_no_signed_test_event_reaches_an_application(self):
        self.target = None
        for self.shop_response in 200, (400, {}, b'{"error":"invalid signature"}\n'), (200, {}, b'{"outcome":"ignored"}\n'):
            self.assertRegex(self.hookonce("selftest", self.url, code=1).stderr, "no rule sends.*\n.*no event was sent")
        other = self.url.partition("/index")[0] + hook.PATH
        self.assertIn("your application's route", self.hookonce("selftest", "--secret", hook.SECRET, other, code=1).stderr)
        self.assertRegex(self.hookonce("doctor", other, code=1).stdout, "FAILED +address +200, but not from hookonce")
        self.assertEqual([request.headers["Stripe-Signature"] for request in self.at_shop], [None] * 5)

    def test_doctor_behind_error_pages(self):
        self.target = None
        for key, status, line in ("", 400, "note +address +not tested"), ("", 401, "FAILED +address"), ("wants_401 = on", 401, "note +address +not tested"):
            self.write_conf(hook.ENDPOINT, key)
            self.shop_response = status, {}, b"<h1>Sorry</h1>"
            self.assertRegex(self.hookonce("doctor", self.url.partition("/index")[0] + hook.PATH, code=None).stdout, line)
        self.assertEqual([request.headers["Stripe-Signature"] for request in self.at_shop], [None] * 3)

    @hook.long
    def test_selftest_and_trigger_with_the_rule(self):
        self.assertEqual(self.hookonce("selftest", self.url).stderr, "")
        self.drain_queue()
        self.assertEqual([request.command for request in self.at_shop], ["GET"])
        self.assertIn("directly to the route of forward billing", self.hookonce("trigger", "stripe", "invoice.paid", "--url", self.url).stderr)

    @hook.long
    def test_selftest_sends_a_gateway_no_payment(self):
        self.write_conf(hook.ENDPOINT.replace("= stripe", "= robokassa"), self.forward)
        self.assertRegex(self.hookonce("selftest", self.url).stdout, r"\Aok +hookonce responds .*no event was sent.*\n\Z")
        self.target = "/nothing"
        self.assertIn("no endpoint has this path", self.hookonce("selftest", self.url, code=1).stdout)
        self.assertEqual((self.db.count("webhook_inbox"), self.at_shop), (0, []))
