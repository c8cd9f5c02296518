"""Guarantee 11: on random queues, a claim at a shared turn takes exactly what the rules 1 to 4 of turns.h allow."""
import collections
import os
import random

import hook
from queue_statements import statement

SINK, WINDOW, BRIEF = "app", 12, 5
ROUNDS = int(os.environ.get("CHOICE_ROUNDS", 300))

# Times are seconds from now, and so are negative. keys is None or a set. since: when its attempt began.
Delivery = collections.namedtuple("Delivery", "id state tenant keys arrived since")


def are_related(a, b):
    return a.keys is None or b.keys is None or bool(a.keys & b.keys)


def allowed(queue):
    """The reference model. It returns one tenant's deliveries that may start, in the order of the line."""
    running = [d for d in queue if d.state == "sending"]
    just_failed = [d for d in queue if d.state == "retrying" and d.since > -BRIEF and d.keys]
    line = sorted((d for d in queue if d.state == "pending"), key=lambda d: (d.arrived, d.id))[:WINDOW]
    free = [d for place, d in enumerate(line)
            if not any(are_related(d, other) for other in running + line[:place])
            and not any(d.keys and d.keys & other.keys for other in just_failed)]
    periods = [(d.arrived, d.arrived - d.since) for d in running if d.since > -BRIEF]
    leaders = [d for d in free if all(began > d.arrived for began, _ in periods)]
    periods += [(d.arrived, d.arrived) for d in leaders[:1]]
    return [d for d in free if any(began <= d.arrived <= ended + 1 for began, ended in periods)]


def random_queue(chance, tenants):
    """Arrivals are multiples of 0.75 s apart, so that none is exactly at the end of a period."""
    ids, span = chance.choice((3, 8, 40)), chance.choice((2, 6, 30))
    states = ["pending"] * chance.randint(0, 5 if len(tenants) > 1 else 16) + ["sending"] * chance.randint(0, 3) + ["retrying"] * chance.randint(0, 2)
    return [Delivery(n, state, chance.choice(tenants), None if chance.random() < 0.04 else set(chance.sample(range(ids), chance.randint(1, 2))),
                     -60 - 0.75 * chance.randrange(span), -chance.choice((0, 1.5, 3, 9)))
            for n, state in enumerate(states, 1)]


def row_of(d):
    due = d.arrived if d.state == "pending" else 3600
    return "(%d, '%s', '%s', %s::bigint[], %f, %f, %f)" % (d.id, d.state, d.tenant, "ARRAY%s" % sorted(d.keys) if d.keys else "NULL", d.arrived, due, d.since)


class Choice(hook.Case):
    def claim(self, queue, most):
        """Fills the queue and claims in one statement string, so that both see the same time. Returns the ids that were leased."""
        tiers = [{"states": ["pending"], "most": WINDOW, "served": ""}]
        options = {"most": most, "window": WINDOW, "max_attempts": 100, "lease_ms": 7200000, "tiers": tiers}
        self.db.sql("""
            DELETE FROM hookonce_queue;
            INSERT INTO hookonce_queue (message_id, sink, state, tenant, related, waiting_since, available_at, holds_until, shared_since)
            SELECT id, '%s', state, tenant, keys, now() + arrived * second, now() + due * second, began + %d * second, began
              FROM (VALUES %s) AS given (id, state, tenant, keys, arrived, due, since), (SELECT interval '1 s') AS unit (second),
                   LATERAL (SELECT CASE WHEN state <> 'pending' THEN now() + since * second END) AS attempt (began);
            %s""" % (SINK, BRIEF, ", ".join(map(row_of, queue)), statement("sink_queue_claim", sinks={SINK: options}, forwards={})))
        return [int(id) for id, in self.db.sql("SELECT message_id FROM hookonce_queue WHERE attempts = 1 ORDER BY message_id")]

    def test_random_queues(self):
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload) SELECT 'a', n, 'e', '{}' FROM generate_series(1, 30) AS n")
        sizes = collections.Counter()
        for seed in range(ROUNDS):
            chance = random.Random(seed)
            tenants = chance.choice(([""], [""], ["acme", "zeta"]))
            queue, most = random_queue(chance, tenants), chance.choice((1, 3, 16))
            if queue:
                expected = [d.id for tenant in tenants for d in allowed([d for d in queue if d.tenant == tenant])][:most]
                self.assertEqual(self.claim(queue, most), sorted(expected), "seed %d: %s" % (seed, queue))
                sizes[min(len(expected), 2)] += 1
        self.assertGreater(min(sizes[size] for size in range(3)), ROUNDS // 10, "the queues must allow none, one and several")
