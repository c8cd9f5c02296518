"""Guarantees 7 and 11: where events go one at a time, retries get about a fifth of the route's time, and that changes no order."""
import time

import hook
import postgres
from turns_case import TurnsCase


class Share(TurnsCase):
    def setUp(self):
        super().setUp()
        self.forward("concurrency = 1")

    def test_retries_pause_although_nothing_waits(self):
        self.receive("a1")
        self.has_failed("a1", attempts=2)
        self.pause_retries()
        self.drain()
        self.arrive("b1")
        self.drain()
        self.assertEqual(self.sent(), ["b1"])

    def test_the_pause_ends_five_seconds_before_the_yield(self):
        self.receive("a1")
        self.has_failed("a1", attempts=2)
        self.pause_retries(seconds=5)
        self.drain()
        self.assertEqual(self.sent(), ["a1"])

    def test_they_do_not_pause_where_events_overlap(self):
        self.forward("concurrency = unrelated")
        self.receive("a1")
        self.has_failed("a1", attempts=2)
        self.pause_retries()
        self.drain()
        self.assertEqual(self.sent(), ["a1"])

    def test_a_first_retry_takes_no_other_along(self):
        """Even if it cannot be claimed, because the route still works on it. Others have become due before and after it."""
        self.receive("a1", "b1", "c1", "d1", "e1")
        for name, attempts in ("a1", 2), ("b1", 1), ("c1", 2), ("d1", 1):
            self.has_failed(name, attempts, holds=attempts == 1)
        self.pause_retries()
        route = postgres.Connection(self.db.url)
        route.run("BEGIN; SELECT hookonce_once('billing', 'evt_b1')")
        self.start()
        hook.wait_for(lambda: "e1" in self.sent())
        self.assertEqual(self.sent(), ["d1", "e1"])

    def test_first_retries_lose_their_priority_after_a_turn_and_a_minute(self):
        """But they still hold their related events back. The timeout is three minutes."""
        self.receive("a1", "a2", "b1", "c1")
        for name, minutes in ("a1", 5), ("b1", 3):
            self.has_failed(name, attempts=1, holds=True)
            self.change(name, "holds_until = holds_until - interval '%d min'" % minutes)
        self.pause_retries()
        self.start()
        hook.wait_for(lambda: "c1" in self.sent())
        self.drain("--max-time", "1s")
        self.assertEqual(self.sent(), ["b1", "c1"])

    def test_a_failing_first_retry_does_not_prolong_the_pause(self):
        self.failures = {"a1": 100}
        self.receive("a1")
        self.has_failed("a1", attempts=1, holds=True)
        self.pause_retries()
        until = self.db.one("SELECT retries_yield_until FROM hookonce_sinks")
        self.drain()
        self.assertEqual((self.sent(), self.db.one("SELECT retries_yield_until FROM hookonce_sinks")), (["a1"], until))

    def test_no_untried_event_passes_a_due_retry_of_its_ids(self):
        """That retry is behind more others than a claim reads. Later it goes first, although retries still yield."""
        self.via = self.responder()
        self.receive(*("z%d" % n for n in range(200)), "a1", "a2", "b1")
        self.db.sql("UPDATE hookonce_queue SET state = 'retrying', attempts = 2, last_error = 'HTTP 500', available_at = now() WHERE message_id <= 201")
        self.pause_retries()
        self.drain()
        self.assertEqual(self.sent(), ["b1"])
        self.db.sql("DELETE FROM hookonce_queue WHERE message_id <= 200")
        self.pause_retries(seconds=5)
        self.drain()
        self.assertEqual(self.sent(), ["b1", "a1", "a2"])

    def test_the_hold_for_a_first_retry_outlasts_a_hanging_attempt(self):
        self.failures = {"a1": 1}
        self.hold_retries()
        self.receive("a1")
        self.drain()
        self.assertEqual(self.db.count("hookonce_queue", "holds_until > now() + interval '30 min'"), 1)

    def test_it_ends_with_the_next_failure_if_that_retry_is_interrupted(self):
        self.failures = {"a1": 100}
        self.receive("a1", "a2")
        self.change("a1", "state = 'sending', attempts = 2, lease_token = 0, holds_until = now() + interval '1 h'")
        self.drain("--max-time", "30s")
        self.assertEqual((self.sent()[0], self.published()), ("a1", 1))


