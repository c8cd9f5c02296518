"""Guarantee 10: a redelivery of what release 1.2.0 has stored is a duplicate, although the body is now read differently."""
import json
import pathlib
import time
import urllib.parse

import hook
import releases
import simulated_time
from forward_case import STRIPE, Forward, event
from scheme_case import FORM, mac

MARK = b"\xef\xbb\xbf"
ACME = "[endpoint acme]\npath = /a\nprovider = hmac\nsender = acme\nsecret = k\nheader = X-Sign\nretry_window = none\n"
PAID = MARK + b'{"id": "e1", "kind": "paid", "events": [{"id": "a", "kind": "paid"}, {"id": "b", "kind": "sent"}]}'

# The keys under 1.2.0, the keys afterwards if they differ, the body, and its Content-Type.
STORED_AS_TEXT = (
    ("id = digest\ntype = is:alert\n", None, PAID, "application/json"),
    ("id = content\ntype = is:alert\n", None, PAID, "application/json"),
    ("id = content\ntype = is:alert\nrecurring = *\n", None, PAID, "application/json"),
    ("id = body:id\nid = header:X-Id\ntype = body:kind\ntype = is:alert\n", None, PAID, "application/json"),
    ("id = header:X-Id\ntype = body:kind\ntype = is:alert\n", None, PAID, "application/json"),
    ("id = header:X-Absent\ntype = is:alert\n", None, PAID, "application/json"),
    ("id = for paid use body:id\nid = digest\ntype = body:kind\ntype = is:alert\n", None, PAID, "application/json"),
    ("id = content\ntype = is:alert\neach = body:events\n", None, PAID, "application/json"),
    ("id = digest\ntype = is:alert\n", "id = body:id\nprevious_id = digest\ntype = body:kind\n", PAID, "application/json"),
    ("id = body:id\ntype = body:kind\n", None, PAID, FORM),
    ("id = body:id\ntype = body:kind\n", None, urllib.parse.urlencode({"payload": PAID}).encode(), FORM),
)


@hook.slow
class Keys(Forward):
    def install(self, keys, part=""):
        """Starts with an empty inbox of release 1.2.0."""
        self.db, self.old = releases.database(self, 40), releases.Release(self, "v40", part=part)
        self.write_conf(keys)

    def new(self, variables, body):
        return hook.cgi(self.env, variables, body)

    def post(self, deliver, body, kind="application/json", id="h1"):
        answer = deliver(hook.variables(body, path="/a", headers={"X-Sign": mac("k", body).hex(), "X-Id": id}, CONTENT_TYPE=kind), body)
        self.assertAnswer(answer, 200)
        return answer.word

    def test_json_that_was_stored_as_text(self):
        for n, (before, after, body, kind) in enumerate(STORED_AS_TEXT):
            with self.subTest(before, kind=kind):
                self.install(ACME + before, str(n))
                self.assertNotEqual(self.post(self.old.cgi, body, kind), "duplicate")
                (key, stored_type, _), = self.receipts()
                reviews = self.db.count("webhook_reviews")
                self.cli("migrate")

                text = "spool = %s/spool\n%s%s" % (self.dir, ACME, after or before)
                pathlib.Path(self.conf).write_text("database = host=%s dbname=none\n%s" % (hook.NOWHERE, text))
                self.assertEqual(self.post(self.new, body, kind), "spooled")
                self.write_conf(text)
                self.drain_queue()
                self.assertEqual(self.post(self.new, body, kind), "duplicate")
                self.assertEqual(self.receipts(), [(key, stored_type, "3")])
                self.assertEqual(self.db.counts("webhook_variants", "webhook_reviews"), [0, reviews])

                self.db.sql("UPDATE webhook_inbox SET payload = '{}', raw_body = NULL")
                self.assertEqual(self.post(self.new, body, kind), "duplicate")
                self.assertNotEqual(self.post(self.new, body.replace(b"e1", b"e2"), kind, "h2"), "duplicate")

    def test_another_body_under_the_same_header_is_not_dropped(self):
        self.install(ACME + "id = body:id\nid = header:X-Id\ntype = is:alert\n")
        self.post(self.old.cgi, PAID)
        self.cli("migrate")
        self.assertEqual(self.post(self.new, PAID.replace(b"e1", b"e2")), "ignored")

    def test_a_recurring_text_counts_again_after_its_window(self):
        for occurrences in 1, 2:
            self.install(ACME + "id = content\ntype = is:alert\nrecurring = *\n", str(occurrences))
            for _ in range(occurrences):
                simulated_time.advance(3600, self.db, self.dir)
                self.assertEqual(self.post(self.old.cgi, PAID), "ignored")
            self.cli("migrate")
            self.assertEqual(self.post(self.new, PAID), "duplicate")
            simulated_time.advance(3600, self.db, self.dir)
            self.assertEqual([self.post(self.new, PAID), self.post(self.new, PAID)], ["ignored", "duplicate"])

    def test_ghost(self):
        self.install("[endpoint g]\npath = /g\nprovider = ghost\nsecret = k\n")
        body, now = json.dumps({"event": "member.edited"}).encode(), int(time.time() * 1000)

        def post(deliver, ms):
            headers = {"X-Ghost-Signature": "sha256=%s, t=%d" % (mac("k", b"%s%d" % (body, ms)).hex(), ms)}
            return deliver(hook.variables(body, path="/g", headers=headers), body).word
        self.assertEqual(post(self.old.cgi, now - 60000), "ignored")
        self.db.sql("UPDATE webhook_inbox SET received_at = to_timestamp(%d / 1000.0)" % (now - 60000))
        self.cli("migrate")
        self.assertEqual([post(self.new, ms) for ms in (now - 60000, now)], ["duplicate", "ignored"])

    def test_an_id_that_is_added_after_the_upgrade(self):
        body = event("evt_1", order="a")
        self.install(STRIPE)
        self.assertAnswer(self.old.cgi(hook.signed(body), body), 200, "ignored")
        self.cli("migrate")
        self.write_conf(STRIPE + "id = body:order\n")
        self.deliver(body, "duplicate")
