"""What a person on call asks: what is broken, what became of an event, where is a customer's, who did that."""
import json
import os
import subprocess
import tempfile

import hook
from cli_case import BUILD_INDEX, HandsCase
from worker_case import fail_with


def customer(event_id, n, **more):
    return hook.paid(event_id, invoice="in_%s" % event_id, customer="cus_%d" % n, customer_email="Ann%d@example.org" % n, **more)


class Causes(HandsCase):
    def failures(self, endpoint, event_type, errors, state="resting"):
        """A receipt for each error."""
        for error in errors:
            self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, attempts, available_at, last_error)"
                        " SELECT 'stripe', '%s', 'evt_' || count(*), '%s', '{}', 3, %s, '%s' FROM webhook_inbox"
                        % (endpoint, event_type, "'infinity'" if state == "resting" else "now() + '1 h'", error))

    def test_one_line_for_each(self):
        """Failures that differ in their numbers alone are one cause, and its command gives back exactly those."""
        self.failures("shop", "orders/paid", ["42P01 relation \"orders\" does not exist"] * 3)
        self.failures("shop", "orders/paid", ["P0001 order 17 is closed", "P0001 order 18 is closed"], "failing")
        self.failures("billing", "orders/paid", ["P0001 order 19 is closed"])
        self.db.sql("INSERT INTO webhook_reviews (provider, endpoint, event_id, reason) VALUES ('stripe', 'billing', 'x', 'payment_for_void_invoice')")
        rows = json.loads(self.ok("causes", "--json"))
        self.assertEqual(sorted((r["endpoint"], r["count"], r["state"]) for r in rows),
                         [("billing", 1, "at rest"), ("billing", 1, "open"), ("shop", 2, "tried again"), ("shop", 3, "at rest")])
        closed = next(r for r in rows if r["count"] == 2)
        self.assertEqual({r["event_id"] for r in json.loads(self.ok("list", "--json", "--cause", closed["cause"]))}, {"evt_3", "evt_4"})
        out = self.ok("causes")
        self.assertRegex(out, r"shop orders/paid: 3 dead-lettered \(42P01 relation \"orders\" does not exist\)\n +warning .*\n +hookonce retry --cause \w{8}\n")
        self.assertIn("hookonce review --reason payment_for_void_invoice\n", out)
        self.assertEqual(self.ok(*closed["command"].split(), "--yes"), "2 requeued\n")
        self.assertEqual(self.db.count("webhook_inbox", "attempts = 0"), 2)
        self.assertEqual(len(json.loads(self.ok("causes", "--json", "--endpoint", "shop"))), 1)

    def test_messages(self):
        """What one sink refuses is one cause, and is sent again by its command."""
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, attempts, available_at, last_error)"
                    " SELECT 'Invoice', n, 'Booked', '{}', 3, now() + '1 h', 'crm: 503 in ' || n || ' ms' FROM generate_series(1, 4) AS n")
        (row,) = json.loads(self.ok("causes", "--json"))
        self.assertEqual((row["endpoint"], row["count"]), ("outbox", 4))
        self.assertEqual(self.ok(*row["command"].split(), "--yes"), "4 requeued\n")
        self.assertEqual(json.loads(self.ok("causes", "--json")), [])

    def test_endpoints(self):
        """What an endpoint failed to take is told with a command that can help there, while the configuration has it."""
        self.db.sql("INSERT INTO webhook_answers SELECT date_trunc('hour', now()), endpoint, 'h 1', 500, 'db_error', 7, now(), 'P0001 no'"
                    "  FROM unnest('{billing,shop,gone}'::text[]) AS endpoint")
        with tempfile.NamedTemporaryFile("w", suffix=".conf") as f:
            f.write("database = %s\n[endpoint billing]\npath = /a\nprovider = stripe\nsecret = whsec_x\n"
                    "[endpoint shop]\npath = /b\nprovider = shopify\nsecret = x\n" % self.db.url)
            f.flush()
            rows = json.loads(subprocess.run([hook.OPERATOR, "causes", "--json", "--config", f.name], env=hook.environment(),
                                             check=True, capture_output=True).stdout)
        since = self.db.one("SELECT min(hour) AT TIME ZONE 'UTC' - interval '1 hour' FROM webhook_answers").replace(" ", "T") + "Z"
        self.assertEqual({row["endpoint"]: row["command"] for row in rows}, {"billing": "reconcile billing --from " + since, "shop": "doctor"})

    @hook.slow
    def test_parked(self):
        """Skipping a parked event is the second advice, needs a note, and is undone only by id."""
        self.assertAnswer(self.cgi(hook.paid("evt_1", amount_paid="12.50")), 200, "parked")
        (row,) = json.loads(self.ok("causes", "--json"))
        self.assertEqual(row["command"], "retry --cause " + row["cause"])
        self.assertRegex(row["alternative"], r"^skip --cause \w+ --note TEXT$")
        self.assertEqual(self.run_("skip", "evt_1", "--yes")[0], 2)
        self.assertEqual(self.run_("skip", "--yes", "--note", "all of them?")[0], 2)
        self.assertEqual(self.ok("skip", "--yes", "--note", "an unset variable", "--cause", ""), "nothing to skip\n")
        self.assertEqual(self.ok("skip", "--cause", row["cause"], "--note", "booked by hand", "--yes"), "1 skipped\n")
        self.assertEqual(self.ok("causes"), "no problems found\n")
        self.assertEqual(self.db.sql("SELECT outcome, last_error FROM webhook_inbox"), [("ignored", "given up: booked by hand")])
        self.assertEqual(self.ok("retry", "--ignored", "--yes"), "nothing to retry\n")
        self.assertEqual(self.ok("retry", "--ignored", "--yes", "evt_1"), "1 requeued\n")


