"""An upgrade from 1.3.0: how long migration 045 holds its locks as backlog and history grow. Deliveries wait for that long.
    python3 tests/bench/upgrade.py [--backlog N] [--history N]
"""
import argparse
import pathlib
import time

import deployment  # also puts tests/lib on the path
import hook
import releases
from bench import cpu

# Forwards to a sink that is not configured, so that they stay. Each pair is an aggregate; every fourth is unordered.
EVENTS = """
SET LOCAL session_replication_role = replica;
CREATE TEMP VIEW events AS
SELECT n, 'evt_' || lpad(n::text, 8, '0') AS event, 'shops/t' || n / 2 % 50 AS endpoint, (n / 2)::text AS aggregate, n / 2 % 4 > 0 AS ordered,
       now() - interval '1 day' + n * interval '10 ms' AS at FROM generate_series({first}, {last}) AS n;
INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, outcome, received_at, processed_at)
SELECT 'stripe', endpoint, event, 'order.paid', '{{"a": 1}}', 'ignored', at, at FROM events;
INSERT INTO outbox (id, sink, aggregate_type, aggregate_id, event_type, payload, idempotency_key, source_provider, source_endpoint,
                    source_event_id, ordered, created_at, routing, published_at, delivered_to) OVERRIDING SYSTEM VALUE
SELECT n, 'shops', 'forward:shops', aggregate, 'order.paid', jsonb_build_object('event_id', event), 'webhook:' || event, 'stripe', endpoint,
       event, ordered, at, {progress} FROM events;
INSERT INTO hookonce_arrivals (message_id, order_key, arrived_at) SELECT n, hookonce_order_key('shops', aggregate), at FROM events WHERE ordered;
SELECT setval(pg_get_serial_sequence('outbox', 'id'), max(id)) FROM outbox;
"""
# The second forward of an ordered aggregate is blocked. The others are in turn pending, delayed, leased, retrying,
# dead-lettered, parked, withheld and overruling.
QUEUE = """
INSERT INTO hookonce_queue (message_id, sink, order_key, arrived_at, blocked, available_at, attempts, lease_token, last_error, delayed_until, overrules)
SELECT n, 'shops', hookonce_order_key('shops', aggregate), CASE WHEN ordered THEN at END, blocked,
       (ARRAY[at, later, later, later, 'infinity', '1969-01-01', '9999-01-01', at])[state], (state IN (3, 4, 5))::integer,
       CASE state WHEN 3 THEN n END, CASE WHEN state IN (4, 5) THEN 'HTTP 500' END, CASE state WHEN 2 THEN later END, CASE state WHEN 8 THEN n END
  FROM events, LATERAL (SELECT ordered AND n % 2 = 1, now() + interval '1 day') AS a (blocked, later),
       LATERAL (SELECT CASE WHEN blocked THEN 1 ELSE n / 8 % 8 + 1 END) AS b (state);
"""


def add_events(db, first, last, finished):
    text = EVENTS.format(first=first, last=last, progress="NULL, at, '{shops}'" if finished else "1, NULL, NULL")
    db.sql("BEGIN;" + text + ("" if finished else QUEUE) + "DROP VIEW events; COMMIT")
    db.sql("ANALYZE")


def rehearse(db):
    """Runs the migration and rolls it back. On a busy machine, its CPU time says more than its duration."""
    backend, text = [int(db.one("SELECT pg_backend_pid()"))], pathlib.Path(hook.ROOT, "db/migrations/045_delivery_states.sql").read_text()
    db.sql("BEGIN")
    began, used = time.monotonic(), cpu(backend)
    db.sql(text)
    seconds, used = time.monotonic() - began, cpu(backend) - used
    db.sql("ROLLBACK")
    db.sql("VACUUM hookonce_queue")
    print("%7d unsent, %7d finished: locks held for %.2f s, CPU %.2f s"
          % (db.count("hookonce_queue"), db.count("outbox", "published_at IS NOT NULL"), seconds, used), flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--backlog", type=deployment.at_least(100), default=100000, help="unsent forwards, over all states")
    parser.add_argument("--history", type=deployment.at_least(1), default=1000000, help="finished forwards")
    args = parser.parse_args()
    with deployment.cleanup_stack() as stack:
        server = deployment.Server(stack, "autovacuum = off", "max_wal_size = 4GB")
        db = hook.Database(migrate=False, server=server.url)
        db.sql(releases.migrations(44))
        tenth, last = args.history + args.backlog // 10, args.history + args.backlog
        for events in (args.history + 1, tenth, False), (tenth + 1, last, False), (1, args.history, True):
            add_events(db, *events)
            rehearse(db)


if __name__ == "__main__":
    main()
