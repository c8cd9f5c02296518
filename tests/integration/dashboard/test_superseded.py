"""The page of an event sends a forward that latest = on has superseded."""
import hook
from dashboard_case import Program
from forward_case import STRIPE, event


class Superseded(Program):
    @hook.slow
    def test_send_anyway(self):
        self.conf = self.write("database = %s\npage_operators = anna\n%sforward = http://127.0.0.1:%d/\norder = all\nlatest = on\n"
                               % (self.db.url, STRIPE, hook.free_port()))
        for body in event("older"), event("newer"):
            self.assertAnswer(hook.cgi(hook.environment(HOOKONCE_CONF=self.conf), hook.signed(body), body), 200, "accepted")
        self.db.place()
        self.db.sql("UPDATE webhook_inbox SET outcome = 'processed'")  # as by a handler
        self.assertNotIn("Send anyway", self.page("event?id=newer").texts)
        self.assertNotIn("Send anyway", self.page("event?id=older", who="carl").texts)
        page = self.page("event?id=older")
        self.assertIn("Send anyway", page.texts)
        self.assertIn(("input", {"type": "hidden", "name": "ignored", "value": "1"}), page.seen)
        question = self.do(deed="retry", id="billing older", ignored="1")
        self.assertIn("the application may end up with the older state", " ".join(question.texts))
        self.assertEqual(self.db.count("hookonce_forwards", "state = 'ignored'"), 1)
        self.do(deed="retry", **{field["name"]: field["value"] for tag, field in question.seen if tag == "input" and field.get("type") == "hidden"})
        self.assertEqual(self.db.sql("SELECT state, hookonce_superseded(id, NULL) FROM hookonce_forwards"), [("waiting", "f")] * 2)
