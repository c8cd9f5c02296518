"""Sees each statement of the work before it is sent, and keeps the work inside its transaction."""
from __future__ import annotations

import asyncio
import contextlib
import logging
import re
from contextvars import ContextVar
from typing import Any, Iterator, NoReturn

# PostgreSQL's SQLSTATE, MySQL's error number, and SQLite's codes for a primary and a unique key.
DUPLICATE_KEY = ("23505", 1062, 1555, 2067)

_COMMENT = r"/\*(?:[^*]|\*(?!/))*\*/|--[^\n]*(?:\n|\Z)"
_START = rf"(?:\s|{_COMMENT})*"
_CONTROL = re.compile(_START + r"(BEGIN|START\s+TRANSACTION|COMMIT|END|ROLLBACK|ABORT)\b(.*)", re.I | re.S)
_SAVEPOINT = re.compile(_START + r"(SAVEPOINT|RELEASE|ROLLBACK(?:\s+WORK|\s+TRANSACTION)?\s+TO)\s+(?:SAVEPOINT\s+)?([^\s;]+)", re.I)
_NOT_OPTIONS = {"WORK", "TRANSACTION", "DEFERRED", "IMMEDIATE", "EXCLUSIVE"}
_HELPER = "hookonce_helper"  # the savepoint that stands for a helper's BEGIN
_NOT_ENDED = "the work has begun a transaction and has not ended it"

log = logging.getLogger("hookonce")


class NotApplied(Exception):
    """The work's changes cannot be committed. The framework responds with 500, and hookonce retries."""


class _Savepoint:
    def __init__(self, name: str, must_end: bool) -> None:
        self.name, self.must_end = name, must_end
        self.is_open = True
        self.is_shared = False  # another task or thread has run a statement since it was set


# The savepoints that the current task or thread has set, or inside which the task was started.
_own: ContextVar[tuple[_Savepoint, ...]] = ContextVar("hookonce_savepoints", default=())


def is_duplicate_key(error: BaseException | None) -> bool:
    """Takes the driver's exception. The work may catch this error, because that row exists."""
    codes = [getattr(error, name, None) for name in ("sqlstate", "pgcode", "sqlite_errorcode")]
    return any(code in DUPLICATE_KEY for code in (*codes, *getattr(error, "args", ())[:1]))


def undoes_or_ends_a_block(sql: str) -> bool:
    savepoint = _SAVEPOINT.match(sql)
    return savepoint is not None and savepoint[1].upper() != "SAVEPOINT"


