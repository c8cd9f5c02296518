"""Requests that need a look-up, lists of one event and ordered forwards share a batch, and get the results of single requests."""
import concurrent.futures
import itertools
import json
import random
import time

import copies
import hook
from scheme_case import mac

HMAC = ("header = X-Sign", "type = body:type")
STATES = (*HMAC, "id = content", "recurring = state", "object = body:door", "duplicate_window = 1d")


def signed(event):
    return copies.request(event, "X-Sign", bytes.hex)


def state(name, door):
    return signed({"type": "state", "door": door, "is": name})


class Batched:
    """The tests of every kind, for a subclass of copies.Case."""
    provider, keys = "hmac", ()

    def setUp(self):
        super().setUp()
        self.serial = itertools.count(1)
        self.endpoint(*self.keys)
        self.r = self.responder()

    def new(self, n):
        """Returns the request of a new event."""
        raise NotImplementedError

    def in_a_batch(self, make):
        """Sends make(n) between two new events, until those have shared a transaction. A stall makes a responder batch less.
        Returns n and the outcomes."""
        def attempt():
            n = next(self.serial)
            middle = make(n)
            before = self.db.one("SELECT clock_timestamp()")
            self.answers = self.r.answers([self.new(next(self.serial)), *middle, self.new(next(self.serial))])
            words = [answer.word for answer in self.answers]
            self.assertEqual((words[0], words[-1]), ("accepted", "accepted"))
            largest = self.db.sql("SELECT count(*) FROM outbox WHERE created_at > '%s' GROUP BY xmin::text ORDER BY 1 DESC" % before)[0][0]
            return int(largest) >= 3 and (n, words[1:-1])
        return hook.wait_for(attempt, what="a batch")

    def test_new_events_share_a_transaction(self):
        self.assertEqual(self.in_a_batch(lambda n: [self.new(n)])[1], ["accepted"])

    @hook.slow
    def test_overlapping_batches(self):
        """Several processes get the same events in different orders."""
        pool = [self.r, self.responder(), self.responder()]
        for seed in range(20):
            requests = [self.new(next(self.serial)) for _ in range(12)]
            orders = [random.Random(3 * seed + i).sample(requests, len(requests)) for i in range(len(pool))]
            with concurrent.futures.ThreadPoolExecutor(len(pool)) as threads:
                answers = sum(threads.map(lambda responder, order: responder.answers(order), pool, orders), [])
            self.assertEqual({answer.status for answer in answers}, {200})
        self.drain_queue()
        self.assertEqual(self.db.counts("webhook_inbox", "outbox", "webhook_variants"), [240, 240, 0])
        self.assertEqual([line for line in hook.error_lines() if "deadlock" in line], [])


class Copies(Batched, copies.Case):
    provider = "shopify"

    def new(self, n):
        return copies.shopify("first-%d" % n, "event-%d" % n, n=n)

    def test_copies_and_their_retries(self):
        def make(n):
            copy = copies.shopify("second-%d" % n, "event-%d" % n, n=n)
            return [self.new(n), copy, copy, self.new(n)]
        n, words = self.in_a_batch(make)
        self.assertEqual(words, ["accepted"] + ["duplicate"] * 3)
        self.assertEqual(self.db.sql("SELECT event_id, deliveries FROM webhook_inbox WHERE payload ->> 'n' = '%d'" % n), [("first-%d" % n, "4")])


class States(Batched, copies.Case):
    keys = STATES

    def new(self, n):
        return state("A", n)

    def history(self, door):
        return "".join(row[0] for row in self.db.sql("SELECT payload ->> 'is' FROM webhook_inbox WHERE payload ->> 'door' = '%d'"
                                                     " ORDER BY request -> 'object_us'" % door))

    def test_a_state_returns_within_a_batch(self):
        def make(n):
            self.expect("accepted", state("A", n))
            return [state("B", n), state("A", n)]
        n, words = self.in_a_batch(make)
        self.assertEqual((words, self.history(n)), (["accepted"] * 2, "ABA"))

    def test_a_state_returns_and_another_is_retried(self):
        def make(n):
            self.expect("accepted", state("A", n), state("B", n), state("A", -n))
            return [state("A", n), state("A", -n)]
        n, words = self.in_a_batch(make)
        self.assertEqual((words, self.history(n), self.history(-n)), (["accepted", "duplicate"], "ABA", "A"))
        self.assertEqual(self.db.count("outbox", "idempotency_key !~ '~[0-9]{16}$'"), 0)

    @hook.slow
    def test_the_cost_stays_flat_while_the_inbox_grows(self):
        """The session has made its plans for an inbox that was analyzed while it was empty."""
        self.db.sql("ANALYZE")
        for door in range(12):
            self.assertAnswer(self.r.request(*state("A", door)), 200, "accepted")
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at, request)"
                    " SELECT 'hmac', 'in', md5(n::text), 'state', '{}', now(), jsonb_build_object('object', md5(n::text), 'object_us', n)"
                    " FROM generate_series(1, 5000) AS n")
        for name, door in itertools.product("BAA", range(12)):
            self.assertEqual(self.r.request(*state(name, door)).status, 200)
        self.r.stop()
        self.db.flush_statistics()
        self.assertEqual(self.history(0), "ABA")
        self.assertLess(int(self.db.one("SELECT sum(idx_tup_read) FROM pg_stat_user_indexes WHERE relname = 'webhook_inbox'")), 3 * 5000)


