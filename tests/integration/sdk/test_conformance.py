"""Guarantees 1 and 2 for every library: each adapter follows src/sdk/protocol.md, in an application on a real database.

Each tests/lib/apps/sdk_LANGUAGE.py lists its ADAPTERS, and each gets a class LANGUAGE_Adapter_Database here. After make sdk:

    SDK=node pytest-3 tests/integration/sdk/test_conformance.py               one language; the others are not imported
    SDK=node pytest-3 tests/integration/sdk/test_conformance.py -k _Knex_     one adapter
    STACKS=all pytest-3 tests/integration/sdk/test_conformance.py             every database, and every kind of crash

By default, an adapter runs on its first database, a middleware's transactions also on its second, and simultaneous events on
every server. MariaDB also stands for MySQL. Only a language's first adapter has its dispatcher and database killed, and only a
library's first function and middleware run without a secret.

An adapter is a subclass of stack_apps.Application. Its install() creates webhook_marks and returns the command. It has:

    method          "function" or "middleware"
    library         the name in Hookonce-Library
    databases       classes of app_databases, with the one of the default run first
    errors_unseen   the database.driver names for which the library reports that flag
    configures_level  True if the application puts APP_ISOLATION, when that is set, into its library's options for MySQL
    forbids_commits   True if MySQL refuses every statement of the work that would begin or end a transaction
    marks           the table of marks, if webhook_marks is only a view of it
    exempt          {name of a test: the reason why it cannot apply}
    lacks, refuses, habits  see tests/lib/apps/stack_behaviours.py, which also describes the events that bring their own work

The application gets APP_DATABASE, APP_SERVER, PORT, STRIPE_WEBHOOK_SECRET and HOOKONCE_SECRET, which has white space around it.
The first start also gets MIGRATE. A request during the set-up needs stack_signer.headers(). The application must outlive
the loss of its database connections, and serve at least four requests at once. For POST /stripe, it

    1. appends the key as a line to the file "keys", before it calls the library, and so also for a duplicate
    2. responds with 400 if Stripe-Signature is bad; behind a middleware, the route does that
    3. does the work: reads the file "mode", and inserts a row into orders with session_id = data.object.id
    4. responds with 2xx and the library's headers, with the status of a rejected key, or with 5xx after any other error

The mode changes the work:

    raise              raises after the insert
    swallow            inserts a NULL session_id instead, catches the error, and reports success
    duplicate          first catches the duplicate key of INSERT INTO customers VALUES (1), within a savepoint on PostgreSQL
    stall              creates the empty file "stalled" after the insert, and waits until that holds "raise" or "201" (success)
    truncate           on MySQL, runs TRUNCATE TABLE scratch after the insert, which commits, and then raises
    truncate quietly   does the same, but reports success
"""
import contextlib
import functools
import importlib
import os
import pathlib
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import guides
import hook
import stack_signer
from app_databases import MariaDB, MySQL
from applicable import needs, only_if, pruned
from example_apps import checkout, orders
from forward_case import STRIPE, Forward
from library_version import VERSION
from stack_behaviours import RAISE, STALL, A, B, Behaviours, NoSecret, Steps, flags, sql
from stack_case import server, tearDownModule  # noqa: F401
from stack_crashes import Crashes
from stack_signer import KEY, SECRET
from stack_together import OTHER_KEY, Together

EVERYTHING = os.environ.get("STACKS") == "all"
BODY = checkout("cs")
signature = functools.partial(stack_signer.signature, BODY)
WAITING = {"mysql": "SELECT 1 FROM information_schema.processlist WHERE info LIKE '%INSERT%webhook_marks%' AND id <> connection_id()",
           "pgsql": "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock'",
           "sqlite": "SELECT 1"}  # SQLite does not show who waits
LOSE_MARKS = {"mysql": "CREATE TRIGGER lose AFTER INSERT ON orders FOR EACH ROW DELETE FROM webhook_marks",
              "pgsql": "CREATE FUNCTION lose() RETURNS trigger SECURITY DEFINER LANGUAGE plpgsql AS 'BEGIN DELETE FROM public.webhook_marks; RETURN NULL; END';"
                       "CREATE TRIGGER lose AFTER INSERT ON orders EXECUTE FUNCTION lose()",
              "sqlite": "CREATE TRIGGER lose AFTER INSERT ON orders BEGIN DELETE FROM webhook_marks; END"}
