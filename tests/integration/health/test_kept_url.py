"""Guarantees 9 and 11 for an endpoint that keeps its route's URL: the key rule, the periodic check, and the reports of a bypass.
docs/test_keep_url.py runs the real front and the real rules."""
import html
import pathlib
import re

import health_case
import hook
import simulated_time

OWN = b'{"error":"signature_missing"}\n'
PLAIN, FRONT = (400, {}, OWN), (400, {"Hookonce-Front": "signature_missing"}, OWN)
SKIPS = {"Hookonce-Front": "skips_rewrite"}


class Case(health_case.Case):
    def setUp(self):
        super().setUp()
        self.route, self.response = self.server.url + "/?wc-api=wc_stripe", FRONT
        self.server.answer = lambda request: self.response
        self.state = pathlib.Path(self.conf).with_suffix(".alerts")
        self.declare()

    def declare(self, *lines, rule="front", **more):
        self.configure("\n".join(("forward = " + self.route, "rule = " + rule, *lines)), **more)

    def end_the_pause(self):
        result = self.state / "rule-billing"
        result.write_text(re.sub(r" (\d{10})", lambda time: " %d" % (int(time[1]) - 3600), result.read_text()))

    def check(self, code):
        return self.hookonce("status", "--check", code=code).stdout


class Key(Case):
    def test_what_cannot_work_is_an_error(self):
        for line, error in ("once = on", "leaves no mark"), ("spool = on", "spool cannot be on"), ("header = Host: shop.test", "add url ="):
            self.declare(line, top=self.spool)
            self.assertIn(error, self.hookonce("config", code=3).stderr)
        self.declare("once = on", "spool = on", rule="plain", top=self.spool)
        self.ok("config")

    def test_mollie_is_named(self):
        self.write_conf("[endpoint shop]", "path = /hookonce/shop", "provider = mollie-classic", "secret = " + "t0ken" * 6, "api_key = test_" + "k" * 30,
                        "forward = " + self.route, "rule = front")
        self.assertIn("rule cannot be used with Mollie's classic webhooks", self.hookonce("config", code=3).stderr)

    def test_a_loopback_forward_needs_url(self):
        self.response = 400
        for lines, is_told in ((), True), (("url = " + self.route,), False):
            self.declare(*lines, rule="plain")
            texts = self.ok("config"), self.hookonce("doctor", self.route, code=1).stdout, self.check(1), self.ask("setup").body.decode()
            self.assertEqual(["add url = https://" in " ".join(text.split()) for text in texts], [is_told] * 4)

    def test_routes_that_differ_only_in_their_tokens_keep_them_in_their_rules(self):
        lines = ["dashboard_operators = anna"]
        for name, path in ("a", "list"), ("b", "list"), ("c", "other"):
            lines += ["[endpoint %s]" % name, "path = /hookonce/" + name, "provider = mailchimp", "secret = " + name * 32,
                      "forward = %s/%s?x=1&secret=%s&y=2" % (self.server.url, path, name * 32), "rule = plain"]
        self.write_conf(*lines)
        patterns = re.findall(r"QUERY_STRING} \(\^\|&\)x=1&secret=(\S+)&y=2", html.unescape(self.ask("setup").body.decode()))
        self.assertEqual(patterns, ["a" * 32, "b" * 32, "[^&]*"])

    def test_url_changes_no_forward(self):
        self.response = 200
        self.configure("forward = %s/route\nurl = https://shop.test/hook?a=1" % self.server.url)
        self.pay()
        self.drain_queue()
        self.check(0)
        self.assertEqual([(request.path, request.headers["X-Forwarded-Host"]) for request in self.server.requests], [("/route", None)])