class Story(HandsCase):
    @hook.slow
    def test_from_receipt_to_sink(self):
        """Received, each attempt with its error, who gave it back and why, what it booked and told, and its repeats."""
        body = customer("evt_1", 1)
        fail_with(self.db, "RAISE 'not today'")
        config = "/tmp/hookonce-traces-%d.conf" % os.getpid()
        self.addCleanup(os.unlink, config)
        with open(config, "w") as f:
            os.chmod(config, 0o600)
            f.write("database = %s\n[endpoint billing]\npath = %s\nprovider = stripe\nmode = async\nsecret = %s\n"
                    % (self.db.url, hook.PATH, hook.SECRET))
        env = hook.environment(HOOKONCE_CONF=config)
        self.assertAnswer(hook.cgi(env, hook.signed(body), body), 200, "accepted")
        for _ in range(2):
            self.assertEqual(self.run_("worker", "--drain", "--max-attempts", "2")[0], 0)
            self.db.sql("UPDATE webhook_inbox SET available_at = now() WHERE available_at < 'infinity'")
        self.db.sql("DROP TRIGGER t ON invoices")
        self.ok("retry", "evt_1", "--yes", "--note", "the trigger is gone")
        self.assertEqual(self.run_("worker", "--drain")[0], 0)
        self.assertAnswer(hook.cgi(env, hook.signed(body), body), 200, "duplicate")
        story = [step["what"] for step in json.loads(self.ok("show", "--json", "evt_1"))[0]["story"]]
        want = (r"received", r"attempt 1 failed: .*not today", r"attempt 2 failed: .*not today", r"given back by \w+: the trigger is gone",
                r"processed", r"booked payment of 12.00 USD for in_evt_1", r"message InvoicePaymentBooked written",
                r"redelivered, 2 deliveries in total", r"InvoicePaymentBooked is not sent yet")
        self.assertEqual(len(story), len(want), story)
        for said, pattern in zip(story, want):
            self.assertRegex(said, pattern)
        self.assertRegex(self.ok("show", "evt_1"), r"\n  \d{4}-\d\d-\d\d \d\d:\d\d:\d\d  attempts 1 to 2 failed: ")
        self.assertIn("redelivered, 2 deliveries in total", self.ok("show", "evt_1"))
        self.assertRegex(self.ok("show", "evt_1"), r"  requeued by \w+: the trigger is gone\n")
        self.db.sql("UPDATE webhook_inbox SET payload = '{}'")  # as purge does: the books stay
        self.assertIn("booked payment of 12.00 USD for in_evt_1\n", self.ok("show", "evt_1"))
        self.assertIn("12.00 USD", self.ok("find", "evt_1"))