SKIP_MARKS = {"pgsql": "CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';"
                       "CREATE TRIGGER skip BEFORE INSERT ON webhook_marks FOR EACH ROW EXECUTE FUNCTION skip()",
              "sqlite": "CREATE TRIGGER skip BEFORE INSERT ON webhook_marks BEGIN SELECT raise(IGNORE); END"}


class Adapter:
    """A mixin for Forward. The tests of a class share self.shop, the application, and self.store, its database."""
    thorough = False  # also runs what takes many restarts

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.store = server(cls.kind)
        cls.store.reset()
        variables = {**cls.stack.variables, "STRIPE_WEBHOOK_SECRET": hook.SECRET, "HOOKONCE_SECRET": " %s\n" % SECRET}
        cls.shop = type(cls.stack.__name__, (cls.stack,), {"variables": variables})(cls.store)
        cls.addClassCleanup(cls.shop.close)
        cls.signed = True

    def setUp(self):
        if not self.signed or self.shop.process.poll() is not None:
            self.restart()
        self.clear()

    def _callTestMethod(self, method):
        """A failed test may leave a transaction open, for which every later test would wait."""
        try:
            method()
        except Exception:
            self.shop.kill()
            raise

    def set_up_hookonce(self):
        """Most tests need no inbox, which would take longer to create than they do."""
        super().setUp()

    def restart(self, **variables):
        self.shop.kill()
        self.shop.start(**variables)
        type(self).signed = not variables

    def clear(self):
        self.store.sql("DELETE FROM orders; DELETE FROM webhook_marks")
        for name in "stalled", "keys":
            (self.shop.directory / name).unlink(missing_ok=True)
        self.shop.write("mode", "")

    def alter(self, change, undo):
        self.store.sql(change)
        self.addCleanup(self.store.sql, undo)

    def post(self, mode=None, key=KEY, trial="", body=BODY, **changes):
        """Sends a forward. The changes replace headers, with _ for -, and None removes one."""
        if mode is not None:
            self.shop.write("mode", mode)
        headers = {**stack_signer.headers(body, key, trial), **{name.replace("_", "-"): value for name, value in changes.items()}}
        return hook.http(self.shop.port, body, path="/stripe", headers={name: value for name, value in headers.items() if value is not None})

    def keys(self):
        return (self.shop.directory / "keys").read_text().split()

    @contextlib.contextmanager
    def stalled(self, ending):
        """Yields the future response to a forward whose work has inserted its order. Afterwards, the work continues in this mode."""
        with ThreadPoolExecutor() as self.threads:
            response = self.threads.submit(self.post, "stall")
            try:
                hook.wait_for(lambda: (self.shop.directory / "stalled").exists() or response.done(), what="the work")
                self.assertFalse(response.done() and response.result())
                self.shop.write("mode", "")
                yield response
            finally:
                self.shop.write("stalled", ending)

    def assertStored(self, orders, marks):
        self.assertEqual(self.store.sql("SELECT session_id FROM orders"), [("cs",)] * orders, "orders")
        self.assertEqual(len(self.store.sql("SELECT id FROM webhook_marks WHERE created_at IS NOT NULL")), marks, "marks")

    def assertOutcome(self, response, status, applied=None, trial=None):
        """The status is exact, or a class such as 2."""
        seen = response.status // 100 if status < 10 and response.status else response.status
        self.assertEqual((seen, response.headers.get("hookonce-applied"), response.headers.get("hookonce-trial")), (status, applied, trial), response.raw[:2000])

    def assertLibrary(self, response, *more, duplicate=False):
        """A duplicate runs no work, so it need not say what the library would notice."""
        name, *flags = response.headers.get("hookonce-library", "").split("; ")
        self.assertRegex(name, r"^[a-z0-9-]+/")
        self.assertEqual(name, "%s/%s" % (self.stack.library, VERSION))
        unseen = self.store.driver in self.stack.errors_unseen and (not duplicate or "errors-unseen" in flags)
        self.assertCountEqual(flags, [self.stack.method, *more] + ["duplicate"] * duplicate + ["signed"] * self.signed + ["errors-unseen"] * unseen)

    def assertNotCached(self, response):
        if self.stack.method == "middleware":
            self.assertIn("no-store", response.headers.get("cache-control", ""), response.raw[:2000])

    def assertConfirmed(self, response, *flags):
        self.assertOutcome(response, 2, KEY)
        self.assertLibrary(response, *flags)
        self.assertStored(1, 1)

    def assertDuplicate(self, response):
        self.assertOutcome(response, 2, KEY)
        self.assertLibrary(response, duplicate=True)
        self.assertNotCached(response)
        self.assertStored(1, 1)

    def assertRolledBack(self, response):
        self.assertOutcome(response, 5)
        self.assertStored(0, 0)

    def assertRejected(self, response, status):
        self.assertOutcome(response, status)
        self.assertNotCached(response)
        if self.stack.method == "middleware":  # hookonce shows the body to the operator
            self.assertRegex(response.headers.get("content-type", ""), "^text/plain")
            body = response.body.split(b"\r\n")[1] if response.headers.get("transfer-encoding") == "chunked" else response.body
            self.assertRegex(body, rb"(?i)\A[^\n]*(key|signature|secret)[^\n]*\n?\Z")