class Guard:
    def __init__(self, is_mysql: bool = False) -> None:
        self.is_mysql = is_mysql
        self.no_op = "DO 0" if is_mysql else "SELECT 1 WHERE 1 = 0"
        self.driver: Any = None  # the driver's connection, while the work runs
        self.failure: BaseException | None = None  # the first error that rules out a commit, even if the work catches it
        self.has_ended = False
        self._savepoints: list[_Savepoint] = []
        self._tasks: set[asyncio.Task[Any]] = set()

    def fail(self, error: BaseException) -> None:
        self.failure = self.failure or error

    @contextlib.contextmanager
    def watching(self) -> Iterator[None]:
        """An exception from this block fails the attempt, even if a caller catches it."""
        try:
            yield
        except BaseException as error:
            self.fail(error)
            raise

    def refuse(self, reason: str) -> NoReturn:
        error = NotApplied(reason)
        self.fail(error)
        raise error

    def check(self) -> None:
        """Stops work that continues after a failure. MySQL and SQLite would commit the mark without the effect."""
        if isinstance(self.failure, NotApplied):
            raise self.failure
        if self.failure:
            raise NotApplied("the work has caught an error, and its transaction is rolled back") from self.failure

    def check_result(self) -> None:
        """Follows work that has reported success."""
        if self.has_running_branch():
            self.refuse("the work has returned while one of its tasks is still running: await every task")
        if any(savepoint.must_end for savepoint in self._savepoints):
            self.refuse(_NOT_ENDED)
        self.check()

    def has_running_branch(self) -> bool:
        return any(not task.done() and task is not asyncio.current_task() for task in self._tasks)

    def admit(self, sql: str = "", must_end: bool = False) -> str:
        """Returns the statement to send in place of this one, or raises NotApplied.

        must_end says that a SAVEPOINT stands for a transaction block, which the work may not leave open.
        """
        self._require_transaction()
        if not undoes_or_ends_a_block(sql):  # the work's blocks must be able to end after a failure
            self.check()
            sql = self._translate(sql)
        savepoint = _SAVEPOINT.match(sql)
        if savepoint is None:
            self._note_branch()
        elif savepoint[1].upper() == "SAVEPOINT":
            self._note_branch()
            self._set(_plain(savepoint[2]), must_end)
        else:
            self._end(_plain(savepoint[2]), is_release=savepoint[1].upper() == "RELEASE")
        return sql

    def admit_any(self, query: Any) -> Any:
        """Like admit(), for a driver that also takes bytes, and objects such as psycopg's SQL()."""
        sql = query.decode("latin-1") if isinstance(query, bytes) else query if isinstance(query, str) else ""
        admitted = self.admit(sql)
        return query if admitted == sql else admitted

    def _require_transaction(self) -> None:
        """A statement outside the transaction would be committed without the mark."""
        if self.has_ended:
            reason = "a statement was refused, because the work has ended: await every task and thread, and keep no handle"
            if not self.failure:  # nobody may be waiting for this task's exception
                log.error("hookonce: %s", reason)
            self.refuse(reason)
        if not self.is_mysql and not _in_transaction(self.driver):  # MySQL's drivers cannot tell
            self.refuse("the work has ended its transaction")

    def _translate(self, sql: str) -> str:
        """Turns a helper's own transaction into a savepoint."""
        control = _CONTROL.match(sql)
        if control is None:
            return sql
        verb, rest = control[1].upper(), re.sub(_COMMENT, " ", control[2]).rstrip("; \t\r\n")
        if ";" in rest:  # a script, or a compound statement
            return sql
        if not _NOT_OPTIONS.issuperset(rest.upper().split()):
            self.refuse(f"inside the work, {verb} cannot have options")
        has_begun = self._find(_HELPER) is not None
        if verb in ("COMMIT", "END"):
            return f"RELEASE SAVEPOINT {_HELPER}" if has_begun else self.no_op
        if verb in ("ROLLBACK", "ABORT"):
            if not has_begun:
                self.refuse("the work has rolled back without having begun a transaction of its own")
            return f"ROLLBACK TO SAVEPOINT {_HELPER}"
        if has_begun:
            self.refuse("the work has sent BEGIN twice")
        return f"SAVEPOINT {_HELPER}"

    def _note_branch(self) -> None:
        for savepoint in self._savepoints:
            savepoint.is_shared |= savepoint not in _own.get()
        with contextlib.suppress(RuntimeError):  # there is no event loop
            task = asyncio.current_task()
            if task:
                self._tasks.add(task)

    def _find(self, name: str) -> int | None:
        return next((index for index in reversed(range(len(self._savepoints))) if self._savepoints[index].name == name), None)

    def _set(self, name: str, must_end: bool) -> None:
        savepoint = _Savepoint(name, must_end or name == _HELPER)
        self._savepoints.append(savepoint)
        _own.set((*(own for own in _own.get() if own.is_open), savepoint))

    def _end(self, name: str, is_release: bool) -> None:
        index = self._find(name)
        if index is None:
            return
        if is_release and any(inner.must_end for inner in self._savepoints[index + 1:]):
            self.fail(NotApplied(_NOT_ENDED))
        if not is_release and self._savepoints[index].is_shared:
            self.fail(NotApplied("a nested rollback has undone statements of a parallel branch: run such blocks one after another"))
        self._forget(index if is_release or name == _HELPER else index + 1)  # ROLLBACK TO keeps its savepoint

    def _forget(self, index: int) -> None:
        for savepoint in self._savepoints[index:]:
            savepoint.is_open = False
        del self._savepoints[index:]

    def end(self) -> None:
        """Refuses every later statement."""
        self.has_ended = True
        self._forget(0)


def _plain(name: str) -> str:
    return name.strip('"`').lower()


def _in_transaction(driver: Any) -> bool:
    """True also for an unknown driver."""
    if hasattr(driver, "in_transaction"):  # SQLite
        return bool(driver.in_transaction)
    if hasattr(driver, "is_in_transaction"):  # asyncpg
        return bool(driver.is_in_transaction())
    return getattr(getattr(driver, "info", None), "transaction_status", None) != 0  # libpq's PQTRANS_IDLE
