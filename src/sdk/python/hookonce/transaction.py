"""The protocol's transaction: the mark and the work commit together or not at all.

The steps are coroutines, so that synchronous and asynchronous adapters share them. A synchronous adapter never
suspends, and complete() runs it without an event loop.
"""
from __future__ import annotations

import contextlib
import inspect
import re
import threading
from abc import ABC, abstractmethod
from contextvars import ContextVar
from typing import Any, AsyncContextManager, Awaitable, Callable, Collection, Coroutine, Iterator, Sequence, TypeVar

from .forward import Forward
from .guard import Guard, NotApplied, log

T = TypeVar("T")
Rows = Sequence[Sequence[Any]]

INSERT_MARK = "INSERT INTO webhook_marks (id, created_at) VALUES (:key, CURRENT_TIMESTAMP)"
# A retry waits five seconds for the attempt that holds its mark. The work then gets the application's own timeout back.
INSERT_MARK_IN_POSTGRESQL = """INSERT INTO webhook_marks (id, created_at) SELECT :key, CURRENT_TIMESTAMP
    FROM set_config('lock_timeout', CASE WHEN set_config('hookonce.timeout', current_setting('lock_timeout'), true) IS NOT NULL THEN '5s' END, true)
    RETURNING set_config('lock_timeout', current_setting('hookonce.timeout'), true)"""
LIMIT_WAIT = "SET @hookonce_timeout = @@innodb_lock_wait_timeout, innodb_lock_wait_timeout = 5"
RESTORE_WAIT = "SET innodb_lock_wait_timeout = @hookonce_timeout"
SELECT_MARKS = "SELECT id FROM webhook_marks WHERE id IN (:key, :unfinished, :finished, :no_rollback)"
DELETE_MARK = "DELETE FROM webhook_marks WHERE id = :key"
INSERT_UNFINISHED = "INSERT INTO webhook_marks (id, created_at) VALUES (:unfinished, CURRENT_TIMESTAMP)"
DELETE_UNFINISHED = "DELETE FROM webhook_marks WHERE id = :unfinished"
INSERT_FINISHED = "INSERT INTO webhook_marks (id, created_at) SELECT :finished, created_at FROM webhook_marks WHERE id = :unfinished"
INSERT_NO_ROLLBACK = "INSERT INTO webhook_marks (id, created_at) VALUES (:no_rollback, CURRENT_TIMESTAMP)"
# PostgreSQL evaluates a held cursor at the commit, and this one raises an error.
FORBID_COMMIT = "DECLARE hookonce CURSOR WITH HOLD FOR SELECT current_setting('hookonce: the work must not commit')"
# The driver's own COMMIT then ends the transaction in which the mark is read back.
COMMIT_AND_READ = "COMMIT; BEGIN; SELECT id FROM webhook_marks WHERE id = :key"
MARKS_WITHOUT_ROLLBACK = """SELECT 1 FROM information_schema.tables JOIN information_schema.engines USING (engine)
    WHERE table_schema = DATABASE() AND table_name = 'webhook_marks' AND transactions = 'NO'"""
SETTINGS = "SHOW VARIABLES WHERE Variable_name IN ('log_bin', 'sql_log_bin', 'binlog_format', 'transaction_isolation', 'tx_isolation')"
CONVERT_MARKS = "webhook_marks cannot roll back: run ALTER TABLE webhook_marks ENGINE = InnoDB"
ENDED_EARLY = "the work has caught a database error, or its transaction has ended early"
SECOND_CALL = "once() was called twice in one request, which has only one mark: do all the work in one call"

MYSQL = "mysql", "mariadb"
DENIED = 1142  # MySQL's error for a missing privilege
INCOMPLETE_ROLLBACK = 1196  # MySQL's warning
NO_SAVEPOINTS = 1178  # MariaDB's error for a savepoint in a transaction that has used an Aria table

_working: ContextVar[Transaction | None] = ContextVar("hookonce_transaction", default=None)
_calls_lock = threading.Lock()
_checked: set[object] = set()  # the databases whose table of marks has been seen to roll back


def enclosing() -> Transaction | None:
    """Returns the transaction whose work has called the current function, or has started the current task."""
    transaction = _working.get()
    return transaction if transaction and not transaction.guard.has_ended else None


