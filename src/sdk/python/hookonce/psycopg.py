"""once() and once_async() for psycopg 3 and its pools."""
from __future__ import annotations

import contextlib
import functools
import re
import sys
from typing import TYPE_CHECKING, Any, AsyncIterator, Awaitable, Callable, Generator, TypeVar

from psycopg import AsyncConnection, AsyncCursor, Connection, Cursor, IntegrityError, Rollback
from psycopg.pq import TransactionStatus
from psycopg.rows import tuple_row
from psycopg.sql import Composable

from .forward import Forward, Request
from .guard import Guard, NotApplied
from .slots import async_slot, slot
from .transaction import Rows, Transaction, complete, enclosing, only_call, require_awaitable, require_none

if TYPE_CHECKING:  # a separate package
    from psycopg_pool import AsyncConnectionPool, ConnectionPool

__all__ = ["once", "once_async"]

Row = TypeVar("Row")
Steps = Generator[Any, Any, Any]
_OVERRIDDEN = "_start_query", "_exec_command", "_commit_gen", "_rollback_gen", "_num_transactions"  # private, so a version may rename them


def once(request: Request, db: Connection[Row] | ConnectionPool[Connection[Row]], work: Callable[[Connection[Row]], None], *,
         secret: str | None = None) -> dict[str, str]:
    """Calls work(connection) in one transaction with the request's mark, unless that mark exists.

    Call it after checking the provider's signature, and respond with the headers that it returns. db is a pool, or a
    connection that no other request uses meanwhile.
    """
    if not isinstance(db, Connection) and not _is_pool(db, "ConnectionPool"):
        raise TypeError(f"once() needs a psycopg.Connection or a ConnectionPool, not {type(db).__name__}; for asyncio, use once_async()")
    with only_call(Forward(request, "psycopg", "function", secret)) as forward:
        outer = _shared(forward, db)
        if outer:
            return outer.join(work, outer.handle)
        if isinstance(db, Connection):
            return complete(_Transaction(forward, db, work).apply())
        with slot(db, db.max_size or None, db.timeout), db.connection() as connection:
            return complete(_Transaction(forward, connection, work).apply())


async def once_async(request: Request, db: AsyncConnection[Row] | AsyncConnectionPool[AsyncConnection[Row]],
                     work: Callable[[AsyncConnection[Row]], Awaitable[None]], *, secret: str | None = None) -> dict[str, str]:
    """Like once(), but awaits work(connection)."""
    if not isinstance(db, AsyncConnection) and not _is_pool(db, "AsyncConnectionPool"):
        raise TypeError(f"once_async() needs a psycopg.AsyncConnection or an AsyncConnectionPool, not {type(db).__name__}")
    with only_call(Forward(request, "psycopg", "function", secret)) as forward:
        outer = _shared(forward, db)
        if outer:
            return await outer.join_async(work, outer.handle)
        if isinstance(db, AsyncConnection):
            return await _AsyncTransaction(forward, db, work).apply()
        async with async_slot(db, db.max_size or None, db.timeout), db.connection() as connection:
            return await _AsyncTransaction(forward, connection, work).apply()


def _is_pool(db: object, kind: str) -> bool:
    return isinstance(db, getattr(sys.modules.get("psycopg_pool"), kind, ()))


def _shared(forward: Forward, db: object) -> _Base | None:
    """Returns the transaction that a call without a key must join, because it is inside that work and has its connection."""
    outer = enclosing()
    return outer if forward.key is None and isinstance(outer, _Base) and db in (outer.db, outer.handle) else None


@functools.cache
def _guarded_cursor(base: Any) -> Any:
    class GuardedCursor(base):
        __slots__ = ()

        def _execute_gen(self, query: Any, *args: Any, **kwargs: Any) -> Steps:
            guard, text = self.connection._guard, query.as_string(self) if isinstance(query, Composable) else query
            admitted = guard.admit_any(text)
            return (yield from super()._execute_gen(query if admitted is text else admitted, *args, **kwargs))

    return GuardedCursor


