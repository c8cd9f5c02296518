"""A drain that has nothing to send costs the same whatever the backlog, counted in buffers. No backlog hides a delivery from it."""
import tempfile

import hook
from backlog_site import BacklogSite
from simulated_time import Clock

DUE = "UPDATE hookonce_queue SET available_at = now() - interval '1 hour' WHERE available_at > now();"


@hook.slow
class IdleDrain(hook.Case):
    def setUp(self):
        super().setUp()
        directory = self.enterContext(tempfile.TemporaryDirectory())
        self.site, self.clock = BacklogSite(self.db, directory), Clock(directory)
        self.site.env.update(self.clock.env)

    def drain(self):
        before = self.site.counter()
        self.assertEqual(self.site.run("worker --drain"), (True, ""))
        return self.site.counter() - before

    def assertFlat(self, grow, settling_drains=0):
        costs = []
        for size in 500, 5000:
            grow(size)
            for _ in range(settling_drains):
                self.drain()
            self.db.sql("VACUUM hookonce_queue, outbox")
            costs.append(self.drain())
        self.assertGreater(costs[0], 0)
        self.assertLessEqual(costs[1], 1.5 * costs[0], costs)

    def grow_due(self, size):
        self.site.grow(size, ["pending"])
        self.db.sql(DUE)

    def test_every_state(self):
        self.assertFlat(self.site.grow)

    def test_paused_sink(self):
        self.db.sql("INSERT INTO hookonce_sinks (name, paused_at) VALUES ('app', now())")
        self.assertFlat(self.grow_due)

    def test_removed_sink(self):
        self.assertFlat(lambda size: (self.grow_due(size), self.db.sql("UPDATE hookonce_queue SET sink = 'former'")))

    def test_messages_of_handlers(self):
        with open(self.site.env["HOOKONCE_CONF"], "a") as conf:
            conf.write("[sink out]\ntype = stdout\n")
        self.assertFlat(lambda size: self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, available_at)"
                                                 " SELECT 'A', n / 2, 'T', '{}', now() + interval '1 day' FROM generate_series(1, %d) AS n" % size),
                        settling_drains=1)

    def test_abandoned_last_attempt_behind_held_deliveries(self):
        self.grow_due(500)
        self.db.sql("INSERT INTO hookonce_sinks (name, paused_at) VALUES ('app', now())")
        self.db.set_state("sending", "id = 500", attempts=100, available_at="now()")
        self.assertIn("1 messages reached the attempt limit", self.site.run("worker --drain")[1])

    def test_successor_of_a_deleted_head_among_many_aggregates(self):
        self.site.grow(4000)
        self.db.sql("UPDATE hookonce_queue SET order_key = 100 WHERE message_id = 402")
        self.drain()
        self.db.sql("DELETE FROM outbox WHERE id = 402")
        self.site.run("worker --drain")
        self.assertEqual(self.db.sql("SELECT state, attempts FROM hookonce_queue WHERE message_id = 404"), [("retrying", "1")])
