"""The programs and the views agree on the state of a message, which they read from the queue."""
import json

import hook
from forward_case import Forward, event

LATER = "now() + interval '1 hour'"
# For each state of a message: its delivery's available_at, attempts, last_error, lease_token and stored state.
DELIVERIES = {
    "waiting": "now(), 0, NULL, NULL, 'pending'",
    "sending": LATER + ", 1, NULL, 7, 'sending'",
    "resting": "now(), 5, 'HTTP 410', NULL, 'dead'",
    "failing": LATER + ", 2, 'HTTP 500', NULL, 'retrying'",
    "behind": "now(), 0, NULL, NULL, 'blocked'",
}
WORST_FIRST = ["sending", "resting", "failing", "waiting", "behind"]


class States(Forward):
    def add(self, name, *states):
        """A routed message whose row in outbox says nothing about its deliveries."""
        message = self.db.one("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, routing)"
                              " VALUES ('a', '%s', 'T', '[1]', 7) RETURNING id" % name)
        for number, state in enumerate(states):
            self.db.sql("INSERT INTO hookonce_queue (message_id, sink, available_at, attempts, last_error, lease_token, state)"
                        " VALUES (%s, 'sink%d', %s)" % (message, number, DELIVERIES[state]))

    def listed(self, *args):
        return sorted((row["aggregate_id"], row["state"], str(row["attempts"]), row["last_error"] or "")
                      for row in json.loads(self.cli("outbox", "--json", *args)))

    def test_views_and_programs_agree(self):
        self.forward()
        expected = {}
        for i, state in enumerate(WORST_FIRST):
            for states in [[state]] + [[other, state] for other in WORST_FIRST[i:]]:
                self.add("+".join(states), *states)
                expected["+".join(states)] = state
        for state, result in (("published", "now(), NULL, '{crm}'"), ("ignored", "'infinity', NULL, NULL"), ("skipped", "now(), now(), NULL")):
            self.add(state)
            self.db.sql("UPDATE outbox SET (published_at, skipped_at, delivered_to) = (%s) WHERE aggregate_id = '%s'" % (result, state))
            expected[state] = state
        view = sorted(self.db.sql("SELECT aggregate_id, state, attempts, last_error FROM hookonce_messages"))
        self.assertEqual({row[0]: row[1] for row in view}, expected)
        unfinished = [row for row in view if row[1] in DELIVERIES]
        self.assertEqual(self.listed("--state", ",".join(set(expected.values()))), view)
        self.assertEqual(self.listed("--state", ",".join(DELIVERIES)), unfinished)
        self.assertEqual(self.listed(), unfinished)

    @hook.long
    def test_ages_after_the_clock_was_set_back(self):
        self.forward()
        self.deliver(event("evt_1"))
        self.db.sql("UPDATE outbox SET created_at = %s; UPDATE webhook_inbox SET received_at = %s" % (LATER, LATER))
        self.db.sql("UPDATE hookonce_queue SET waiting_since = " + LATER)
        for command in "list", "outbox":
            self.assertEqual([row["age_seconds"] for row in json.loads(self.cli(command, "--json"))], [0])
        self.assertNotRegex(self.cli("status") + self.cli("status", "--json"), r"[ :]-3\d\d\d")

    @hook.long
    def test_a_sink_that_has_never_confirmed(self):
        self.forward("once = on")
        self.deliver(event("evt_1"))
        self.dispatch("--max-attempts", "1")
        for confirmed in False, True:
            advice = " ".join(self.hookonce("causes", code=None).stdout.split())
            self.assertIn("look for the effect", advice.lower())
            self.assertEqual("has never confirmed a forward" in advice, not confirmed)
            self.db.sql("INSERT INTO hookonce_sinks (name, confirmed) VALUES ('app', true) ON CONFLICT (name) DO UPDATE SET confirmed = true")