class Check(Case):
    def test_responses(self):
        for rule, self.response, code, text in (
                ("front", FRONT, 0, "OK"), ("front", (*FRONT[:2], b"an error page"), 0, "OK"), ("plain", PLAIN, 0, "OK"),
                ("front", PLAIN, 1, "without the front"), ("plain", FRONT, 1, "set rule = front"),
                ("front", (503, {"Hookonce-Front": "no_script"}, b""), 1, "HOOKONCE_SHOP"),
                ("front", (503, {"Hookonce-Front": "no_variables"}, b""), 2, "suEXEC"),
                *(("front", (503, {"Hookonce-Front": report}, b""), 1, "use the URL") for report in ("no_program", "no_configuration")),
                ("front", 403, 2, "remove the rule at once"), ("plain", 204, 1, "duplicates are not being dropped")):
            self.declare(rule=rule)
            self.assertIn(text, self.check(code))
        self.assertEqual([request.body for request in self.server.requests], [b"hookonce-url-check=billing"] * 11)

    def test_the_shop_gets_the_check_once_an_hour(self):
        self.response = 204
        self.declare("[alerts]", "command = /bin/true")
        self.ok("alerts", "run")
        self.assertEqual(len(self.server.requests), 1)
        self.response = FRONT
        self.assertIn("[rule_failing]", self.check(1))
        self.assertEqual(len(self.server.requests), 1)
        self.end_the_pause()
        self.check(0)

    def test_the_way_to_the_shop(self):
        """Only the manual check finds the fault, but the periodic one does not clear it."""
        def respond(request):
            if "Origin" in request.headers or "Hookonce-Key" in request.headers:
                return direct(request)
            return bypassed if "Hookonce-Bypass" in request.headers else self.response
        self.server.answer = respond
        passes = r"through the front\.$"
        for direct, bypassed, report in ((lambda _: 400, 400, passes), (lambda _: (500, {}, b"a"), (500, {}, b"b"), passes),
                                         (lambda _: (200, {}, b"%d" % len(self.server.requests)), 200, passes),
                                         (lambda request: 403 if "Origin" in request.headers else 400, 400, passes),
                                         (lambda _: (200, {}, b"invalid"), (200, {}, b"home"), "But the route responds with another text"),
                                         (lambda _: 400, (400, SKIPS, b""), "But the front skips the site's own rewrite.*use rule = plain"),
                                         (lambda _: 400, (200, SKIPS, b""), "but with 200 when the front runs it.*parameter, use rule = plain"),
                                         (lambda _: 400, 200, "responds with 400, but with 200 when the front runs it")):
            said, = (text for text in self.do(deed="check-rule", id="billing").texts if text.startswith("Rule for billing"))
            self.assertRegex(said, report)
        for self.response, bypassed, code in (403, 200, 2), (FRONT, 200, 1), (FRONT, 400, 0):
            self.end_the_pause()
            self.check(code)

    def test_a_note_is_no_warning(self):
        """Every pretty route of WordPress gets this one."""
        self.server.answer = lambda request: (400, SKIPS, b"") if "Hookonce-Bypass" in request.headers else 400 if "Origin" in request.headers else FRONT
        page = self.do(deed="check-rule", id="billing")
        self.assertIn("skips the site's own rewrite", " ".join(page.texts))
        self.assertIn(("p", {"class": "notice good"}), page.seen)

    def test_a_page_for_every_url_is_no_damaged_front(self):
        self.response = 200, {}, b"home"
        self.assertIn("not active", self.check(1))

    def test_without_a_place_for_the_result(self):
        self.state.write_text("")
        self.assertIn("[check_incomplete]", self.check(1))
        self.assertEqual(self.server.requests, [])

    def test_the_request_is_never_counted(self):
        body = b"hookonce-url-check=billing"
        for line, path, status in ("", hook.PATH, 400), ("", "/typo", 404), ("typo = 1", hook.PATH, 500):
            self.declare(line)
            self.assertAnswer(hook.cgi(self.env, hook.variables(body, path=path), body), status)
        self.declare()
        self.check(0)
        self.assertEqual((self.db.count("webhook_answers"), self.db.count("hookonce_rejections")), (0, 0))