class AcceptTheKey(Adapter):
    def test_a_request_without_a_key(self):
        for _ in range(2):
            response = self.post(key=None)
            self.assertOutcome(response, 2)
            self.assertNotIn("hookonce-library", response.headers)
        self.assertStored(2, 0)

    def test_malformed_keys(self):
        for key in "", KEY[1:], KEY + "0", KEY.upper(), "g" + KEY[1:], "'" + KEY[1:], "\xe9" + KEY[1:]:
            with self.subTest(key):
                self.assertRejected(self.post(key=key), 400)
        self.assertRejected(self.post(key=KEY[1:], Hookonce_Signature=None), 400)
        self.assertStored(0, 0)

    def test_bad_signatures(self):
        time, digest, mac = signature().split(",")
        other_digest = stack_signer.signature(b"other").split(",")[1]
        cases = {"missing": None, "empty": "", "no elements": "nonsense", "forged": signature(secrets=["whsec_other", "whsec_third"]),
                 "an empty secret": signature(secrets=[""]), "no prefix": signature(secrets=[SECRET.removeprefix("whsec_")]),
                 "stale": signature(age=310), "future": signature(age=-900), "another key": signature(OTHER_KEY), "a trial's": signature(trial="rollback"),
                 "no MAC": [time, digest], "an empty MAC": [time, digest, "v1="], "a short MAC": [time, digest, mac[:-2]],
                 "a long MAC": [time, digest, mac + "00"], "not hex": [time, digest, "v1=" + "\xe9" * 64], "another version": [time, digest, "v0" + mac[2:]],
                 "no time": [digest, mac], "no number": ["t=now", digest, mac], "another time": ["t=%d" % (int(time[2:]) - 1), digest, mac],
                 "no digest": [time, mac], "another digest": [time, other_digest, mac]}
        for name, value in cases.items():
            with self.subTest(name):
                self.assertRejected(self.post(Hookonce_Signature=",".join(value) if isinstance(value, list) else value), 403)
        self.assertRejected(self.post(trial="rollback", Hookonce_Signature=signature()), 403)
        self.assertStored(0, 0)

    def test_a_forged_duplicate_is_not_confirmed(self):
        self.assertConfirmed(self.post())
        self.assertRejected(self.post(Hookonce_Signature=signature(secrets=["whsec_other"])), 403)

    def test_good_signatures(self):
        cases = {"the first of two secrets": lambda: signature(secrets=[SECRET, "whsec_next"]),
                 "the last of three": lambda: signature(secrets=["whsec_old", "whsec_other", SECRET]),
                 "unknown elements": lambda: "v0=00,%s,v2=a=b,flag" % signature(),
                 "a slow clock": lambda: signature(age=120), "a fast clock": lambda: signature(age=-290)}
        for name, sign in cases.items():
            with self.subTest(name):
                self.clear()
                self.assertConfirmed(self.post(Hookonce_Signature=sign()))

    def test_the_routes_own_rejection_stores_no_mark(self):
        self.assertOutcome(self.post(Stripe_Signature=hook.sign(BODY, "whsec_other")), 400)
        self.assertStored(0, 0)


