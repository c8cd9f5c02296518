"""Plays every preset's retry schedule, with its default mode and tolerance, against an hour of failure in simulated time.
What is unknown about a provider is assumed to be unfavourable. pytest-3 -s prints how the events were recovered."""
import collections
import concurrent.futures
import itertools
import json
import pathlib
import re

import every_sender
import gateways
import hook
import presets
import simulated_time

HOUR, CRON = 3600, 300
UNITS = {"s": 1, "m": 60, "h": HOUR, "d": 24 * HOUR, "w": 168 * HOUR, "ms": 0}
HANDLER = """
    CREATE TABLE applied (endpoint text);
    CREATE TABLE broken ();
    CREATE FUNCTION effect(event jsonb, receipt jsonb) RETURNS void LANGUAGE plpgsql AS $$
    BEGIN
        INSERT INTO applied VALUES (receipt ->> 'endpoint');
        IF EXISTS (SELECT FROM broken) THEN RAISE 'broken'; END IF;
    END $$"""


def attempts(preset):
    """Seconds after the first attempt. Without a schedule: once during the failure, and at the end of the window."""
    if not preset["retry_schedule"]:
        return {0, min(preset["retry_window"] or 0, HOUR // 2), preset["retry_window"] or 0}
    delays = []
    for step in preset["retry_schedule"].split(","):
        count, _, delay = step.rpartition("x")
        delays += int(count or 1) * [sum(int(n) * UNITS[unit] for n, unit in re.findall(r"(\d+) *(ms|[a-z])", delay))]
    return {0, *itertools.accumulate(delays)}


def retries_after(preset, status):
    retried = {"any", str(status), "%dxx" % (status // 100)} & set((preset["retry_on"] or "any").split())
    return status >= 300 and preset["repeats"] and retried and not preset["retry_suspends"]


@hook.slow
class RetrySchedules(every_sender.Case):
    HANDLER = HANDLER

    def setUp(self):
        super().setUp()
        self.presets = {row["provider"]: row for row in json.loads(presets.run("providers", "--json")[1])}
        self.senders = list({s.provider: s for s in reversed(self.senders) if s.provider in self.presets}.values())
        self.senders += map(every_sender.gateway_sender, gateways.PAYMENTS)
        self.spool = pathlib.Path(hook.tempfile.mkdtemp(prefix="spool", dir="/var/tmp"))
        self.addCleanup(hook.shutil.rmtree, self.spool)

    def succeed(self, *args):
        self.hookonce(*args)

    def attempt(self, responder, senders, now):
        requests = []
        for s in senders:
            with simulated_time.earlier(now if self.presets[s.provider]["retry_signature"] in ("original", "unknown") else 0):
                variables, body = s.sign(json.dumps(s.sample).replace("{tag}", "one").encode(), "one")
            requests.append(({**hook.variables(body, path="/webhooks/" + s.name), **variables}, body))
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            return [answer.status for answer in pool.map(lambda request: responder.request(*request), requests)]

    def play(self, senders, failure, responses_lost):
        """failure(now) makes the state at that time. Returns each endpoint's acknowledged deliveries."""
        self.write_conf("spool = %s\n" % self.spool + "".join(s.section for s in senders))
        due = {s.name: attempts(self.presets[s.provider]) for s in senders}
        responder, acknowledged, before = self.responder(4), collections.Counter(), 0
        for now in sorted(set(range(0, HOUR + 1, CRON)).union(*due.values())):
            simulated_time.advance(now - before, self.db, self.spool)
            before = now
            failure(now)
            sending = [s for s in senders if now in due[s.name]]
            for s, status in zip(sending, self.attempt(responder, sending, now)):
                acknowledged[s.name] += status < 300
                if not responses_lost and not retries_after(self.presets[s.provider], status):
                    due[s.name] = ()
        responder.stop()
        self.succeed("worker", "--drain")
        return acknowledged

    def simulate(self, failure, responses_lost=False):
        """With responses_lost a provider makes all its attempts, whatever it is told."""
        acknowledged = collections.Counter()
        for at in range(0, len(self.senders), 60):
            acknowledged += self.play(self.senders[at:at + 60], failure, responses_lost)
        expected = {s.name: max(1, acknowledged[s.name]) if "delivery" in self.presets[s.provider]["id"][0].split() else 1
                    for s in self.senders}
        self.assertEqual(collections.Counter(name for name, in self.db.sql("SELECT endpoint FROM applied")), expected)
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NULL"), 0)
        print("\n%s: %d presets; after the hour %s" % (self.id(), len(expected), dict(self.outcomes)))

    def broken_handler(self, now):
        """The worker dead-letters an event within the hour. The check reports that, and one command replays it."""
        if now == 0:
            self.db.sql("INSERT INTO broken DEFAULT VALUES")
        elif now < HOUR and now % CRON == 0:
            self.drain_queue(code=None)
        elif now == HOUR:
            self.outcomes["dead-lettered"] += self.db.count("webhook_inbox", "processed_at IS NULL AND available_at = 'infinity'")
            self.assertIn(self.hookonce("status", "--check", code=None).returncode, (1, 2))
            self.db.empty("broken")
            self.succeed("retry", "--state", "resting", "--yes")

    def outage(self, now):
        if now == 0:
            self.allow_connections(False)
        elif now == HOUR:
            self.outcomes["spooled"] += len(list(self.spool.glob("new/*")))
            self.allow_connections(True)
            hook.wait_for(lambda: self.drain_queue(code=None) and not any(self.spool.glob("new/*")), 60, "the replay")

    def test_broken_handler(self):
        self.simulate(self.broken_handler)

    def test_broken_handler_and_lost_responses(self):
        self.simulate(self.broken_handler, responses_lost=True)

    def test_outage(self):
        self.simulate(self.outage)

    def test_outage_and_lost_responses(self):
        self.simulate(self.outage, responses_lost=True)
