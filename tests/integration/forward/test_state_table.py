"""Guarantee 9: every list, count, finding and action agrees on the state of an event, however the event got into that state."""
import collections
import contextlib
import hmac
import json
import re

import hook
from forward_case import Forward, event

# By the event's id, which begins with its endpoint: its state, and the states of its forwards.
EVENTS = {
    "fn-processed": ("processed",),
    "fn-pending": ("waiting",),
    "fn-retrying": ("failing",),
    "fn-dead": ("resting",),
    "fn-retried": ("waiting",),
    "fn-skipped": ("ignored",),
    "halted-new": ("paused", "waiting"),
    "halted-failed-before": ("paused", "failing"),
    "halted-dead-forward": ("resting", "resting"),
    "app-delivered": ("processed", "published"),
    "app-pending": ("waiting", "waiting"),
    "app-retrying": ("failing", "failing"),
    "app-dead": ("resting", "resting"),
    "app-retried": ("waiting", "waiting"),
    "app-skipped": ("ignored", "skipped"),
    "both-dead-and-retrying": ("resting", "resting", "failing"),
    "ordered-dead": ("resting", "resting"),
    "ordered-blocked": ("waiting", "behind"),
    "delayed-new": ("waiting", "waiting"),
    "paused-failed-before": ("failing", "failing"),
    "paused-new": ("waiting", "waiting"),
    "gone-refused": ("failing", "failing"),
    "gone-new": ("waiting", "waiting"),
    "throttled-refused": ("failing", "failing"),
    "throttled-new": ("waiting", "waiting"),
}
FORWARD_STATES = "waiting", "failing", "resting", "behind", "published", "skipped"
HANDLER = """
    CREATE FUNCTION apply(event jsonb) RETURNS void LANGUAGE plpgsql AS $$
    BEGIN
        IF event ->> 'id' <> 'fn-processed' THEN RAISE 'wrong tax rate'; END IF;
    END $$;
    INSERT INTO webhook_handlers (provider, event_type, handler) VALUES ('stripe', 'handled', 'apply(jsonb)')"""
RESPONSES = {"app-delivered": 200, "gone-refused": 410, "throttled-refused": (429, {"Retry-After": "7200"}, b"")}


def events_in(*states):
    return sorted(name for name, (state, *_) in EVENTS.items() if state in states)


def forwards_in(*states):
    return sorted(name for name, (_, *forwards) in EVENTS.items() for state in forwards if state in states)