class WithoutASecret(NoSecret, Adapter):
    pass


class ApplyTheEvent(Steps, Adapter):
    def test_a_duplicate_runs_no_work(self):
        self.assertConfirmed(self.post())
        self.assertEqual(self.store.sql("SELECT id FROM webhook_marks"), [(KEY,)])
        self.assertDuplicate(self.post())
        self.assertDuplicate(self.post("raise"))
        self.assertOutcome(self.post("", OTHER_KEY), 2, OTHER_KEY)
        self.assertStored(2, 2)

    def overlap(self, ending):
        """Returns the responses to a forward that ends in this mode, and to a duplicate that has arrived meanwhile."""
        started = time.monotonic()
        with self.stalled(ending) as first:
            second = self.threads.submit(self.post)
            hook.wait_for(lambda: second.done() or len(self.keys()) == 2 and self.store.sql(WAITING[self.store.driver]), what="the duplicate")
            self.assertFalse(second.done() and second.result().status < 500)
        return first.result(), self.retried_after_a_long_wait(second.result(), started, self.post)

    def test_a_duplicate_waits_for_a_commit(self):
        first, second = self.overlap("201")
        self.assertConfirmed(first)
        self.assertDuplicate(second)

    def test_a_duplicate_takes_over_after_a_rollback(self):
        """The failed attempt may find the duplicate's mark, but must neither delete it nor succeed."""
        first, second = self.overlap("raise")
        self.assertGreaterEqual(first.status, 500)
        self.assertConfirmed(second)

    def test_failed_work_is_rolled_back(self):
        self.assertRolledBack(self.post("raise"))
        self.assertConfirmed(self.post(""))

    def test_a_caught_error_is_not_confirmed_silently(self):
        response = self.post("swallow")
        if self.store.driver in self.stack.errors_unseen and response.status < 300:
            self.assertLibrary(response)
        else:
            self.assertRolledBack(response)
            self.assertConfirmed(self.post(""))

    def test_the_work_may_catch_a_duplicate_key(self):
        self.assertConfirmed(self.post("duplicate"))

    def test_a_trial_is_rolled_back(self):
        response = self.post(trial="rollback")
        self.assertOutcome(response, 2, trial="rolled-back")
        self.assertLibrary(response)
        self.assertStored(0, 0)
        self.assertConfirmed(self.post())

    def test_a_trial_reports_failed_work(self):
        for mode in ["raise"] + ["swallow"] * (self.store.driver not in self.stack.errors_unseen):
            self.assertRolledBack(self.post(mode, trial="rollback"))

    def test_a_trial_keeps_an_earlier_mark(self):
        self.assertConfirmed(self.post())
        self.assertDuplicate(self.post(trial="rollback"))

    def test_the_mark_is_read_back(self):
        self.alter(LOSE_MARKS[self.store.driver], "DROP FUNCTION lose CASCADE" if self.store.driver == "pgsql" else "DROP TRIGGER lose")
        response = self.post()
        if self.store.driver == "pgsql" and self.stack.library == "node" and response.status < 300:  # with pg, the cursor proves the commit
            self.assertStored(1, 0)
        else:
            self.assertOutcome(response, 5)

    @only_if(lambda stack, kind: kind.driver != "mysql")  # its triggers cannot skip a row
    def test_an_insert_that_stores_nothing_is_no_duplicate(self):
        self.alter(SKIP_MARKS[self.store.driver], "DROP FUNCTION skip CASCADE" if self.store.driver == "pgsql" else "DROP TRIGGER skip")
        response = self.post()
        self.assertTrue(response.status >= 500 or orders(self.store) == ["cs"], response.raw[:2000])

    def test_a_mark_that_cannot_be_stored(self):
        """Only a duplicate key means that the event has been applied."""
        self.alter("ALTER TABLE %s RENAME COLUMN id TO other" % self.stack.marks, "ALTER TABLE %s RENAME COLUMN other TO id" % self.stack.marks)
        self.assertOutcome(self.post(), 5)
        self.assertEqual(orders(self.store), [])

    def test_the_mark_of_an_earlier_library_counts(self):
        """Every release has stored a mark as one row, whose id is the key."""
        self.store.sql("INSERT INTO webhook_marks (id, created_at) VALUES ('%s', '2020-01-01 00:00:00');"
                       "INSERT INTO orders (session_id) VALUES ('cs')" % KEY)
        self.assertDuplicate(self.post())

    def test_the_guides_statement_deletes_old_marks(self):
        self.assertConfirmed(self.post())
        self.store.sql("INSERT INTO webhook_marks (id, created_at) VALUES ('%s', '2020-01-01 00:00:00')" % OTHER_KEY)
        name = {"mysql": "MySQL, MariaDB", "pgsql": "PostgreSQL", "sqlite": "SQLite"}[self.store.driver]
        self.store.sql(guides.read("exactly-once").split("## How long to keep marks")[1].split("| %s | `" % name)[1].split("`")[0])
        self.assertEqual(self.store.sql("SELECT id FROM webhook_marks"), [(KEY,)])


