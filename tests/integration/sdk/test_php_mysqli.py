"""Guarantees 1 and 11 for once() with mysqli: what ordinary mysqli code does, in every report mode, on a PHP without PDO.

test_conformance.py drives the adapter through the protocol.
"""
import json
import os
import shutil
import subprocess
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor

import hook
import php_apps
from app_databases import MariaDB, MySQL
from stack_apps import EXAMPLES
from stack_signer import KEY

OFF, WARNINGS, EXCEPTIONS = "MYSQLI_REPORT_OFF", "MYSQLI_REPORT_ERROR", "MYSQLI_REPORT_ERROR | MYSQLI_REPORT_STRICT"
MODES = OFF, WARNINGS, "MYSQLI_REPORT_STRICT", EXCEPTIONS, "MYSQLI_REPORT_ALL"
PRELUDE = """<?php
    require 'once.php';
    $db = new mysqli('127.0.0.1', 'root', '', 'app', (int) getenv('PORT'));
    function insert(mysqli $db, string $name = 'a'): void { mysqli_query($db, "INSERT INTO orders VALUES ('$name')"); }
    function ignore(callable $call): void { try { @$call(); } catch (Exception) {} }
    /** Prints the confirmed key, or the error. */
    function apply(mysqli $db, callable $work, string $key = '%s'): void {
        try {
            $headers = Hookonce\\once(['REQUEST_METHOD' => 'POST', 'HTTP_HOOKONCE_KEY' => $key], $db, $work);
            echo $headers['Hookonce-Applied'];
        } catch (Throwable $error) {
            echo $error::class, ': ', $error->getMessage();
        }
    }
    [$bad, $duplicate] = ['INSERT INTO orders VALUES (NULL)', 'INSERT INTO customers VALUES (1)'];
""" % KEY
TABLES = """CREATE TABLE orders (name TEXT NOT NULL); CREATE TABLE scratch (id SERIAL);
    CREATE TABLE customers (id INTEGER PRIMARY KEY); INSERT INTO customers VALUES (1);
    CREATE PROCEDURE report() SELECT 1;"""