@contextlib.contextmanager
def only_call(forward: Forward) -> Iterator[Forward]:
    """Refuses a request's second call, which would take the first call's mark for a duplicate. A failed call does not count."""
    outer = enclosing()
    with _calls_lock:
        calls = forward.calls()
        first = next((call for call in calls + ([outer.forward] if outer else []) if call.key == forward.key), None)
        if first and forward.key is not None:
            log.error("hookonce: %s", SECOND_CALL)
            first.flag("second-call")
            raise NotApplied(SECOND_CALL)
        calls.append(forward)
    if first:
        log.warning("hookonce: %s. With a Hookonce-Key, the second call will fail.", SECOND_CALL)
    try:
        yield forward
    except BaseException:
        if not forward.is_settled:
            calls.remove(forward)
        raise


def mark_ids(key: str) -> dict[str, str]:
    return {"key": key, "unfinished": key[:53] + "-unfinished", "finished": key[:55] + "-finished", "no_rollback": key[:52] + "-no-rollback"}


def is_marked(key: str, stored: Collection[str]) -> bool:
    """Takes those of mark_ids() that are stored. Raises NotApplied for the mark of work that is only partly committed."""
    ids = mark_ids(key)
    if key in stored and ids["unfinished"] in stored and ids["finished"] not in stored:
        raise NotApplied("an attempt has committed part of this event's work and has not finished. Check its rows. "
                         f"To run the work again: DELETE FROM webhook_marks WHERE id LIKE '{key[:53]}%'. "
                         f"To accept the rows as they are: DELETE FROM webhook_marks WHERE id = '{ids['unfinished']}'")
    return key in stored


async def insert_mark(execute: Callable[[str], Awaitable[object]], dialect: str) -> None:
    """If another request has just inserted the key, this waits for that transaction."""
    if dialect not in MYSQL:
        await execute(INSERT_MARK_IN_POSTGRESQL if dialect == "postgresql" else INSERT_MARK)
        return
    await execute(LIMIT_WAIT)
    try:
        await execute(INSERT_MARK)
    finally:
        await execute(RESTORE_WAIT)


class _RollBack(Exception):
    """Leaves atomic() without a commit, for a duplicate or a trial."""


