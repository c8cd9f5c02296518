"""Mutants of src/sdk/python, by guarantee. tests/tools/mutants.py describes the format."""

FORWARD = "src/sdk/python/hookonce/forward.py"
TRANSACTION = "src/sdk/python/hookonce/transaction.py"
SQLALCHEMY = "src/sdk/python/hookonce/sqlalchemy.py"
ATOMIC = "src/sdk/python/webhook_marks/atomic.py"
DECORATOR = "src/sdk/python/webhook_marks/decorators.py"
CONFORMANCE = "sdk/test_conformance.py::python_"
MIDDLEWARES = "sdk/test_middlewares.py::"
WORK = "sdk/test_python.py::Work::"

MUTANTS = {
    1: (
        ("Django commits after an error status", [(DECORATOR, "raise _ErrorStatus", "pass")],
         [MIDDLEWARES + "DjangoSQLite::test_failures_are_retried"]),
        ("Python ignores a caught error", [(TRANSACTION, "self.failure = self.failure or error", "pass")],
         [CONFORMANCE + "DjangoFunction_SQLite::test_a_caught_error_is_not_confirmed_silently"]),
        ("Python does not read the mark back", [(TRANSACTION, "if not await self.read_back():", "if False:")],
         [CONFORMANCE + "DjangoFunction_SQLite::test_the_mark_is_read_back"]),
        ("Python keeps the mark of failed work that has committed", [(TRANSACTION, "await self._undo()", "pass")],
         [CONFORMANCE + "FlaskSQLAlchemy_MariaDB::test_failed_work_that_has_committed_leaves_no_mark"]),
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
        ("Python deletes a concurrent duplicate's mark", [(TRANSACTION, "await self.execute(SELECT_MARK) == self._mark", "bool(await self.execute(SELECT_MARK))")],
         [WORK + "test_psycopg"]),
        ("Django continues after SQLite's rollback", [(ATOMIC, "not self.session.in_transaction", "False")],
         [MIDDLEWARES + "DjangoSQLite::test_a_duplicate_key_that_ends_the_transaction"]),
    ),
    5: (
        ("Python accepts a forged key", [(FORWARD, 'hmac.compare_digest(mac, value.encode(errors="replace"))', "True")],
         [CONFORMANCE + "DjangoFunction_SQLite::test_bad_signatures"]),
    ),
    10: (
        ("Django uses READ COMMITTED with a binary log of statements", [(DECORATOR, '"STATEMENT"', '""')], [WORK + "test_django_on_mariadb"]),
    ),
}
