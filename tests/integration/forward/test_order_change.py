"""Waiting events obey the order that is in force, under whichever one they were queued. The change supersedes nothing."""
import json

import hook
import plans
from forward_case import event
from waiting_case import ORDER, Waiting

MANY = "concurrency = 16"
KEYS = "SELECT source_event_id, order_key FROM hookonce_queue JOIN outbox ON id = message_id ORDER BY 1"


class Change(Waiting):
    def test_order_is_set_together_with_concurrency(self):
        self.forward("concurrency = 1")
        self.arrive("a1 b1 a2 b2")
        self.forward(MANY, ORDER)
        self.arrive("a3")
        self.failing = {"a1"}
        self.assertCountEqual(self.tried(), ["a1", "b1", "b2"])
        self.failing = set()
        self.again()
        self.assertEqual(self.sent(), ["a1", "a2", "a3"])

    @hook.long
    def test_another_order(self):
        self.forward(MANY, "order = body:shop")
        self.arrive("a1 b1 a2 b2")
        self.failing = {"a1"}
        self.assertEqual(self.tried(), ["a1"])
        self.forward(MANY, ORDER)
        self.assertEqual([name for name in self.tried() if name != "a1"], ["b1", "b2"])

    @hook.long
    def test_order_is_removed_behind_a_dead_letter(self):
        self.forward("concurrency = 1", ORDER)
        self.arrive("a1 a2 a3")
        self.failing = {"a1"}
        self.assertEqual(self.sent("--max-attempts", "1"), ["a1"])
        self.arrive("b1 a4 b2")
        self.db.place()
        self.forward("concurrency = 1")
        self.assertEqual(self.sent(), ["a2", "a3", "b1", "a4", "b2"])

    @hook.long
    def test_dead_letter_blocks_only_once_it_is_retried(self):
        for before, customer in ("", "a"), ("order = body:id", "b"):
            first, second, third = (customer + n for n in "123")
            self.forward(MANY, before)
            self.failing = {first}
            self.arrive(first)
            self.sent("--max-attempts", "1")
            self.arrive(second)
            self.forward(MANY, ORDER)
            self.assertEqual(self.sent(), [second])
            self.arrive(third)
            self.cli("retry", first, "--yes")
            self.assertEqual(self.sent("--max-attempts", "1"), [first])

    @hook.long
    def test_upgrade_leaves_a_dead_letter_in_its_line(self):
        self.forward(MANY, ORDER)
        self.arrive("a1 a2")
        self.failing = {"a1"}
        self.sent("--max-attempts", "1")
        self.db.sql("UPDATE hookonce_queue SET keyed_by = 'unknown'; UPDATE hookonce_arrivals SET order_place = NULL")
        self.assertEqual((self.sent(), self.db.count("hookonce_queue", "keyed_by = 'body:customer'")), ([], 2))

    @hook.long
    def test_nothing_is_superseded(self):
        for before, customer in ([], "a"), (["order = all", "latest = on"], "b"):
            names = [customer + n for n in "123"]
            self.forward(MANY, *before)
            self.arrive(" ".join(names[:2]))
            self.forward(MANY, ORDER, "latest = on")
            self.arrive(names[2])
            self.assertEqual(self.sent(), names)

    @hook.long
    def test_resend_obeys_the_present_order(self):
        self.forward(MANY)
        self.arrive("a1 a2")
        self.sent()
        self.forward(MANY, ORDER)
        self.cli("forward", "replay", "--forward", "app", "--since", "1d", "--yes")
        self.failing = {"a1"}
        self.assertEqual(self.tried(), ["a1"])

    @hook.long
    def test_order_of_arrival_counts_and_the_delay_stays(self):
        self.forward(MANY)
        self.arrive("a2 a1")
        self.db.sql("UPDATE webhook_inbox SET request = request || '{\"arrived_us\": 1000000}' WHERE event_id = 'a1'")
        self.forward(MANY, "delay = 1h")
        self.arrive("b1")
        self.forward(MANY, ORDER)
        self.assertEqual(self.sent(), ["a1", "a2"])
        self.forward(MANY)
        self.assertEqual(self.sent(), [])

    @hook.long
    def test_keys_are_those_of_new_events(self):
        """For a tenant, a long value, a missing one, and a payload that is gone."""
        self.forward(ORDER)
        self.cli("forward", "pause", "app")
        for rule, suffix in ({}, "old"), ({"order": "body:customer"}, "new"):
            for name, endpoint, payload in (("1", "billing", {"customer": "a"}), ("2", "billing/acme", {"customer": "a"}),
                                            ("3", "billing", {"customer": "é" * 200}), ("4", "billing", {})):
                self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at)"
                            " VALUES ('stripe', '{0}', '{1}', 't', '{2}', now()); SELECT hookonce_forward('stripe', '{0}', '{{{1}}}', '{3}')"
                            .format(endpoint, suffix + name, json.dumps(payload), json.dumps([{"sink": "app", **rule}])))
        self.store(1, 1, 1)
        self.db.sql("SET LOCAL session_replication_role = replica; DELETE FROM webhook_inbox WHERE event_id = 'evt_1'")
        self.sent()
        keys = dict(self.db.sql(KEYS))
        self.assertEqual([keys["old" + n] for n in "1234"], [keys["new" + n] for n in "1234"])
        self.assertEqual((len(set(keys.values())), keys["evt_1"]), (4, keys["old4"]))

    @hook.long
    def test_configuration_with_an_error_changes_no_key(self):
        self.forward(ORDER)
        self.arrive("a1")
        before = self.db.sql(KEYS)
        self.forward("order = customer")
        self.hookonce("dispatch", "--drain", "--config", self.conf, code=None)
        self.assertEqual((self.db.sql(KEYS), self.received()), (before, []))


