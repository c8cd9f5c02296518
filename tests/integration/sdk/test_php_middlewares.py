"""Guarantees 1 and 2 for what the PDO and Laravel middlewares add to the conformance suite: an unchanged route's exits, statuses and SQL.

Each runs on MariaDB and on one other database. STACKS=all runs every combination.
"""
import os
from concurrent.futures import ThreadPoolExecutor

import hook
from app_databases import MariaDB, PostgreSQL, SQLite
from example_apps import checkout
from forward_case import Forward
from php_apps import Laravel, Pdo, SilentPdo
from stack_case import AnyStack, OnSQLite, tearDownModule  # noqa: F401
from stack_signer import KEY

SHORT = [(SilentPdo, MariaDB), (Pdo, PostgreSQL), (Laravel, MariaDB), (Laravel, SQLite)]
OTHERS = [(Pdo, MariaDB), (Pdo, SQLite), (SilentPdo, SQLite), (SilentPdo, PostgreSQL), (Laravel, PostgreSQL)]


class AnyPhp(AnyStack):
    def assertConfirmed(self, mode, status=201):
        self.shop.write("mode", mode)
        self.assertEqual(self.post(), (status, KEY), mode)
        self.assertStored(1, 1)
        self.store.sql("DELETE FROM orders; DELETE FROM webhook_marks")

    def test_failures_are_not_confirmed(self):
        rescued = 200 if issubclass(self.stack, Pdo) else 500
        for mode, status in ("302", 302), ("409", 409), ("abandon", 500), ("rescued", rescued), ("swallow nested", 500), ("then SELECT no", 500):
            self.assertRolledBack(mode, status)

    def test_die_is_retried(self):
        self.deliver(checkout("cs"))
        for mode, status in ("die", 500), ("exit 404", 404), ("fatal 200", 500):
            self.shop.write("mode", mode)
            self.dispatch()
            self.assertEqual(self.forwards("published_at IS NULL AND last_error LIKE 'HTTP %d%%'" % status), ["evt_cs"], mode)
            self.assertStored(0, 0)
            self.again()
        self.shop.write("mode", "exit 200")
        self.dispatch()
        self.assertApplied()

    def test_an_error_in_a_status_header_rolls_back(self):
        self.assertRolledBack("exit 200, Status: 404 Not Found", 404)
        self.assertRolledBack("exit 404, Status: 200 OK", 404)

    def test_output_does_not_overtake_the_confirmation(self):
        self.assertConfirmed("echo")

    def test_sql_cannot_commit_early(self):
        self.shop.write("mode", "sql BEGIN; INSERT INTO orders (session_id) VALUES ('early'); /* done */ commit; COMMIT; SELECT no")
        self.assertEqual(self.post(), (500, None))
        self.assertStored(0, 0)


class OnMariaDB:
    def test_myisam_is_logged(self):
        self.store.sql("ALTER TABLE orders ENGINE = MyISAM")
        self.addCleanup(self.store.sql, "ALTER TABLE orders ENGINE = InnoDB")
        self.assertConfirmed("")
        self.assertIn("hookonce: no-rollback", self.shop.errors())

    def test_myisam_may_be_read(self):
        self.store.sql("CREATE TABLE prices ENGINE = MyISAM SELECT 1 AS amount")
        self.addCleanup(self.store.sql, "DROP TABLE prices")
        self.assertConfirmed("then UPDATE customers SET id = (SELECT amount FROM prices)")

    def test_a_temporary_table_does_not_commit(self):
        self.assertConfirmed("then CREATE TEMPORARY TABLE t (x INT)")

    def test_a_hidden_commit_is_reported(self):
        """An error with a confirmation is the contradiction that opens a review."""
        self.store.sql("CREATE PROCEDURE commits() COMMIT")
        self.addCleanup(self.store.sql, "DROP PROCEDURE commits")
        self.shop.write("mode", "then CALL commits()")
        self.assertEqual(self.post(), (500, KEY))
        self.assertStored(1, 1)

    def test_nothing_runs_after_the_server_has_rolled_back(self):
        """As after a deadlock, the next statement would run in autocommit."""
        self.store.sql("CREATE PROCEDURE fails() BEGIN ROLLBACK; SIGNAL SQLSTATE '40001'; END")
        self.addCleanup(self.store.sql, "DROP PROCEDURE fails")
        self.assertRolledBack("sql CALL fails(); INSERT INTO orders (session_id) VALUES ('late')", 500)

    def test_no_silent_reconnection(self):
        self.shop.write("mode", "stall")
        with ThreadPoolExecutor() as threads:
            response = threads.submit(self.post)
            try:
                hook.wait_for((self.shop.directory / "stalled").exists, what="the request")
                self.store.kill()
                try:
                    self.assertEqual(self.post(KEY[::-1]), (500, None))  # an outage is no unconfirmed success
                finally:
                    self.store.start()
            finally:
                self.shop.write("stalled", "then INSERT INTO orders (session_id) VALUES ('late')")
            self.assertEqual(response.result(), (500, None))
        self.assertStored(0, 0)


