"""Guarantee 9: from the start, show and the event's page say how many events are ahead of a waiting one, and which rule holds it."""
import re

from turns_case import TurnsCase


class Why(TurnsCase):
    def route_is(self, column):
        self.drain()
        self.db.sql("UPDATE hookonce_sinks SET %s = true" % column)

    def why(self, name):
        return "\n".join(re.findall(r"(?m)^waits +(.*)$", self.hookonce("show", "evt_" + name).stdout))

    def test_a_route_that_confirms(self):
        self.route_is("confirmed")
        self.arrive("a1", "b1", "c1", "d1")
        self.change("a1", "state = 'sending', attempts = 1, lease_token = 0, available_at = now() + interval '1 min'")
        self.assertRegex(self.why("d1"), "^3 events are ahead of it: the route confirms its events, and so gets one at a time.*run hookonce check-route$")
        self.assertRegex(self.why("b1"), "^1 event is ahead of it: the route confirms")
        self.assertEqual(self.why("a1"), "")

    def test_the_next_one_and_a_delivered_one(self):
        self.arrive("a1")
        self.assertEqual(self.why("a1"), "no event is ahead of it")
        self.drain()
        self.assertEqual(self.why("a1"), "")

    def test_a_route_of_unknown_kind(self):
        self.arrive("a1", "b1")
        self.assertRegex(self.why("b1"), "^1 event is ahead of it: .* until its first success")

    def test_a_plain_route(self):
        self.route_is("succeeded_plainly")
        self.arrive("a1", "x1", "a2", "x2", "a3", "b1")
        self.assertRegex(self.why("a3"), "^2 events are ahead of it: events that share an id go one at a time")
        self.assertRegex(self.why("x2"), "^1 event is ahead of it: events without ids")
        self.assertRegex(self.why("b1"), "^5 events are ahead of it: unrelated events go a few at a time")

    def test_the_forwards_keys(self):
        self.arrive("a1", "b1", "c1")
        for lines, rule in ((["concurrency = 1"], r"one event at a time \(see concurrency\)"), (["related = off"], r"names no ids .* \(see related\)"),
                            (["concurrency = 4"], r"a limited number at once \(see concurrency\)"), (["concurrency = 4", "rate = 1/s"], r"\(see rate\)")):
            self.forward(*lines)
            self.assertRegex(self.why("c1"), "^2 events are ahead of it: .*%s$" % rule)

    def test_an_order(self):
        """Events that it blocks count for the others too, if all go singly."""
        self.forward("order = body:data.object.customer", "once = on")
        self.arrive("a1", "a2", "a3", "b1")
        for _ in "before a dispatcher has placed them", "afterwards":
            self.assertEqual(self.why("a3"), "2 events are ahead of it: its line is sent in order (see order)")
            self.assertRegex(self.why("b1"), "^3 events are ahead of it: the route confirms")
            self.db.place()

    def test_failures(self):
        self.route_is("confirmed")
        self.arrive("a1", "a2", "b1", "b2")
        self.has_failed("a1", attempts=3)
        self.has_failed("b1", attempts=1, holds=True)
        self.change("b1", "available_at = now() + interval '1 min'")
        self.pause_retries()
        self.assertRegex(self.why("a1"), "all retries pause after a slow failure, so that they get only about a fifth of the route's time$")
        self.assertEqual(self.why("b1"), "", "the timeline has the time of its next attempt")
        for name in "a2", "b2":
            self.assertEqual(self.why(name), "1 event is ahead of it: it waits for the retry of a related event")

    def test_a_pause_is_the_only_reason(self):
        self.arrive("a1", "a2")
        self.hookonce("forward", "pause", "billing")
        self.assertEqual(self.why("a2"), "")

    def test_tenants_and_a_second_forward(self):
        self.forward_tenants("once = on", "forward = crm", "[forward crm]", "url = " + self.route.url + "/crm", "concurrency = 4")
        self.arrive("a1", "b1", tenant="acme")
        self.arrive("c1", "d1", tenant="zeta")
        self.assertRegex(self.why("d1"), "^1 event of its tenant is ahead of it: the route confirms.*\n1 event of its tenant is ahead of it at the forward crm: ")

    def test_another_tenant_has_the_only_turn(self):
        self.forward_tenants("concurrency = 1")
        self.arrive("a1", tenant="acme")
        self.arrive("b1", tenant="zeta")
        self.assertEqual(self.why("b1"), "no event of its tenant is ahead of it, but the forward sends one event at a time (see concurrency)")

    def test_a_long_queue_is_not_counted_to_its_end(self):
        self.arrive("a1")
        self.db.sql("INSERT INTO hookonce_queue (message_id, sink, state, available_at)"
                    " SELECT -n, 'billing', 'pending', now() - interval '1 h' FROM generate_series(1, 10500) AS n")
        self.assertRegex(self.why("a1"), "^at least 10000 events are ahead of it")
