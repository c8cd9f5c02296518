"""A forward is queued with its receipt, and its row in outbox is written once more: when it is finished."""
import threading

import hook
from forward_case import Forward, event


class ForwardCost(Forward):
    def test_outbox_row_is_updated_once(self):
        self.db.sql("CREATE TABLE updates (finished boolean);"
                    "CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS"
                    " 'BEGIN INSERT INTO updates VALUES (NEW.published_at IS NOT NULL); RETURN NULL; END';"
                    "CREATE TRIGGER note AFTER UPDATE ON outbox FOR EACH ROW EXECUTE FUNCTION note()")
        self.forward()
        self.deliver(event("evt_1"))
        self.assertEqual(self.db.sql("SELECT sink FROM hookonce_queue"), [("app",)])
        # The claim as a dispatcher makes it.
        self.db.set_state("sending")
        self.assertEqual(self.db.sql("SELECT state, attempts, sending, available_at > now() FROM hookonce_forwards"), [("working", "1", "t", "t")])
        self.assertEqual(self.db.sql("SELECT state, attempts FROM hookonce_messages"), [("sending", "1")])
        self.assertRegex(self.cli("outbox"), "sending +1 ")
        self.db.sql("SELECT hookonce_queue_finish('{1}', 'app', 'delivered')")
        self.assertEqual(self.db.sql("TABLE updates"), [("t",)])
        self.assertEqual(self.db.messages("attempts, delivered_to, first_sent_at IS NOT NULL"), [("1", "{app}", "t")])

    def test_message_from_a_trigger_is_routed_as_usual(self):
        self.db.sql("CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO outbox"
                    " (aggregate_type, aggregate_id, event_type, payload) VALUES ('a', 'b', 'c', '{}'); RETURN NULL; END $$;"
                    "CREATE TRIGGER announce AFTER INSERT ON outbox FOR EACH ROW WHEN (NEW.sink IS NOT NULL) EXECUTE FUNCTION announce()")
        self.forward()
        self.deliver(event("evt_1"))
        self.assertEqual(self.db.counts("outbox", "hookonce_queue"), [2, 1])

    @hook.slow
    def test_long_attempt_shows_in_the_view(self):
        gate = threading.Event()
        self.addCleanup(gate.set)
        self.app.answer = lambda request: gate.wait(hook.PATIENCE) and 200
        self.forward("timeout = 5m")
        self.deliver(event("evt_1"))
        running = threading.Thread(target=self.dispatch)
        running.start()
        hook.wait_for(lambda: self.db.count("hookonce_forwards", "attempts = 1 AND sending"), 30)
        gate.set()
        running.join()
        self.assertEqual(self.db.sql("SELECT state, attempts FROM hookonce_forwards"), [("processed", "1")])
