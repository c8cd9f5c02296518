"""Batches, lists and single deliveries of the same events, from several processes at once, never deadlock."""
import concurrent.futures
import hmac
import json
import random
import tempfile

import hook

CRM = "[endpoint crm]\npath = /crm\nprovider = hmac\nsender = crm\nsecret = k\nheader = X-Sign\nid = body:id\ntype = body:type\n"
STRIPE = "[endpoint billing]\npath = /billing\nprovider = stripe\nsecret = %s\n" % hook.SECRET
# The server finds a deadlock long before a batch gives up, and the pauses let the transactions interleave.
# They are in constraints, because events that fire a trigger share no statement.
SETUP = """
ALTER DATABASE %s SET deadlock_timeout = '5ms';
CREATE TABLE totals (object text PRIMARY KEY, calls int);
CREATE FUNCTION add(event jsonb) RETURNS void LANGUAGE sql AS $$
    INSERT INTO totals VALUES (event #>> '{data,object,id}', 1) ON CONFLICT (object) DO UPDATE SET calls = totals.calls + 1 $$;
INSERT INTO webhook_handlers (provider, event_type, handler, shared_transaction) VALUES ('crm', 'added', 'add(jsonb)', true);
CREATE FUNCTION pause() RETURNS boolean LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.001); RETURN true; END';
ALTER TABLE webhook_inbox ADD CHECK (pause());
ALTER TABLE invoices ADD CHECK (pause())
"""
ROUNDS, EVENTS, OBJECTS = 12, 16, 5


def to_crm(content):
    body = json.dumps(content).encode()
    return hook.variables(body, path="/crm", headers={"X-Sign": hmac.new(b"k", body, "sha256").hexdigest()}), body


def added(round, n):
    return {"id": "%d_%02d" % (round, n), "type": "added", "data": {"object": {"id": "thing_%d" % (-n % OBJECTS)}}}


def payment(round, n, path="/billing"):
    body = hook.paid("evt_%d_%02d" % (round, n), "in_%d_%d" % (round, -n % OBJECTS))
    return hook.signed(body, path=path), body


class Overlap(hook.Case):
    def start(self, endpoints):
        conf = self.enterContext(tempfile.NamedTemporaryFile("w"))
        conf.write("database = %s\n%s" % (self.db.url, endpoints))
        conf.flush()
        r = hook.Responder(hook.environment(HOOKONCE_CONF=conf.name))
        self.addCleanup(r.stop)
        return r

    def overlap(self, senders):
        """Each sender is a responder, and a function that makes its requests for some events of a round."""
        self.db.sql(SETUP % self.db.name)
        rng, offset, sent = random.Random(1), hook.log_size(), 0
        with concurrent.futures.ThreadPoolExecutor(len(senders)) as pool:
            for round in range(ROUNDS):
                chosen = [rng.sample(range(EVENTS), rng.randint(8, EVENTS)) for _ in senders]
                sent += len(set().union(*chosen))
                for waiting in [pool.submit(r.answers, make(round, some)) for (r, make), some in zip(senders, chosen)]:
                    self.assertEqual({answer.status for answer in waiting.result()}, {200})
        self.assertEqual([line for line in hook.error_lines(offset) if "deadlock" in line], [])
        self.assertEqual(self.db.count("webhook_inbox"), sent)
        return sent

    @hook.long
    def test_payments_of_the_same_invoices(self):
        self.overlap([(self.start(STRIPE), lambda round, some: [payment(round, n) for n in some]) for _ in range(4)])
        self.assertEqual(self.db.count("ledger_entries"), ROUNDS * OBJECTS)

    @hook.long
    def test_payments_to_two_endpoints(self):
        endpoints = STRIPE + STRIPE.replace("billing", "other")
        self.overlap([(self.start(endpoints), lambda round, some: [payment(round, n, ("/billing", "/other")[n % 2]) for n in some]) for _ in range(4)])
        self.assertEqual(self.db.count("ledger_entries"), ROUNDS * OBJECTS)

    @hook.long
    def test_lists_and_shared_functions(self):
        """One endpoint takes lists in two processes, and single events in three."""
        lists = [(self.start(CRM + "each = body\n"), lambda round, some: [to_crm([added(round, n) for n in some])]) for _ in range(2)]
        batches = [(self.start(CRM), lambda round, some: [to_crm(added(round, n)) for n in some]) for _ in range(3)]
        sent = self.overlap(lists + batches)
        self.assertEqual(int(self.db.one("SELECT sum(calls) FROM totals")) + self.db.count("webhook_inbox", "processed_at IS NULL"), sent)
