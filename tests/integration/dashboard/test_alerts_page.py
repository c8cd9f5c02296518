"""Snoozes and test alerts from the dashboard."""
import email
import json
import re
import threading

import alert_case
import hook
from dashboard_case import Forms
from health_case import NOWHERE


class Alerts(alert_case.Case):
    def snooze(self, status=200, duration="1h", code="all", **fields):
        return self.do(status, deed="snooze", code=code, **{"for": duration}, **fields)

    def test_guards(self):
        self.snooze(403, who="guest")
        self.snooze(403, token="0" * 32)
        self.snooze(400, duration="0s")
        self.snooze(400, code="nonsense")
        self.do(403, who="guest", deed="test-alert")
        self.assertEqual((json.loads(self.ok("alerts", "--json"))["snoozes"], self.out.read_text()), ([], ""))
        self.assertNotIn("Send test alert", self.page("alerts", who="guest").texts)

    @hook.slow
    def test_during_an_outage(self):
        finding = {"code": "database_unavailable", "subject": "database"}
        self.alerts(self.webhook, database=NOWHERE)
        self.tick()
        self.assertIn("database unavailable", self.page("alerts").texts)
        self.assertIn("Snooze…", self.page("", 503).texts)
        self.assertIn("The database is unavailable", self.page("events", 503).texts)
        self.snooze(**finding, note="known")
        self.assertEqual(self.tick(), [])
        self.assertIn(b"Snoozed for", self.ask("").body)
        self.do(deed="unsnooze", **finding)
        self.assertEqual(self.tick(), ["reminder database_unavailable"])
        self.do(deed="test-alert")
        hook.wait_for(lambda: "Test alert from `anna`" in self.texts()[-1], hook.PATIENCE)
        self.alerts()
        self.tick()
        self.assertEqual(self.db.sql("SELECT command FROM hookonce_actions WHERE who = 'anna' ORDER BY id"),
                         [("alerts snooze database_unavailable database --for 1h",), ("alerts unsnooze database_unavailable database",)])

    @hook.slow
    def test_texts_and_missing_configuration(self):
        self.alerts(self.webhook)
        self.snooze(subject='"><i>')
        self.assertIn('"><i>: all alerts', self.page("alerts").texts)
        self.assertNotIn(alert_case.TOKEN.encode(), self.ask("alerts").body)
        self.configure()
        self.assertIn("Nobody is notified of problems", self.page("alerts").texts)
        self.assertIn("No alert channel is configured.", self.snooze().texts)
        self.configure(top="nonsense")
        self.page("alerts", 503)

    def test_a_snooze_has_its_alert_s_name_and_its_reason(self):
        self.alerts(endpoint="forward = %s/sink" % self.server.url)
        self.sink_status = 500
        self.pay()
        self.ok("dispatch", "--drain", "--max-attempts", "1")
        self.tick()
        title = "billing: forwards dead-lettered"
        form, = (form for _, form in Forms(self.ask("alerts").body.decode()).buttons if form.get("code") == ["messages_dead"])
        result = self.do(**form, **{"for": "1h"}, note="<b>deploy</b> at 5")
        self.assertEqual((title in result.texts, "messages_dead" in result.texts), (True, False))
        texts = self.page("alerts").texts
        self.assertEqual((texts.count(title), "<b>deploy</b> at 5" in texts), (2, True))
        self.assertIn("by anna: <b>deploy</b> at 5", self.ok("alerts"))


class SendTest(alert_case.Case):
    def channels(self):
        """Each channel's badge and text."""
        card = self.ask("alerts").body.decode().partition("<h2>Channels</h2>")[2]
        rows = re.findall(r'<span class="badge \w+">(\w+)</span><div class="text"><b>([^<]*)</b>(.*?)</div>', card)
        return {name: (badge, re.sub("<[^>]*>", " ", text)) for badge, name, text in rows}

    def press(self):
        """Returns the form, after checking that the browser is sent to a page that it can reload."""
        form = dict(Forms(self.ask("alerts").body.decode()).buttons)["Send test alert"]
        self.assertEqual(self.post(**form).headers["location"], "./alerts?tested=1")
        return form

    def test_each_channel_shows_its_result(self):
        self.alerts(self.webhook)
        self.assertEqual([badge for badge, _ in self.channels().values()], ["Idle", "Idle"])
        self.chat.answer = lambda request: 500
        form = self.press()
        self.assertIn("Already submitted", self.do(409, **form).texts)
        self.assertEqual((len(self.chat.requests), self.tick()), (1, []))  # a run neither erases the result nor alerts about it
        channels = self.channels()
        self.assertEqual((channels["command"][0], channels["webhook"][0]), ("Working", "Failing"))
        self.assertRegex(channels["webhook"][1], "The test failed .* 500")
        self.assertNotIn(alert_case.TOKEN, (self.state / "tests.json").read_text())
        self.chat.answer = lambda request: 200
        self.ok("alerts", "test")
        self.assertEqual(self.channels()["webhook"][0], "Working")
        self.assertIn("Test alert from", self.texts()[-1])

    def test_without_a_state_the_output_is_shown(self):
        self.state = self.out / "impossible"
        self.alerts()
        self.assertIn("command: sent", self.do(deed="test-alert").texts)

    @hook.slow
    def test_a_result_that_comes_after_the_request(self):
        release = threading.Event()
        self.addCleanup(release.set)
        self.alerts(self.webhook)
        self.chat.answer = lambda request: (release.wait(hook.PATIENCE), 504)[1]
        self.press()
        self.assertEqual(self.channels()["webhook"][0], "Testing")
        running = (self.state / "tests.json").read_text()
        release.set()
        hook.wait_for(lambda: self.channels()["webhook"][0] == "Failing", hook.PATIENCE)
        (self.state / "tests.json").write_text(running)  # as if its process had been killed
        self.elapse(3600)
        self.assertIn("was interrupted", self.channels()["webhook"][1])

    async def handle_DATA(self, server, session, envelope):
        self.mails.append(email.message_from_bytes(envelope.content))
        return "250 OK"

    @hook.slow
    def test_by_mail(self):
        from aiosmtpd.controller import Controller  # here, because only make test-slow installs it
        self.mails = []
        server = Controller(self, "127.0.0.1", hook.free_port(), ready_timeout=hook.PATIENCE, server_hostname="localhost")
        server.start()
        try:
            self.alerts("email = ops@example.com\nfrom = hooks@example.com\nsmtp = smtp://127.0.0.1:%d" % server.port)
            self.press()
            hook.wait_for(lambda: self.channels()["ops@example.com"][0] == "Working", hook.PATIENCE)
        finally:
            server.stop()
        self.assertEqual([(mail["To"], "Test alert from anna" in mail.get_payload(decode=True).decode()) for mail in self.mails], [("ops@example.com", True)])
        self.press()
        hook.wait_for(lambda: self.channels()["ops@example.com"][0] == "Failing", hook.PATIENCE)
