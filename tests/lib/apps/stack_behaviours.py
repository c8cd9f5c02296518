"""The behaviours of src/sdk/protocol.md: ordinary code leaves the same rows inside once() as outside, or the attempt fails.

A scenario is a list of steps. The application finds these members in the event's data.object:

    steps    the work, in place of the usual insert and the file "mode"
    second   optional: after the first call, the route calls once() again with these steps, and responds with that call's headers.
             Behind a middleware, the route calls the function. With "ignore_second", the route catches what the second call
             raises, and responds with the first call's headers.
    plain    the route does not use the library: it runs the steps, and then "second", as the same code would without hookonce,
             on the ordinary handle in autocommit, or in a session that it commits at the end. Such a request has no key.
             Steps that need one connection, as "sql" does, get one.

Each step is a list, and STEPS stands for a list of steps:

    ["insert", NAME]            inserts a row into orders with that session_id, in the library's usual way
    ["sql", TEXT]               sends the text through the work's handle
    ["raise"]                   raises an exception
    ["catch", STEPS]            runs the steps, and ignores their exception
    ["nested", STEPS]           runs the steps in the library's usual transaction block, which an exception rolls back and leaves
    ["rollback"]                rolls back the enclosing "nested" in the library's usual way; the work continues after that block
    ["invalid", NAME]           saves a model whose hook inserts NAME and whose validation then fails, and ignores the failure
    ["parallel", STEPS, ...]    runs the branches concurrently, as Promise.all and asyncio.gather do, and raises the first exception at once
    ["sleep", MILLISECONDS]
    ["stall"]                   creates the empty file "stalled", and waits until that holds "raise" or "201" (continue)
    ["pool read"]               runs a SELECT through the application's pool, which has its default size, and not through the handle
    ["close"]                   closes the session or connection that the work got
    ["after commit", STEPS]     registers the steps as the framework's after-commit callback; they use the ordinary handle

These steps are the habits of old scripts, and only an adapter that lists them in its attribute habits has them:

    ["stream", TEXT]            reads the rows of an unbuffered result in a loop
    ["reconnect"]               opens the connection again, as a wrapper does after "server has gone away"
    ["deprecation"]             does something deprecated. The error handler throws, but is not registered for that level
    ["exit"]                    ends the script

An adapter may have:

    lacks      {step: why the library has no such thing}; tests with that step are left out, as they are on SQLite
               for the steps in lacks_on_sqlite. A test names such steps with @needs.
    refuses    {scenario: what forces that}; the attempt must then fail and leave nothing. The protocol's page names each.

An application that has "pool read" must accept BACKLOG + 1 requests at once. What it writes to standard error is not examined.
"""
import json
import pathlib
import time
from concurrent.futures import ThreadPoolExecutor

import hook
from applicable import needs, only_if
from example_apps import checkout
from forward_case import STRIPE
from stack_signer import KEY

BACKLOG = 16  # as many forwards as the dispatcher sends to one route at once
MARK_WAIT = 5  # seconds
NO_SECRET = "HOOKONCE_SECRET is not set in the application: set it to the application secret, or to the forward's forward_secret"
A, B, C, D = (["insert", name] for name in "abcd")
RAISE, STALL, ROLLBACK = ["raise"], ["stall"], ["rollback"]


def sql(text):
    return ["sql", text]