class Transaction(ABC):
    """One attempt to apply a request. A subclass adapts it to a database library."""

    integrity_error: type[Exception]
    database_id: object = None  # for MySQL
    takes_scripts = False  # execute() takes several statements for PostgreSQL, and atomic() ends with nothing but a COMMIT

    def __init__(self, forward: Forward, dialect: str) -> None:
        self.forward, self.dialect = forward, dialect
        self.is_postgresql, self.is_mysql = dialect == "postgresql", dialect in MYSQL
        self.ids = mark_ids(forward.key or "")
        self.guard = Guard(self.is_mysql)
        self._conflict: Exception | None = None
        self._committed_early = False
        self._read_at_commit: Rows | None = None  # the mark, if the commit's round trip has read it back

    @abstractmethod
    def atomic(self) -> AsyncContextManager[object]:
        """Begins the transaction. Commits it at the end of the block, or rolls back after an exception."""

    @abstractmethod
    async def execute(self, sql: str) -> Rows:
        """Runs one statement on the transaction's connection, past the guard, with self.ids as its parameters.

        Returns its rows, or an empty row for each that it has changed. Of a script, it returns the last statement's.
        """

    @abstractmethod
    async def work(self) -> None:
        """Runs the application's code, and shows its statements to the guard."""

    def positional(self, sql: str) -> tuple[str, list[str] | None]:
        """Returns a statement and its parameters for a driver whose placeholder is %s."""
        return re.sub(r":\w+", "%s", sql), [self.ids[name] for name in re.findall(r":(\w+)", sql)] or None

    async def avoid_snapshot(self, keeps_level: bool) -> None:
        """Precedes a transaction's first statement on MySQL. Work that has taken a lock expects to read current rows."""
        values = {value for _, value in await self.execute(SETTINGS)}
        if values & {"READ-COMMITTED", "SERIALIZABLE"}:
            return
        keeps_level |= "STATEMENT" in values and "OFF" not in values  # such a binary log forbids writes at READ COMMITTED
        if (keeps_level or not await self._succeeds("SET TRANSACTION ISOLATION LEVEL READ COMMITTED")) and self.forward.key:
            self.forward.flag("repeatable-read")
            log.warning("hookonce: repeatable-read: the work may read old rows, even after it takes a lock; "
                        "allow READ COMMITTED in the connection's settings and in binlog_format")

    async def read_back(self) -> Rows:
        async with self.atomic():
            return await self.execute(SELECT_MARKS)

    def join(self, work: Callable[..., object], *arguments: object) -> dict[str, str]:
        """Runs the work of an inner call as part of this transaction's work."""
        with self.guard.watching():
            require_none(work(*arguments))
        return {}

    async def join_async(self, work: Callable[..., Awaitable[object]], *arguments: object) -> dict[str, str]:
        with self.guard.watching():
            require_none(await require_awaitable(work(*arguments)))
        return {}

    def run_callback(self, callback: Callable[[], object]) -> None:
        """Runs a callback after the commit. Its failure only adds a flag to the confirmation, because a retry would hide it."""
        try:
            callback()
        except Exception:
            if self.forward.key is None:
                raise
            log.exception("hookonce: the event is committed, but a callback has failed")
            self.forward.flag("failed-after-commit")

    async def apply(self) -> dict[str, str]:
        """Returns the headers of the response."""
        await self.run()
        return await self.confirm()

    @property
    def was_trial(self) -> bool:
        return self.forward.is_trial and not self._conflict

    @property
    def _shares_round_trips(self) -> bool:
        return self.takes_scripts and self.forward.key is not None

    async def run(self) -> None:
        try:
            async with self.atomic():
                if self.forward.key is not None:
                    await self._claim()
                await self._protected_work()
                if self.forward.is_trial:
                    raise _RollBack
                if self._shares_round_trips:
                    # CLOSE keeps its own round trip, during which a task that the work has left behind can still fail the attempt.
                    self._read_at_commit = await self.execute(COMMIT_AND_READ)
                    self.forward.is_settled = True
        except _RollBack:
            pass
        except Exception:
            await self._record_incomplete_rollback()
            raise
        self.forward.is_settled = True
        if self._committed_early:
            raise NotApplied("the work has committed the transaction itself, for example with TRUNCATE")

    async def _record_incomplete_rollback(self) -> None:
        """The retry may take what has remained for the whole effect, so its confirmation must report this attempt."""
        if "no-rollback" in self.forward.flags and self.forward.key is not None and not self.forward.is_trial:
            with contextlib.suppress(Exception):  # an earlier attempt may have stored the row, and the work's error matters more
                async with self.atomic():
                    await self.execute(INSERT_NO_ROLLBACK)

    async def confirm(self) -> dict[str, str]:
        """Reads the mark back, because PostgreSQL turns the COMMIT of a failed transaction into a rollback."""
        if self.forward.key is None:
            return {}
        if self.was_trial:
            return self.forward.response_headers("Hookonce-Trial", "rolled-back")
        rows = await self.read_back() if self._read_at_commit is None else self._read_at_commit
        stored = [id if isinstance(id, str) else bytes(id).decode() for id, in rows]
        if not is_marked(self.forward.key, stored):
            raise self._conflict or NotApplied("the mark was not committed")
        if self.guard.failure:  # a branch that the work has left behind has lost a statement
            self.forward.flag("failed-after-commit")
        if self.ids["no_rollback"] in stored:
            self.forward.flag("no-rollback")
            self.forward.flag("incomplete-rollback")
        return self.forward.response_headers("Hookonce-Applied", self.forward.key)

    async def _claim(self) -> None:
        try:
            if self._shares_round_trips:
                await self.execute(f"{INSERT_MARK_IN_POSTGRESQL}; {FORBID_COMMIT}")
            else:
                await insert_mark(self.execute, self.dialect)
        except self.integrity_error as error:
            # A duplicate writes nothing. In such a table, another attempt may be about to delete the mark.
            if self.is_mysql and await self.execute(MARKS_WITHOUT_ROLLBACK):
                raise NotApplied(CONVERT_MARKS) from None
            self._conflict = error
            self.forward.flag("duplicate")
            raise _RollBack from None
        if self.database_id not in _checked and await self._cannot_roll_back():
            await self.execute(DELETE_MARK)
            raise NotApplied(CONVERT_MARKS)
        _checked.add(self.database_id)
        if not self.is_postgresql:
            with contextlib.suppress(self.integrity_error):  # the row remains if only the mark has been deleted
                await self.execute(INSERT_UNFINISHED)

    async def _protected_work(self) -> None:
        """The cursor and the savepoint disappear with the transaction, and so reveal work that has ended it."""
        if not self._shares_round_trips:
            await self.execute(FORBID_COMMIT if self.is_postgresql else "SAVEPOINT hookonce")
        database = await self._selected_database()
        try:
            await self._guarded_work()
        except Exception:
            with contextlib.suppress(Exception):  # the connection may be lost
                await self._after_failed_work(database)
            raise
        await self._select_again(database)
        try:
            await self.execute("CLOSE hookonce" if self.is_postgresql else "RELEASE SAVEPOINT hookonce")
        except Exception as error:
            if not await self._finish():
                raise NotApplied(ENDED_EARLY) from error
            # The mark is committed with the first part of the work. With the rest, the retry is a true duplicate.
            await self._succeeds("COMMIT")  # SQLite objects if it is in autocommit
            self._committed_early = True
            return
        await self._finish()
        await self._report_no_rollback()
        self.guard.check()

    async def _after_failed_work(self, database: str | None) -> None:
        if self.is_mysql and not self.guard.has_running_branch():  # such a branch may be using the connection
            await self._select_again(database)
            await self._report_no_rollback()

    async def _selected_database(self) -> str | None:
        return str((await self.execute("SELECT DATABASE()"))[0][0]) if self.is_mysql and self.forward.key is not None else None

    async def _select_again(self, database: str | None) -> None:
        """Returns to the database of the marks, if the work has selected another. The connection's next user expects that one too."""
        if database is not None and database != await self._selected_database():
            await self.execute("USE `" + database.replace("`", "``") + "`")

    async def _report_no_rollback(self) -> None:
        if await self._cannot_roll_back():
            self.forward.flag("no-rollback")
            log.warning("hookonce: no-rollback: the work wrote to a table that cannot roll back; convert it to InnoDB")

    async def _guarded_work(self) -> None:
        token = _working.set(self)
        try:
            with self.guard.watching():
                await self.work()
            self.guard.check_result()
        finally:
            self.guard.end()
            _working.reset(token)

    async def _finish(self) -> bool:
        """Records that the work is complete. Returns whether there was an unfinished row."""
        if self.is_postgresql or self.forward.key is None or self.forward.is_trial:
            return False
        try:
            return bool(await self.execute(DELETE_UNFINISHED))
        except Exception as error:
            if getattr(error, "orig", error).args[:1] != (DENIED,):
                raise
        return bool(await self.execute(INSERT_FINISHED))

    async def _cannot_roll_back(self) -> bool:
        """Whether the transaction has written to a table such as a MyISAM one."""
        if not self.is_mysql:
            return False
        if await self._succeeds("SAVEPOINT hookonce_probe"):
            await self.execute("ROLLBACK TO SAVEPOINT hookonce_probe")
        return any(int(code) in (INCOMPLETE_ROLLBACK, NO_SAVEPOINTS) for _, code, _ in await self.execute("SHOW WARNINGS"))

    async def _succeeds(self, sql: str) -> bool:
        try:
            await self.execute(sql)
        except Exception:
            return False
        return True


def complete(steps: Coroutine[Any, Any, T]) -> T:
    """Runs the steps of a synchronous adapter."""
    try:
        steps.send(None)
    except StopIteration as stop:
        result: T = stop.value
        return result
    raise RuntimeError("a synchronous adapter has suspended")


def require_none(result: object) -> None:
    """A returned error response would be ignored, and the body of a coroutine has not run. Both would lose the event."""
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError("work returned a coroutine that was never awaited: once() takes a plain function, and once_async() an async one")
    if result is not None:
        raise TypeError(f"work must return None, not {type(result).__name__}: raise to get a retry, and respond after once()")


def require_awaitable(result: Awaitable[T]) -> Awaitable[T]:
    if not inspect.isawaitable(result):
        raise TypeError("once_async() needs work that is declared with async def")
    return result