class OrdinaryCode(Behaviours, Adapter):
    pass


class BehindHookonce(Crashes, Adapter):
    def test_crashes(self):
        self.set_up_hookonce()
        self.launch()
        self.assertSurvives(self.every_fault() if self.thorough else [(self.before_commit, self.kill_application), (self.after_commit, self.kill_nothing)])

    def test_check_route(self):
        run = subprocess.run([hook.OPERATOR, "check-route", "stripe", "checkout.session.completed", "--url", self.shop.url, "--secret", "env:STRIPE_WEBHOOK_SECRET",
                              "--count", self.store.command("SELECT count(*) FROM orders"), "--yes"],
                             env=hook.environment(STRIPE_WEBHOOK_SECRET=hook.SECRET), capture_output=True, text=True, timeout=hook.PATIENCE)
        self.assertEqual(run.returncode, 0, run.stdout + run.stderr)
        self.assertIn("All checks hold with %s/%s. The counted effect is applied exactly once." % (self.stack.library, VERSION), run.stdout)
        self.assertEqual(run.stdout.count("\nwarning "), self.store.driver in self.stack.errors_unseen, run.stdout)


class AcceptTheKeyInAMiddleware(AcceptTheKey):
    def test_an_altered_body(self):
        self.assertRejected(self.post(body=checkout("other"), Hookonce_Signature=signature()), 403)
        self.assertStored(0, 0)


class WithInnoDB(Adapter):
    def transaction(self, column):
        """A column of the stalled transaction. The table is a cache, which is refreshed only after 0.1 s without a reader."""
        (value,), = self.store.sql("DO sleep(0.11); SELECT %s FROM information_schema.innodb_trx WHERE trx_rows_modified > 0" % column)
        return value