class ForwardsWay(Case):
    """This host cannot call the route's URL as the provider does, but its forwards arrive."""
    UNREACHABLE = "url = http://localhost:1/?wc-api=wc_stripe"
    PASSWORD = "Basic c2hvcDp3b3Jk"

    def respond(self, request):
        if request.headers["Authorization"] != self.PASSWORD:
            return 401
        return 400 if any(name in request.headers for name in ("Origin", "Hookonce-Key", "Hookonce-Bypass")) else self.response

    def test_an_internal_address(self):
        self.declare(self.UNREACHABLE, "header = Host: localhost")
        self.check(0)
        self.assertEqual([(request.path, request.headers["Host"]) for request in self.server.requests], [("/?wc-api=wc_stripe", "localhost")])
        self.response = 204
        self.assertRegex(self.check(1), "not active: a POST got 204.*tested with the forward's address")

    def test_an_application_s_own_port_says_nothing_about_the_rule(self):
        self.response = 400
        self.declare(self.UNREACHABLE, "header = Host: localhost", rule="plain")
        for _ in range(2):
            self.assertIn("cannot be checked", self.check(2))
        self.assertEqual(len(self.server.requests), 1)

    def test_an_outage_of_a_url_that_has_worked(self):
        """The internal address must not hide the outage, and an application there must not prolong the finding."""
        public = self.server.url.replace("127.0.0.1", "localhost")
        self.server.answer = lambda request: internal if "X-Internal" in request.headers else self.response
        for rule, works, internal in ("plain", PLAIN, 400), ("front", FRONT, FRONT):
            self.declare("url = %s/?wc-api=wc_stripe" % public, "header = Host: localhost", "header = X-Internal: 1", rule=rule)
            for self.response, code in (works, 0), (403, 2), (403, 2), (works, 0):
                self.check(code)
                self.end_the_pause()
        self.assertFalse(any("X-Internal" in request.headers for request in self.server.requests))
        self.response = 403  # for good, as the operator's own check decides
        self.assertIn("tested with the forward's address", " ".join(self.do(deed="check-rule", id="billing").texts))
        self.check(0)

    def test_a_password(self):
        self.server.answer = self.respond
        file = self.state.with_suffix(".password")
        file.touch(0o600)
        file.write_text(self.PASSWORD + "\n")
        for value in self.PASSWORD, "file:%s" % file:
            self.declare("header = Authorization: " + value)
            self.check(0)
            self.assertRegex(self.hookonce("doctor", self.route, code=None).stdout, "(?m)^ok +rule +active.*the forward's address and headers")
            self.assertIn("through the front", " ".join(self.do(deed="check-rule", id="billing").texts))
        file.write_text("Basic d3Jvbmc=")
        self.assertIn("a POST got 401", self.check(2))

    def test_the_forward_s_token_is_not_the_rule_s(self):
        self.server.answer, self.response = self.respond, (400, {}, b'{"error":"no_event_id"}\n')
        self.write_conf("[endpoint shop]", "path = /hookonce/shop", "provider = revenuecat", "secret = " + "t0ken" * 6, "forward = " + self.route,
                        "rule = plain", "header = Authorization: " + self.PASSWORD)
        self.check(0)

    def test_another_host_never_gets_the_headers(self):
        self.server.answer = self.respond
        self.declare("url = " + self.route.replace("127.0.0.1", "localhost"), "header = Authorization: " + self.PASSWORD)
        self.assertIn("a POST got 401", self.check(2))
        self.assertEqual([request.headers["Authorization"] for request in self.server.requests], [None])

    def test_a_fault_that_the_provider_meets_is_not_hidden(self):
        self.server.answer = lambda request: FRONT if "X-Internal" in request.headers else 502
        self.declare("header = X-Internal: 1")
        self.assertIn("a POST got 502", self.check(2))