class Log(HandsCase):
    def test_who_did_what(self):
        """Each change with its person, the one behind sudo, and its command as it can be typed again."""
        self.assertAnswer(self.cgi(hook.paid("evt_1", amount_paid="x")), 200, "parked")
        env = hook.environment(SUDO_USER="ann")
        for args in (("retry", "--type", "invoice.*", "--note", "it's mended", "--yes"), ("retry", "--type", "none", "--yes")):
            subprocess.run([hook.OPERATOR, args[0], "--database", self.db.url, *args[1:]], env=env, check=True, capture_output=True)
        rows = json.loads(self.ok("log", "--json"))
        self.assertEqual([(r["who"], r["command"], r["changed"], r["note"]) for r in rows if r["command"] != "migrate"],
                         [("ann", "retry --type 'invoice.*'", 1, "it's mended")])
        self.assertIn("ann", self.ok("log", "--who", "ann", "--since", "1h"))
        self.assertEqual(self.ok("log", "--who", "bob"), "no audit log entries\n")

    def test_a_role_that_cannot_write_the_log(self):
        """The change is made all the same, and the user is told to run roles.sql."""
        _, role = self.role()
        self.grant(role)
        self.db.sql("REVOKE ALL ON hookonce_actions FROM " + role)
        self.assertAnswer(self.cgi(hook.paid("evt_1", amount_paid="x")), 200, "parked")
        code, out, err = self.run_("retry", "--yes", url=self.db.url.replace("user=postgres", "user=" + role))
        self.assertEqual((code, out), (0, "1 requeued\n"), err)
        self.assertIn("db/roles.sql", err)


class Find(HandsCase):
    def ids(self, word, *args):
        return [r["event_id"] for r in json.loads(self.ok("find", "--json", word, *args))]

    @hook.slow
    def test_words(self):
        """By a customer, an address in any case, an invoice, an id or its beginning; both before and after it was indexed."""
        for n in range(5):
            self.assertAnswer(self.cgi(customer("evt_%d" % n, n % 2)), 200, "processed")
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload) VALUES"
                    " ('shopify', 'shop', 'ord-77:orders/paid', 'orders/paid', '{\"id\": 4711, \"email\": \"ann1@example.org\"}')")
        for age in ("0 s", "1 day", "1 day"):  # the last time nothing is new
            self.db.sql("UPDATE webhook_inbox SET received_at = now() - interval '%s'" % age)
            with self.subTest(age):
                self.assertEqual(sorted(self.ids("cus_1")), ["evt_1", "evt_3"])
                self.assertEqual(sorted(self.ids("ANN1@example.org")), ["evt_1", "evt_3", "ord-77:orders/paid"])
                self.assertEqual(self.ids("in_evt_2"), ["evt_2"])
                self.assertEqual(self.ids("4711"), ["ord-77:orders/paid"])
                self.assertEqual(self.ids("ord-77"), ["ord-77:orders/paid"])
                self.assertEqual(len(self.ids("evt_")), 5)
                self.assertEqual(len(self.ids("evt_", "--limit", "2", "--page", "3")), 1)
                self.assertEqual(self.ids("cus_"), [])
        self.assertGreater(self.db.count("hookonce_index"), 0)
        self.assertIn("12.00 USD", self.ok("find", "cus_1"))
        self.assertEqual(self.ok("find", "cus_9"), "no matching events\n")

    @hook.slow
    def test_newest(self):
        """Of what a word or the beginning of an id finds, the newest come first, each on one page, and other receipts are not read."""
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at)"
                    " SELECT 'stripe', 'billing', 'evt_' || md5(n::text), 'x', jsonb_build_object('id', 'cus_' || n % 100),"
                    "        now() - n * interval '1 h' FROM generate_series(1, 12000) AS n; ANALYZE webhook_inbox")
        self.ok(*BUILD_INDEX)
        newest = [row[0] for row in self.db.sql("SELECT event_id FROM webhook_inbox ORDER BY received_at DESC")]
        for word in ("evt_", "evt_0"):  # more than are compared, and fewer
            found = self.ids(word, "--limit", "3") + self.ids(word, "--limit", "3", "--page", "2")
            self.assertEqual(found, [i for i in newest if i.startswith(word)][:6])
        read = "SELECT idx_tup_read FROM pg_stat_user_indexes WHERE indexrelname = 'webhook_inbox_time'"
        self.db.sql("ANALYZE hookonce_index")
        self.db.flush_statistics()
        before = int(self.db.one(read))
        self.assertEqual(self.ids("cus_7", "--limit", "5"), newest[6::100][:5])
        self.ok("show", newest[0])
        self.db.flush_statistics()
        self.assertLess(int(self.db.one(read)) - before, 6000)

    @hook.slow
    def test_erase(self):
        """One customer is forgotten, and nobody else; the key and the books stay."""
        for n in range(4):
            self.assertAnswer(self.cgi(customer("evt_%d" % n, n % 2)), 200, "processed")
        self.assertIn("4 records will be erased", self.run_("erase", "cus_1")[1])
        self.db.sql("UPDATE webhook_inbox SET payload = jsonb_set(payload, '{data,object,receipt_email}', '\"\"')")
        self.assertEqual(self.run_("erase", "", "--yes")[0], 2)  # an unset variable of a script
        self.db.sql("UPDATE outbox SET published_at = now() WHERE idempotency_key LIKE 'webhook:evt_1:%'")
        code, out, err = self.run_("erase", "cus_1", "--yes", "--note", "asked on Monday")
        self.assertEqual((code, err), (0, ""))
        self.assertIn("\n5 erased\n1 remaining\n  1 not processed or sent yet", out)
        self.assertEqual(self.db.sql("SELECT event_id FROM webhook_inbox WHERE payload = '{}' ORDER BY 1"), [("evt_1",), ("evt_3",)])
        self.assertEqual(self.db.count("ledger_entries"), 4)
        self.assertAnswer(self.cgi(customer("evt_1", 1)), 200, "duplicate")
        code, out, err = self.run_("erase", "cus_1", "--yes")
        self.assertEqual((code, err), (1, "hookonce: nothing was erased\n"))
        self.assertIn("1 not processed or sent yet", out)
        self.db.sql("UPDATE outbox SET published_at = 'infinity' WHERE payload <> '{}'")  # no sink takes them
        self.assertIn("1 record will be erased", self.run_("erase", "cus_1")[1])
        self.assertIn("\n1 erased\n0 remaining\n", self.ok("erase", "cus_1", "--yes"))
        self.assertEqual(self.db.sql("SELECT split_part(idempotency_key, ':', 2), payload = '{}' FROM outbox ORDER BY 1"),
                         [("evt_0", "f"), ("evt_1", "t"), ("evt_2", "f"), ("evt_3", "t")])
        self.assertEqual(self.run_("erase", "cus_1", "--yes")[::2], (1, "hookonce: nothing to erase: no record contains that word\n"))
        self.assertEqual(self.db.sql("SELECT customer_id FROM invoices ORDER BY id"), [("cus_0",), ("[erased]",)] * 2)
        self.assertNotIn("cus_1", self.ok("log", "--json"))


