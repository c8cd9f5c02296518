"""once() and once_async() for psycopg 3."""
from __future__ import annotations

import contextlib
from typing import Any, AsyncIterator, Awaitable, Callable, TypeVar

from psycopg import AsyncConnection, AsyncCursor, Connection, Cursor, IntegrityError, Rollback
from psycopg.pq import TransactionStatus
from psycopg.rows import tuple_row

from .forward import Forward, Request
from .transaction import NotApplied, Rows, Transaction, complete, require_awaitable, require_none

__all__ = ["once", "once_async"]

Row = TypeVar("Row")


def once(request: Request, db: Connection[Row], work: Callable[[Connection[Row]], None], *, secret: str | None = None) -> dict[str, str]:
    """Calls work(db) in one transaction with the request's mark, unless that mark exists.

    Call it after checking the provider's signature, and respond with the headers that it returns.
    No other request may use the connection meanwhile.
    """
    if not isinstance(db, Connection):
        raise TypeError(f"once() needs a psycopg.Connection, not {type(db).__name__}; for asyncio, use once_async()")
    return complete(_Transaction(Forward(request, "psycopg", "function", secret), db, work).apply())


async def once_async(request: Request, db: AsyncConnection[Row], work: Callable[[AsyncConnection[Row]], Awaitable[None]], *,
                     secret: str | None = None) -> dict[str, str]:
    """Like once(), but awaits work(db)."""
    if not isinstance(db, AsyncConnection):
        raise TypeError(f"once_async() needs a psycopg.AsyncConnection, not {type(db).__name__}")
    return await _AsyncTransaction(Forward(request, "psycopg", "function", secret), db, work).apply()


class _Base(Transaction):
    """Inside transaction(), psycopg itself forbids commit() and rollback()."""

    integrity_error = IntegrityError

    def __init__(self, forward: Forward, db: Any, work: Callable[[Any], Any]) -> None:
        if db.info.transaction_status not in (TransactionStatus.IDLE, TransactionStatus.UNKNOWN):
            raise NotApplied("once() cannot run inside an open transaction: commit first, and give each request its own connection")
        super().__init__(forward)
        self.db, self._work = db, work

    async def work(self) -> None:
        try:
            require_none(await self.call())
        except Rollback as error:  # transaction() would take it for a success
            raise NotApplied("the work has rolled its transaction back") from error

    async def call(self) -> object:
        return self._work(self.db)

    def query(self, sql: str) -> tuple[bytes, dict[str, str | None]]:
        return sql.replace(":key", "%(key)s").encode(), {"key": self.forward.key}


class _Transaction(_Base):
    @contextlib.asynccontextmanager
    async def atomic(self) -> AsyncIterator[None]:
        with self.db.transaction():
            yield

    async def execute(self, sql: str) -> Rows:
        with Cursor(self.db, row_factory=tuple_row) as cursor:
            cursor.execute(*self.query(sql), prepare=False)
            return cursor.fetchall() if cursor.description else []


class _AsyncTransaction(_Base):
    @contextlib.asynccontextmanager
    async def atomic(self) -> AsyncIterator[None]:
        async with self.db.transaction():
            yield

    async def execute(self, sql: str) -> Rows:
        async with AsyncCursor(self.db, row_factory=tuple_row) as cursor:
            await cursor.execute(*self.query(sql), prepare=False)
            return await cursor.fetchall() if cursor.description else []

    async def call(self) -> object:
        return await require_awaitable(self._work(self.db))