class SingleUseSignatures(Batched, copies.Case):
    provider = "mailgun"

    def new(self, n, token=None):
        signature = {"timestamp": str(int(time.time())), "token": "t%d" % n} if token is None else token
        signature["signature"] = mac("k", (signature["timestamp"] + signature["token"]).encode()).hex()
        body = json.dumps({"signature": signature, "event-data": {"id": "e%d" % n, "event": "opened"}}).encode()
        return hook.variables(body, path="/in"), body

    def test_a_signature_brings_one_event(self):
        self.in_a_batch(lambda n: [self.new(n)])
        token = {"timestamp": str(int(time.time())), "token": "captured"}
        self.expect("accepted", self.new(-1, token))
        answers = self.r.answers([self.new(-2), self.new(-3, token), self.new(-4)])
        self.assertEqual([answer.word for answer in answers], ["accepted", "signature_reused", "accepted"])
        self.assertEqual(self.db.count("webhook_inbox", "event_id = 'e-3'"), 0)


class ListsOfOne(Batched, copies.Case):
    keys = (*HMAC, "each = body:events", "id = body:id")

    def new(self, n):
        return signed({"events": [{"id": n, "type": "a"}]})

    def test_the_same_rows_and_forwards_as_alone(self):
        self.expect("accepted", self.new(0))
        n, words = self.in_a_batch(lambda n: [self.new(n), self.new(0)])
        self.assertEqual(words, ["accepted", "duplicate"])
        self.assertEqual(self.db.one("SELECT count(DISTINCT (event_type, payload - 'id', outcome, request #- '{original,headers}'))"
                                     " FROM webhook_inbox"), "1")
        self.assertLessEqual({self.new(0)[1], self.new(n)[1]}, {request.body for request in self.dispatch()})
        self.assertIn("outcome=duplicate elements=1 duplicates=1", self.answers[2].log)

    def test_a_bound_function_runs_once(self):
        self.in_a_batch(lambda n: [self.new(n)])
        self.db.sql("CREATE TABLE seen (id text); CREATE FUNCTION f(jsonb) RETURNS void LANGUAGE sql AS $$INSERT INTO seen VALUES ($1 ->> 'id')$$;"
                    "INSERT INTO webhook_handlers VALUES ('hmac', '*', 'f(jsonb)')")
        for _ in range(2):
            self.assertEqual({answer.status for answer in self.r.answers([self.new(-n) for n in range(1, 5)])}, {200})
        self.drain_queue()
        self.assertCountEqual(self.db.sql("TABLE seen"), [("-%d" % n,) for n in range(1, 5)])


class LeftOut(copies.Case):
    """No ordered event overtakes one that its batch leaves out."""
    provider = "hmac"

    def start(self, *keys):
        self.write_conf("[endpoint in]\npath = /in\nsecret = k\nforward = app\nprovider = hmac", *keys, self.sink("app", "order = body:house"))
        self.r, self.serial = self.responder(), itertools.count()

    def send(self, *events, after=()):
        """Sends the events together, right after those of "after", and checks the order in which the route gets them."""
        events = [{"house": 1, "id": next(self.serial), **event} for event in (*after, *events)]
        answers = [self.r.request(*signed(event)) for event in events[:len(after)]]
        began = time.monotonic()
        answers += self.r.answers([signed(event) for event in events[len(after):]])
        had_assistants = time.monotonic() - began >= 0.25  # they store a slow batch in parallel
        self.assertEqual({answer.word for answer in answers}, {"accepted"})
        compare = self.assertCountEqual if had_assistants else self.assertEqual
        compare([json.loads(request.body) for request in self.dispatch()], events)

    def test_a_second_state_of_an_object(self):
        self.start(*STATES)
        for _ in range(4):
            self.send(*({"type": "state", "door": door} for door in (1, 1, 2)))

    def test_an_event_with_a_function(self):
        self.start(*HMAC, "id = body:id")
        self.db.sql("CREATE FUNCTION f(jsonb) RETURNS void LANGUAGE sql AS 'SELECT'; INSERT INTO webhook_handlers VALUES ('hmac', 'bound', 'f(jsonb)')")
        for _ in range(3):
            self.send({"type": "bound"}, {"type": "other"}, {"type": "other"}, after=[{"type": "other"}] + [{"type": "bound"}] * 10)

    def test_events_that_fire_a_trigger(self):
        self.start(*HMAC, "id = body:id")
        self.db.sql("CREATE FUNCTION t() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';"
                    "CREATE TRIGGER audit AFTER INSERT ON webhook_inbox FOR EACH ROW EXECUTE FUNCTION t()")
        self.send(*[{"type": "batched"}] * 4)
        for name in "xyz":
            self.send({"type": name}, {"type": name}, {"type": "batched"}, after=[{"type": name}])


class Ordered(Batched, copies.Case):
    provider = "pagerduty"

    def new(self, n, incident=None):
        body = json.dumps({"event": {"id": "e%d" % n, "event_type": "incident.triggered", "data": {"id": "i%d" % (incident or n % 5)}}}).encode()
        return hook.variables(body, path="/in", headers={"X-PagerDuty-Signature": "v1=" + mac("k", body).hex()}), body

    def test_the_order_is_that_of_arrival(self):
        """The ids sort the other way, and a duplicate needs a second statement."""
        def make(n):
            first, second, third = (self.new(1000 * n + i, 100 + n) for i in (3, 2, 1))
            return [first, second, first, third]
        n, words = self.in_a_batch(make)
        self.assertEqual(words, ["accepted", "accepted", "duplicate", "accepted"])
        events = [json.loads(request.body)["event"] for request in self.dispatch()]
        self.assertEqual([e["id"] for e in events if e["data"]["id"] == "i%d" % (100 + n)], ["e%d" % (1000 * n + i) for i in (3, 2, 1)])