class OnMariaDB(Steps, WithInnoDB):
    def use_engine(self, table, engine):
        self.alter("ALTER TABLE %s ENGINE = %s" % (table, engine), "ALTER TABLE %s ENGINE = InnoDB" % table)

    def test_a_killed_connection(self):
        with self.stalled("201") as response:
            self.store.sql("KILL " + self.transaction("trx_mysql_thread_id"))
        self.assertRolledBack(response.result())
        hook.wait_for(lambda: self.post().status < 300, what="a new connection")
        self.assertStored(1, 1)

    def test_myisam_marks_are_refused(self):
        """A process may remember that the table was sound. It still reports the change."""
        self.assertConfirmed(self.post())
        self.clear()
        self.use_engine(self.stack.marks, "MyISAM")
        response = self.post()
        self.assertTrue(response.status >= 500 or "no-rollback" in flags(response), response.raw[:2000])
        self.clear()
        self.restart()
        self.assertRolledBack(self.post())
        self.assertEqual(self.store.sql(guides.blocks("exactly-once", "MySQL and MariaDB")[0]), [(self.stack.marks, "MyISAM")])
        self.assertRolledBack(self.post())

    def test_a_myisam_mark_confirms_no_duplicate(self):
        """It may be the mark that a concurrent attempt is about to delete, and then the event would be lost.
        A duplicate writes nothing and so gets no warning 1196: the library must look up the table's engine."""
        self.use_engine(self.stack.marks, "MyISAM")
        self.store.sql("INSERT INTO webhook_marks (id, created_at) VALUES ('%s', NOW())" % KEY)
        self.assertOutcome(self.post(), 5)
        self.assertStored(0, 1)

    def test_myisam_effects_are_committed_and_reported(self):
        self.use_engine("orders", "MyISAM")
        response = self.post(trial="rollback")
        self.assertOutcome(response, 2, trial="rolled-back")
        self.assertLibrary(response, "no-rollback")
        self.assertStored(1, 0)
        self.clear()
        self.assertConfirmed(self.post(), "no-rollback")
        self.assertDuplicate(self.post())

    def test_the_myisam_write_of_a_failed_attempt_is_reported(self):
        """The retry writes nothing, as in a route that has found its earlier row."""
        self.use_engine("orders", "MyISAM")
        for _ in range(2):
            failed = self.play([A, RAISE])
            self.assertOutcome(failed, 5)
        if self.stack.library in ("pdo", "mysqli", "laravel", "wordpress"):
            self.assertIn("no-rollback", flags(failed))
        for is_duplicate in False, True:
            response = self.play([])
            self.assertOutcome(response, 2, KEY)
            self.assertLibrary(response, "no-rollback", "incomplete-rollback", duplicate=is_duplicate)
        self.assertLibrary(self.play([], OTHER_KEY))

    @needs("sql")
    def test_another_database(self):
        """It has a table of marks too, which must stay empty."""
        self.alter("CREATE DATABASE forum; CREATE TABLE forum.%s LIKE %s" % ((self.stack.marks,) * 2), "DROP DATABASE forum")
        self.assertRolledBack(self.play([A, sql("USE forum"), RAISE]))
        for _ in range(2):
            self.assertOutcome(self.play([A, sql("USE forum")]), 2, KEY)
        self.assertOutcome(self.play([B], OTHER_KEY), 2, OTHER_KEY)
        self.assertEqual((self.rows(), self.store.sql("SELECT id FROM forum." + self.stack.marks)), ("ab", []))

    @needs("sql")
    def test_an_error_between_rows(self):
        read = ["stream" if "stream" in self.stack.habits else "sql", "SELECT (SELECT 1 UNION SELECT n) FROM (SELECT 1 AS n UNION ALL SELECT 2) AS numbers"]
        self.assertRolledBack(self.play([A, read, B]))
        if self.store.driver not in self.stack.errors_unseen:
            self.assertRolledBack(self.play([A, ["catch", [read]]]))

    @needs("close")
    def test_a_closed_connection_keeps_no_lock(self):
        self.assertRolledBack(self.play([A, ["close"]]))
        hook.wait_for(lambda: not self.store.sql("DO sleep(0.11); SELECT 1 FROM information_schema.innodb_trx WHERE trx_rows_modified > 0"), what="the rollback")

    @only_if(lambda stack, kind: kind is MariaDB)
    def test_aria_marks_are_refused(self):
        self.use_engine(self.stack.marks, "Aria")
        self.restart()
        self.assertRolledBack(self.post())

    @only_if(lambda stack, kind: kind is MariaDB)
    def test_aria_effects_are_committed_and_reported(self):
        self.use_engine("orders", "Aria")
        self.assertConfirmed(self.post(), "no-rollback")

    def test_a_deadlock_keeps_the_mark_of_a_duplicate(self):
        """The test plays the duplicate. It has written more rows, so the server rolls back the application's transaction."""
        self.alter("CREATE TRIGGER waits BEFORE INSERT ON orders FOR EACH ROW UPDATE customers SET id = id", "DROP TRIGGER waits")
        with ThreadPoolExecutor() as threads, self.store.connect("app") as connection, connection.cursor() as cursor:
            for statement in "BEGIN", "INSERT INTO scratch VALUES (0)" + ", (0)" * 99, "UPDATE customers SET id = id":
                cursor.execute(statement)
            cursor.execute("DO 0")  # the process list may show a statement even after its response
            response = threads.submit(self.post)
            hook.wait_for(lambda: self.store.sql("SELECT 1 FROM information_schema.processlist WHERE info LIKE 'UPDATE customers%'"), what="the work")
            cursor.execute("INSERT INTO %s (id, created_at) VALUES ('%s', NOW()); COMMIT" % (self.stack.marks, KEY))
            cursor.execute("DO 0")  # waits for the commit
        self.assertGreaterEqual(response.result().status, 500)
        self.assertStored(0, 1)

    @only_if(lambda stack, kind: stack.forbids_commits)
    def test_an_implicit_commit_is_refused(self):
        for mode in "truncate", "truncate quietly":
            self.assertRolledBack(self.post(mode))
        self.assertConfirmed(self.post(""))

    @only_if(lambda stack, kind: not stack.forbids_commits)
    def test_failed_work_that_has_committed_waits_for_the_operator(self):
        """A retry would repeat the committed part, and a confirmation would lose the rest."""
        self.assertOutcome(self.post("truncate"), 5)
        self.assertOutcome(self.post(""), 5)
        self.assertStored(1, 2)
        self.store.sql("DELETE FROM webhook_marks WHERE id = '%s-unfinished'" % KEY[:53])
        self.assertDuplicate(self.post())

    @only_if(lambda stack, kind: not stack.forbids_commits)
    def test_an_implicit_commit_fails_the_request(self):
        """The work has succeeded, so the retry must not repeat it."""
        response = self.post("truncate quietly")
        self.assertGreaterEqual(response.status, 500, response.raw[:2000])
        self.assertOutcome(self.post(""), 2, KEY)
        self.assertStored(1, 1)


