"""Guarantees 7 and 9: a delivery has one waiting time, which gives it its place and its age, and tenants are served in turn."""
import json
import os

import hook
import simulated_time
from dispatch_case import SECRET, put
from forward_case import STRIPE, Forward, event
from simulated_time import HOUR

BUFFERS = "SELECT sum(heap_blks_hit + heap_blks_read + coalesce(idx_blks_hit + idx_blks_read, 0)) FROM pg_statio_user_tables"


class Waiting(Forward):
    def longest_wait(self):
        return float(self.db.one("SELECT max(extract(epoch FROM now() - waits_since)) FROM hookonce_unsent"))

    def overdue(self):
        findings = json.loads(self.hookonce("causes", "--json", code=None).stdout)
        return [json.dumps(finding) for finding in findings if finding["code"] == "messages_overdue"]

    def test_heir_takes_the_place_of_its_predecessor(self):
        self.forward("concurrency = 1", "order = body:thing", "latest = on")
        for created, name in enumerate(("a1", "busy1", "c1", "busy2", "d1", "busy3"), 1700000000):
            self.deliver(event(name, thing=name[0], created=created))
            self.db.place()
        self.assertEqual(self.sent(), ["a1", "busy3", "c1", "d1"])

    def test_heir_of_a_failed_forward_does_not_go_first_again(self):
        """The failing object changes during each attempt. Its age must still count from its first event."""
        self.forward("concurrency = 1", "order = body:thing", "latest = on")
        self.deliver(event("busy1", thing="b", created=1700000001))
        self.deliver(event("other", thing="o", created=1700000001))
        simulated_time.age(self.db, HOUR)

        def fail_and_change(request):
            name = request.headers["Hookonce-Event-Id"]
            if name in ("busy1", "busy2"):
                number = int(name[-1]) + 1
                self.deliver(event("busy%d" % number, thing="b", created=1700000000 + number))
            return 200 if name == "other" else 500

        self.app.answer = fail_and_change
        self.assertEqual(self.sent()[:4], ["busy1", "other", "busy2", "busy3"])
        self.assertGreaterEqual(self.longest_wait(), HOUR)

    def test_heir_of_a_failed_forward_waits_behind_an_earlier_event(self):
        self.forward("concurrency = 1", "order = body:thing", "latest = on")
        self.app.answer = lambda request: 500 if request.headers["Hookonce-Event-Id"] == "busy1" else 200
        self.deliver(event("busy1", thing="b", created=1700000001))
        self.cli("dispatch", "--drain")
        simulated_time.age(self.db, HOUR)
        self.deliver(event("other", thing="o", created=1700000002))
        self.db.place()
        self.deliver(event("busy2", thing="b", created=1700000003))

        self.assertEqual(self.sent(), ["other", "busy2"])

    def test_delivery_that_is_returned_keeps_its_place(self):
        """Two processes compete for the rate's permits, and the loser returns what it has claimed."""
        self.forward("concurrency = 1", "rate = 20/s")
        names = [str(n) for n in range(8)]
        for name in names:
            self.deliver(event(name))
        self.assertEqual(self.sent("--jobs", "3"), names)

    def test_replayed_forward_starts_waiting(self):
        self.forward()
        self.deliver(event("1"))
        self.sent()
        simulated_time.age(self.db, 3 * HOUR)
        self.cli("forward", "replay", "--forward", "app", "--since", "1d", "--yes")
        self.assertLess(self.longest_wait(), HOUR)
        self.assertEqual(self.overdue(), [])
        simulated_time.age(self.db, HOUR)
        self.assertEqual(len(self.overdue()), 1)

    def test_replayed_message_starts_waiting(self):
        self.write_conf(STRIPE + self.sink("crm", SECRET))
        put(self.db, "in_1", "A")
        self.dispatch()
        simulated_time.age(self.db, 3 * HOUR)
        self.cli("outbox", "replay", "webhook:evt_in_1:A", "--yes")
        self.assertLess(self.longest_wait(), HOUR)
        simulated_time.age(self.db, HOUR)
        self.cli("outbox", "pause", "crm")
        self.dispatch()
        self.assertEqual(self.db.count("hookonce_queue"), 1)
        self.assertTrue(HOUR <= self.longest_wait() < 2 * HOUR, "routing keeps the time")

    def test_idle_route_is_not_blamed(self):
        self.forward()
        self.deliver(event("1"))
        simulated_time.age(self.db, HOUR)
        self.forward("concurrency = 1")
        self.assertIn("no dispatcher is running", *self.overdue())
        self.db.sql("INSERT INTO hookonce_pauses (endpoint, paused_by) VALUES ('billing', 'anna')")
        self.dispatch()  # a scheduled run that leaves the event
        self.db.sql("DELETE FROM hookonce_pauses")
        self.assertNotIn("concurrency", *self.overdue())


class Tenants(Forward):
    def shops(self, tenants, *keys):
        os.mkdir(self.dir + "/tenants")
        for tenant in tenants:
            with open(os.open("%s/tenants/%s" % (self.dir, tenant), os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
                f.write(hook.SECRET)
        self.write_conf("[endpoint shops]\npath = /{tenant}\nprovider = stripe\nsecret = file:%s/tenants/{tenant}\nforward = app\n%s"
                        % (self.dir, self.sink("app", *keys)))

    @hook.long
    def test_config_notes_that_one_tenant_can_delay_the_others(self):
        self.shops("ab", "concurrency = 1")
        run = self.hookonce("config", code=None)
        self.assertIn("one tenant's slow route can delay the others. Without concurrency = 1", run.stdout + run.stderr)

    @hook.long
    def test_advice_of_that_note_keeps_tenants_apart(self):
        self.shops("ab", "concurrency = 16", "order = all")
        run = self.hookonce("config", code=None)
        self.assertNotIn("delay the others", run.stdout + run.stderr)
        for name in "a1", "a2", "b1", "b2":
            self.deliver(event(name), path="/" + name[0])
        self.app.answer = lambda request: 500 if request.headers["Hookonce-Event-Id"] == "a1" else 200
        self.assertEqual(set(self.sent()), {"a1", "b1", "b2"})

    def test_served_in_turn_from_the_one_that_has_waited_longest(self):
        self.shops("abcd", "concurrency = 1")
        for name in "d1", "b1", "b2", "b3", "a1", "a2", "c1", "c2":
            self.deliver(event(name), path="/" + name[0])
        self.db.sql("INSERT INTO hookonce_pauses (endpoint, paused_by) VALUES ('shops/d', 'anna')")
        self.assertEqual(self.sent(), ["b1", "c1", "a1", "b2", "c2", "a2", "b3"])

    @hook.slow
    def test_cost_does_not_grow_with_their_number(self):
        count, costs = 300, []
        self.shops(["t%d" % n for n in range(count)], "concurrency = 1")
        self.deliver(event("first"), path="/t0")
        self.sent()
        for tenants in 1, count:
            self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at, outcome)"
                        " SELECT provider, 'shops/t' || n %% %d, concat(%d, '_', n), event_type, payload, now(), outcome"
                        "   FROM webhook_inbox, generate_series(1, %d) AS n WHERE event_id = 'first'" % (tenants, tenants, count))
            self.cli("forward", "app", "--since", "1h", "--yes")
            self.db.sql("VACUUM ANALYZE")
            self.db.flush_statistics()
            before = int(self.db.one(BUFFERS))
            self.assertEqual(len(self.sent()), count)
            self.db.flush_statistics()
            costs.append(int(self.db.one(BUFFERS)) - before)
        self.assertLessEqual(costs[1], 2 * costs[0], costs)
