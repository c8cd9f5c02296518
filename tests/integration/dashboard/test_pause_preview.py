"""Pause, preview and resume in the dashboard, under the operator's role."""
import dashboard_case
import hook


def actions(page):
    return {attrs.get("value") for tag, attrs in page.seen if tag == "button"}


class PauseAndPreview(dashboard_case.Program):
    def setUp(self):
        super().setUp()
        env, role = self.role()
        self.grant(role)
        with open(self.conf) as f:
            self.write(f.read().replace(self.db.url, env["DATABASE_URL"]))
        self.env = hook.environment(HOOKONCE_CONF=self.conf)

    def audited(self):
        return [command for command, in self.db.sql("SELECT command FROM hookonce_actions WHERE who IN ('anna', 'eve') ORDER BY id")]

    @hook.long
    def test_pause_preview_resume(self):
        self.assertIn("pause-endpoint", actions(self.page("endpoint?name=shop")))
        self.do(deed="pause-endpoint", endpoint="shop", note="wrong tax")
        self.assertAnswer(self.cgi(hook.paid("evt_1", customer="<i>kim"), "whsec_x", path="/webhooks/shop"), 200, "accepted")
        self.assertIn("resume-endpoint", actions(self.page("")))
        self.assertEqual(actions(self.page("event?id=evt_1")) & {"preview", "retry", "skip"}, {"preview", "skip"})
        self.assertLessEqual({"ledger_entries", "1200", "<i>kim", "InvoicePaymentBooked"}, set(self.do(deed="preview", id="shop evt_1").texts))
        self.assertEqual(self.db.count("ledger_entries"), 0)
        self.do(deed="resume-endpoint", endpoint="shop")
        hook.wait_for(lambda: self.db.counts("ledger_entries", "hookonce_pauses") == [1, 0], 60)
        self.assertEqual(self.audited(), ["pause shop", "preview evt_1 --endpoint shop", "resume shop"])

    @hook.long
    def test_skip_a_held_event(self):
        self.do(deed="pause-endpoint", endpoint="shop", note="x")
        self.assertAnswer(self.cgi(hook.paid("evt_1"), "whsec_x", path="/webhooks/shop"), 200, "accepted")
        self.assertEqual(actions(self.page("events?state=paused")) & {"retry", "retry-all", "skip"}, {"skip"})
        self.do(deed="skip", id="shop evt_1", note="x")
        self.assertEqual(self.db.one("SELECT state FROM hookonce_receipts"), "ignored")

    @hook.long
    def test_guards(self):
        for deed in "pause-endpoint", "resume-endpoint", "preview":
            for wrong in {"who": "eve"}, {"token": "x"}:
                self.do(403, deed=deed, endpoint="shop", id="shop evt_1", note="x", **wrong)
        self.do(404, deed="pause-endpoint", endpoint="other", note="x")
        self.do(400, deed="preview")
        self.assertEqual(self.audited(), [])
        self.assertIn("Event evt_1 was not found.", self.do(deed="preview", id="shop evt_1").texts)
