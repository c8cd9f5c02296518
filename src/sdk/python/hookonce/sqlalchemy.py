"""once() and once_async() for SQLAlchemy 2, on PostgreSQL, MySQL, MariaDB and SQLite."""
from __future__ import annotations

import contextlib
import sys
import threading
import weakref
from typing import TYPE_CHECKING, Any, AsyncIterator, Awaitable, Callable, Iterator

from sqlalchemy import CHAR, TIMESTAMP, Column, Connection, Engine, MetaData, Table, event, func, text
from sqlalchemy.engine import ExceptionContext
from sqlalchemy.exc import DBAPIError, IntegrityError
from sqlalchemy.orm import Session, SessionTransaction, scoped_session, sessionmaker
from sqlalchemy.sql.expression import ReleaseSavepointClause, RollbackToSavepointClause

from .forward import Forward, Request
from .transaction import SELECT_MARK, NotApplied, Rows, Transaction, complete, require_awaitable, require_none

if TYPE_CHECKING:  # these need greenlet, which a synchronous application may not have
    from sqlalchemy.ext.asyncio import AsyncEngine, AsyncSession, async_sessionmaker

__all__ = ["marks_table", "once", "once_async"]

_working: dict[Connection | None, _Transaction] = {}
_watched: weakref.WeakSet[object] = weakref.WeakSet()  # the dialects that report their errors
_watched_lock = threading.Lock()


def marks_table(metadata: MetaData) -> Table:
    """Declares webhook_marks, so that create_all() and migration tools know the table."""
    return Table("webhook_marks", metadata, Column("id", CHAR(64), primary_key=True),
                 Column("created_at", TIMESTAMP, nullable=False, server_default=func.current_timestamp()))


def once(request: Request, db: Engine | sessionmaker[Any] | scoped_session[Any], work: Callable[[Session], None], *,
         secret: str | None = None) -> dict[str, str]:
    """Calls work(session) in one transaction with the request's mark, unless that mark exists.

    Call it after checking the provider's signature, and respond with the headers that it returns. The session's
    commit() and rollback() act on a savepoint. A scoped_session, such as Flask-SQLAlchemy's db.session, stands for
    that session while the work runs.
    """
    if not isinstance(db, (Engine, sessionmaker, scoped_session)):
        raise TypeError(f"once() needs an Engine, a sessionmaker or a scoped_session, not {type(db).__name__}; for asyncio, use once_async()")
    forward = Forward(request, "sqlalchemy", "function", secret)
    session = Session(db) if isinstance(db, Engine) else db.session_factory() if isinstance(db, scoped_session) else db()
    with _in_scope(db, session), _engine_of(session).connect() as connection:
        return complete(_Transaction(forward, connection, session, lambda: work(session)).apply())


async def once_async(request: Request, db: AsyncEngine | async_sessionmaker[Any], work: Callable[[AsyncSession], Awaitable[None]], *,
                     secret: str | None = None) -> dict[str, str]:
    """Like once(), but awaits work(session) with an AsyncSession."""
    from sqlalchemy.ext.asyncio import AsyncEngine, AsyncSession, async_sessionmaker
    from sqlalchemy.util import await_only

    if not isinstance(db, (AsyncEngine, async_sessionmaker)):
        raise TypeError(f"once_async() needs an AsyncEngine or an async_sessionmaker, not {type(db).__name__}")
    forward = Forward(request, "sqlalchemy", "function", secret)
    session = AsyncSession(db) if isinstance(db, AsyncEngine) else db()

    def apply(connection: Connection) -> dict[str, str]:
        transaction = _Transaction(forward, connection, session.sync_session, lambda: await_only(require_awaitable(work(session))))
        transaction.watch_async_rollback(session)
        return complete(transaction.apply())

    async with AsyncEngine(_engine_of(session.sync_session)).connect() as connection:
        session.bind = connection
        return await connection.run_sync(apply)


def _engine_of(session: Session) -> Engine:
    bind = session.get_bind()
    if not isinstance(bind, Engine):
        raise TypeError("once() opens its own connection and transaction: bind the sessions to an engine, not to a connection")
    return bind


@contextlib.contextmanager
def _in_scope(db: object, session: Session) -> Iterator[None]:
    """Makes the session that of the current thread or request, if db is a scoped_session."""
    if not isinstance(db, scoped_session):
        yield
        return
    previous = db()
    if previous.in_transaction():
        raise NotApplied("once() cannot run inside an open transaction: call the session's commit() or rollback() first")
    db.registry.set(session)
    try:
        yield
    finally:
        db.registry.set(previous)


def _on_error(context: ExceptionContext) -> None:
    transaction = _working.get(context.connection)
    if transaction and context.sqlalchemy_exception:
        is_duplicate = transaction.notice(context.sqlalchemy_exception, context.original_exception)
        transaction.duplicate = _Duplicate(context.original_exception) if is_duplicate else None


def _watch(engine: Engine) -> None:
    """SQLAlchemy reports errors for a whole engine only, so one listener serves all its requests."""
    with _watched_lock:
        if engine.dialect not in _watched:
            event.listen(engine.dialect, "handle_error", _on_error)
            _watched.add(engine.dialect)