class Processes(Waiting):
    @hook.long
    def test_attempts_in_flight_end_first(self):
        self.forward("concurrency = 1")
        self.arrive("a1 a2 b1")
        self.hanging = {"a1"}
        self.start()
        self.await_request("a1")
        self.forward(MANY, ORDER)
        hook.wait_for(lambda: self.db.count("hookonce_queue", "order_key IS NOT NULL") == 2)
        self.assertEqual((self.sent(), self.received()), ([], ["a1"]))
        self.release()
        self.await_empty_queue()
        self.assertCountEqual(self.received(), ["a1", "a2", "b1"])

    @hook.long
    def test_attempt_of_a_killed_dispatcher(self):
        self.forward(MANY)
        self.arrive("a1 a2")
        self.db.sql("UPDATE hookonce_queue SET state = 'sending', attempts = 1, lease_token = message_id")
        self.forward(MANY, ORDER)
        self.failing = {"a1"}
        self.assertEqual(self.tried(), ["a1"])

    @hook.long
    def test_responder_with_the_older_configuration(self):
        self.forward(MANY, ORDER)
        self.hanging = {"evt_1"}
        self.start()
        self.arrive("a1")
        self.await_request("a1")
        self.store(1, 1, 2)
        self.await_request("evt_1")
        self.store(2, 4, 2)
        self.await_request("evt_4")
        self.deliver(event("evt_5", customer=1))
        hook.wait_for(lambda: self.db.count("hookonce_queue", "state = 'blocked'") == 2)
        self.release()
        self.await_empty_queue()
        self.assertEqual(self.received(), ["a1", "evt_1", "evt_2", "evt_4", "evt_3", "evt_5"])

    @hook.long
    def test_dispatcher_leaves_the_order_of_one_that_has_started_later(self):
        self.forward(MANY)
        self.start()
        self.arrive("a1")
        self.await_request("a1")
        self.await_empty_queue()
        self.db.sql("UPDATE hookonce_sinks SET keyed_by = 'all', keyed_at = now()")
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at)"
                    " VALUES ('stripe', 'billing', 'a2', 't', '{}', now());"
                    "SELECT hookonce_forward('stripe', 'billing', '{a2}', '[{\"sink\": \"app\", \"order\": \"all\"}]')")
        hook.wait_for(lambda: self.db.count("hookonce_queue", "state = 'pending' AND keyed_by = 'all'"))
        self.assertEqual(self.received(), ["a1"])
        self.db.sql("UPDATE hookonce_sinks SET keyed_at = now() - interval '61 seconds'")
        self.await_request("a2")


class Backlog(Waiting):
    @hook.long
    def test_nothing_is_sent_before_the_last_batch(self):
        """The events of the last batch have arrived first."""
        self.forward(MANY, ORDER)
        self.store(1, 600, 2)
        self.db.sql("UPDATE webhook_inbox SET received_at = received_at - interval '1 hour' WHERE event_id IN ('evt_599', 'evt_600')")
        self.failing = {"evt_599", "evt_600"}
        self.assertCountEqual(self.tried(), self.failing)

    @hook.long
    def test_later_batches_are_not_superseded(self):
        self.forward(MANY)
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at)"
                    " SELECT 'stripe', 'billing', 'evt_' || n, 't', '{}', now() FROM generate_series(1, 600) AS n;"
                    "SELECT hookonce_forward('stripe', 'billing', array_agg(event_id), '[{\"sink\": \"app\", \"order\": \"all\", \"latest\": true}]')"
                    "  FROM webhook_inbox")
        self.cli("forward", "pause", "app")
        self.sent()
        self.assertEqual(self.db.count("hookonce_queue", "state = 'pending'"), 600)

    @hook.slow
    def test_cost_of_a_batch_does_not_grow_with_the_backlog(self):
        self.forward(MANY, ORDER)
        self.cli("forward", "pause", "app")
        self.db.sql("ANALYZE")
        most = []
        for first, last in (1, 500), (501, 5000):
            self.store(first, last, 100)
            statements = plans.during(self.db, self.sent)
            most.append(max(plans.buffers_of(plan["Plan"]) for plan in statements if "'joins'" in plan["Query Text"]))
        self.assertEqual(self.db.count("hookonce_queue", "order_key IS NULL OR state = 'new'"), 0)
        self.assertLess(most[1], 2 * most[0])

    @hook.slow
    def test_unchanged_order_is_not_examined(self):
        for keys in [], [ORDER]:
            self.forward(MANY, *keys)
            self.arrive("a%d" % len(keys))
            self.deliver(event("without_%d" % len(keys)))
            self.assertEqual([plan for plan in plans.during(self.db, self.sent) if "'joins'" in plan["Query Text"]], [])
        self.assertEqual(len(self.received()), 4)
