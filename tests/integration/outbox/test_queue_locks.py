"""The lock rules of hookonce_queue (db/schema.sql): the dispatcher's statements, interleaved step by step."""
from concurrent.futures import ThreadPoolExecutor

import hook
import postgres
from dispatch_case import put
from queue_statements import claim_values, statement


def route(*ids, sinks=("crm",)):
    return statement("routing_enqueue", kinds=[{"ids": ids, "sinks": sinks}], hash=1, forwards={"crm": ""}, withheld="x")


def record(leases):
    return statement("sink_queue_record_delivered", results=[{"token": token, "id": row, "outcome": "delivered"} for row, token in leases.items()])


def sweep(max_attempts=100):
    return statement("sink_queue_sweep", max_attempts=max_attempts) + ";" + statement("sink_queue_unblock", start=0, most=32)


class QueueLocks(hook.Case):
    """One aggregate has the messages 1 to 3, another 4 to 6."""

    def setUp(self):
        self.threads = ThreadPoolExecutor()
        self.addCleanup(self.threads.shutdown)
        super().setUp()
        self.db.sql("SET lock_timeout = '10s'")
        put(self.db, "a", *"ABC")
        put(self.db, "b", *"ABC")

    def begin(self, sql=""):
        connection = postgres.Connection(self.db.url)
        connection.run("BEGIN; SET LOCAL lock_timeout = '60s';" + sql)
        return connection

    def start_waiting(self, connection, sql):
        pid = connection.run("SELECT pg_backend_pid()")[0][0]
        result = self.threads.submit(connection.run, sql)
        hook.wait_for(lambda: self.db.count("pg_locks", "NOT granted AND pid = " + pid))
        return result

    def claim(self, most=9):
        """Returns {message: lease token}."""
        return {int(row[6]): row[1] for row in self.db.sql(statement("sink_queue_claim", **claim_values("crm", most))) if row[6]}

    def deliver_all(self):
        """Returns the messages of each round. Without a sweep, a lost wake-up shows."""
        rounds = []
        while leases := self.claim():
            self.db.sql(record(leases))
            rounds.append(sorted(leases))
        return rounds

    def test_route_while_heads_are_recorded(self):
        """Both heads are claimed after the router's snapshot, and one is being deleted."""
        self.db.sql(route(1, 4))
        other_router, router = self.begin(route(1)), self.begin()
        routed = self.start_waiting(router, route(2, 5))
        leases = self.claim()
        last = int(self.db.one("SELECT message_id FROM hookonce_queue ORDER BY order_key DESC"))
        recorder = self.begin(record({last: leases.pop(last)}))
        other_router.run("COMMIT")
        hook.wait_for(lambda: routed.done() or self.db.count("pg_locks", "NOT granted AND locktype = 'transactionid'"))
        self.assertEqual(recorder.run(record(leases))[0][0], "{}")
        self.assertEqual(routed.result()[0][0], "2")
        recorder.run("COMMIT")
        router.run("COMMIT")
        self.db.sql(record(leases))
        self.assertEqual(self.deliver_all(), [[2, 5]])

    def test_route_while_messages_are_skipped(self):
        """Skipping both unblocks the second and then deletes it."""
        self.db.sql(route(1, 2))
        operator = self.begin("UPDATE outbox SET published_at = now() WHERE id <= 2")
        self.db.sql(route(3, 4))
        self.assertEqual(list(self.claim(most=1)), [4])
        operator.run("COMMIT")
        self.assertEqual(self.deliver_all(), [[3]])

    def test_no_overtaking_while_an_aggregate_has_no_head(self):
        self.db.sql(route(1, 2))
        operator = self.begin("SELECT FROM hookonce_queue WHERE message_id = 2 FOR UPDATE")
        recorder = self.begin(record(self.claim()))
        self.db.sql(route(3))
        recorder.run("COMMIT")
        operator.run("COMMIT")
        self.assertEqual(self.claim(), {})
        self.db.sql(sweep())
        self.assertEqual(self.deliver_all(), [[2], [3]])

    def test_sweep_and_new_filter_skip_a_locked_delivery(self):
        self.db.sql(route(1))
        self.db.sql("UPDATE hookonce_queue SET attempts = 1; UPDATE outbox SET routing = 0 WHERE id = 1")
        holder = self.begin("SELECT FROM hookonce_queue FOR SHARE")
        steps = sweep(1), route(1, sinks=[])
        self.assertEqual([self.db.one(step) for step in steps], ["0", "0"])
        holder.run("COMMIT")
        self.assertEqual([self.db.one(step) for step in steps], ["1", "1"])

    def test_crosswise_skips(self):
        """Each skips a head, and the message that the other one unblocks."""
        self.db.sql(route(1, 2, 3, 4, 5, 6))
        self.db.sql("CREATE FUNCTION gate() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN NULL; END';"
                    "CREATE TRIGGER gate AFTER UPDATE ON hookonce_queue EXECUTE FUNCTION gate()")
        gate = self.begin("SELECT pg_advisory_xact_lock(1)")
        skip = ("SET LOCAL enable_hashjoin = off; SET LOCAL enable_mergejoin = off; SET LOCAL enable_seqscan = off;"
                "UPDATE outbox SET published_at = now() FROM unnest(ARRAY[%d, %d]) AS n WHERE id = n; COMMIT")
        skips = [self.start_waiting(self.begin(), skip % ids) for ids in ((1, 5), (4, 2))]
        gate.run("COMMIT")
        for result in skips:
            result.result()
        self.assertEqual(self.deliver_all(), [[3, 6]])