class _Duplicate:
    """A duplicate key after which the work has done nothing else."""

    def __init__(self, error: BaseException) -> None:
        self.error = error
        self.is_undone = False  # by the rollback of a begin_nested()

    def explains_rollback(self, handled: BaseException | None) -> bool:
        """handled is the exception of the except block that has called rollback(), if there is one."""
        if handled is None:
            return not self.is_undone
        causes = []
        while handled is not None and handled not in causes:
            causes.append(handled)
            handled = handled.__cause__
        return self.error in causes


class _Transaction(Transaction):
    integrity_error = IntegrityError

    def __init__(self, forward: Forward, connection: Connection, session: Session, work: Callable[[], object]) -> None:
        super().__init__(forward)
        self.connection, self.session, self._work = connection, session, work
        self.is_mysql = connection.dialect.name in ("mysql", "mariadb")
        self.sqlite: Any = connection.connection.driver_connection if connection.dialect.name == "sqlite" else None
        self.duplicate: _Duplicate | None = None
        self._handled: BaseException | None = None
        _watch(connection.engine)
        self._join_session()

    def _join_session(self) -> None:
        """Session classes such as Flask-SQLAlchemy's ignore bind, and choose an engine for each statement."""
        choose = self.session.get_bind

        def get_bind(*args: Any, **kwargs: Any) -> Engine | Connection:
            bind = choose(*args, **kwargs)
            return self.connection if bind is self.connection.engine else bind

        self.session.get_bind = get_bind  # type: ignore[method-assign]
        self.session.bind = self.connection
        self.session.join_transaction_mode = "create_savepoint"

    def watch_async_rollback(self, session: AsyncSession) -> None:
        """The listeners run in another greenlet, which cannot see the exception that the work is handling."""
        original = session.rollback

        async def rollback() -> None:
            self._handled = sys.exc_info()[1]
            try:
                await original()
            finally:
                self._handled = None

        session.rollback = rollback  # type: ignore[method-assign]

    @contextlib.asynccontextmanager
    async def atomic(self) -> AsyncIterator[None]:
        self.connection.begin()
        try:
            self._require_transaction()
            yield
            self.connection.commit()
        except BaseException:
            self._roll_back()
            raise

    def _require_transaction(self) -> None:
        """In autocommit, the mark would be stored at once, whatever becomes of the work."""
        problem = "once() needs transactions: give it an engine without AUTOCOMMIT"
        if self.sqlite:
            if getattr(self.sqlite, "autocommit", None) is True:
                raise NotApplied(problem)
            if not self.sqlite.in_transaction:  # the driver would begin only at the first write
                self.connection.exec_driver_sql("BEGIN IMMEDIATE")
            return
        try:
            self.connection.exec_driver_sql("SAVEPOINT hookonce_probe")
            self.connection.exec_driver_sql("RELEASE SAVEPOINT hookonce_probe")
        except DBAPIError as error:
            if error.connection_invalidated:
                raise
            raise NotApplied(problem) from error

    def _roll_back(self) -> None:
        """After a commit that has failed or was stopped, SQLAlchemy does not pass a rollback on to the driver."""
        try:
            self.connection.rollback()
            if not self.connection.invalidated:
                self.connection.connection.rollback()
        except Exception:
            self.connection.invalidate()

    async def read_back(self) -> bool:
        return bool(await self.execute(SELECT_MARK))

    async def execute(self, sql: str) -> Rows:
        result = self.connection.execute(text(sql), {"key": self.forward.key} if ":key" in sql else {})
        return result.all() if result.returns_rows else []

    async def work(self) -> None:
        event.listen(self.connection, "before_cursor_execute", self._on_statement)
        event.listen(self.connection, "commit", self._on_end)
        event.listen(self.connection, "rollback", self._on_end)
        event.listen(self.session, "after_soft_rollback", self._on_session_rollback)
        event.listen(self.session, "after_attach", self._on_attach)
        _working[self.connection] = self
        try:
            require_none(self._work())
            self.check()
            self.session.commit()
        finally:
            del _working[self.connection]
            with contextlib.suppress(DBAPIError):  # its savepoint is gone if the transaction has ended
                self.session.close()

    def check(self) -> None:
        super().check()
        if self.sqlite and not self.sqlite.in_transaction:  # as after INSERT OR ROLLBACK
            raise NotApplied("SQLite has ended the transaction")

    def _on_statement(self, connection: Connection, cursor: object, sql: str, parameters: object, context: Any, many: bool) -> None:
        statement = getattr(getattr(context, "compiled", None), "statement", None)
        if not isinstance(statement, RollbackToSavepointClause):
            self.duplicate = None
        if connection in _working and not isinstance(statement, (ReleaseSavepointClause, RollbackToSavepointClause)):
            self.check()

    def _on_attach(self, session: Session, instance: object) -> None:
        self.duplicate = None

    def _on_end(self, connection: Connection) -> None:
        """Runs before the driver is called, so the exception prevents the commit."""
        if connection in _working:
            self.rolled_back = True
            self.failure = self.failure or NotApplied("the work must not end the connection's transaction: use the session's commit()")
            self.check()

    def _on_session_rollback(self, session: Session, transaction: SessionTransaction) -> None:
        """Apart from the recovery directly after a duplicate key, a rollback means that the work has failed."""
        if transaction.parent is None:
            if not (self.duplicate and self.duplicate.explains_rollback(sys.exc_info()[1] or self._handled)):
                self.failure = self.failure or NotApplied("the work has called rollback(); to undo only a part, use begin_nested()")
            self.duplicate = None
        elif transaction.nested and self.duplicate:
            self.duplicate.is_undone = True
