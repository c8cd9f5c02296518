"""hookonce preview shows what a retry would write, and writes nothing."""
import json

import hook
from forward_case import event
from pause_case import PauseCase

TABLES = "webhook_inbox webhook_reviews hookonce_history outbox hookonce_queue hookonce_applied invoices ledger_entries effects".split()


class Preview(PauseCase):
    def preview(self, *args, code=0):
        before = [self.db.sql("TABLE " + table) for table in TABLES]
        run = self.hookonce("preview", "--json", "--timeout", "1m", *args, "--config", self.conf, code=code)
        self.assertEqual([self.db.sql("TABLE " + table) for table in TABLES], before)
        return json.loads(run.stdout) if run.stdout else run.stderr

    def test_rows_of_a_held_event(self):
        self.cli("pause", "sync")
        self.deliver(hook.paid("evt_1"), path="/sync")
        result = self.preview("evt_1", "--database", self.operator_url())
        rows = {row["table"]: row["row"] for row in result["written"]}
        self.assertEqual((result["outcome"], list(rows)), ("processed", ["invoices", "ledger_entries", "outbox"]))
        self.assertEqual((rows["ledger_entries"]["amount"], rows["outbox"]["event_type"]), (1200, "InvoicePaymentBooked"))
        self.cli("resume", "sync")
        self.assertEqual([row["table"] for row in self.preview("evt_1")["written"]], ["invoices"])

    @hook.slow
    def test_failures(self):
        self.db.sql("CREATE TABLE late (n int UNIQUE INITIALLY DEFERRED); INSERT INTO late VALUES (1)")
        for n, (run, outcome, error, tables) in enumerate([
                ("RAISE 'no \"shop\"'", "failed", 'P0001 no "shop"', []),
                ("INSERT INTO late VALUES (1)", "failed", "23505", []),
                ("DELETE FROM late; RAISE 'odd' USING ERRCODE = 'HK001'", "parked", "odd", ["webhook_reviews"])]):
            self.order("e%d" % n, "async", run=run)
            result = self.preview("e%d" % n, code=1)
            self.assertEqual((result["outcome"], [row["table"] for row in result["written"]]), (outcome, tables))
            self.assertIn(error, result["error"])

    @hook.slow
    def test_handler_that_traps_its_timeout(self):
        self.order("a", "async", run="LOOP BEGIN PERFORM pg_sleep(600); EXCEPTION WHEN query_canceled THEN END; END LOOP")
        self.assertEqual(self.preview("a", "--timeout", "100ms", code=1)["outcome"], "failed")

    @hook.slow
    def test_deleted_and_unreadable_rows(self):
        self.db.sql("CREATE TABLE carts AS SELECT generate_series(1, 3) AS t")
        self.order("a", "async", run="DELETE FROM carts WHERE t < 3; UPDATE carts SET t = 7")
        self.assertEqual([(row["what"], row["row"]) for row in self.preview("a")["written"][:2]], [("written", {"t": 7}), ("deleted", 2)])
        self.assertRegex(self.cli("preview", "a", "--timeout", "1m", "--database", self.operator_url()), "effects +modified, but not readable")

    @hook.slow
    def test_forwards(self):
        self.forward(endpoint="mode = sync")
        self.deliver(event("a"))
        self.db.sql("UPDATE outbox SET attempts = 9, available_at = 'infinity', last_error = 'HTTP 500'")
        self.assertEqual(self.preview("a"), {"outcome": "unchanged", "written": [], "forwards": [{"sink": "app"}]})
        self.again()
        self.assertEqual(self.sent(), ["a"])
        replay = self.preview("a", "--database", self.operator_url())
        self.assertEqual((replay["outcome"], replay["forwards"], self.sent()), ("processed", [{"sink": "app"}], []))

    @hook.slow
    def test_selection(self):
        self.deliver(event("a", "unbound"), "ignored", path="/sync")
        self.assertEqual(self.preview("a")["outcome"], "ignored")
        self.order("a", "async")
        self.assertIn("several endpoints", self.preview("a", code=1))
        self.assertIn("not found", self.preview("b", code=1))
        self.db.sql("UPDATE webhook_inbox SET payload = '{}' WHERE endpoint = 'sync'")
        self.assertIn("purged", self.preview("a", "--endpoint", "sync", code=1))
