"""Release 1.11.0 ordered no forward unless it was told to. A dead letter that it has left blocks nothing until it is retried."""
import hook
import releases
from ordered_events import OrderCase


@hook.slow
class PresetOrder(OrderCase):
    def setUp(self):
        super().setUp()
        self.old = releases.Release(self, "v50-1.11.0", self.app)
        self.db = releases.database(self, 50)

    def test_an_earlier_dead_letter_blocks_nothing(self):
        """All events are about one group. The release leaves 1 dead-lettered, 2 retrying and 3 untried."""
        self.endpoint("alertmanager", "concurrency = 1")
        self.failing = {1, 2}
        self.arrive(1, "a", release=self.old)
        self.old.run("dispatch", "--drain", "--max-attempts", "1")
        self.arrive(2, "a", release=self.old)
        self.old.run("dispatch", "--drain")
        self.arrive(3, "a", release=self.old)
        self.assertEqual(self.db.sql("SELECT state FROM hookonce_queue ORDER BY message_id"), [("dead",), ("retrying",), ("pending",)])

        self.cli("migrate")
        self.failing = {1, 5}
        self.cli("forward", "retry", "--state", "retrying", "--yes")
        for number in 4, 5, 6:
            self.arrive(number, "a")
        self.dispatch()
        self.assertEqual(self.applied, [2, 3, 4])
        self.assertIn("[messages_dead]", self.hookonce("status", "--check", code=None).stdout)

        self.failing = {1}
        self.cli("forward", "retry", "--yes")
        self.dispatch()
        self.assertEqual(self.applied, [2, 3, 4])
        self.repair()
        self.assertEqual((self.applied, self.db.count("hookonce_queue")), ([2, 3, 4, 1, 5, 6], 0))
