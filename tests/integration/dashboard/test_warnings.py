"""The command line and the dashboard give the same notes before an action, and the dashboard waits after a warning."""
import re

import hook
from action_case import ActionCase

# The part of a note that tells a terminal's user what to type, and a browser's user something else.
ADVICE = re.compile(r"(?<=is running).*|(?<= wait) until you.*|[.,;] (--handler-only|To send them|to repeat|with --state).*")
STATE = "SELECT (SELECT count(*) FROM hookonce_actions), (SELECT count(*) FROM outbox WHERE published_at IS NULL)"


class Warnings(ActionCase):
    def setUp(self):
        super().setUp()
        self.configure("forward = app\n[sink app]\ntype = http\nurl = http://127.0.0.1:%d/\nidempotency_window = 30d" % hook.free_port())

    def event(self, name, forward="dead", endpoint="shop"):
        """Stores an event without a handler, whose forward is dead, old (also dead), delivered or None. Returns that one's id."""
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at, outcome)"
                    " VALUES ('stripe', '%s', '%s', 't', '{\"a\": 1}', now(), 'ignored')" % (endpoint, name))
        if forward is None:
            return None
        self.db.sql("SELECT hookonce_forward('stripe', '%s', '{%s}', '[{\"sink\": \"app\"}]')" % (endpoint, name))
        where = "source_event_id = '%s'" % name
        if forward == "delivered":
            self.db.sql("UPDATE outbox SET published_at = now(), delivered_to = '{app}' WHERE " + where)
        else:
            self.db.set_state("dead", where, attempts=10, last_error="'500'", first_sent_at="now() - interval '%d days'" % (40 if forward == "old" else 1))
        return self.db.one("SELECT idempotency_key FROM outbox WHERE " + where)

    def confirm(self, page):
        """Presses Confirm, as a browser does."""
        form = {}
        for tag, attrs in page.seen:
            if attrs.get("type") == "hidden" or (tag, attrs.get("name")) == ("button", "deed"):
                form.setdefault(attrs["name"], []).append(attrs["value"])
        del form["token"]
        return self.do(**form)

    def same(self, warning, command, **form):
        """Both give the warning, and the same other notes. The dashboard acts only after the confirmation."""
        before = self.db.sql(STATE)
        printed = [ADVICE.sub("", line.removeprefix("hookonce: ")) for line in self.cli(*command.split(), "--dry-run")[1].splitlines()]
        page = self.do(409, **form)
        shown = [ADVICE.sub("", text) for text in page.notices if not text.startswith("If you confirm")]
        self.assertEqual(shown, printed)
        self.assertRegex("\n".join(shown), warning)
        self.assertEqual(self.db.sql(STATE), before)
        self.assertNotIn("Confirm", self.confirm(page).texts)
        self.assertNotEqual(self.db.sql(STATE), before)

    def test_retry_that_may_repeat(self):
        self.event("old", "old")
        self.same("^1 unconfirmed, or first sent outside", "retry old", deed="retry", id="shop old")

    @hook.slow
    def test_every_action(self):
        risky = "1 unconfirmed, or first sent outside"
        self.event("a", "old")
        self.same(risky, "retry --endpoint shop", deed="retry-all", endpoint="shop")
        self.event("b")
        self.same("this discards 1 unsent forward", "skip b --note x", deed="skip", id="shop b", note="x")
        self.event("c")
        self.same("this discards 1 unsent forward", "skip --endpoint shop --note x", deed="skip-all", endpoint="shop", note="x")
        key = self.event("d", "old")
        self.same("nothing to retry for: x\n" + risky, "outbox retry x " + key, deed="send", id=["x", key])
        self.event("e", "old")
        self.same(risky, "outbox retry", deed="send-all")
        self.event("f", "delivered")
        self.same("2 excluded: skipped.*\n(.*\n)*1 already forwarded without a mark", "outbox replay --sink app --since 1d",
                  deed="resend", sink="app", since="1d")
        self.event("g", None)
        self.same("1 of endpoint shop never had a forward", "retry --ignored g", deed="retry", id="shop g", ignored="1")

    @hook.slow
    def test_pauses(self):
        self.event("free", endpoint="shop/bolt")
        self.event("held", endpoint="shop/acme")
        self.cli("pause", "shop/acme")
        self.assertIn("1 requeued", self.do(deed="retry", id="shop/bolt free").texts)
        self.same("endpoint shop/acme is paused", "retry held", deed="retry", id="shop/acme held")
        self.cli("outbox", "pause", "app")
        self.event("a")
        self.same("forward app is paused", "retry a", deed="retry", id="shop a")
        key = self.event("b")
        self.same("sink app is paused", "outbox retry " + key, deed="send", id=key)
        self.dead_messages("m")
        self.assertIn("1 requeued", self.do(deed="send", id="m").texts)
        self.cli("pause", "shop")
        self.same("forward app is paused", "resume shop", deed="resume-endpoint", endpoint="shop")
        self.event("c", None)
        self.assertIn("forward app is paused", self.cli("forward", "app", "--since", "1d", "--dry-run")[1])

    @hook.slow
    def test_reviews(self):
        def review(key, reason):
            return self.db.one("INSERT INTO webhook_reviews (provider, endpoint, event_id, reason) VALUES ('%s', '%s', '%s', '%s') RETURNING id"
                               % (("stripe", "shop", key, reason) if key == "skipped" else ("outbox", "app", key, reason)))
        key = self.event("unconfirmed")
        self.same("1 unconfirmed", "outbox retry " + key, deed="retry-review", id=review(key, "message_may_be_there"))
        self.event("skipped")
        self.same("this discards", "skip skipped --note x", deed="skip-review", id=review("skipped", "parked"), note="x")
        self.cli("outbox", "pause", "app")
        first, second = (review(self.event(name, "delivered"), "applied_with_error") for name in "ab")
        self.assertIn("forward app is paused", self.cli("review", "replay", first)[1])
        page = self.do(deed="replay", id=second)
        self.assertIn("forward app is paused: its events wait until you resume it", page.notices)
        self.assertEqual(self.db.sql("SELECT id FROM webhook_reviews WHERE resolved_at IS NULL AND reason = 'applied_with_error'"), [(second,)])
        self.confirm(page)
        self.assertEqual(self.db.sql("SELECT reason FROM webhook_reviews WHERE resolved_at IS NULL"), [("sink_paused",)])

    @hook.slow
    def test_variant(self):
        self.configure()
        for amount in 1, 2:
            self.assertAnswer(self.cgi(b'{"id": "a", "type": "t", "data": {"object": {"amount": %d}}}' % amount), 200)
        variant = self.db.one("UPDATE webhook_variants SET lossy = true RETURNING id")
        self.assertIn("could not be decoded: use --force", self.cli("variants", "apply", variant, "--yes", code=1)[1])
        self.same("has text that could not be decoded", "variants apply --force " + variant, deed="apply-variant", id=variant, note="x")

    @hook.slow
    def test_one_confirmation_for_the_rows_with_warnings(self):
        rows = [("a", "old", "shop/a"), ("b", "dead", "shop/b"), ("c", "old", "shop/c"), ("d", "dead", "shop/a")]
        for row in rows:
            self.event(*row)
        page = self.do(deed="retry", id=["%s %s" % (endpoint, name) for name, _, endpoint in rows])
        self.assertEqual(self.db.sql("SELECT event_id FROM hookonce_forwards WHERE state = 'waiting'"), [("b",)])
        self.assertEqual([text for text in self.confirm(page).texts if "requeued" in text], ["2 requeued", "1 requeued"])

    @hook.slow
    def test_new_warning_asks_again_and_a_script_confirms_with_yes(self):
        self.event("a", "old")
        page = self.do(deed="retry", id="shop a")
        self.cli("outbox", "pause", "app")
        self.assertRegex(" ".join(self.confirm(page).texts), "forward app is paused.*Confirm")
        self.assertIn("1 requeued", self.do(deed="retry", id="shop a", yes="1").texts)

    @hook.slow
    def test_retry_of_an_event_without_a_forward(self):
        self.event("a", None)
        out, err = self.cli("retry", "--ignored", "a", "--yes")
        self.assertEqual(out, "1 requeued\n")
        self.assertRegex(err, "1 of endpoint shop never had a forward, and will not be sent.*hookonce forward NAME")
        self.drain_queue()
        self.assertEqual(self.db.count("outbox"), 0)
        self.assertIn("1 queued", self.cli("forward", "app", "--since", "1d", "--yes")[0])
        self.assertNotIn("never had", self.cli("retry", "--ignored", "a", "--dry-run")[1])
