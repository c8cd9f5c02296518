"""What is kept beside a receipt: variants (same key, different body) and the request context."""
import concurrent.futures
import hashlib
import hmac
import json
import os
import time

import hook

SECRET = "whsec_made+up/0123456789"
ACME = "provider = hmac\nsender = acme\nheader = X-Proof\nid = body:id\ntype = body:type\nretry_changes = meta.attempt\n"
ENDPOINT = "[endpoint e]\npath = %s\nsecret = %s" % (hook.PATH, SECRET)


def mac(data):
    return hmac.new(SECRET.encode(), data, hashlib.sha256).hexdigest()


def order(note, attempt=None, **more):
    return {"id": "o1", "type": "order", "note": note, **({"meta": [{"attempt": attempt}]} if attempt else {}), **more}


class Endpoint(hook.Case):
    def setUp(self):
        super().setUp()
        self.write_conf(ENDPOINT, ACME, database="env:DATABASE_URL")
        self.db.sql("CREATE TABLE seen (event jsonb, receipt jsonb); GRANT ALL ON seen TO PUBLIC;"
                    "CREATE FUNCTION see(e jsonb, r jsonb) RETURNS void LANGUAGE sql AS 'INSERT INTO seen VALUES (e, r)';"
                    "INSERT INTO webhook_handlers VALUES ('acme', '*', 'see(jsonb, jsonb)')")

    def post(self, event, headers=None, query="", responder=None, env=None):
        body = json.dumps(event).encode()
        request = hook.variables(body, headers={"X-Proof": mac(body), **(headers or {})}, QUERY_STRING=query)
        self.assertAnswer(responder.request(request, body) if responder else hook.cgi(env or self.env, request, body), 200)

    def post_signed(self, event):
        lines = self.cli("sign", "-", stdin=json.dumps(event)).splitlines()
        self.post(event, dict(line.split(": ", 1) for line in lines))

    def cli(self, *args, fails=False, stdin="", env=None):
        run = self.hookonce(*args, code=None, input=stdin, **(env or {}))
        self.assertEqual(run.returncode != 0, fails, run)
        return run.stderr if fails else run.stdout

    def variants(self):
        return ["%(kind)s %(state)s" % v for v in json.loads(self.cli("variants", "--all", "--json", "--limit", "100"))]

    def reviews(self):
        return self.db.count("webhook_reviews", "resolved_at IS NULL")

    def stored(self, text):
        return any(self.db.count(table + " AS t", "strpos(t::text, '%s') > 0" % text)
                   for table in ("webhook_inbox", "webhook_variants", "webhook_reviews", "hookonce_actions"))

    def purge(self, days=40, env=None):
        self.db.sql("UPDATE webhook_inbox SET processed_at = now() - interval '%d days';"
                    "UPDATE webhook_variants SET received_at = now() - interval '%d days'" % (days, days))
        return self.cli("purge", env=env)


