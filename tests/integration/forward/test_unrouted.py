"""The built-in handlers' messages on a site that forwards."""
import hook
from forward_case import Forward


class Unrouted(Forward):
    def test_warns_only_with_a_message_sink(self):
        self.forward()
        self.assertAnswer(self.cgi(hook.paid("evt_1")), 200)
        self.assertEqual(self.sent(), ["evt_1"])
        self.assertIn("HOOKONCE OK", self.cli("status", "--check"))
        self.forward("[sink mail]", "type = stdout", "event_type = Typo")
        self.assertIn("[messages_unrouted]", self.hookonce("status", "--check", code=None).stdout)