class OnPostgreSQL:
    def test_a_hidden_commit_fails(self):
        """The libraries do not know that comments can nest."""
        self.assertRolledBack("then COMMIT /* /* */ */", 500)

    def test_an_aborted_transaction_is_not_confirmed(self):
        self.assertRolledBack("then INSERT INTO customers VALUES (1)", 500)


class InPdo:
    def test_stray_transaction_statements_do_what_they_do_in_autocommit(self):
        """A second BEGIN commits the first on MySQL, is ignored on PostgreSQL, and is an error on SQLite."""
        insert = "INSERT INTO orders (session_id) VALUES ('early')"
        scripts = ["%s; ROLLBACK; COMMIT" % insert]
        if self.store.driver != "sqlite":
            scripts += ["START TRANSACTION READ WRITE; %s; COMMIT" % insert, "BEGIN; %s; BEGIN; %s; ROLLBACK" % (insert, insert)]
        for script in scripts:
            self.shop.write("mode", "sql " + script)
            rows = []
            for key in None, KEY:
                self.assertEqual(self.post(key), (201, key), script)
                rows.append(self.store.sql("SELECT session_id FROM orders ORDER BY id"))
                self.store.sql("DELETE FROM orders; DELETE FROM webhook_marks")
            self.assertEqual(*rows, script)

    def test_a_route_without_a_status(self):
        self.assertConfirmed("200", 200)

    def test_a_status_header_alone(self):
        self.assertRolledBack("200, Status: 404 Not Found", 404)
        self.assertRolledBack("raise, Status: 200 OK", 500)
        self.assertConfirmed("die, Status: 202 Accepted", 202)

    def test_early_output_is_logged(self):
        self.shop.write("mode", "early output")
        self.assertEqual(self.post(), (200, None))
        self.assertRegex(self.shop.errors(), r"cannot send Hookonce-Applied, because output started at .*index\.php:\d+")

    def test_exit_is_success(self):
        self.shop.write("exit is success", "")
        self.addCleanup((self.shop.directory / "exit is success").unlink)
        self.assertRolledBack("fatal 200", 500)
        self.assertRolledBack("raise", 500)
        self.assertConfirmed("die", 200)


class InLaravel:
    def setUp(self):
        super().setUp()
        self.shop.write("with callback", "")

    def test_unbalanced_transactions(self):
        for call in "commit()", "rollBack()":
            self.assertRolledBack("then " + call, 500)

    def test_commit_callbacks_run(self):
        self.assertConfirmed("")
        self.assertTrue((self.shop.directory / "committed").exists())

    def test_a_purged_connection_is_not_replaced(self):
        self.assertRolledBack("sql purge()", 500)


EXTRA = {MariaDB: OnMariaDB, PostgreSQL: OnPostgreSQL, SQLite: OnSQLite, Pdo: InPdo, SilentPdo: InPdo, Laravel: InLaravel}
for stack, kind in SHORT + OTHERS * (os.environ.get("STACKS") == "all"):
    name = stack.__name__ + kind.__name__
    globals()[name] = hook.slow(type(name, (EXTRA[stack], EXTRA[kind], AnyPhp, Forward), {"stack": stack, "kind": kind}))