class WithoutIds(TurnsCase):
    """Later events pass a paused retry here, as the cancellation of an order would pass its update."""

    def setUp(self):
        super().setUp()
        self.forward("related = off")

    def test_a_first_retry_goes_first_during_a_pause(self):
        self.receive("a1", "b1", "b2")
        self.has_failed("a1", attempts=2)
        self.has_failed("b1", attempts=1, holds=True)
        self.pause_retries()
        self.drain()
        self.assertEqual(self.sent(), ["b1", "b2"])

    def pauses_after_a_slow_failure(self, *arriving):
        def answer(request):
            if len(self.route.requests) > 1:
                return 200
            self.arrive(*arriving)
            time.sleep(2)
            return 500
        self.route.answer = answer
        self.receive("a1")
        self.has_failed("a1", attempts=20)
        self.db.sql("CREATE TABLE yields (length interval); CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS"
                    " $$ BEGIN INSERT INTO yields VALUES (NEW.retries_yield_until - now()); RETURN NULL; END $$;"
                    "CREATE TRIGGER note AFTER INSERT OR UPDATE ON hookonce_sinks FOR EACH ROW EXECUTE FUNCTION note()")
        self.drain()
        return self.db.one("SELECT max(length) > interval '5 s' FROM yields") == "t"

    def test_no_pause_begins_if_no_event_has_waited(self):
        self.assertFalse(self.pauses_after_a_slow_failure())

    def test_it_begins_if_one_has(self):
        self.assertTrue(self.pauses_after_a_slow_failure("b1"))


class Tenants(TurnsCase):
    confirming = "a1", "a2", "b1", "c1", "d1"

    def setUp(self):
        super().setUp()
        self.forward_tenants("once = on")

    def test_only_that_tenants_retries_pause(self):
        """Its first retries and its other customers go on."""
        self.arrive("a1", "a2", "b1", "d1", tenant="acme")
        self.arrive("c1", tenant="zeta")
        self.has_failed("a1", attempts=2)
        self.has_failed("c1", attempts=2)
        self.has_failed("d1", attempts=1, holds=True)
        self.pause_retries("billing/acme")
        self.drain()
        self.assertCountEqual(self.sent(), ["b1", "c1", "d1"])

    def test_so_do_those_of_a_plain_route_without_ids(self):
        self.forward_tenants("related = off", "concurrency = unrelated")
        self.arrive("a1", "b1", tenant="acme")
        self.has_failed("a1", attempts=2)
        self.pause_retries("billing/acme")
        self.drain()
        self.assertEqual(self.sent(), ["b1"])

    def test_a_slow_failure_begins_its_tenants_pause(self):
        self.route.answer = lambda request: time.sleep(1.3) or 500
        self.arrive("a1", tenant="acme")
        self.has_failed("a1", attempts=20)
        self.drain()
        self.assertEqual(self.db.sql("SELECT name FROM hookonce_sinks WHERE retries_yield_until IS NOT NULL ORDER BY 1"), [("billing",), ("billing/acme",)])

    def test_a_paused_tenants_first_retry_holds_up_no_other(self):
        """The others would go singly for it, and a drain would wait for it."""
        self.forward_tenants("concurrency = unrelated")
        self.held = {"b1", "c1"}
        self.arrive("a1", tenant="acme")
        self.arrive("b1", "c1", tenant="zeta")
        self.has_failed("a1", attempts=1, holds=True)
        self.db.sql("INSERT INTO hookonce_pauses (endpoint, paused_by) VALUES ('billing/acme', 'anna')")
        self.at_each_claim("shared_since > now() - interval '5 s'")
        self.receive()
        drain = self.start("--drain")
        hook.wait_for(lambda: self.leased() == ["b1", "c1"])
        self.gate.set()
        self.assertEqual((drain.wait(hook.PATIENCE), self.most_at_once()), (0, 2))
