"""Mutants of src/sdk/python, by guarantee. tests/tools/mutants.py describes the format."""

FORWARD = "src/sdk/python/hookonce/forward.py"
TRANSACTION = "src/sdk/python/hookonce/transaction.py"
GUARD = "src/sdk/python/hookonce/guard.py"
SLOTS = "src/sdk/python/hookonce/slots.py"
SQLALCHEMY = "src/sdk/python/hookonce/sqlalchemy.py"
DECORATOR = "src/sdk/python/webhook_marks/decorators.py"
CONFORMANCE = "sdk/test_conformance.py::python_"
MIDDLEWARES = "sdk/test_middlewares.py::"
WORK = "sdk/test_python.py::Work::"

MUTANTS = {
    1: (
        ("Django commits after an error status", [(DECORATOR, "raise _ErrorStatus", "pass")],
         [MIDDLEWARES + "DjangoSQLite::test_failures_are_retried"]),
        ("Python ignores a caught error", [(GUARD, "self.failure = self.failure or error", "pass")],
         [CONFORMANCE + "DjangoFunction_SQLite::test_a_caught_error_is_not_confirmed_silently"]),
        ("Python does not read the mark back", [(TRANSACTION, "if not is_marked(self.forward.key, stored):", "if False:")],
         [CONFORMANCE + "DjangoFunction_SQLite::test_the_mark_is_read_back"]),
        ("Python confirms work that is partly committed", [(TRANSACTION, "await self.execute(INSERT_UNFINISHED)", "pass")],
         [CONFORMANCE + "FlaskSQLAlchemy_MariaDB::test_failed_work_that_has_committed_waits_for_the_operator"]),
        ("Python lets the work commit on PostgreSQL", [(TRANSACTION, "CURSOR WITH HOLD FOR", "CURSOR FOR")], [WORK + "test_psycopg"]),
        ("Python skips a second call", [(TRANSACTION, "if first and forward.key is not None:", "if False:")],
         [CONFORMANCE + "DjangoFunction_SQLite::test_second_call"]),
        ("Python confirms a rollback of another branch's rows", [(GUARD, "savepoint.is_shared |= savepoint not in _own.get()", "pass")],
         [CONFORMANCE + "AsyncPsycopg_PostgreSQL::test_parallel_nested_rollback"]),
        ("SQLAlchemy confirms a closed session", [(SQLALCHEMY, "self._has_written or self.session.new", "self.session.new")],
         [CONFORMANCE + "FlaskSQLAlchemy_MariaDB::test_closed_session"]),
        ("SQLAlchemy confirms a change to an object of another session", [(SQLALCHEMY, "self._previous = previous", "self._previous = None")],
         [WORK + "test_sqlalchemy_on_sqlite"]),
        ("SQLAlchemy's commit() commits the mark", [(SQLALCHEMY, '"create_savepoint"', '"control_fully"')],
         [WORK + "test_sqlalchemy_on_sqlite"]),
        ("SQLAlchemy excuses a rollback after further statements", [(SQLALCHEMY, "if not isinstance(statement, RollbackToSavepointClause):", "if False:")],
         [WORK + "test_sqlalchemy_on_sqlite"]),
        ("SQLAlchemy excuses a rollback after begin_nested() has recovered", [(SQLALCHEMY, "return not self.is_undone", "return True")],
         [WORK + "test_sqlalchemy_on_sqlite"]),
        ("SQLAlchemy excuses a rollback for another exception", [(SQLALCHEMY, "return self.error in causes", "return True")],
         [WORK + "test_sqlalchemy_on_sqlite"]),
        ("Django's decorator takes the middleware's mark for a duplicate", [(DECORATOR, " or open_forward():", ":")],
         [WORK + "test_django"]),
    ),
    2: (
        ("Python runs the work of a duplicate", [(TRANSACTION, "raise _RollBack from None", "return")],
         [CONFORMANCE + "DjangoFunction_SQLite::test_a_duplicate_runs_no_work"]),
        ("Python commits a trial", [(TRANSACTION, "if self.forward.is_trial:\n", "if False:\n")],
         [CONFORMANCE + "DjangoFunction_SQLite::test_a_trial_is_rolled_back"]),
        ("SQLAlchemy reads an old snapshot", [(SQLALCHEMY, "keeps_level=chosen is not None", "keeps_level=True")], [CONFORMANCE + "FlaskSQLAlchemy_MariaDB::test_lock_and_sum"]),
        ("Python's handle outlives the work", [(GUARD, "if self.has_ended:", "if False:")], [WORK + "test_psycopg"]),
        ("Python continues after SQLite's rollback", [(GUARD, "return bool(driver.in_transaction)", "return True")],
         [MIDDLEWARES + "DjangoSQLite::test_a_duplicate_key_that_ends_the_transaction"]),
    ),
    5: (
        ("Django's middleware accepts a key without a secret", [(FORWARD, 'elif method == "middleware":', "elif False:")],
         [CONFORMANCE + "DjangoMiddleware_PostgreSQL::test_without_a_secret_a_middleware_rejects_every_key"]),
        ("Python accepts a forged key", [(FORWARD, 'hmac.compare_digest(mac, value.encode(errors="replace"))', "True")],
         [CONFORMANCE + "DjangoFunction_SQLite::test_bad_signatures"]),
    ),
    7: (
        ("Python's backlog takes the whole pool", [(SLOTS, "max(1, size // 2)", "size")], [CONFORMANCE + "Psycopg2_PostgreSQL::test_backlog"]),
    ),
    9: (
        ("Python forgets the write of a failed attempt", [(TRANSACTION, "await self.execute(INSERT_NO_ROLLBACK)", "pass")],
         [CONFORMANCE + "DjangoDecorator_MariaDB::test_the_myisam_write_of_a_failed_attempt_is_reported"]),
        ("Python hides a failed callback", [(TRANSACTION, 'has failed")\n            self.forward.flag("failed-after-commit")', 'has failed")')],
         [CONFORMANCE + "DjangoFunction_SQLite::test_failed_callback"]),
    ),
    10: (
        ("Django uses READ COMMITTED with a binary log of statements", [(TRANSACTION, '"STATEMENT"', '""')], [WORK + "test_django_on_mariadb"]),
    ),
    11: (
        ("Python looks for its marks in the work's database", [(TRANSACTION, "database = await self._selected_database()", "database = None")],
         [CONFORMANCE + "DjangoDecorator_MariaDB::test_another_database"]),
    ),
}