@hook.slow
class OnMariaDB(unittest.TestCase):
    kind = MariaDB

    @classmethod
    def setUpClass(cls):
        cls.store = cls.kind()
        cls.addClassCleanup(cls.store.close)
        cls.store.sql(TABLES + (EXAMPLES / "php/webhook_marks.sql").read_text())
        cls.directory = cls.enterClassContext(tempfile.TemporaryDirectory())
        shutil.copy(EXAMPLES / "php/once.php", cls.directory)

    def php(self, code, mode=OFF):
        """Starts with empty tables, and returns what the code has printed."""
        self.store.sql("DELETE FROM orders; DELETE FROM webhook_marks")
        return subprocess.run(php_apps.PHP_WITHOUT_PDO, input="%smysqli_report(%s); %s" % (PRELUDE, mode, code), cwd=self.directory,
                              env=hook.environment(PORT=str(self.store.port)), capture_output=True, text=True, timeout=hook.PATIENCE).stdout

    def work(self, code, mode=OFF, before="", after=""):
        """The work inserts the order "a", and then runs the code."""
        return self.php("%s apply($db, function (mysqli $tx) use ($bad, $duplicate, &$seen) { insert($tx); %s }); %s" % (before, code, after), mode)

    def assertStored(self, orders, marks):
        names = "".join(name for name, in self.store.sql("SELECT name FROM orders ORDER BY name"))
        self.assertEqual((names, len(self.store.sql("SELECT id FROM webhook_marks"))), (orders, marks))

    def test_php_has_no_pdo(self):
        self.assertEqual(self.php("var_export(class_exists('PDO'));"), "false")

    def test_the_guides_example(self):
        example = php_apps.guide("php", "Use mysqli").replace("session_id", "name")
        example = example.replace("'localhost', 'USER', 'PASSWORD', 'DATABASE'", "'127.0.0.1', 'root', '', 'app', %d" % self.store.port)
        request = """$_SERVER += ['REQUEST_METHOD' => 'POST', 'HTTP_HOOKONCE_KEY' => '%s'];
            $event = json_decode('{"type": "checkout.session.completed", "data": {"object": {"id": "cs"}}}');""" % KEY
        self.assertEqual(self.php(request + example + "echo $headers['Hookonce-Applied'];"), KEY)
        self.assertStored("cs", 1)

    def test_an_ignored_error_fails_the_attempt(self):
        calls = ("$tx->query($bad)", "mysqli_query($tx, $bad)", "mysqli_real_query($tx, $bad)", "$tx->execute_query($bad)", "$tx->prepare('SELECT no')",
                 "new mysqli_stmt($tx, 'SELECT no')", "$tx->prepare($bad)->execute()", "mysqli_stmt_execute(mysqli_prepare($tx, $bad))",
                 '$tx->multi_query("DO 1; $bad")', '$tx->multi_query("DO 1; $bad") && $tx->next_result()',
                 "$tx->query($bad, MYSQLI_ASYNC) && $tx->reap_async_query()")
        for mode in MODES:
            for call in calls:
                with self.subTest(call, mode=mode):
                    self.assertRegex(self.work("ignore(fn () => %s);" % call, mode, after="insert($db, 'z');"), "cannot be null|Unknown column")
                    self.assertStored("z", 0)

    def test_an_error_stops_the_work_in_every_mode(self):
        for mode in MODES:
            self.assertEqual(self.work("$tx->query($bad) or die('went on');", mode), "mysqli_sql_exception: Column 'name' cannot be null")
            self.assertStored("", 0)

    def test_the_work_sees_what_it_would_without_the_library(self):
        """A duplicate key, a query without an index, and PHP's own warnings."""
        code = """foreach ([fn () => $tx->query($duplicate), fn () => $tx->prepare($duplicate)->execute(), fn () => $tx->query('SELECT * FROM orders')] as $call) {
                try { $seen[] = [(bool) $call(), $tx->errno]; } catch (mysqli_sql_exception $e) { $seen[] = [$e->getCode(), $e->getSqlState(), $e->getMessage()]; }
            }
            $seen[] = $undefined;"""
        for html in "0", "On":
            before = "ini_set('html_errors', '%s'); set_error_handler(function ($level, $text) use (&$seen) { $seen[] = $text; });" % html
            for mode in MODES:
                with self.subTest(mode, html=html):
                    expected = self.php(before + "insert($tx = $db); %s echo json_encode($seen);" % code, mode)
                    self.assertIn("Undefined variable", expected)
                    self.assertEqual(self.work(code, mode, before, "echo json_encode($seen);"), KEY + expected)
                    self.assertStored("a", 1)

    def test_the_handler_gets_the_levels_that_it_is_registered_for(self):
        """Whatever error_reporting() says, and also for a silenced call."""
        code = """$undefined; $none = $undefined; @trim(null); date_default_timezone_set('none'); $tx->query($duplicate);
            foreach ([E_USER_WARNING, E_USER_NOTICE, E_USER_DEPRECATED] as $level) trigger_error('mine', $level);"""
        for mask in "E_ALL", "E_ALL & ~E_DEPRECATED", "E_ALL & ~E_WARNING & ~E_NOTICE", "E_USER_NOTICE", "E_ERROR":
            for reporting in "E_ALL", "0":
                with self.subTest(mask, reporting=reporting):
                    before = """ini_set('display_errors', '0'); error_reporting(%s); $seen = [];
                        set_error_handler(function ($level) use (&$seen) { $seen[] = $level; }, %s);""" % (reporting, mask)
                    after = "trigger_error('later', E_USER_WARNING); echo json_encode($seen);"
                    expected = self.php(before + "$tx = $db;" + code + after, WARNINGS)
                    self.assertEqual(len(json.loads(expected)), {"E_ALL": 8, "E_ALL & ~E_DEPRECATED": 7, "E_USER_NOTICE": 1, "E_ERROR": 0}.get(mask, 5))
                    self.assertEqual(self.work(code, WARNINGS, before, after), KEY + expected)

    def test_a_lost_connection_reaches_the_route_as_mysqlis_exception(self):
        printed = self.work("ignore(fn () => $tx->query('KILL CONNECTION_ID()')); echo 'went on';")
        self.assertRegex(printed, "^mysqli_sql_exception: (Connection was killed|MySQL server has gone away)$|interrupted")
        self.assertStored("", 0)

    def test_the_code_after_the_work_keeps_its_database(self):
        printed = self.work("$tx->select_db('mysql');", after="echo $db->query('SELECT DATABASE()')->fetch_row()[0];")
        self.assertEqual(printed, KEY + "mysql")
        self.assertStored("a", 1)

    def test_a_persistent_connection_keeps_no_lock(self):
        """The visitor comes after all destructors, while PHP's pool still has the connection."""
        before = """$connect = fn ($host) => new mysqli($host, 'root', '', 'app', (int) getenv('PORT')); $db = $connect('p:127.0.0.1');"""
        after = """$visitor = $connect('127.0.0.1'); $visitor->query('SET innodb_lock_wait_timeout = 5');
            ob_start(fn () => ' visited: ' . (int) $visitor->query('DELETE FROM orders'));"""
        for code, error in (("mysqli_close($tx);", "call mysqli_close.. after once"), ("mysqli_close($tx); throw new DomainException('no');", "no"),
                            ("$GLOBALS['unread'] = $tx->query('SELECT 1', MYSQLI_USE_RESULT);", "out of sync")):
            with self.subTest(code):
                self.assertRegex(self.work(code, before=before, after=after), "(?s)%s.* visited: 1$" % error)

    def test_a_persistent_connection_that_the_work_has_opened_again_stays_usable(self):
        before = "$connect = fn () => new mysqli('p:127.0.0.1', 'root', '', 'app', (int) getenv('PORT')); $db = $connect();"
        code = """mysqli_close($tx); $seen = [$again = $GLOBALS['connect']()];
            for ($i = 0; $i < 5; $i++) $seen[] = $again->prepare("INSERT INTO orders VALUES ('never executed')");"""
        self.assertIn("must not close", self.work(code, before=before, after="insert($seen[0], 'z');"))
        self.assertStored("z", 0)

    def test_the_work_cannot_end_the_transaction(self):
        calls = ("$tx->commit()", "mysqli_commit($tx)", "$tx->rollback()", "$tx->begin_transaction()", "$tx->query('LOCK TABLES orders WRITE')",
                 "$tx->autocommit(false) && $tx->autocommit(true)", "$tx->prepare('COMMIT')->execute()", "$tx->multi_query('DO 1; COMMIT')")
        for mode in OFF, EXCEPTIONS:
            for call in calls:
                with self.subTest(call, mode=mode):
                    self.assertIn("the work must not begin, commit or roll back", self.work("ignore(fn () => %s);" % call, mode))
                    self.assertStored("", 0)

    def test_an_open_transaction_is_refused_and_stays_open(self):
        for begin in "$db->begin_transaction();", "$db->autocommit(false);":
            for end, orders in ("commit", "z"), ("rollback", ""):
                self.assertIn("already open", self.work("", before=begin + "insert($db, 'z');", after="$db->%s();" % end))
                self.assertStored(orders, 0)
        self.assertIn("already open", self.work("Hookonce\\once(['REQUEST_METHOD' => 'POST'], $tx, 'insert');"))
        self.assertStored("", 0)

    def test_autocommit_stays_off_and_no_transaction_stays_open(self):
        printed = self.php("""$db->autocommit(false);
            apply($db, fn () => throw new DomainException('no')); apply($db, 'insert'); apply($db, 'insert'); apply($db, 'insert', strrev('%s'));
            insert($db, 'z');""" % KEY)
        self.assertEqual(printed, "DomainException: no" + KEY * 2 + KEY[::-1])
        self.assertStored("aa", 2)

    def test_the_mode_and_the_handler_are_restored(self):
        before = """set_error_handler('var_dump'); $mode = (new mysqli_driver())->report_mode;
            $check = fn () => print json_encode([(new mysqli_driver())->report_mode === $mode, set_error_handler(null)]);
            register_shutdown_function(fn () => register_shutdown_function($check));"""
        for mode in MODES:
            for code, orders in ("", "a"), ("$tx->query($bad);", ""), ("exit;", ""):
                self.assertRegex(self.work(code, mode, before), r'\[true,"var_dump"\]$')
                self.assertStored(orders, len(orders))

    def test_work_that_hides_errors_is_not_confirmed(self):
        for hide in "mysqli_report(%s);" % OFF, "mysqli_report(%s);" % EXCEPTIONS, "set_error_handler(fn () => true);":
            self.assertIn("do that before once()", self.work(hide + "ignore(fn () => $tx->query($bad));"))
            self.assertStored("", 0)

    def test_unread_results(self):
        for code in "$tx->query('CALL report()');", "$tx->real_query('SELECT 1');", \
                "$tx->multi_query('SELECT 1; DO 1; SELECT 2');", "$tx->query('SELECT 1', MYSQLI_USE_RESULT);":
            with self.subTest(code):
                self.assertEqual(self.work(code, after="insert($db, 'z');"), KEY)
                self.assertStored("az", 1)
                self.assertEqual(self.work(code + "throw new DomainException('no');", after="insert($db, 'z');"), "DomainException: no")
                self.assertStored("z", 0)

    def test_a_connection_that_cannot_roll_back_is_closed(self):
        printed = self.work("$seen = $tx->query('SELECT 1', MYSQLI_USE_RESULT);", after="$seen = null; insert($db, 'z');")
        self.assertRegex(printed, "(?s)out of sync.*already closed")
        self.assertStored("", 0)

    def test_the_connections_properties_and_a_subclass(self):
        before = """class Database extends mysqli { #[ReturnTypeWillChange] function query($sql, $mode = 0) { parent::query($sql); return $this->insert_id; } }
            $db = new Database('p:127.0.0.1', 'root', '', 'app', (int) getenv('PORT'));"""
        printed = self.work("$seen = [$tx->query('INSERT INTO scratch VALUES (7000)'), $tx->affected_rows];", before=before, after="echo json_encode($seen);")
        self.assertEqual(printed, KEY + json.dumps([7000, 1], separators=",:"))
        self.assertIn("cannot be null", self.work("ignore(fn () => $tx->query($bad));", before=before))
        self.assertStored("", 0)

    def test_a_temporary_table(self):
        printed = self.work("$tx->query(\"CREATE TEMPORARY TABLE names ENGINE = InnoDB SELECT 'b'\"); $tx->query('INSERT INTO orders SELECT * FROM names');")
        if self.kind is MySQL:
            self.assertIn("xa_detach_on_prepare", printed)
            self.assertStored("", 0)
        else:
            self.assertEqual(printed, KEY)
            self.assertStored("ab", 1)

    def test_nothing_is_written_after_a_deadlock(self):
        """The test has written more rows, so the server rolls back the work, which carries on."""
        code = "ignore(fn () => $tx->query('UPDATE customers SET id = id')); ignore(fn () => insert($tx, 'b'));"
        for mode in OFF, EXCEPTIONS:
            with ThreadPoolExecutor() as threads, self.store.connect("app") as connection, connection.cursor() as cursor:
                for sql in "BEGIN", "INSERT INTO scratch VALUES (NULL)" + ", (NULL)" * 99, "UPDATE customers SET id = id", "DO 0":
                    cursor.execute(sql)
                printed = threads.submit(self.work, code, mode, after="insert($db, 'z');")
                hook.wait_for(lambda: self.store.sql("SELECT 1 FROM information_schema.processlist WHERE info LIKE 'UPDATE customers%'"), what="the work")
                cursor.execute("SELECT * FROM webhook_marks FOR UPDATE")
                cursor.execute("ROLLBACK")
            self.assertIn("Deadlock found", printed.result())
            self.assertStored("z", 0)


if os.environ.get("STACKS") == "all":
    class OnMySQL(OnMariaDB):
        kind = MySQL
