"""once() for psycopg2 2.9 and later, and its pools."""
from __future__ import annotations

import contextlib
import functools
import threading
from typing import Any, AsyncIterator, Callable

from psycopg2 import IntegrityError
from psycopg2.errors import UndefinedObject
from psycopg2.extensions import TRANSACTION_STATUS_IDLE, TRANSACTION_STATUS_UNKNOWN, connection, cursor
from psycopg2.pool import AbstractConnectionPool
from psycopg2.sql import Composable

from .forward import Forward, Request
from .guard import NotApplied
from .slots import slot
from .transaction import Rows, Transaction, complete, enclosing, only_call, require_none

__all__ = ["once"]


def once(request: Request, db: connection | AbstractConnectionPool, work: Callable[[cursor], None], *, secret: str | None = None) -> dict[str, str]:
    """Calls work(cursor) in one transaction with the request's mark, unless that mark exists.

    Call it after checking the provider's signature, and respond with the headers that it returns. db is a pool, or a
    connection that no other request uses meanwhile. The work gets a cursor because the connection's commit() fails.
    """
    if not isinstance(db, (connection, AbstractConnectionPool)):
        raise TypeError(f"once() needs a psycopg2 connection or pool, not {type(db).__name__}")
    with only_call(Forward(request, "psycopg2", "function", secret)) as forward:
        outer = enclosing()
        if forward.key is None and isinstance(outer, _Transaction) and outer.db is db:
            with outer.db.cursor() as own:
                return outer.join(work, own)
        if isinstance(db, connection):
            return complete(_Transaction(forward, db, work).apply())
        with slot(db, db.maxconn):
            taken = db.getconn()
            try:
                return complete(_Transaction(forward, taken, work).apply())
            finally:
                db.putconn(taken)


@functools.cache
def _guarded_cursor(base: Any) -> Any:
    class GuardedCursor(base):
        _transaction: _Transaction

        def execute(self, query: Any, *args: Any, **kwargs: Any) -> Any:
            text = query.as_string(self) if isinstance(query, Composable) else query
            with self._transaction.lock:
                return super().execute(self._transaction.guard.admit_any(text), *args, **kwargs)

    def guard(name: str) -> None:
        def method(self: GuardedCursor, *args: Any, **kwargs: Any) -> Any:
            with self._transaction.lock:
                self._transaction.guard.admit()
                return getattr(base, name)(self, *args, **kwargs)
        setattr(GuardedCursor, name, method)

    for name in "executemany", "callproc", "copy_from", "copy_to", "copy_expert":
        guard(name)
    return GuardedCursor


class _Transaction(Transaction):
    integrity_error = IntegrityError

    def __init__(self, forward: Forward, db: connection, work: Callable[[cursor], object]) -> None:
        if db.info.transaction_status not in (TRANSACTION_STATUS_IDLE, TRANSACTION_STATUS_UNKNOWN):
            raise NotApplied("once() cannot run inside an open transaction: commit first, and give each request its own connection")
        super().__init__(forward, "postgresql")
        self.guard.driver = self.db = db
        self.lock = threading.RLock()  # keeps a thread from sending an admitted statement after the rollback
        # The commit() of a subclass or of a proxy may first run statements of its own.
        self.takes_scripts = getattr(type(db), "commit", None) is connection.commit
        self._work = work

    @contextlib.asynccontextmanager
    async def atomic(self) -> AsyncIterator[None]:
        with self.db:  # begins a transaction in autocommit too
            try:
                yield
            finally:
                with self.lock:  # waits for a statement that is under way
                    pass

    async def execute(self, sql: str) -> Rows:
        with self.lock, self.db.cursor(cursor_factory=cursor) as plain:
            plain.execute(*self.positional(sql))
            rows: Rows = plain.fetchall() if plain.description else [()] * plain.rowcount
            return rows

    async def work(self) -> None:
        """The connection is a C object, so only its cursors can be guarded."""
        original: Any = self.db.cursor_factory
        with self.db.cursor() as sample:  # a connection's class may choose the cursor's
            kind: Any = sample.__class__

        def factory(*args: Any, **kwargs: Any) -> Any:
            guarded = _guarded_cursor(kind)(*args, **kwargs)
            guarded._transaction = self
            return guarded

        self.db.cursor_factory = factory
        try:
            with self.db.cursor() as own:
                require_none(self._work(own))
        except UndefinedObject as error:  # also the error of the held cursor, at a commit
            if self.db.info.transaction_status != TRANSACTION_STATUS_IDLE:
                raise
            raise NotApplied("the work must not commit: remove its commit(), because once() commits when the work returns") from error
        finally:
            self.db.cursor_factory = original