class Bypass(Case):
    def assertBypass(self):
        causes = self.hookonce("causes", code=None).stdout
        self.assertRegex(causes, "(?s)duplicates are not being dropped.*do not send them again")
        self.assertNotRegex(causes + self.ask("", env=self.env).body.decode(), "resend|reconcile|Fetch missed")

    def test_rejections(self):
        for _ in range(3):
            self.assertAnswer(self.cgi(self.payment(), secret="whsec_new"), 400)
            self.assertIn("[deliveries_rejected]", self.check(1))
            self.assertBypass()

    def test_the_remedy_fits_the_reason(self):
        self.declare("max_body = 1K")
        self.assertAnswer(self.cgi(self.next_event(text="x" * 2000)), 413)
        self.assertIn("max_body", self.hookonce("causes", code=None).stdout)
        self.assertBypass()

    def test_a_mistyped_rule(self):
        for line in "rule = frnt", "rul = front":
            self.configure("%s\nforward = %s" % (line, self.route))
            self.pay(status=500)
            self.assertNotRegex(self.hookonce("causes", code=None).stdout, "resend|reconcile")
        self.declare()
        self.assertBypass()

    def test_an_outage(self):
        self.declare(database="host=" + hook.NOWHERE)
        self.assertBypass()

    def test_a_failure_is_not_to_be_recovered(self):
        self.db.sql("ALTER TABLE webhook_inbox ADD CONSTRAINT broken CHECK (false)")
        self.pay(status=500)
        self.db.sql("ALTER TABLE webhook_inbox DROP CONSTRAINT broken")
        self.assertIn("[deliveries_failed]", self.check(1))
        self.assertBypass()
        simulated_time.age(self.db, 7201)
        self.assertEqual([f["severity"] for f in self.findings() if f["code"] == "deliveries_failed"], ["ok"])
        self.pay()
        self.assertNotIn("deliveries_failed", self.codes())

    def test_rejections_do_not_fade(self):
        for _ in range(3):
            self.pay(status=400, secret="whsec_other")
        simulated_time.age(self.db, simulated_time.DAY)
        self.assertIn("[deliveries_rejected]", self.check(1))


class SetupPage(Case):
    def rules(self, **more):
        page = self.ask("setup", **more).body.decode()
        self.assertNotIn("register", page)
        return [html.unescape(rule) for rule in re.findall(r'(?s)<pre class="copy">(.*?)</pre>', page)]

    def test_rules_and_button(self):
        self.assertEqual([self.server.url + hook.PATH in rule for rule in self.rules()], [True] * 3)
        self.assertEqual((self.rules(who="viewer"), self.server.requests), ([], []))
        self.response = 403
        self.check(2)
        self.response = FRONT
        self.assertIn("through the front", " ".join(self.do(deed="check-rule", id="billing").texts))
        self.assertEqual(self.findings(), [])

    def test_a_plugin_s_url_is_not_to_be_replaced(self):
        self.configure("forward = " + self.route)
        self.assertRegex(self.ask("setup").body.decode(), "replaces your route's URL.*plugin serves the route, change nothing at the provider")
        self.assertIn("if a shop's plugin serves the route, keep its URL", " ".join(self.ok("providers", "redsys").split()))

    def test_the_host_is_named_until_the_first_event(self):
        self.check(0)
        self.assertIn("must call the host <code>127.0.0.1</code>", self.ask("setup").body.decode())
        self.pay()
        self.assertNotIn("must call the host", self.ask("setup").body.decode())

    def test_the_url_stays_text(self):
        self.route = self.server.url + '/pay?a="$b<c>'
        self.declare()
        self.assertEqual([r"a=\x22\x24b\x3cc\x3e" in rule for rule in self.rules()], [True] * 3)
        self.route = self.server.url + "/pay,F]"
        self.declare()
        self.assertEqual({line[0] for rule in self.rules() for line in rule.splitlines()}, {"#"})
