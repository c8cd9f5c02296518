"""Guarantee 11: by default, a route that confirms gets strictly one event of each tenant at a time, and so does one whose kind is not known."""
import hook
import postgres
from ordered_events import OrderCase
from turns_case import TurnsCase

BURST = "b1", "c1", "d1", "e1"


class Kind(TurnsCase):
    def first(self, name="a1"):
        self.receive(name)
        self.drain()

    def most_in_a_burst(self, names=BURST):
        """Two new dispatchers find four customers' events that have arrived together."""
        self.receive(*names)
        self.at_each_claim()
        self.finish(self.start("--drain"), self.start("--drain"))
        most = self.most_at_once()
        self.db.sql("DROP FUNCTION note CASCADE; DROP TABLE claims")
        return most

    def assertOverlaps(self, names=BURST):
        """A new dispatcher's first two attempts run together."""
        self.held = set(names)
        self.receive(*names)
        drain = self.start("--drain")
        hook.wait_for(lambda: len(self.leased()) == 2)
        self.finish(drain)

    def assertWaitsFor(self, first, second):
        """Even if the first attempt has become long, and the second event is new."""
        self.held = {first}
        self.gate.clear()
        self.receive(first)
        self.start()
        hook.wait_for(lambda: first in self.sent())
        self.db.sql("UPDATE hookonce_queue SET shared_since = shared_since - interval '1 min'")
        self.arrive(second)
        self.drain("--max-time", "1s")
        self.assertEqual((self.leased(), second in self.sent()), ([first], False))

    def test_the_first_event_goes_alone(self):
        self.assertWaitsFor("a1", "b1")

    def test_a_failure_shows_no_kind(self):
        self.failures, self.status = {"a1": 100}, 400
        self.first()
        self.db.sql("DELETE FROM hookonce_queue")
        self.assertWaitsFor("b1", "c1")

    def test_a_plain_route_is_remembered(self):
        self.first()
        self.assertOverlaps()

    def test_a_new_url_starts_singly(self):
        self.first()
        self.write_conf(hook.ENDPOINT, "forward = " + self.route.url + "/other", "timeout = 3m")
        self.assertWaitsFor("b1", "c1")

    def test_a_route_that_confirms(self):
        self.confirming = "a1", *BURST
        self.assertEqual(self.most_in_a_burst(self.confirming), 1)
        self.assertEqual(self.sent(), list(self.confirming))
        self.assertWaitsFor("f1", "g1")

    def test_a_plain_route_begins_to_confirm(self):
        """The dispatcher has just stored that the route is plain."""
        self.forward("once = off")
        self.confirming = ("a2",)
        self.receive("a1", "a2")
        self.drain()
        self.assertEqual(self.most_in_a_burst(), 1)

    def test_the_first_mark_of_all_is_a_confirmation(self):
        def mark(request):
            session = postgres.Connection(self.db.url)
            for sql in "BEGIN", "SELECT hookonce_once('billing', 'evt_a1')", "COMMIT":
                session.run(sql)
            return 200
        self.route.answer = mark
        self.first()
        self.assertEqual(self.db.sql("SELECT confirmed, succeeded_plainly FROM hookonce_sinks"), [("t", "f")])

    def test_once_on_needs_no_confirmation_first(self):
        self.first()
        self.forward("once = on")
        self.confirming = BURST
        self.assertWaitsFor("b1", "c1")

    def test_a_brief_failure_keeps_the_order(self):
        self.confirming, self.failures = ("a1", "a2", "a3"), {"a2": 1}
        self.receive(*self.confirming)
        self.finish(self.start("--drain"))
        self.assertEqual(self.sent(), ["a1", "a2", "a2", "a3"])

    def test_unrelated_lets_its_events_overlap(self, line="concurrency = unrelated"):
        self.forward("once = on", line)
        self.confirming = "a1", *BURST
        self.first()
        self.assertOverlaps()

    def test_so_does_a_written_related(self):
        self.test_unrelated_lets_its_events_overlap("related = body:data.object.customer")

    def test_a_copy_of_the_presets_related_does_not(self):
        self.forward(*(line for line in self.hookonce("config").stdout.splitlines() if line.startswith("related = ")), "once = on")
        self.assertWaitsFor("a1", "b1")

    def test_related_off_stays_strict(self):
        self.forward("related = off")
        self.first()
        self.assertWaitsFor("b1", "c1")

    def test_unrelated_needs_a_url(self):
        self.write_conf(hook.ENDPOINT, "forward = job", "[forward job]", "command = /bin/true", "concurrency = unrelated")
        self.assertIn("concurrency = unrelated needs a forward to a URL", self.hookonce("config", code=None).stderr)


class Tenants(TurnsCase):
    def overlapping(self, *lines, stored):
        """Returns the attempts that run together, if two customers each of two tenants have events. stored: what is known of the route."""
        self.forward_tenants(*lines)
        self.db.sql("INSERT INTO hookonce_sinks (name, %s) VALUES ('billing', true)" % stored)
        self.held = self.confirming = {"a1", "b1", "c1", "d1"}
        self.arrive("a1", "b1", tenant="acme")
        self.arrive("c1", "d1", tenant="zeta")
        self.receive()
        dispatcher = self.start("--drain")
        hook.wait_for(lambda: len(self.sent()) == 2)
        self.db.sql("UPDATE hookonce_queue SET shared_since = shared_since - interval '1 min'")
        self.drain("--max-time", "1s")
        running = self.leased()
        self.finish(dispatcher)
        return running

    def test_a_route_that_confirms_gets_one_event_of_each(self):
        self.assertEqual(self.overlapping(stored="confirmed"), ["a1", "c1"])

    def test_once_on_needs_no_confirmation_first(self):
        self.assertEqual(self.overlapping("once = on", stored="succeeded_plainly"), ["a1", "c1"])

    def test_unrelated_lets_one_tenants_events_overlap(self):
        self.forward_tenants("once = on", "concurrency = unrelated")
        self.held = self.confirming = {"a1", "b1"}
        self.arrive("a1", "b1", tenant="acme")
        dispatcher = self.start("--drain")
        hook.wait_for(lambda: self.leased() == ["a1", "b1"])
        self.finish(dispatcher)

    def test_config_shows_the_default(self):
        self.forward_tenants()
        self.assertIn("concurrency = auto\n", self.hookonce("config").stdout)


class DefaultOrder(OrderCase):
    def test_each_object_has_its_own_key(self):
        self.endpoint("alertmanager")
        for number, group in enumerate("aba", 1):
            self.arrive(number, group)
        keys = [key for key, in self.db.sql("SELECT related FROM hookonce_queue ORDER BY message_id")]
        self.assertEqual((keys[0], len(set(keys)), None in keys), (keys[2], 2, False))
        self.dispatch()
        self.cli("forward", "replay", "--since", "1d", "--forward", self.db.one("SELECT sink FROM outbox LIMIT 1"), "--yes")
        self.assertEqual([key for key, in self.db.sql("SELECT array_remove(related, 0::bigint) FROM hookonce_queue ORDER BY message_id")], keys)
