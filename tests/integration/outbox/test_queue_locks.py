"""The lock rules of hookonce_queue (db/schema.sql): the dispatcher's statements, interleaved step by step."""
from concurrent.futures import ThreadPoolExecutor

import hook
import postgres
from dispatch_case import put
from queue_statements import claim_values, statement


def route(*ids, sinks=("crm",)):
    return statement("routing_enqueue", kinds=[{"ids": ids, "sinks": sinks}], hash=1, forwards={"crm": ""}, withheld="x")


def record(leases):
    return statement("sink_queue_record_delivered", long_backoff=60,
                     results=[{"token": token, "id": row, "outcome": "delivered"} for row, token in leases.items()])


def sweep(max_attempts):
    return statement("sink_queue_sweep", limits={"crm": max_attempts})


ADMIT = "SELECT hookonce_queue_admit(9)"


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
        hook.wait_for(lambda: result.done() or self.db.count("pg_locks", "NOT granted AND pid = " + pid))
        return result

    def queue(self, *ids):
        self.db.sql(route(*ids))
        self.db.place()

    def claim(self, most=9):
        """Returns {message: lease token}."""
        return {int(row[6]): row[1] for row in self.db.sql(statement("sink_queue_claim", **claim_values("crm", most))) if row[6]}

    def deliver_all(self):
        """Returns the messages of each round. New and unsettled aggregates are decided only once, so a lost wake-up shows."""
        rounds = []
        self.db.place()
        while leases := self.claim():
            self.db.sql(record(leases))
            rounds.append(sorted(leases))
        return rounds

    def test_admit_while_the_head_is_recorded(self):
        """The second is blocked behind a head whose deletion is waiting to settle."""
        self.queue(1)
        leases = self.claim()
        self.db.sql(route(2))
        admitter, recorder = self.begin(ADMIT), self.begin()
        recorded = self.start_waiting(recorder, record(leases))
        admitter.run("COMMIT")
        recorded.result()
        recorder.run("COMMIT")
        self.assertEqual(list(self.claim()), [2])

    def test_record_while_a_successor_is_admitted(self):
        """The recorder has found no successor, and the admitter still sees the head."""
        self.queue(1)
        recorder, admitter = self.begin(record(self.claim())), self.begin()
        self.db.sql(route(2))
        admitted = self.start_waiting(admitter, ADMIT)
        recorder.run("COMMIT")
        admitted.result()
        admitter.run("COMMIT")
        self.assertEqual(list(self.claim()), [2])

    def test_admit_while_messages_are_skipped(self):
        """The third is blocked behind two that are being deleted. No dispatcher waits for the operator."""
        self.queue(1, 2)
        operator = self.begin("UPDATE outbox SET published_at = now() WHERE id <= 2")
        self.queue(3, 4)
        self.assertEqual(list(self.claim()), [4])
        operator.run("COMMIT")
        self.assertEqual(self.db.sql("SELECT state FROM hookonce_queue_states WHERE message_id = 3"), [("waiting",)])
        self.assertEqual(self.deliver_all(), [[3]])

    def test_no_overtaking_while_an_aggregate_has_no_head(self):
        self.queue(1, 2)
        operator = self.begin("SELECT FROM hookonce_queue WHERE message_id = 2 FOR UPDATE")
        self.db.sql(record(self.claim()))
        self.queue(3)
        operator.run("COMMIT")
        self.assertEqual(self.claim(), {})
        self.assertEqual(self.deliver_all(), [[2], [3]])

    def test_head_waits_for_an_earlier_one_that_is_not_placed_yet(self):
        self.queue(2)
        self.db.sql(route(1))
        self.assertEqual(self.claim(), {})
        self.assertEqual(self.deliver_all(), [[1], [2]])

    def test_database_refuses_a_second_head(self):
        self.queue(1, 2)
        self.assertRaisesRegex(Exception, "hookonce_queue_head", self.db.sql, "UPDATE hookonce_queue SET state = 'pending'")

    def test_sweep_and_new_filter_skip_a_locked_delivery(self):
        self.queue(1)
        self.db.sql("UPDATE hookonce_queue SET state = 'retrying', attempts = 1; UPDATE outbox SET routing = 0 WHERE id = 1")
        holder = self.begin("SELECT FROM hookonce_queue FOR SHARE")
        steps = sweep(1), route(1, sinks=[])
        self.assertEqual([self.db.one(step) for step in steps], ["0", "0"])
        holder.run("COMMIT")
        self.assertEqual([self.db.one(step) for step in steps], ["1", "1"])

    def test_crosswise_skips(self):
        """Each skips a head, and the successor of the other one's."""
        self.queue(1, 2, 3, 4, 5, 6)
        skip = "UPDATE outbox SET published_at = now() WHERE id = %d"
        operators = self.begin(skip % 1), self.begin(skip % 4)
        for operator, successor in zip(operators, (5, 2)):
            operator.run(skip % successor)
        for operator in operators:
            operator.run("COMMIT")
        self.assertEqual(self.deliver_all(), [[3, 6]])