class Table(Forward):
    def setUp(self):
        super().setUp()
        self.db.sql(HANDLER)
        self.app.answer = lambda request: RESPONSES.get(request.headers["Hookonce-Event-Id"], 500)
        forward = "forward = %s/hook\n" % self.app.url
        endpoints = {"fn": "", "halted": forward, "app": forward, "ordered": forward + "order = all", "delayed": forward + "delay = 1h",
                     "paused": forward, "gone": forward, "throttled": forward,
                     "both": "forward = one\nforward = two\n[forward one]\nurl = {0}/1\n[forward two]\nurl = {0}/2".format(self.app.url)}
        self.sections = "".join("[endpoint {0}]\npath = /{0}\nprovider = stripe\nsecret = {1}\nmode = async\n{2}\n".format(name, hook.SECRET, lines)
                                for name, lines in endpoints.items())
        self.write_conf(self.sections)
        self.hold_retries()
        self.reach_states()

    def arrive(self, *names):
        for name in names:
            endpoint = name.split("-")[0]
            self.deliver(event(name, "handled" if endpoint in ("fn", "halted") else "other"), path="/" + endpoint)

    def work(self, max_attempts):
        self.drain_queue("--max-attempts", str(max_attempts))

    def reach_states(self):
        self.arrive("fn-processed", "fn-dead", "fn-retried", "fn-skipped", "halted-dead-forward", "app-delivered", "app-dead", "app-retried",
                    "app-skipped", "both-dead-and-retrying", "ordered-dead", "ordered-blocked", "delayed-new")
        self.dispatch("--max-attempts", "1")
        self.work(1)
        self.cli("forward", "retry", "--forward", "two", "--yes")
        self.cli("retry", "halted-dead-forward", "--handler-only", "--yes")
        self.arrive("fn-retrying", "halted-failed-before", "app-retrying", "paused-failed-before", "gone-refused", "throttled-refused")
        self.work(100)
        self.db.sql("UPDATE webhook_inbox SET available_at = now() + interval '1 hour' WHERE processed_at IS NULL AND isfinite(available_at)")
        self.cli("pause", "halted", "--note", "an audit")
        self.cli("forward", "pause", "paused", "--note", "a move")
        self.arrive("halted-new", "paused-new", "gone-new", "throttled-new")
        self.work(100)
        self.cli("retry", "fn-retried", "app-retried", "--yes")
        self.cli("skip", "fn-skipped", "app-skipped", "--note", "obsolete", "--yes")
        self.arrive("fn-pending", "app-pending")

    def rows(self, *args):
        return json.loads(self.cli(*args, "--json"))

    def listed(self, *args):
        return sorted(row["event_id"] for row in self.rows("list", *args))

    @contextlib.contextmanager
    def copy(self):
        original = self.db
        original.flush_statistics()
        original.session.close()
        self.db = hook.Database(options="TEMPLATE " + original.name)
        self.write_conf(self.sections)
        try:
            yield
        finally:
            self.db.close()
            self.db = original
            self.write_conf(self.sections)

    def changed_by(self, *args):
        """The events whose history has the action."""
        with self.copy():
            self.cli(*args, "--note", "this action", "--yes")
            return [row[0] for row in self.db.sql("SELECT DISTINCT event_id COLLATE \"C\" FROM hookonce_history WHERE what LIKE '%this action' ORDER BY 1")]

    @hook.slow
    def test_lists_counts_and_findings(self):
        states = {name: state for name, (state, *_) in EVENTS.items()}
        self.assertEqual({row["event_id"]: row["state"] for row in self.rows("list")}, states)
        self.assertEqual(dict(self.db.sql("SELECT event_id, state FROM hookonce_receipts")), states)
        self.assertEqual({name: self.rows("show", name)[0]["state"] for name in EVENTS}, states)
        for state in set(states.values()):
            self.assertEqual(self.listed("--state", state), events_in(state), state)
        for state in FORWARD_STATES:
            self.assertEqual(sorted(row["source_event_id"] for row in self.rows("forward", "list", "--state", state)), forwards_in(state), state)
        status = self.hookonce("status", code=None).stdout
        self.assertEqual([int(re.search(r"(?m)^%s +(\d+) " % label, status)[1]) for label in ("pending", "dead-lettered")],
                         [len(events_in("waiting", "failing")), len(events_in("resting"))])
        findings = json.loads(self.hookonce("causes", "--json", code=None).stdout)
        failures = collections.Counter()
        for finding in findings:
            failures[finding["forward_endpoint"] or finding["subject"]] += finding["count"] * (finding["cause"] is not None)
        # A forward that is paused or gone has one finding for all of its events.
        self.assertEqual(+failures, collections.Counter(name.split("-")[0] for name in ("fn-retrying", "fn-dead", *forwards_in("failing", "resting"))
                                                        if not name.startswith(("paused", "gone"))))
        self.assertEqual([(finding["subject"], finding["count"]) for finding in findings if finding["code"] in ("sink_gone", "sink_paused")],
                         [("gone", 2), ("paused", 2)])

    @hook.long
    def test_an_action_takes_what_the_list_shows(self):
        for verb, states in ("retry", ("failing", "resting")), ("skip", ("failing", "resting", "paused")):
            for state in states:
                self.assertEqual(self.changed_by(verb, "--state", state), events_in(state), (verb, state))
            self.assertEqual(self.changed_by(verb, "--since", "1d"), events_in("failing", "resting"), verb)
            for state in "failing", "resting":
                self.assertEqual(self.changed_by("forward", verb, "--state", state), forwards_in(state), (verb, state))
        self.assertIn(": 5 retrying, 5 dead-lettered. Continue?",
                      self.hookonce("retry", code=None, input="").stdout)
        self.assertIn(": 7 pending, 6 retrying, 4 dead-lettered, 1 blocked. Continue?", self.hookonce("forward", "skip", code=None, input="").stdout)

    @hook.long
    def test_skip_takes_the_ignored_events_that_the_list_shows(self):
        """Without a handler, the receipt of a forwarded event is ignored too."""
        self.deliver(event("fn-unhandled", "other"), path="/fn")
        self.drain_queue()
        self.assertIn("fn-unhandled", self.listed("--state", "ignored"))
        for options in [], ["--handler-only"]:
            self.assertEqual(self.changed_by("skip", "--state", "ignored", *options), ["app-skipped", "fn-unhandled"], options)

    @hook.long
    def test_a_held_event_shows_why_and_until_when(self):
        for name, why in (("paused-new", "forward paused is paused until it is resumed: a move"),
                          ("gone-new", "forward gone is gone until it is resumed: HTTP 410"),
                          ("throttled-new", r"forward throttled is throttled for another 0[12]:\d\d:\d\d: HTTP 429")):
            endpoint = name.split("-")[0]
            self.assertRegex(self.cli("show", name), "(?m)^held +" + why)
            self.assertRegex(" ".join(self.cli("list", "--endpoint", endpoint).split()), why[:30])
            row, = self.rows("forward", "list", "--forward", endpoint, "--state", "waiting")
            self.assertIsNone(row["last_error"])
            self.assertRegex(row["held"], why)
            self.assertRegex(self.rows("outbox", "show", row["id"])[0]["held"], why)
            self.assertRegex(" ".join(self.cli("forward", "list", "--forward", endpoint).split()), why[:30])
        self.assertRegex(self.cli("show", "halted-new"), "(?m)^held +endpoint halted is paused until it is resumed: an audit")
        self.assertEqual(self.db.count("hookonce_sinks", "abs(extract(epoch FROM throttled_until - '%s')) < 1" % self.rows("show", "throttled-new")[0]["next_attempt"]), 1)
        self.assertEqual(self.rows("show", "paused-failed-before")[0]["last_error"], "HTTP 500")
        self.assertNotRegex(self.cli("show", "app-pending"), "(?m)^held")


class Content(Forward):
    def test_an_empty_body_is_a_body(self):
        self.write_conf("[endpoint hooks]\npath = /hooks\nprovider = hmac\nsecret = k3y\nheader = X-Sign\nid = header:X-Id\ntype = header:X-Event\n")
        request = hook.variables(b"{}", path="/hooks", headers={"X-Sign": hmac.digest(b"k3y", b"{}", "sha256").hex(), "X-Id": "empty", "X-Event": "changed"})
        self.assertAnswer(hook.cgi(self.env, request, b"{}"), 200, "ignored")
        for purged in False, True:
            self.assertEqual("redacted by purge or erase" in self.cli("show", "empty"), purged)
            self.assertEqual("1 receipt would be requeued" in self.cli("retry", "--ignored", "--dry-run"), not purged)
            self.db.sql("UPDATE webhook_inbox SET received_at = now() - interval '60 days', processed_at = now() - interval '60 days'")
            self.cli("purge")