# name: (steps, the rows that they leave without hookonce)
SAME_ROWS = {
    "nested commit": ([A, ["nested", [B]], C], "abc"),
    "nested rollback": ([A, ["nested", [B, ROLLBACK]], C], "ac"),
    "nested exception": ([A, ["catch", [["nested", [B, RAISE]]]], ["nested", [C]]], "ac"),
    "failed validation": ([A, ["invalid", "b"], C], None),
    "parallel branches": ([["parallel", [A, B], [C, D]]], "abcd"),
    "parallel nested rollback": ([["parallel", [["nested", [A, ["sleep", 60], ROLLBACK]]], [["sleep", 20], B]], C], "bc"),
    "helper commits": ([A, sql("BEGIN"), B, sql("COMMIT"), C], "abc"),
    "helper rolls back": ([A, sql("begin;"), B, sql(" rollback "), C, sql("BEGIN"), D, sql("COMMIT;")], "acd"),
    "own savepoint": ([A, ["nested", [B, sql("SAVEPOINT mine"), C, sql("ROLLBACK TO SAVEPOINT mine"), D]]], "abd"),
    "after-commit callback": ([A, ["after commit", [B]], C], "abc"),
}
# The attempt fails, and must leave nothing.
NO_ROWS = {
    "failure after a nested commit": [A, ["nested", [B]], RAISE],
    "failure after a helper's commit": [A, sql("BEGIN"), B, sql("COMMIT"), C, RAISE],
    "failed branch": [["parallel", [A] * 40, [B, RAISE], [["sleep", 30], C]]],
    "stray rollback": [A, ["catch", [sql("ROLLBACK")]], ["catch", [B]]],
    "unfinished helper": [A, sql("BEGIN"), B],
    "closed session": [A, ["catch", [["close"]]], ["catch", [B]]],
}
# For each meaning in transaction_statements.txt: the steps before and after such a statement, and the rows that remain.
AROUND = {
    "begin": ([A], [B, sql("ROLLBACK"), C], "ac"),
    "commit": ([A, sql("BEGIN"), B], [sql("BEGIN"), C, sql("ROLLBACK")], "ab"),
    "rollback": ([A, sql("BEGIN"), B], [C], "ac"),
    "savepoint": ([A, sql("BEGIN"), B, sql("SAVEPOINT mine"), C], [D, sql("COMMIT")], "abd"),
    "other": ([A, B], [C], "ac"),
    "refused": ([A, sql("BEGIN"), B], [C, sql("COMMIT")], ""),
}
# These have tests of their own.
OTHERS = "backlog", "second call", "failed callback", "hidden commit", "no secret", "lost connection", "error between rows", "another database"


def verbs(steps):
    for verb, *arguments in steps:
        yield verb
        for argument in arguments:
            if isinstance(argument, list):
                yield from verbs(argument)


def event(steps, **members):
    body = json.loads(checkout("cs"))
    body["data"]["object"].update(steps=steps, **members)
    return json.dumps(body).encode()


def flags(response):
    return response.headers.get("hookonce-library", "").split("; ")[1:]


class Steps:
    """A mixin for the conformance suite's Adapter, as is Behaviours."""

    def play(self, steps, key=KEY, **members):
        self.assertFalse(self.stack.lacks_on(self.kind).keys() & verbs(steps), "name these steps in the test's @needs")
        return self.post(key=key, body=event(steps, **members))

    def retried_after_a_long_wait(self, response, started, retry):
        """On a slow machine, a duplicate's wait for the mark may have reached its limit."""
        return retry() if response.status >= 500 and time.monotonic() - started > MARK_WAIT else response

    def rows(self):
        return "".join(sorted(name for name, in self.store.sql("SELECT session_id FROM orders")))

    def rows_without_hookonce(self, steps, **members):
        self.assertOutcome(self.play(steps, None, plain=True, **members), 2)
        rows = self.rows()
        self.clear()
        return rows