class Variants(Endpoint):
    @hook.long
    def test_kept_shown_and_applied_once(self):
        for event in (order("opened", 1), order("paid", 1), order("paid", 1), order("paid", 2)):
            self.post(event, {"X-Acme-Shop": event["note"]})
        self.assertEqual((self.variants(), self.reviews()), (["conflict pending", "retry kept"], 1))
        self.assertIn('note: "opened" -> "paid"', self.cli("show", "o1"))
        self.assertEqual(json.loads(self.cli("show", "o1", "--json"))[0]["variants"][1]["differences"],
                         [{"path": "meta.0.attempt", "stored": "1", "variant": "2"}, {"path": "note", "stored": '"opened"', "variant": '"paid"'}])
        self.assertIn("--force", self.cli("variants", "apply", "2", "--yes", fails=True))
        self.cli("variants", "apply", "1", "--dry-run")
        self.assertEqual(self.db.count("seen"), 1)
        self.assertIn("processed", self.cli("variants", "apply", "1", "--yes"))
        self.post(order("paid", 3))
        for number in "123":
            self.assertIn("already applied", self.cli("variants", "apply", number, "--yes", "--force"))
        self.assertEqual(self.db.sql("SELECT event ->> 'note', receipt #>> '{headers,x-acme-shop}' FROM seen"), [("opened",) * 2, ("paid",) * 2])
        self.assertEqual((self.reviews(), self.db.count("hookonce_actions", "command LIKE 'variants apply%'")), (0, 1))

    def post_as_test(self, event):
        now, key = int(time.time()), hmac.digest(b"Hookonce-Test-Signature", SECRET.encode(), "sha256")
        mark = hmac.digest(key, b"%d." % now + json.dumps(event).encode(), "sha256").hex()
        self.post(event, {"Hookonce-Test-Signature": "%d.%s" % (now, mark)})

    def test_only_a_test_that_repeats_a_test_leaves_no_variant(self):
        """Each sample of trigger --id has a new date."""
        real, test = self.post, self.post_as_test
        for form, wrap in ("", lambda event: event), ("each = body\n", lambda event: [event, order("other", id="o2")]):
            self.write_conf(ENDPOINT, ACME + form)
            for n, (first, second, kind, kept) in enumerate([(test, test, "order", 0), (test, test, "refund", 1), (test, real, "order", 1), (real, test, "order", 1)]):
                name = "e%d_%d" % (len(form), n)
                first(wrap(order("a", id=name)))
                second(wrap(order("b", id=name, type=kind)))
                self.assertEqual((self.db.count("webhook_variants", "event_id = '%s'" % name),
                                  self.db.count("webhook_inbox", "event_id = '%s' AND deliveries = 2" % name)), (kept, 1), name)

    def test_quotas(self):
        self.write_conf(ENDPOINT, ACME + "each = body\n")
        self.post([order("a", n) for n in range(1, 30)])
        self.assertEqual((self.variants(), self.reviews()), (["retry kept"] * 3 + ["retry dropped"], 0))
        self.post([order(n) for n in range(20)])
        self.assertEqual(self.variants()[4:], ["conflict pending"] * 16 + ["conflict dropped"])
        self.cli("review", "resolve", "1", "--note", "tests")
        self.post([order(0)])
        self.assertEqual(self.reviews(), 0)
        self.post([order("one more")])
        self.assertEqual([(v["state"], v["deliveries"]) for v in json.loads(self.cli("variants", "--json"))], [("dropped", 5)])

    def test_one_review_per_type(self):
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            list(pool.map(self.post, [order(note, id=n, type="t%d" % (n % 2)) for note in "ab" for n in range(6)]))
        self.assertEqual((self.variants(), self.reviews()), (["conflict pending"] * 6, 2))
        self.cli("variants", "apply", "1", "--yes")
        self.assertEqual(self.reviews(), 2)

    def test_unique_id_and_filters(self):
        self.write_conf(ENDPOINT.replace(SECRET, hook.SECRET), "provider = stripe\nlivemode = on\n")
        self.cgi(hook.event("evt_1", "a", {}))
        self.cgi(hook.event("evt_1", "a", {"rendered": "again"}))
        self.assertEqual(self.reviews(), 0)
        self.cgi(hook.event("evt_1", "b", {}, livemode=False))
        self.cgi(hook.paid("evt_1"))
        self.assertEqual(self.variants(), ["revision kept", "conflict pending", "conflict pending"])
        self.assertIn("livemode", self.cli("variants", "apply", "2", "--yes", "--database", self.db.url, fails=True))
        self.cli("variants", "apply", "3", "--yes")
        self.assertEqual(self.db.count("ledger_entries"), 1)

    @hook.long
    def test_presets(self):
        for keys, event, change, kind in (
                ("docusign", {"event": "e", "data": {"envelopeId": "1"}}, {"retryCount": 1}, "retry kept"),
                ("docusign", {"event": "e", "data": {"envelopeId": "2"}}, {"uri": "other"}, "conflict pending"),
                ("mux\nretry_changes = meta.attempt", order("a", id="o0"), {"meta": {"attempt": 2}}, "retry kept"),
                ("mux", order("a"), {"note": "b"}, "revision kept"),
                ("mux\nid = body:note", order("a", id="o3"), {"id": "o2"}, "conflict pending"),
                ("stripe\nunique_id = off", order("a"), {"note": "b"}, "conflict pending")):
            self.db.empty("webhook_variants")
            self.write_conf(ENDPOINT, "provider = %s\n" % keys)
            self.post_signed(event)
            self.post_signed({**event, **change})
            self.assertEqual(self.variants(), [kind], keys)

    def test_signed_again(self):
        for keys in ("", "retry_changes = other\n"):
            self.write_conf(ENDPOINT, "provider = mailgun\n" + keys)
            for n in range(2):
                now, token = str(int(time.time()) + n), os.urandom(8).hex()
                self.post({"signature": {"timestamp": now, "token": token, "signature": mac((now + token).encode())},
                           "event-data": {"id": "m", "event": "opened"}})
        self.assertEqual(self.variants(), ["retry kept"] * 3)

    def test_failed_handler_is_left_to_a_worker(self):
        self.post(order("a"))
        self.post(order("b"))
        self.db.sql("ALTER TABLE seen ADD CHECK (false) NOT VALID")
        self.assertIn("23514", self.cli("variants", "apply", "1", "--yes", fails=True))
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NULL AND isfinite(available_at)"), 1)

    @hook.long
    def test_purge(self):
        self.post(order("first"), query="shop=north")
        self.post(order("second"))
        self.assertIn("1 variants kept", self.purge())
        self.post(order("first"), query="shop=north")
        self.assertEqual([self.stored(word) for word in ("first", "north", "second")], [False, False, True])
        self.cli("review", "resolve", "1", "--note", "tests")
        self.purge()
        for event in (order("second"), order("third"), order("unknown", 2)):
            self.post(event)
        self.assertEqual(self.variants(), ["conflict blanked", "conflict pending", "revision kept"])
        self.purge(500)
        self.assertEqual((self.variants(), self.db.count("webhook_inbox")), (["conflict pending"], 0))
        self.assertIn("processed", self.cli("variants", "apply", "2", "--yes"))

    @hook.long
    def test_erase(self):
        def deliver(attempt):
            self.post(order("first", attempt), query="user=ann%40example.com")
            self.post(order({"deep": ["Bob@example.com"]}, attempt))
            self.post(order("third", attempt, type="other"))

        deliver(1)
        self.cli("variants", "apply", "1", "--yes")
        self.assertIn("\n2 erased\n0 remaining\n", self.cli("erase", "bob@example.com", "--yes"))
        deliver(2)
        self.assertEqual([self.stored(word) for word in ("Bob@", "first", "third")], [False, True, True])
        self.cli("erase", "ann@example.com", "--yes", "--unprocessed")
        deliver(1)
        deliver(3)
        self.assertEqual(self.reviews(), 0)
        self.post(order("first", unknown_counter=1))
        self.assertEqual(([self.stored(word) for word in ("Bob@", "ann@", "first", "third")], self.reviews()), ([False] * 4, 1))

    @hook.long
    def test_least_privilege(self):
        self.db.sql("REVOKE ALL ON ALL FUNCTIONS IN SCHEMA public FROM PUBLIC; GRANT ALL ON FUNCTION see TO PUBLIC")
        env = {}
        for kind in ("responder", "role", "purge"):
            env[kind], name = self.role()
            hook.psql(self.db.url, "\\set %s %s\n" % (kind, name) + hook.include("db/roles.sql"))
        for note in ("first", "second", "second", "third"):
            self.post(order(note), env=env["responder"])
        self.assertIn("processed", self.cli("variants", "apply", "1", "--yes", env=env["role"]))
        self.cli("erase", "third", "--yes", "--unprocessed", env=env["purge"])
        self.purge(env=env["purge"])
        self.assertEqual([self.stored(word) for word in ("first", "second", "third")], [False] * 3)


