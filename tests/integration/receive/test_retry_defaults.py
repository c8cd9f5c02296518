"""The mode, the tolerance and the failure status follow from a provider's retries. A wide tolerance admits no replay."""
import collections
import json
import re
import time

import hook
import presets
import retry_case
import spool_case

EVENT = {"id": "a", "type": "due"}


class Defaults(retry_case.Case):
    def test_mode_and_tolerance(self):
        for keys, mode, tolerance in (
                ("", "both", 300), ("retry_window = unknown", "auto", 300), ("retry_window = none", "auto", 300),
                ("retry_window = 1d", "both", 108300), ("retry_window = 30d", "both", 604800),
                ("retry_window = 1d\nretry_signature = fresh", "both", 300), ("retry_window = 1d\ntolerance = 60", "auto", 60),
                ("retry_schedule = 1h, 2 x 1h 30m", "auto", 18300), ("retry_window = 1m\nmode = sync", "sync", 375),
                ("retry_window = unknown\nretry_signature = original", "auto", 86400), ("retry_window = 1d\nid = delivery", "auto", 300),
                ("retry_on = 5xx", "both", 300), ("retry_on = 503", "auto", 300), ("retry_on = unknown", "auto", 300),
                ("retry_suspends = on", "auto", 300), ("sends_once = on", "auto", 300)):
            self.endpoint(retry_case.TIMED + "id = body:id\n" + keys)
            shown = dict(re.findall(r"(?m)^(\w+) = (.*)", self.hookonce("config").stdout))
            self.assertEqual((shown["mode"], int(shown["tolerance"])), (mode, tolerance), keys)

    def test_mode_of_presets(self):
        """A provider gets an error for a failed handler only if its retries are confirmed."""
        for mode, names in ("both", "chargebee checkoutcom coinbase mux workos"), ("auto", "mercadopago mollie openai"):
            for name in names.split():
                self.write_conf("[endpoint e]\npath = /e\nprovider = %s\nsecret = %s" % (name, presets.secret_of(name)))
                self.assertIn("\nmode = %s\n" % mode, self.hookonce("config").stdout, name)

    def test_released_outage_behaviour(self):
        """Supabase uses up its retries at once, and Revolut retries a 503."""
        self.configure(supabase="")
        self.assertIn("sends_once = on", self.hookonce("config").stdout)
        self.assertIn("503 during", presets.run("providers", "revolut")[1])

    def test_providers_says_who_gets_the_default_spool(self):
        for name, spools in ("github", True), ("slack", True), ("polar", False), ("stripe", False):
            self.assertEqual("events are spooled during a database outage" in presets.run("providers", name)[1], spools, name)

    def test_invalid_values(self):
        for line in ("retry_window = 3", "retry_window = 91d", "retry_schedule = 5m,", "retry_schedule = 0 x 5m", "retry_on = 200",
                     "retry_schedule = 10000 x 1000d", "retry_on = 429,503", "retry_signature = new", "recurring = a*b",
                     "duplicate_window = 0", "id = for a", "id = for  use digest", "previous_id = for a use nothing"):
            self.endpoint("id = digest\n" + line)
            self.assertIn(line.split()[0] + " must", self.hookonce("config", code=3).stderr)

    def test_failure_status(self):
        """A failure that is sent as 429 is still reported as a failure."""
        self.db.sql("ALTER TABLE effects ADD CHECK (false)")
        for on, status in ("any", 500), ("unknown", 500), ("503 504", 503), ("423", 423), ("4xx", 429):
            self.endpoint("id = body:id\nmode = sync\nretry_on = " + on)
            responder = self.responder()
            answer = responder.request(*self.request({**EVENT, "id": on}))
            self.assertAnswer(answer, status, "handler_failed")
            responder.stop()
        self.assertIn("retry-after", answer.headers)
        self.assertEqual(self.db.count("webhook_open_failures"), 5)
        self.assertEqual(self.db.sql("SELECT DISTINCT status FROM webhook_answers"), [("500",)])

    def test_evidence_counts(self):
        levels = collections.Counter(row["evidence"] for row in json.loads(presets.run("providers", "--json")[1]))
        self.assertEqual({level: int(n) for n, level in re.findall(r"(?m)^ *([1-9]\d*) (\S+)", presets.run("providers")[1])}, levels)


class SignatureReuse(retry_case.Case):
    def setUp(self):
        super().setUp()
        self.at = int(time.time()) - 3600

    def mailgun(self, word, event_id, token, spell=str.lower):
        signature = {"timestamp": str(self.at), "token": token, "signature": spell(spool_case.mac(b"%d%s" % (self.at, token.encode())))}
        body = json.dumps({"signature": signature, "event-data": {"id": event_id, "event": "failed"}}).encode()
        self.assertEqual((answer := hook.cgi(self.env, hook.variables(body, path="/mailgun"), body)).word, word, answer)

    def test_token(self):
        env, role = self.role()
        self.grant(role)
        self.configure(env["DATABASE_URL"], mailgun="")
        self.mailgun("ignored", "a", "t1")
        self.mailgun("duplicate", "a", "t1")
        self.mailgun("duplicate", "a", "t2")
        self.mailgun("signature_reused", "b", "t1", str.upper)
        self.configure(spool_case.NOWHERE, mailgun="")
        self.mailgun("spooled", "b", "t2")
        self.mailgun("spooled", "c", "t3")
        hook.wait_for(lambda: self.drain(mailgun="") and not self.files())
        self.assertEqual((self.db.sql("SELECT event_id FROM webhook_inbox ORDER BY 1"), len(self.files("bad"))), ([("a",), ("c",)], 1))
        for days, left in (0, 3), (40, 0):
            self.db.sql("UPDATE hookonce_signatures SET expires_at = expires_at - interval '%d days'" % days)
            self.hookonce("purge")
            self.assertEqual(self.db.count("hookonce_signatures"), left)

    def test_unsigned_id(self):
        """Two events of one second may share a signature, so only an old one is rejected."""
        self.endpoint(retry_case.TIMED + "id = header:Id\nretry_window = 1d\n")
        now = int(time.time())
        for word, at, event_id in ("processed", self.at, "a"), ("signature_reused", self.at, "b"), ("processed", now, "c"), ("processed", now, "d"):
            self.expect(word, EVENT, at=at, Id=event_id)

    def test_two_endpoints(self):
        keys = retry_case.TIMED + "id = header:Id\nretry_window = 1d\n"
        self.endpoint(keys + "[endpoint b]\npath = /b\nprovider = hmac\nsecret = %s\nheader = X-Sign\ntype = is:t\n" % hook.SECRET + keys)
        self.expect("processed", EVENT, at=self.at, Id="a")
        variables, body = self.request(EVENT, at=self.at, Id="b")
        self.send(({**variables, "PATH_INFO": "/b"}, body), word="processed")
