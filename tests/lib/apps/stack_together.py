"""The simultaneous events of src/sdk/protocol.md: two events share a row, or an attempt hangs.

The events bring their work as the steps of stack_behaviours.py. The first one stalls. The second runs until it has ended or
waits for a lock, and then the first continues. SQLite has one writer, so its events never overlap.
"""
from concurrent.futures import ThreadPoolExecutor

import hook
from applicable import needs
from stack_behaviours import STALL, A, Steps, sql
from stack_signer import KEY

OTHER_KEY = KEY[::-1]
# MySQL's table is a cache, which is refreshed only after 0.1 s without a reader.
BLOCKED = {"mysql": "DO sleep(0.11); SELECT 1 FROM information_schema.innodb_trx WHERE trx_state = 'LOCK WAIT'",
           "pgsql": "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock'"}
LOCK_TIMEOUT = {"mysql": "@@innodb_lock_wait_timeout", "pgsql": "current_setting('lock_timeout')"}


class Together(Steps):
    """A mixin for the conformance suite's Adapter. The one row of scratch is an account's total."""

    def start_account(self):
        self.clear()
        self.store.sql("DELETE FROM scratch; INSERT INTO scratch VALUES (0); DELETE FROM customers WHERE id = 2")

    def read(self, value, source):
        """A plain SELECT, whose result the next statement can use as self.result."""
        if self.store.driver == "mysql":
            return sql("SELECT %s INTO @result FROM %s" % (value, source))
        return sql("SELECT set_config('shop.result', CAST(%s AS text), false) FROM %s" % (value, source))

    @property
    def result(self):
        return "@result" if self.store.driver == "mysql" else "CAST(current_setting('shop.result') AS integer)"

    def overlap_events(self, first, second, plain=False):
        """Retries an event that has failed visibly. Returns the number of orders, and the total."""
        self.start_account()
        events = [(first, None), (second, None)] if plain else [(first, KEY), (second, OTHER_KEY)]

        def send(steps, key):
            """After a BEGIN among its steps, every test application uses autocommit."""
            if plain:
                return self.play([sql("BEGIN"), sql("COMMIT"), *steps], None, plain=True)
            if self.stack.forbids_commits:
                steps = [step for step in steps if step not in (sql("BEGIN"), sql("COMMIT"))]
            return self.play(steps, key)
        with ThreadPoolExecutor() as threads:
            responses = [threads.submit(send, *events[0])]
            try:
                hook.wait_for(lambda: responses[0].done() or (self.shop.directory / "stalled").exists(), what="the first event")
                responses.append(threads.submit(send, *events[1]))
                hook.wait_for(lambda: responses[1].done() or self.store.sql(BLOCKED[self.store.driver]), what="the second event")
            finally:
                self.shop.write("stalled", "201")
        for (steps, key), response in zip(events, responses):
            self.assertOutcome(send(steps, key) if key and response.result().status >= 500 else response.result(), 2, key)
        return self.account()

    def account(self):
        return len(self.rows()), int(self.store.sql("SELECT id FROM scratch")[0][0])

    def assertAsWithoutHookonce(self, first, second, expected):
        self.assertEqual(self.overlap_events(first, second, plain=True), expected, "the test application")
        self.assertEqual(self.overlap_events(first, second), expected)

    def assertNeedsOrder(self, work, expected, overlapping):
        """What the protocol says that a transaction cannot promise. With the key order, the second event follows the first."""
        self.assertEqual(self.overlap_events([*work, STALL], work, plain=True), expected, "the test application")
        self.assertEqual(self.overlap_events([*work, STALL], work), overlapping)
        self.start_account()
        for key in KEY, OTHER_KEY:
            self.assertOutcome(self.play(work, key), 2, key)
        self.assertEqual(self.account(), expected)

    def add_to_total(self):
        return [A, self.read("count(*)", "orders"), sql("UPDATE scratch SET id = " + self.result)]

    def insert_unless_found(self, table, condition, insert):
        return [self.read("count(*)", "%s WHERE %s" % (table, condition)), sql("%s FROM scratch WHERE %s = 0" % (insert, self.result))]

    @needs("sql")
    def test_lock_and_sum(self):
        """At REPEATABLE READ, the sum would be as old as the lookup. The lock also waits for an event that has yet to commit."""
        lookup = self.read("count(*)", "customers")
        credit = [sql("BEGIN"), self.read("id", "scratch FOR UPDATE"), *self.add_to_total(), sql("COMMIT")]
        self.assertAsWithoutHookonce([lookup, STALL, *credit], [lookup, *credit], (2, 2))
        self.assertAsWithoutHookonce([lookup, *credit, STALL], [lookup, *credit], (2, 2))

    @needs("sql")
    def test_look_up_and_insert(self):
        work = self.insert_unless_found("orders", "session_id = 'a'", "INSERT INTO orders (session_id) SELECT 'a'")
        self.assertAsWithoutHookonce([self.read("count(*)", "customers"), STALL, *work], work, (1, 0))
        self.assertNeedsOrder(work, (1, 0), overlapping=(2, 0))

    @needs("sql")
    def test_look_up_and_insert_with_a_unique_key(self):
        work = [*self.insert_unless_found("customers", "id = 2", "INSERT INTO customers SELECT 2"), A]
        self.assertAsWithoutHookonce([*work, STALL], work, (2, 0))

    @needs("sql")
    def test_recompute_a_total(self):
        self.assertNeedsOrder(self.add_to_total(), (2, 2), overlapping=(2, 1))

    @needs("sql")
    def test_add_to_a_total(self):
        work = [self.read("id", "scratch"), A, sql("UPDATE scratch SET id = id + 1")]
        self.assertAsWithoutHookonce([*work, STALL], work, (2, 2))

    def test_an_attempt_that_hangs(self):
        """The server would let the retry wait for longer than the test does."""
        self.assertOutcome(self.post(key=None), 2)  # a new WordPress site writes shared rows in its first request
        self.clear()
        with self.stalled("201") as first:
            self.assertOutcome(self.post(), 5)
            self.assertEqual(self.store.sql(BLOCKED[self.store.driver]), [])
            self.assertOutcome(self.post(key=OTHER_KEY), 2, OTHER_KEY)
        self.assertOutcome(first.result(), 2, KEY)
        self.assertOutcome(self.post(), 2, KEY)
        self.assertEqual(self.rows(), "cscs")
        if "sql" not in self.shop.lacks:
            self.assertKeepsItsTimeout()

    def assertKeepsItsTimeout(self):
        """Also on the connections of the failed retry and of the duplicate. A pool may hand them out in turn."""
        self.clear()
        timeout = LOCK_TIMEOUT[self.store.driver]
        for number in range(1, 9):
            self.assertOutcome(self.play([sql("INSERT INTO orders (session_id) SELECT " + timeout)], str(number) * 64), 2, str(number) * 64)
        self.assertEqual(self.store.sql("SELECT DISTINCT session_id FROM orders"), self.store.sql("SELECT " + timeout))
