"""The page Setup calls only that OK which it has verified, and its advice does no harm."""
import re

import alert_case
import health_case
import hook
from dashboard_case import Forms
from receiver import Route


class Setup(alert_case.Case):
    def row(self, title, page=None, **more):
        """The badge of a row, and its text."""
        html = page or self.ask("setup", **more).body.decode()
        badge, text = re.search(r'<span class="badge \w+">([^<]*)</span><div class="text"><b class="sentence">%s</b>(.*?)</div>' % title, html).groups()
        return badge, re.sub("<[^>]*>", "", text)

    def press(self, label):
        return self.post(**dict(Forms(self.ask("setup").body.decode()).buttons)[label]).body.decode()

    def test_a_reader_is_added_to_the_operators(self):
        badge, text = self.row("user", who="ben")
        self.assertEqual((badge, text.rpartition(":")[2]), ("note", "dashboard_operators = anna ben"))
        self.write_conf(text.rpartition(":")[2], hook.ENDPOINT)
        self.assertEqual([self.row("user", who=name)[0] for name in ("anna", "ben")], ["OK", "OK"])
        self.write_conf(hook.ENDPOINT)
        self.assertEqual(self.row("user")[0], "to do")

    def test_a_reader_is_told_why_there_are_no_buttons(self):
        self.configure("forward = %s/sink" % self.server.url)
        self.sink_status = 500
        self.pay()
        self.drain_queue()
        for page in "", "events", "event?id=evt_1", "outbox", "reviews", "alerts":
            said = [" ".join(self.page(page, who=name).texts) for name in ("anna", "ben")]
            self.assertEqual(["Your login is read-only" in text for text in said], [False, True])
            self.assertNotIn("you can retry", said[1])
        self.assertEqual(self.row("forward billing")[0], "to do")

    def test_an_endpoint_waits_for_its_first_event(self):
        self.assertEqual(self.row("endpoint billing")[0], "waiting")
        self.pay()
        self.assertEqual(self.row("endpoint billing")[0], "OK")

    def test_a_route_is_tested_only_on_request(self):
        route = Route()
        self.addCleanup(route.close)
        self.configure("forward = %s/route" % route.url)
        self.assertEqual(self.row("forward billing", self.ask("setup?all=1").body.decode())[0], "not tested")
        self.assertEqual(route.probes, [])
        self.assertEqual(self.row("billing", self.press("Test connection")), ("OK", "the application is reachable"))
        self.assertEqual((len(route.probes), route.requests), (1, []))
        route.close()
        badge, text = self.row("billing", self.press("Test connection"))
        self.assertEqual((badge, text.partition(":")[0]), ("to do", "the application cannot be reached"))
        self.do(403, who="ben", deed="test-forward", sink="billing")
        self.do(404, deed="test-forward", sink="other")
        self.do(404, deed="test-forward")

    def forward_to_route(self):
        route = Route()
        self.addCleanup(route.close)
        self.configure("forward = %s/route" % route.url)
        return route

    def test_a_proxy_without_its_application_fails_the_test(self):
        route = self.forward_to_route()
        for status, badge in (502, "to do"), (503, "to do"), (504, "to do"), (521, "to do"), (500, "note"), (501, "OK"), (404, "OK"):
            route.probe_answer = lambda request: status
            shown, text = self.row("billing", self.press("Test connection"))
            self.assertEqual((shown, "HTTP %d" % status in text), (badge, badge != "OK"))
            self.assertRegex(self.hookonce("doctor", "--forwards", code=int(badge == "to do")).stdout,
                             "%s +billing +%s" % ({"to do": "FAILED", "OK": "ok"}.get(badge, badge), text[:30]))

    def test_a_forward_s_row_follows_its_tests_and_deliveries(self):
        def assert_row(badge):
            self.assertEqual(self.row("forward billing")[0], badge)
            for command in "doctor", "status":
                self.assertEqual(bool(re.search("connection test failed .* ago: HTTP 502", self.ok(command))), badge == "to do", command)

        def test_with(status):
            route.probe_answer = lambda request: status
            self.press("Test connection")

        route = self.forward_to_route()
        test_with(502)
        assert_row("to do")
        test_with(404)
        assert_row("waiting")
        self.pay()
        self.drain_queue()
        self.db.sql("UPDATE outbox SET test = true")
        assert_row("waiting")
        self.pay()
        assert_row("waiting")
        self.drain_queue()
        assert_row("OK")
        test_with(502)
        assert_row("to do")
        self.pay()
        self.drain_queue()
        assert_row("OK")
        test_with(404)
        self.configure("forward = %s/other" % route.url)
        self.drain_queue()
        self.assertNotEqual(self.row("forward billing")[0], "OK")

    def test_test_events_leave_the_endpoint_idle(self):
        def overview():
            texts = [text for text in self.page("").texts if text]
            return [word for word in ("Idle", "Receiving") if word in texts], texts[texts.index("Events, 24 h") + 1:][:2]

        for _ in range(2):
            self.deliver(hook.event("selftest_1", "hookonce.selftest", {}))
        self.assertEqual(overview(), (["Idle"], ["0", "0 duplicates suppressed"]))
        self.pay()
        self.db.sql("UPDATE webhook_inbox SET test = true")
        self.assertEqual(overview(), (["Idle"], ["1", "0 duplicates suppressed"]))
        self.pay()
        self.assertEqual(overview(), (["Receiving"], ["2", "0 duplicates suppressed"]))

    def test_a_read_only_database(self):
        self.assertEqual(self.row("database"), ("OK", "connected"))
        self.db.sql("ALTER DATABASE %s SET default_transaction_read_only = on" % self.db.name)
        badge, text = self.row("database")
        self.assertEqual((badge, "is read-only" in text), ("to do", True))

    def test_the_checks_run_during_an_outage(self):
        self.configure(database=health_case.NOWHERE)
        checks = self.ask("setup?all=1").body.decode().partition("All checks")[2]
        self.assertEqual(self.row("database", checks)[0], "to do")

    def test_the_test_events_do_not_speak_for_the_route(self):
        self.configure("forward = %s/route" % self.server.url)
        host = {"Host": self.server.url.removeprefix("http://"), "Origin": self.server.url}
        page = self.do(deed="test", endpoint="billing", address=self.server.url + "/webhooks/stripe", headers=host)
        self.assertIn("your application was not tested", page.notices[0])

    def test_an_empty_url(self):
        self.assertEqual(self.do(deed="test", endpoint="billing", address="").notices, ["Enter the endpoint's URL, to which the test events are sent."])

    def test_alerts(self):
        self.assertEqual(self.row("alerts"), ("note", "they have never run on this host"))
        self.tick()
        self.assertEqual(self.row("alerts")[0], "OK")
        self.ok("alerts", "snooze", "events_dead", "--for", "1h")
        self.assertEqual(self.row("alerts")[0], "OK")
        self.ok("alerts", "snooze", "all", "--for", "1h")
        self.assertEqual(self.row("alerts"), ("note", "they are all snoozed"))
        self.assertRegex(self.ok("doctor"), "note +alerts .* all snoozed")
        self.alerts("command = exit 3")
        self.hookonce("alerts", "test", code=1)
        self.assertEqual(self.row("alerts"), ("note", "the last test of a channel has failed"))
        self.configure()
        self.assertEqual(self.row("alerts"), ("note", "nobody is notified of problems"))
