"""The protocol's transaction: the mark and the work commit together or not at all.

The steps are coroutines, so that synchronous and asynchronous adapters share them. A synchronous adapter never
suspends, and complete() runs it without an event loop.
"""
from __future__ import annotations

import inspect
import logging
from abc import ABC, abstractmethod
from typing import Any, AsyncContextManager, Awaitable, Coroutine, Sequence, TypeVar

from .forward import Forward

T = TypeVar("T")
Rows = Sequence[Sequence[Any]]

INSERT_MARK = "INSERT INTO webhook_marks (id, created_at) VALUES (:key, CURRENT_TIMESTAMP)"
SELECT_MARK = "SELECT created_at FROM webhook_marks WHERE id = :key"
DELETE_MARK = "DELETE FROM webhook_marks WHERE id = :key"
MARKS_WITHOUT_ROLLBACK = """SELECT 1 FROM information_schema.tables JOIN information_schema.engines USING (engine)
    WHERE table_schema = DATABASE() AND table_name = 'webhook_marks' AND transactions = 'NO'"""
CONVERT_MARKS = "webhook_marks cannot roll back: run ALTER TABLE webhook_marks ENGINE = InnoDB"

# PostgreSQL's SQLSTATE, MySQL's error number, and SQLite's codes for a primary and a unique key.
DUPLICATE_KEY = ("23505", 1062, 1555, 2067)
# With these errors, InnoDB rolls back the whole transaction: a deadlock, and a row changed since the snapshot.
ROLLED_BACK = (1213, 1020)
INCOMPLETE_ROLLBACK = 1196  # MySQL's warning
NO_SAVEPOINTS = 1178  # MariaDB's error for a savepoint in a transaction that has used an Aria table

log = logging.getLogger("hookonce")


class NotApplied(Exception):
    """The work's changes cannot be committed. The framework responds with 500, and hookonce retries."""


class _RollBack(Exception):
    """Leaves atomic() without a commit, for a duplicate or a trial."""


class Transaction(ABC):
    """One attempt to apply a request. A subclass adapts it to a database library."""

    integrity_error: type[Exception]
    is_mysql = False

    def __init__(self, forward: Forward) -> None:
        self.forward = forward
        self.failure: BaseException | None = None  # the first error that rules out a commit, even if the work catches it
        self.rolled_back = False  # the whole transaction is known to be undone
        self._conflict: Exception | None = None
        self._mark: Rows = []  # its time tells this attempt's mark from that of a concurrent duplicate
        self._committed_early = False

    @abstractmethod
    def atomic(self) -> AsyncContextManager[object]:
        """Begins the transaction. Commits it at the end of the block, or rolls back after an exception."""

    @abstractmethod
    async def execute(self, sql: str) -> Rows:
        """Runs one statement on the transaction's connection, with the key as the parameter :key."""

    @abstractmethod
    async def work(self) -> None:
        """Runs the application's code."""

    async def insert_mark(self) -> None:
        """If another request has just inserted the key, this waits for that transaction."""
        await self.execute(INSERT_MARK)

    async def read_back(self) -> bool:
        async with self.atomic():
            return bool(await self.execute(SELECT_MARK))

    def notice(self, error: BaseException, cause: BaseException | None) -> bool:
        """Records a failed statement of the work, with the driver's exception. Returns whether it was a duplicate key,
        which the work may catch: that row exists."""
        codes = [getattr(cause, name, None) for name in ("sqlstate", "pgcode", "sqlite_errorcode")]
        if self.is_mysql and cause:
            codes += cause.args[:1]
            self.rolled_back |= any(code in ROLLED_BACK for code in codes)
        if any(code in DUPLICATE_KEY for code in codes):
            return True
        self.failure = self.failure or error
        return False

    def check(self) -> None:
        """Stops work that continues after a failure. MySQL and SQLite would commit the mark without the effect."""
        if isinstance(self.failure, NotApplied):
            raise self.failure
        if self.failure:
            raise NotApplied("the work has caught an error, and its transaction is rolled back") from self.failure

    async def apply(self) -> dict[str, str]:
        """Returns the headers of the response."""
        await self.run()
        return await self.confirm()

    @property
    def was_trial(self) -> bool:
        return self.forward.is_trial and not self._conflict

    async def run(self) -> None:
        try:
            async with self.atomic():
                if self.forward.key is not None:
                    await self._claim()
                await self._work_in_savepoint()
                if self.forward.is_trial:
                    raise _RollBack
        except _RollBack:
            pass
        if self._committed_early:
            raise NotApplied("the work has committed the transaction itself, for example with TRUNCATE")

    async def confirm(self) -> dict[str, str]:
        """Reads the mark back, because PostgreSQL turns the COMMIT of a failed transaction into a rollback."""
        if self.forward.key is None:
            return {}
        if self.was_trial:
            return self.forward.response_headers("Hookonce-Trial", "rolled-back")
        if not await self.read_back():
            raise self._conflict or NotApplied("the mark was not committed")
        return self.forward.response_headers("Hookonce-Applied", self.forward.key)

    async def _claim(self) -> None:
        try:
            await self.insert_mark()
        except self.integrity_error as error:
            # A duplicate writes nothing. In such a table, another attempt may be about to delete the mark.
            if self.is_mysql and await self.execute(MARKS_WITHOUT_ROLLBACK):
                raise NotApplied(CONVERT_MARKS) from None
            self._conflict = error
            raise _RollBack from None
        if await self._cannot_roll_back():
            await self.execute(DELETE_MARK)
            raise NotApplied(CONVERT_MARKS)
        # In MySQL, a plain read would fix the work's snapshot before the work has taken its locks.
        self._mark = await self.execute(SELECT_MARK + (" FOR UPDATE" if self.is_mysql else ""))

    async def _work_in_savepoint(self) -> None:
        """The savepoint disappears with the transaction, and so reveals work that has committed or rolled back."""
        await self.execute("SAVEPOINT hookonce")
        try:
            await self.work()
            self.check()
            await self._release()
        except BaseException:
            await self._undo()
            raise
        if await self._cannot_roll_back():
            self.forward.flags.append("no-rollback")
            log.warning("hookonce: no-rollback: the work wrote to a table that cannot roll back; convert it to InnoDB")

    async def _release(self) -> None:
        await self._succeeds("SAVEPOINT hookonce_probe")  # keeps PostgreSQL's transaction usable if the release fails
        try:
            await self.execute("RELEASE SAVEPOINT hookonce")
        except Exception as error:
            await self._succeeds("ROLLBACK TO SAVEPOINT hookonce_probe")
            if self.forward.is_trial or not await self._sees_own_mark():
                raise NotApplied("the work has caught a database error, or its transaction has ended early") from error
            # The mark is committed with the first part of the work. With the rest, the retry is a true duplicate.
            await self.execute("COMMIT")
            self._committed_early = True

    async def _undo(self) -> None:
        """Failed work may have committed the mark, as TRUNCATE does in MySQL. The retry must run it again."""
        if self.rolled_back or await self._succeeds("ROLLBACK TO SAVEPOINT hookonce"):
            return
        await self._succeeds("ROLLBACK")
        if await self._sees_own_mark():
            await self.execute(DELETE_MARK)
            await self._succeeds("COMMIT")  # SQLite objects if it is in autocommit

    async def _sees_own_mark(self) -> bool:
        try:
            return bool(self._mark) and await self.execute(SELECT_MARK) == self._mark
        except Exception:  # the connection is lost, or PostgreSQL's transaction has failed
            return False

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
