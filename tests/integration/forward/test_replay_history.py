"""A replay keeps the earlier delivery in the timeline, with its response and its confirmation, until purge or erase."""
import json
import re

import hook
from forward_case import STRIPE, Forward, event

SECRET = "secret = whsec_" + "A" * 32
RESEND = "forward", "replay", "--forward", "app", "--since", "1d"


class ReplayHistory(Forward):
    def respond(self, text, status=200):
        self.app.answer = lambda request: (status, {"Hookonce-Applied": request.headers["Hookonce-Key"]} if status < 300 else {}, text.encode())

    def deliver_once(self, text="order 1"):
        self.forward()
        self.respond(text, 201)
        self.deliver(event("evt_1", customer="cus_1"))
        self.assertEqual(self.sent(), ["evt_1"])

    def replay(self, text, *command):
        self.cli(*(command or ("replay", "evt_1")), "--yes")
        self.respond(text)
        self.dispatch()

    def story(self):
        return [(step["at"], step["type"], step["what"]) for step in json.loads(self.cli("show", "--json", "evt_1"))[0]["story"]]

    def timeline(self):
        return re.search(r"(?s)timeline.*?\n(?=\S)", self.cli("show", "evt_1"))[0]

    def test_every_command_keeps_the_steps_and_the_response(self):
        self.deliver_once()
        commands = (("replay", "evt_1"), ("retry", "--processed", "evt_1"), RESEND,
                    ("outbox", "replay", "--sink", "app", "--since", "1d"))
        for number, command in enumerate(commands, 2):
            story, lines = self.story(), self.timeline().splitlines()
            self.replay("order %d" % number, *command)
            self.assertEqual(self.story()[:len(story)], story)
            self.assertEqual(self.timeline().splitlines()[:len(lines)], lines)
            self.assertEqual(re.findall(r"order (\d)", self.timeline()), [str(n + 1) for n in range(number)])
            self.assertEqual(self.timeline().count("confirmed its commit"), number)

    def test_before_the_replay_is_sent(self):
        self.deliver_once()
        self.cli("replay", "--yes", "evt_1")
        self.assertRegex(self.timeline(), r"(?s)attempt 1 succeeded\s+order 1\s+status 201, \d+ ms.*delivered to app, attempt 1.*app is pending")

    def test_mark_of_a_shared_database(self):
        self.forward("once = off")
        self.deliver(event("evt_1"))
        self.dispatch()
        self.db.sql("INSERT INTO hookonce_applied SELECT id, published_at FROM outbox")
        mark = [step for step in self.story() if step[1] == "marked"]
        self.assertEqual(len(mark), 1)
        for command, marks in (RESEND, 1), (("replay", "evt_1"), 0):
            self.cli(*command, "--yes")
            self.dispatch()
            self.assertEqual(([step for step in self.story() if step[1] == "marked"], self.db.count("hookonce_applied")), (mark, marks))

    def test_is_no_failure_and_outlasts_many(self):
        self.deliver_once()
        self.cli("replay", "--yes", "evt_1")
        self.respond("broken", 500)
        for _ in range(12):
            self.db.sql("UPDATE hookonce_queue SET available_at = now()")
            self.dispatch()
        failed = json.loads(self.cli("show", "--json", "evt_1"))[0]["failed_attempts"]
        self.assertEqual([attempt["attempt"] for attempt in failed], [1, *range(4, 13)])
        self.assertIn("order 1", self.timeline())

    def test_handler_and_its_message(self):
        self.write_conf(STRIPE + self.sink("crm", SECRET) + self.sink("mail", SECRET))
        self.deliver(hook.paid("evt_1"), "processed")
        self.dispatch()
        story = self.story()
        self.cli("outbox", "replay", "webhook:evt_1:InvoicePaymentBooked", "--yes")
        self.dispatch()
        self.cli("replay", "--yes", "evt_1")
        self.drain_queue()
        self.assertEqual(sorted(self.story()[:len(story)]), sorted(story))
        self.cli("outbox", "replay", "--sink", "crm", "--since", "1d", "--yes")
        steps = [what for _, _, what in self.story()]
        self.assertEqual((steps.count("processed"), sum(" received InvoicePaymentBooked" in what for what in steps)), (2, 2))

    def test_purge(self):
        self.deliver_once()
        self.replay("order 2")
        self.db.sql("UPDATE webhook_inbox SET processed_at = now() - interval '31 days'")
        self.cli("purge")
        self.assertEqual(self.db.count("hookonce_attempts"), 0)
        self.assertNotRegex(self.timeline(), r"order \d")

    def test_erase(self):
        self.deliver_once("mailed to ada@example.com")
        self.replay("order 2")
        self.cli("erase", "--yes", "ada@example.com")
        self.assertIn("mailed to [erased]", self.timeline())
        self.cli("erase", "--yes", "cus_1")
        self.assertEqual(self.db.count("hookonce_attempts"), 0)
        self.assertNotIn("mailed to", self.timeline())