class Purge(HandsCase):
    def test_limits_of_their_own(self):
        """What rests, the outbox and reviews go by options of their own, and stay without."""
        self.assertAnswer(self.cgi(hook.paid("evt_1")), 200, "processed")
        self.assertAnswer(self.cgi(hook.paid("evt_2", amount_paid="x")), 200, "parked")
        self.db.sql("UPDATE webhook_inbox SET received_at = now() - interval '100 days';"
                    "UPDATE outbox SET published_at = now() - interval '50 days', delivered_to = '{a}';"
                    "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, created_at, published_at) VALUES"
                    " ('a', '1', 'old', '{\"k\": 1}', now() - interval '500 days', now() - interval '500 days'),"
                    " ('a', '1', 'waits', '{\"k\": 1}', now() - interval '500 days', NULL)")
        self.ok("purge")
        self.assertEqual((self.db.count("outbox", "payload <> '{}'"), self.db.count("webhook_inbox", "payload <> '{}'")), (3, 2))
        out = self.ok("purge", "--resting", "90d", "--outbox", "30d", "--reviews", "0s")
        self.assertEqual(out.splitlines()[:2], ["1 dead-lettered receipts discarded", "2 messages redacted or deleted"])
        self.assertEqual(self.db.sql("SELECT event_type, payload <> '{}' FROM outbox ORDER BY 1"), [("InvoicePaymentBooked", "f"), ("waits", "t")])
        self.assertEqual(self.db.sql("SELECT outcome, payload FROM webhook_inbox WHERE event_id = 'evt_2'"), [("ignored", "{}")])
        self.assertEqual(self.ok("purge", "--resting", "90d", "--outbox", "30d").splitlines()[:2],
                         ["0 dead-lettered receipts discarded", "0 messages redacted or deleted"])
