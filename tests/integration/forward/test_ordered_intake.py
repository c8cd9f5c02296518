"""An ordered forward locks its aggregate until COMMIT, which must not wait for a handler."""
import hook
from forward_case import Forward, event
from sql_handlers import bind


class OrderedIntake(Forward):
    def handler(self, body):
        self.db.sql("CREATE TABLE effects (id text);"
                    "CREATE FUNCTION handle(event jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN %s; END $$;" % body
                    + bind("order.handled", "handle(jsonb)"))

    @hook.long
    def test_forward_is_committed_before_the_handler(self):
        self.handler("INSERT INTO effects SELECT mode FROM pg_locks WHERE pid = pg_backend_pid() AND classid = 730947122;"
                     "INSERT INTO effects VALUES (event ->> 'id')")
        self.forward("order = all", "event_type = order.*")
        self.deliver(event("a", "order.handled"))
        self.deliver(event("a", "order.handled"), "duplicate")
        self.deliver(event("b"))
        self.deliver(event("b"), "duplicate")
        self.deliver(event("c", "other"), "ignored")
        self.deliver(hook.paid("d"), "processed")
        self.deliver(hook.paid("e", amount_paid=0.5), "parked")
        self.assertEqual((self.db.sql("TABLE effects"), self.sent()), ([("a",)], ["a", "b"]))
        self.assertEqual(self.db.sql("SELECT deliveries, outcome FROM webhook_inbox WHERE event_id < 'c' ORDER BY event_id"),
                         [("2", "processed"), ("2", "ignored")])

    def test_failing_handler(self):
        self.handler("RAISE 'no'")
        self.forward("latest = on")
        self.deliver(event("a", "order.handled"))
        self.assertEqual((self.db.count("webhook_inbox", "attempts = 1 AND processed_at IS NULL"), self.sent()), (1, ["a"]))

    def test_place_is_taken_before_a_handler_in_mode_sync(self):
        """Otherwise an event with a slow handler would supersede a later one."""
        self.handler("INSERT INTO effects SELECT source_event_id FROM outbox WHERE sink IS NOT NULL")
        self.forward("latest = on", endpoint="mode = sync")
        self.deliver(event("a", "order.handled"))
        self.assertEqual(self.db.sql("TABLE effects"), [("a",)])

    def test_messages_of_triggers_have_a_source(self):
        self.db.sql("CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO outbox"
                    " (aggregate_type, aggregate_id, event_type, payload) VALUES ('trigger', TG_TABLE_NAME, 'x', '{}'); RETURN NEW; END $$;"
                    + "".join("CREATE TRIGGER announce AFTER INSERT ON %s FOR EACH ROW EXECUTE FUNCTION announce();" % table
                              for table in ("ledger_entries", "webhook_reviews")))
        self.forward("order = all")
        self.deliver(hook.paid("a"))
        self.deliver(hook.paid("b", amount_paid=0.5), "parked")
        self.assertEqual(self.db.sql("SELECT aggregate_id, source_event_id FROM outbox WHERE aggregate_type = 'trigger' ORDER BY id"),
                         [("ledger_entries", "a"), ("webhook_reviews", "b")])

    def test_retry_parks_an_unreadable_event_again(self):
        self.forward("order = all")
        self.deliver(hook.event("a", "invoice.paid", {"id": "in_1", "amount_paid": 5}, account=""), "parked")
        self.cli("retry", "a", "--yes")
        self.drain_queue()
        self.assertEqual((self.db.count("ledger_entries"), self.db.count("webhook_inbox", "available_at = 'infinity'")), (0, 1))
