"""once() for psycopg2 2.9 and later."""
from __future__ import annotations

import contextlib
from typing import AsyncIterator, Callable

from psycopg2 import IntegrityError
from psycopg2.extensions import TRANSACTION_STATUS_IDLE, TRANSACTION_STATUS_UNKNOWN, connection, cursor

from .forward import Forward, Request
from .transaction import NotApplied, Rows, Transaction, complete, require_none

__all__ = ["once"]


def once(request: Request, db: connection, work: Callable[[cursor], None], *, secret: str | None = None) -> dict[str, str]:
    """Calls work(cursor) in one transaction with the request's mark, unless that mark exists.

    Call it after checking the provider's signature, and respond with the headers that it returns. No other request may
    use the connection meanwhile. The work gets a cursor because psycopg2 cannot forbid the connection's commit().
    """
    if not isinstance(db, connection):
        raise TypeError(f"once() needs a psycopg2 connection, not {type(db).__name__}")
    forward = Forward(request, "psycopg2", "function", secret)
    if db.info.transaction_status not in (TRANSACTION_STATUS_IDLE, TRANSACTION_STATUS_UNKNOWN):
        raise NotApplied("once() cannot run inside an open transaction: commit first, and give each request its own connection")
    return complete(_Transaction(forward, db, work).apply())


class _Transaction(Transaction):
    integrity_error = IntegrityError

    def __init__(self, forward: Forward, db: connection, work: Callable[[cursor], object]) -> None:
        super().__init__(forward)
        self.db, self._work = db, work

    @contextlib.asynccontextmanager
    async def atomic(self) -> AsyncIterator[None]:
        with self.db:  # begins a transaction in autocommit too
            yield

    async def execute(self, sql: str) -> Rows:
        with self.db.cursor(cursor_factory=cursor) as plain:
            plain.execute(sql.replace(":key", "%(key)s"), {"key": self.forward.key})
            rows: Rows = plain.fetchall() if plain.description else []
            return rows

    async def work(self) -> None:
        with self.db.cursor() as own:
            require_none(self._work(own))