class Behaviours(Steps):
    def assertLeavesNothing(self, steps):
        """The later request shows that the connection is usable, and gives statements that have escaped the time to arrive."""
        self.assertRolledBack(self.play(steps))
        self.assertOutcome(self.play([["sleep", 100], D]), 2, KEY)
        self.assertEqual(self.rows(), "d")

    @only_if(lambda stack, kind: kind.driver != "sqlite" and "sql" not in stack.lacks)
    def test_lost_connection(self):
        lose = sql("KILL CONNECTION_ID()" if self.store.driver == "mysql" else "SELECT pg_terminate_backend(pg_backend_pid())")
        reconnect = [["catch", [["reconnect"]]]] * ("reconnect" in self.stack.habits)
        self.assertRolledBack(self.play([A, ["catch", [lose]], ["catch", [B]], *reconnect, ["catch", [B]]]))
        hook.wait_for(lambda: self.play([D]).status < 300, what="a new connection")
        self.assertEqual(self.rows(), "d")

    @only_if(lambda stack, kind: "deprecation" in stack.habits)
    def test_an_error_that_the_handler_has_excluded(self):
        self.assertOutcome(self.play([A, ["deprecation"], B]), 2, KEY)
        self.assertEqual(self.rows(), "ab")

    @only_if(lambda stack, kind: "exit" in stack.habits)
    def test_exit_is_named(self):
        response = self.play([A, ["exit"]])
        self.assertRolledBack(response)
        self.assertIn("exited", flags(response))

    def compare(self, name):
        steps, known = SAME_ROWS[name]
        if name in self.stack.refuses:
            return self.assertLeavesNothing(steps)
        expected = self.rows_without_hookonce(steps)
        self.assertEqual(expected, known or expected, "the test application")
        for key in KEY, KEY, None:  # the event, its duplicate, and a request that is no forward
            if key is None:
                self.clear()
            self.assertOutcome(self.play(steps, key), 2, key)
            self.assertEqual(self.rows(), expected)

    @needs("sql")
    def test_transaction_statements(self):
        letter, wrong = {"mysql": "M", "pgsql": "P", "sqlite": "S"}[self.store.driver], []
        lines = pathlib.Path(hook.TESTS, "data/transaction_statements.txt").read_text().splitlines()
        for meaning, databases, text in (line.split(None, 2) for line in lines if line and line[0] != "#"):
            if letter in databases:
                self.clear()
                before, after, rows = AROUND[meaning]
                if self.stack.forbids_commits and meaning != "other":
                    rows = ""
                response = self.play([*before, sql(text.replace("\\n", "\n")), *after])
                if (response.status // 100, self.rows()) != (2 if rows else 5, rows):
                    wrong.append((meaning, text, response.status, self.rows()))
        self.assertFalse(wrong, "transaction_statements.txt")

    @needs("pool read")
    def test_backlog(self):
        steps, keys = [A, STALL, ["pool read"], B], ["%064x" % (number << 200) for number in range(1, BACKLOG + 1)]
        self.assertOutcome(self.play([["pool read"]], None, plain=True), 2)
        self.clear()
        with ThreadPoolExecutor(BACKLOG) as threads:
            responses = [threads.submit(self.play, steps, key) for key in keys]
            try:
                hook.wait_for(lambda: (self.shop.directory / "stalled").exists() and len(self.keys()) == BACKLOG, what="the backlog")
                time.sleep(0.3)  # lets the forwards take all the connections that they can; a slow machine only weakens the test
                self.assertOutcome(self.play([["pool read"]], None, plain=True), 2)
            finally:
                self.shop.write("stalled", "201")
        for key, response in zip(keys, responses):
            self.assertOutcome(response.result(), 2, key)
        self.assertEqual(self.rows(), "a" * BACKLOG + "b" * BACKLOG)

    def test_second_call(self):
        """The retry fails too, although its first call is a duplicate. Another request with the key is no second call."""
        for _ in range(2):
            response = self.play([A], second=[B])
            self.assertTrue(response.status >= 500 or "second-call" in flags(response), response.raw[:2000])
            self.assertIn(self.rows(), ("", "a"))
        self.assertOutcome(self.play([A]), 2, KEY)
        self.assertEqual(self.rows(), "a")

    def test_second_call_that_is_caught(self):
        response = self.play([A], second=[B], ignore_second=True)
        self.assertTrue(response.status >= 500 or "second-call" in flags(response), response.raw[:2000])

    def test_second_call_without_a_key(self):
        expected = self.rows_without_hookonce([A], second=[B])
        self.assertOutcome(self.play([A], None, second=[B]), 2)
        self.assertEqual((self.rows(), expected), ("ab", "ab"))

    @needs("after commit")
    def test_a_callback_is_reported_and_its_duplicate_too(self):
        """With both flags, hookonce knows that a lost response may hide a lost job."""
        for flag in "deferred-jobs", "duplicate":
            self.assertEqual({"deferred-jobs", "duplicate"} & set(flags(self.play([A, ["after commit", [B]]]))), {flag})

    @needs("after commit")
    def test_failed_callback(self):
        response = self.play([A, ["after commit", [RAISE]]])
        self.assertEqual(response.headers.get("hookonce-applied"), KEY, response.raw[:2000])
        self.assertIn("failed-after-commit", flags(response))
        self.assertEqual(self.rows(), "a")

    @needs("after commit")
    def test_failed_callback_without_a_key(self):
        steps = [A, ["after commit", [RAISE]]]
        expected = self.play(steps, None, plain=True).status // 100
        self.assertOutcome(self.play(steps, None), expected)

    @needs("nested", "after commit")
    def test_callback_of_a_rolled_back_block(self):
        steps = [A, ["nested", [B, ["after commit", [C]], ROLLBACK]]]
        expected = self.rows_without_hookonce(steps)
        self.assertOutcome(self.play(steps), 2, KEY)
        self.assertEqual(self.rows(), expected)

    @needs("sql")
    def test_hidden_commit(self):
        """The comment hides the COMMIT from the library. Unless the statement is refused, the application is then killed."""
        with ThreadPoolExecutor() as threads:
            first = threads.submit(self.play, [A, sql("COMMIT /* hidden */"), STALL, B])
            hook.wait_for(lambda: first.done() or (self.shop.directory / "stalled").exists(), what="the work")
            if first.done():
                self.assertOutcome(first.result(), 5)
            self.restart()
        committed = self.rows()
        self.assertIn(committed, ("",) if self.store.driver == "pgsql" else ("", "a"))
        if committed:
            self.assertOutcome(self.play([A, B]), 5)
            self.assertEqual(self.rows(), committed)
            self.store.sql("DELETE FROM orders; DELETE FROM webhook_marks WHERE id LIKE '%s%%'" % KEY[:53])  # as the error advises
        self.assertOutcome(self.play([A, B]), 2, KEY)
        self.assertEqual(self.rows(), "ab")

    @needs("sql")
    def test_hidden_rollback(self):
        """A duplicate commits while the first attempt, whose transaction has ended, is about to fail. Its mark must stay."""
        with ThreadPoolExecutor() as threads:
            first = threads.submit(self.play, [A, ["catch", [sql("ROLLBACK /* hidden */")]], STALL])
            try:
                hook.wait_for(lambda: first.done() or (self.shop.directory / "stalled").exists(), what="the work")
                started, second = time.monotonic(), threads.submit(self.play, [B])
                deadline = started + 2  # a library that has refused the statement still holds the key
                hook.wait_for(lambda: second.done() or time.monotonic() > deadline, what="the duplicate")
            finally:
                self.shop.write("stalled", "raise")
        self.assertGreaterEqual(first.result().status, 500)
        self.assertOutcome(self.retried_after_a_long_wait(second.result(), started, lambda: self.play([B])), 2, KEY)
        self.assertOutcome(self.play([B]), 2, KEY)
        self.assertEqual(self.rows(), "b")


class NoSecret:
    """A mixin for Adapter too. Tests run in alphabetical order, so the application need not be restarted again after these."""

    def lacking_a_secret(self):
        for secret in [None] + [" \n"] * (self.thorough or self.stack.method == "middleware"):
            self.restart(HOOKONCE_SECRET=secret)
            self.clear()
            self.assertRejected(self.post(key=KEY[1:]), 400)
            yield

    @only_if(lambda stack, kind: stack.method == "function")
    def test_without_a_secret_a_function_accepts_the_key(self):
        for _ in self.lacking_a_secret():
            self.assertConfirmed(self.post(Hookonce_Signature=None))
            self.assertDuplicate(self.post(Hookonce_Signature="t=1,sha256=00,v1=00"))

    @only_if(lambda stack, kind: stack.method == "middleware")
    def test_without_a_secret_a_middleware_rejects_every_key(self):
        for _ in self.lacking_a_secret():
            for changes in {}, {"Hookonce_Signature": None}, {"trial": "rollback"}:
                response = self.post(**changes)
                self.assertRejected(response, 403)
                self.assertIn(NO_SECRET, response.body.decode())
            self.assertStored(0, 0)
            self.assertOutcome(self.post(key=None), 2)
            self.assertStored(1, 0)

    @only_if(lambda stack, kind: stack.method == "middleware")
    def test_without_a_secret_the_forward_waits_and_names_the_remedy(self):
        self.restart(HOOKONCE_SECRET=None)
        self.set_up_hookonce()
        self.write_conf("%sforward = %s\n" % (STRIPE, self.shop.url))
        self.deliver(checkout("cs"))
        self.dispatch()
        self.assertEqual(self.forwards("state <> 'dead' AND published_at IS NULL"), ["evt_cs"])
        self.assertIn("HTTP 403: " + NO_SECRET, self.hookonce("causes", code=None).stdout)
        check = self.hookonce("check-route", "stripe", "checkout.session.completed", "--url", self.shop.url, "--yes", code=None)
        self.assertRegex(check.stdout, "FAILED +the event .*" + NO_SECRET)
        self.assertStored(0, 0)
        self.restart()
        self.again()
        self.dispatch()
        self.assertEqual(self.forwards("published_at IS NOT NULL"), ["evt_cs"])
        self.assertStored(1, 1)


def add_test(name, steps, test):
    setattr(Behaviours, "test_" + name.translate(str.maketrans(" -", "__", "'")), needs(*verbs(steps))(test))


for scenario in SAME_ROWS:
    add_test(scenario, SAME_ROWS[scenario][0], lambda self, name=scenario: self.compare(name))
for scenario in NO_ROWS:
    add_test(scenario, NO_ROWS[scenario], lambda self, name=scenario: self.assertLeavesNothing(NO_ROWS[name]))