class Context(Endpoint):
    def context(self, headers, query="", responder=None):
        self.db.empty("webhook_inbox", "seen")
        self.post(order("a"), headers, query, responder)
        receipt = json.loads(self.db.one("SELECT receipt FROM seen"))
        return receipt["headers"], receipt["query"]

    def test_default(self):
        for responder in (None, self.responder()):
            self.assertEqual(self.context({"X-Acme-Shop": 'n"\\\udcffé', "X-Acmeish": "1", "User-Agent": "u"}, "A=1&b=%00%ff%0a&A=2&flag", responder),
                             ({"x-acme-shop": 'n"\\\ufffdé'}, {"A": ["1", "2"], "b": "\ufffd\ufffd\n", "flag": ""}))
        self.assertIn("x-acme-shop", self.cli("show", "o1"))
        headers, query = self.context({"X-Acme-%d" % n: "\1" * 2000 for n in range(30)}, "long=" + "x" * 3000 + "".join("&p%d=1" % n for n in range(500)))
        self.assertEqual((len(headers), len(query), "long" in query), (4, 64, False))

    def test_selection(self):
        self.write_conf(ENDPOINT, ACME + "context = off header:X-Tenant header:Content-Type query:key\n")
        self.assertEqual(self.context({"X-Acme-Shop": "n", "X-Tenant": "t"}, "a=1&key=k"), ({"x-tenant": "t", "content-type": "application/json"}, {"key": "k"}))
        self.write_conf(ENDPOINT, ACME + "context = off\n")
        self.assertEqual(self.context({"X-Acme-Shop": "n"}, "a=1"), ({}, {}))
        self.assertEqual(self.db.count("webhook_inbox", "request IS NULL"), 1)
        self.write_conf(ENDPOINT, ACME + "context = X-Tenant\n")
        self.assertIn("header:NAME", self.cli("config", fails=True))

    def test_no_secrets(self):
        self.write_conf(ENDPOINT, ACME + "verify_token = open-sesame\ncontext = header:X-* header:Authorization header:Cookie header:X-Proof\n")
        headers = {name: "s" for name in ("Authorization", "Cookie", "X-Acme-Signature-2", "X-Api-Key", "X-Acme-Auth", "X-Acme-Author", "X-Proof-2")}
        headers.update({"X-Echo": "is " + SECRET, "X-Original-Uri": "/?s=made%2Bup%2f0123456789"})
        self.assertEqual(self.context(headers, "accessKey=1&access_token=1&code=1&zip_code=1&v=open-sesame&s=%s&%s" % (SECRET, SECRET)),
                         ({"x-acme-author": "s"}, {"zip_code": "1"}))

    def test_worker_and_trial(self):
        self.write_conf(ENDPOINT, ACME + "mode = async\n")
        self.post(order("a"), query="shop=north")
        self.cli("worker", "--drain")
        self.assertEqual(self.db.one("SELECT receipt #>> '{query,shop}' FROM seen"), "north")
        self.assertIn('"shop": "south"', self.cli("handlers", "test", "t", "-", "--request", '{"query": {"shop": "south"}}', stdin="{}"))
        self.assertIn("--request", self.cli("handlers", "test", "t", "-", "--request", '{"shop": 1}', stdin="{}", fails=True))
