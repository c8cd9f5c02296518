"""A delivered forward keeps its route's status, its duration and the start of the response, until purge or erase."""
import json
import pathlib
import subprocess
import time

import forward_case
import hook
from forward_case import event


class KeptResponse(forward_case.Forward):
    def respond(self, body, status=202, seconds=0.0, **members):
        def answer(request):
            time.sleep(seconds)
            return status, {}, body.encode()

        self.app.answer = answer
        self.forward()
        self.deliver(event("evt_1", **members))
        self.assertEqual(self.sent(), ["evt_1"])

    def kept(self):
        forward, = json.loads(self.cli("show", "--json", "evt_1"))[0]["forwards"]
        return forward["status"], forward["response"]

    def test_show(self):
        self.respond("order 7 is paid with %s %s" % (hook.SECRET, "and so on " * 100), seconds=0.05)
        status, text = self.kept()
        self.assertEqual(status, 202)
        self.assertRegex(text, r"^order 7 is paid with (whsec_)?\*\*\* and so on")
        self.assertLess(len(text), 200)
        self.assertGreaterEqual(json.loads(self.cli("show", "--json", "evt_1"))[0]["forwards"][0]["duration_ms"], 50)
        self.assertRegex(self.cli("show", "evt_1"), r"(?s)forward to app: attempt 1 succeeded.*order 7 is paid.*status 202, \d+ ms")

    @hook.slow
    def test_other_secret_files_are_not_read_for_each_forward(self):
        """Their secrets are masked all the same."""
        path, trace = pathlib.Path(self.dir, "other"), pathlib.Path(self.dir, "trace")
        path.touch(0o600)
        path.write_text("whsec_k3v9q0x7m2c5z8b1")
        self.app.answer = lambda request: (200, {}, b"my key is k3v9q0x7m2c5z8b1")
        self.write_conf("%sforward = app\n%s[endpoint other]\npath = /other\nprovider = stripe\nsecret = file:%s\n" % (forward_case.STRIPE, self.sink("app"), path))
        for n in range(30):
            self.deliver(event("evt_%d" % n))
        began = time.monotonic()
        subprocess.run(["strace", "-fo", trace, "-e", "trace=open,openat", hook.OPERATOR, "dispatch", "--drain"], env=self.env, capture_output=True, check=True)
        self.assertLessEqual(trace.read_text().count(str(path)), 2 + time.monotonic() - began)
        self.assertEqual(self.db.sql("SELECT response, count(*) FROM outbox WHERE sink = 'app' GROUP BY 1"), [("my key is ***", "30")])

    def test_a_replay_replaces_it(self):
        self.respond("first")
        self.cli("replay", "--yes", "evt_1")
        self.assertEqual(self.kept(), (None, None))
        self.app.answer = lambda request: (200, {}, b"second")
        self.dispatch()
        self.assertEqual(self.kept(), (200, "second"))

    def test_purge_removes_the_text(self):
        self.respond("thank you, Ada")
        self.db.sql("UPDATE webhook_inbox SET processed_at = now() - interval '31 days'")
        self.cli("purge")
        self.assertEqual(self.kept(), (202, None))

    def test_erasing_the_event_removes_the_text(self):
        self.respond("thank you, Ada", customer="cus_1")
        self.cli("erase", "--yes", "cus_1")
        self.assertEqual(self.kept(), (202, None))

    def test_erase_finds_a_word_that_only_the_response_has(self):
        self.respond("mailed to ada@example.com")
        self.cli("erase", "--yes", "ada@example.com")
        self.assertEqual(self.kept(), (202, "mailed to [erased]"))