@functools.cache
def _guarded_connection(base: Any) -> Any:
    class GuardedConnection(base):
        """The work's view of a connection, with which it shares all state but the count of transaction() blocks.

        It overrides the generators that psycopg runs under the connection's lock, with and without asyncio, so the guard
        sees the statements in the order in which the server does.
        """

        __slots__ = ("_guard", "_num_transactions")

        def __init__(self, db: Any, guard: Guard) -> None:
            setattr(self, "__dict__", db.__dict__)
            self._guard, self._num_transactions = guard, 0

        def __del__(self) -> None:
            """The connection itself warns if it is left open."""

        def cursor(self, *args: Any, **kwargs: Any) -> Any:
            cursor = super().cursor(*args, **kwargs)
            cursor.__class__ = _guarded_cursor(cursor.__class__)
            return cursor

        def close(self) -> Any:
            self._guard.refuse("the work must not close its connection")

        def _start_query(self) -> Steps:
            self._guard.admit()
            yield from ()

        def _exec_command(self, command: Any, *args: Any, **kwargs: Any) -> Steps:
            self._guard.admit(command.decode("latin-1") if isinstance(command, bytes) else "", must_end=True)
            return (yield from super()._exec_command(command, *args, **kwargs))

        def _commit_gen(self) -> Steps:
            return self._end("COMMIT", super()._commit_gen)

        def _rollback_gen(self) -> Steps:
            return self._end("ROLLBACK", super()._rollback_gen)

        def _end(self, verb: str, forbidden: Callable[[], Steps]) -> Steps:
            """Inside a transaction() block of the work, psycopg raises as it does outside."""
            yield from forbidden() if self._num_transactions else super()._exec_command(self._guard.admit(verb).encode())

    return GuardedConnection


class _Base(Transaction):
    integrity_error = IntegrityError
    takes_scripts = True

    def __init__(self, forward: Forward, db: Any, work: Callable[[Any], Any]) -> None:
        if db.info.transaction_status not in (TransactionStatus.IDLE, TransactionStatus.UNKNOWN):
            raise NotApplied("once() cannot run inside an open transaction: commit first, and give each request its own connection")
        for owner, name in (Cursor, "_execute_gen"), *((db, name) for name in _OVERRIDDEN):
            if not hasattr(owner, name):
                raise NotApplied(f"this version of psycopg is not supported, because it lacks {name}")
        super().__init__(forward, "postgresql")
        self.guard.driver = self.db = db
        self.handle, self._work = _guarded_connection(db.__class__)(db, self.guard), work

    async def work(self) -> None:
        try:
            require_none(await self.call())
        except Rollback as error:  # transaction() would take it for a success
            raise NotApplied("the work has rolled its transaction back") from error

    async def call(self) -> object:
        return self._work(self.handle)

    def query(self, sql: str) -> bytes:
        """A script cannot have parameters. Forward has checked that the key is only hex digits."""
        return re.sub(r":(\w+)", lambda name: f"'{self.ids[name[1]]}'", sql).encode()


class _Transaction(_Base):
    @contextlib.asynccontextmanager
    async def atomic(self) -> AsyncIterator[None]:
        with self.db.transaction():
            yield

    async def execute(self, sql: str) -> Rows:
        with Cursor(self.db, row_factory=tuple_row) as cursor:
            cursor.execute(self.query(sql), prepare=False)
            while cursor.nextset():
                pass
            return cursor.fetchall() if cursor.description else [()] * cursor.rowcount


class _AsyncTransaction(_Base):
    @contextlib.asynccontextmanager
    async def atomic(self) -> AsyncIterator[None]:
        async with self.db.transaction():
            yield

    async def execute(self, sql: str) -> Rows:
        async with AsyncCursor(self.db, row_factory=tuple_row) as cursor:
            await cursor.execute(self.query(sql), prepare=False)
            while cursor.nextset():
                pass
            return await cursor.fetchall() if cursor.description else [()] * cursor.rowcount

    async def call(self) -> object:
        return await require_awaitable(self._work(self.handle))