class SimultaneousEvents(Together, Adapter):
    pass


class IsolationLevel(Together, WithInnoDB):
    def assertLevel(self, level, is_reported=False):
        """Also without a key, unless a middleware then does nothing."""
        for key in [KEY] + [None] * (self.stack.method == "function"):
            self.clear()
            with ThreadPoolExecutor() as threads:
                response = threads.submit(self.play, [A, STALL], key)
                try:
                    hook.wait_for(lambda: response.done() or (self.shop.directory / "stalled").exists(), what="the work")
                    self.assertFalse(response.done() and response.result())
                    self.assertEqual(self.transaction("trx_isolation_level"), level)
                finally:
                    self.shop.write("stalled", "201")
            self.assertOutcome(response.result(), 2, key)
            self.assertEqual(("repeatable-read" in flags(response.result()), self.rows()), (is_reported and key is not None, "a"))

    def test_read_committed(self):
        self.assertLevel("READ COMMITTED")

    @needs("sql")
    def test_serializable_is_kept(self):
        """Code that relies on it takes no locks of its own."""
        self.alter(*("SET GLOBAL TRANSACTION ISOLATION LEVEL " + level for level in ("SERIALIZABLE", "REPEATABLE READ")))
        self.restart()
        self.addCleanup(self.shop.kill)
        self.assertLevel("SERIALIZABLE")
        self.assertEqual(self.overlap_events([*self.add_to_total(), STALL], self.add_to_total()), (2, 2))

    @only_if(lambda stack, kind: stack.configures_level)
    def test_a_level_in_the_configuration(self):
        """A middleware's route was written for autocommit, where REPEATABLE READ keeps no snapshot between statements."""
        self.addCleanup(self.shop.kill)
        self.restart(APP_ISOLATION="SERIALIZABLE")
        self.assertLevel("SERIALIZABLE")
        self.restart(APP_ISOLATION="REPEATABLE READ")
        self.assertLevel(*("REPEATABLE READ", True) if self.stack.method == "function" else ["READ COMMITTED"])

    @only_if(lambda stack, kind: kind is MySQL)  # the tests' MariaDB has no binary log
    def test_a_binary_log_of_statements_is_reported(self):
        self.alter("SET GLOBAL binlog_format = STATEMENT", "SET GLOBAL binlog_format = ROW")
        self.restart()
        self.addCleanup(self.shop.kill)
        self.assertLevel("REPEATABLE READ", is_reported=True)


class OnPostgreSQL(Adapter):
    def test_a_killed_connection(self):
        with self.stalled("201") as response:
            self.assertEqual(self.store.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_xid IS NOT NULL"
                                            " AND backend_type = 'client backend'"), [("t",)])
        self.assertRolledBack(response.result())
        hook.wait_for(lambda: self.post().status < 300, what="a new connection")
        self.assertStored(1, 1)

    def test_a_commit_that_fails(self):
        self.alter("ALTER TABLE orders ADD CONSTRAINT late UNIQUE (session_id) INITIALLY DEFERRED; INSERT INTO orders (session_id) VALUES ('cs')",
                   "ALTER TABLE orders DROP CONSTRAINT late")
        self.assertOutcome(self.post(), 5)
        self.assertStored(1, 0)


