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
    def setUp(self):
        super().setUp()
        self.old = releases.released("v40")
        if isinstance(self.old, str):
            self.skipTest(self.old)

    def post(self, programs, body, kind="application/json", id="h1"):
        variables = hook.variables(body, path="/a", headers={"X-Sign": mac("k", body).hex(), "X-Id": id}, CONTENT_TYPE=kind)
        answer = hook.cgi(self.env, variables, body, program=programs.responder)
        self.assertAnswer(answer, 200)
        return answer.word

    def test_json_that_was_stored_as_text(self):
        for before, after, body, kind in STORED_AS_TEXT:
            with self.subTest(before, kind=kind):
                self.db.empty("webhook_inbox", "webhook_reviews", "webhook_variants")
                self.write_conf(ACME + before)
                self.assertNotEqual(self.post(self.old, body, kind), "duplicate")
                (key, stored_type, _), = self.receipts()
                reviews = self.db.count("webhook_reviews")

                text = "spool = %s/spool\n%s%s" % (self.dir, ACME, after or before)
                pathlib.Path(self.conf).write_text("database = host=%s dbname=none\n%s" % (hook.NOWHERE, text))
                self.assertEqual(self.post(releases.NEW, body, kind), "spooled")
                self.write_conf(text)
                self.drain_queue()
                self.assertEqual(self.post(releases.NEW, body, kind), "duplicate")
                self.assertEqual(self.receipts(), [(key, stored_type, "3")])
                self.assertEqual(self.db.counts("webhook_variants", "webhook_reviews"), [0, reviews])

                self.db.sql("UPDATE webhook_inbox SET payload = '{}', raw_body = NULL")
                self.assertEqual(self.post(releases.NEW, body, kind), "duplicate")
                self.assertNotEqual(self.post(releases.NEW, body.replace(b"e1", b"e2"), kind, "h2"), "duplicate")

    def test_another_body_under_the_same_header_is_not_dropped(self):
        self.write_conf(ACME + "id = body:id\nid = header:X-Id\ntype = is:alert\n")
        self.post(self.old, PAID)
        self.assertEqual(self.post(releases.NEW, PAID.replace(b"e1", b"e2")), "ignored")

    def test_a_recurring_text_counts_again_after_its_window(self):
        self.write_conf(ACME + "id = content\ntype = is:alert\nrecurring = *\n")
        for programs, words in (self.old, ["ignored", "duplicate"]), (self.old, ["ignored", "duplicate"]), (releases.NEW, ["ignored", "duplicate"]):
            self.assertEqual([self.post(programs, PAID), self.post(releases.NEW, PAID)], words)
            simulated_time.advance(3600, self.db, self.dir)

    def test_ghost(self):
        self.write_conf("[endpoint g]\npath = /g\nprovider = ghost\nsecret = k\n")
        body, now = json.dumps({"event": "member.edited"}).encode(), int(time.time() * 1000)

        def post(programs, ms):
            headers = {"X-Ghost-Signature": "sha256=%s, t=%d" % (mac("k", b"%s%d" % (body, ms)).hex(), ms)}
            return hook.cgi(self.env, hook.variables(body, path="/g", headers=headers), body, program=programs.responder).word
        self.assertEqual(post(self.old, now - 60000), "ignored")
        self.db.sql("UPDATE webhook_inbox SET received_at = to_timestamp(%d / 1000.0)" % (now - 60000))
        self.assertEqual([post(releases.NEW, ms) for ms in (now - 60000, now)], ["duplicate", "ignored"])

    def test_an_id_that_is_added_after_the_upgrade(self):
        body = event("evt_1", order="a")
        self.write_conf(STRIPE)
        self.assertAnswer(hook.cgi(self.env, hook.signed(body), body, program=self.old.responder), 200, "ignored")
        self.write_conf(STRIPE + "id = body:order\n")
        self.deliver(body, "duplicate")
