"""Release 2.0.0 held a preset's order behind a dead letter, and had a single path for each. What it has queued stays in order."""
import hook
import releases
from ordered_events import OrderCase, adyen


@hook.slow
class PresetOrder(OrderCase):
    def setUp(self):
        super().setUp()
        self.old = releases.Release(self, "v54", self.app)
        self.db = hook.Database(migrate=False)
        self.addCleanup(self.db.close)

    def endpoint(self, provider):
        super().endpoint(provider)
        self.old.migrate(0)
        self.hold_retries()

    def queue(self, column):
        return [row[0] for row in self.db.sql("SELECT %s FROM hookonce_queue ORDER BY message_id" % column)]

    def test_its_dead_letter_blocks_nothing(self):
        self.endpoint("alertmanager")
        self.failing = {1}
        for number in 1, 2, 3:
            self.arrive(number, "a", release=self.old)
        self.old.run("dispatch", "--drain", "--max-attempts", "1")
        self.assertEqual(self.queue("state"), ["dead", "blocked", "blocked"])

        self.cli("migrate")
        self.assertEqual((self.after(0), self.queue("state")), ([2, 3], ["dead"]))

    def test_a_route_that_has_succeeded_stays_plain(self):
        self.endpoint("telegram")
        self.arrive(1, "a", release=self.old)
        self.old.run("dispatch", "--drain")
        self.db.sql("INSERT INTO hookonce_sinks (name) VALUES ('unused')")
        self.cli("migrate")
        self.assertEqual(self.db.sql("SELECT name FROM hookonce_sinks WHERE succeeded_plainly"), [("telegram",)])

    def test_a_line_keeps_its_key_and_gains_the_other_types(self):
        self.endpoint("telegram")
        self.failing = {1}
        self.arrive(1, "a", release=self.old)
        self.arrive(2, "a", release=self.old)
        self.old.run("dispatch", "--drain")
        self.post(3, {"update_id": 3, "edited_message": {"chat": {"id": "a"}}}, release=self.old)
        key = self.queue("order_key")[0]

        self.cli("migrate")
        self.arrive(4, "a")
        self.assertEqual((self.after(0), self.queue("order_key")), ([], [key] * 4))
        self.repair()
        self.assertEqual(self.applied, [1, 2, 3, 4])

    def test_a_payment_stays_in_order_whichever_responder_and_schema_took_its_events(self):
        self.endpoint("adyen")
        self.failing = {1}
        self.post(1, adyen("AUTHORISATION", "P", "", "order-1"), release=self.old)
        self.post(2, adyen("CAPTURE", "C", "P", "order-1"), release=self.old)
        self.old.run("dispatch", "--drain")
        self.post(3, adyen("REFUND", "R1", "P", "refund-1"))

        self.cli("migrate")
        self.post(4, adyen("REFUND", "R2", "P", "refund-2"), release=self.old)
        self.post(5, adyen("REFUND_FAILED", "R2", "P", "refund-2"))
        self.assertEqual(self.after(0), [])
        self.repair()
        self.assertEqual(self.applied, [1, 2, 3, 4, 5])