class WithFewPrivileges(Adapter):
    def test_a_role_that_can_only_read_and_insert_marks(self):
        """On MariaDB, the rows that it cannot delete stay beside the mark."""
        account, tables = ("shop@'%'", "orders customers scratch") if self.store.driver == "mysql" else ("shop", "orders orders_id_seq customers scratch")
        self.alter("CREATE USER " + account, "DROP OWNED BY shop; " * (self.store.driver == "pgsql") + "DROP USER " + account)
        self.addCleanup(self.shop.kill)
        self.store.sql("GRANT SELECT, INSERT ON %s TO %s" % (self.stack.marks, account))
        for table in tables.split():
            self.store.sql("GRANT ALL ON %s TO %s" % (table, account))
        self.restart(APP_DATABASE=self.store.url.replace(self.store.user + "@", "shop@"), APP_USER="shop")
        for _ in range(2):
            self.assertOutcome(self.post(), 2, KEY)
            self.assertEqual(orders(self.store), ["cs"])
        if self.store.driver == "mysql" and not self.stack.forbids_commits:
            self.assertOutcome(self.post("truncate", OTHER_KEY), 5)
            self.assertOutcome(self.post("", OTHER_KEY), 5)


class OncePerLanguage(Crashes, Adapter):
    def test_a_replay_is_applied_again(self):
        self.set_up_hookonce()
        self.write_conf("%sforward = %s\n%s[sink billing]\ntimeout = 5m\n" % (STRIPE, self.shop.url, guides.blocks("exactly-once", "Roll out safely")[-1]))
        self.deliver(BODY)
        self.dispatch()
        self.assertStored(1, 1)
        self.cli("retry", "--processed", "evt_cs", "--yes")
        self.dispatch()
        self.assertStored(2, 2)
        self.assertEqual(self.forwards("published_at IS NOT NULL"), ["evt_cs"])

    def test_control_without_a_key_an_order_is_doubled(self):
        """Shows that the faults are harmful: here the route gets no key, and the proxy confirms."""
        def relay(request):
            return self.post(key=None, body=request.body).status, {"hookonce-applied": request.headers["Hookonce-Key"]}, b""
        self.set_up_hookonce()
        self.relay = relay
        self.launch()
        struck = self.burst(self.after_commit, self.kill_dispatcher)
        self.assertGreater(orders(self.store).count(struck), 1)


def suites(stack, kind, adapters):
    """The mixins with the tests of an adapter on a database. Without STACKS=all, the costly ones do not repeat what adapters share."""
    middleware = stack.method == "middleware"
    first = EVERYTHING or kind is stack.databases[0]
    if kind.driver != "sqlite":
        yield from [IsolationLevel] * (kind.driver == "mysql") + [SimultaneousEvents]
    if first or (middleware and kind in stack.databases[1:2]):
        yield from (ApplyTheEvent, OrdinaryCode)
        yield from {"mysql": [OnMariaDB], "pgsql": [OnPostgreSQL], "sqlite": []}[kind.driver]
        if kind.driver != "sqlite":
            yield WithFewPrivileges
    if first:
        yield from (AcceptTheKeyInAMiddleware if middleware else AcceptTheKey, BehindHookonce)
        if EVERYTHING or stack is next(other for other in adapters if (other.library, other.method) == (stack.library, stack.method)):
            yield WithoutASecret
    if (stack, kind) == (adapters[0], adapters[0].databases[0]):
        yield OncePerLanguage


def define_classes(language, adapters):
    for stack in adapters:
        for kind in [*stack.databases] + [MySQL] * (MariaDB in stack.databases):
            name, bases = "_".join((language, stack.__name__, kind.__name__)), list(suites(stack, kind, adapters))
            if bases:
                members = {"stack": stack, "kind": kind, "thorough": EVERYTHING or OncePerLanguage in bases}
                globals()[name] = hook.slow(pruned(type(name, (*bases, Forward), members)))


for path in sorted(pathlib.Path(hook.TESTS, "lib/apps").glob("sdk_%s.py" % os.environ.get("SDK", "*"))):
    define_classes(path.stem.removeprefix("sdk_"), importlib.import_module(path.stem).ADAPTERS)
