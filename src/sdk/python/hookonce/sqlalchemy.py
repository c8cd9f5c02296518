"""once() and once_async() for SQLAlchemy 2, on PostgreSQL, MySQL, MariaDB and SQLite."""
from __future__ import annotations

import contextlib
import functools
import sys
import threading
import weakref
from typing import TYPE_CHECKING, Any, AsyncIterator, Awaitable, Callable, Iterator

from sqlalchemy import CHAR, TIMESTAMP, Column, Connection, Engine, MetaData, Table, event, func, text
from sqlalchemy.engine import ExceptionContext
from sqlalchemy.exc import DBAPIError, IntegrityError
from sqlalchemy.orm import Session, SessionTransaction, scoped_session, sessionmaker
from sqlalchemy.pool import NullPool, Pool, QueuePool, SingletonThreadPool, StaticPool
from sqlalchemy.sql.expression import ReleaseSavepointClause, RollbackToSavepointClause

from .forward import Forward, Request
from .guard import NotApplied, is_duplicate_key
from .slots import TIMEOUT, async_slot, slot
from .transaction import SELECT_MARKS, Rows, Transaction, complete, enclosing, only_call, require_awaitable, require_none

if TYPE_CHECKING:  # these need greenlet, which a synchronous application may not have
    from sqlalchemy.ext.asyncio import AsyncEngine, AsyncSession, async_scoped_session, async_sessionmaker

__all__ = ["marks_table", "once", "once_async"]

_OWN = {"hookonce": True}  # the execution options of statements that are not the work's

_working: dict[Connection | None, _Transaction] = {}
_watched: weakref.WeakSet[object] = weakref.WeakSet()  # the dialects that report their errors, and the scoped sessions that keep ours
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
    with only_call(Forward(request, "sqlalchemy", "function", secret)) as forward:
        outer = _shared(forward, db)
        if outer:
            return outer.join(work, outer.handle)
        session = Session(db) if isinstance(db, Engine) else db.session_factory() if isinstance(db, scoped_session) else db()
        engine = _engine_of(session)
        with _in_scope(db, session) as previous, slot(engine.pool, *_limits(engine.pool)), engine.connect() as connection:
            return complete(_Transaction(forward, db, connection, session, previous, lambda: work(session)).apply())


async def once_async(request: Request, db: AsyncEngine | async_sessionmaker[Any] | async_scoped_session[Any],
                     work: Callable[[AsyncSession], Awaitable[None]], *, secret: str | None = None) -> dict[str, str]:
    """Like once(), but awaits work(session) with an AsyncSession."""
    from sqlalchemy.ext.asyncio import AsyncEngine, AsyncSession, async_scoped_session, async_sessionmaker
    from sqlalchemy.util import await_only

    if not isinstance(db, (AsyncEngine, async_sessionmaker, async_scoped_session)):
        raise TypeError(f"once_async() needs an AsyncEngine, an async_sessionmaker or an async_scoped_session, not {type(db).__name__}")

    def apply(connection: Connection) -> dict[str, str]:
        transaction = _Transaction(forward, db, connection, session, previous, lambda: await_only(require_awaitable(work(session))))
        transaction.watch_async_rollback(session)
        return complete(transaction.apply())

    with only_call(Forward(request, "sqlalchemy", "function", secret)) as forward:
        outer = _shared(forward, db)
        if outer:
            return await outer.join_async(work, outer.handle)
        session = AsyncSession(db) if isinstance(db, AsyncEngine) else db.session_factory() if isinstance(db, async_scoped_session) else db()
        engine = _engine_of(session.sync_session)
        with _in_scope(db, session) as previous:
            async with async_slot(engine.pool, *_limits(engine.pool)), AsyncEngine(engine).connect() as connection:
                session.bind = connection
                return await connection.run_sync(apply)


def _shared(forward: Forward, db: object) -> _Transaction | None:
    """Returns the transaction that a call without a key must join, because it is inside that work and cannot have its own."""
    outer = enclosing()
    if forward.key is None and isinstance(outer, _Transaction) and outer.db is db and (_is_scoped(db) or outer.sqlite):
        return outer
    return None


def _limits(pool: Pool) -> tuple[int | None, float]:
    """Returns the number of connections that the pool can open, or None without a limit, and its timeout."""
    if isinstance(pool, QueuePool):
        return pool.size() + pool._max_overflow if pool._max_overflow >= 0 else None, pool.timeout()
    if isinstance(pool, (NullPool, SingletonThreadPool)):
        return None, TIMEOUT
    return 1 if isinstance(pool, StaticPool) else 8, TIMEOUT


def _engine_of(session: Session) -> Engine:
    bind = session.get_bind()
    if not isinstance(bind, Engine):
        raise TypeError("once() opens its own connection and transaction: bind the sessions to an engine, not to a connection")
    return bind


def _is_scoped(db: object) -> bool:
    return hasattr(db, "registry")  # async_scoped_session cannot be imported without greenlet


def _keep_working_sessions(db: Any) -> None:
    """After remove(), the scope would get a new session, outside the transaction. So for the work's session it only closes."""
    original = db.remove

    def remove() -> Any:
        is_working = db.registry.has() and any(db.registry() is transaction.handle for transaction in list(_working.values()))
        return db.registry().close() if is_working else original()

    with _watched_lock:
        if db not in _watched:
            db.remove = remove
            _watched.add(db)


@contextlib.contextmanager
def _in_scope(db: Any, session: object) -> Iterator[Session | None]:
    """Makes the session that of the current thread, task or request, if db is a scoped session. Yields the one that it replaces."""
    if not _is_scoped(db):
        yield None
        return
    _keep_working_sessions(db)
    previous = db()
    if previous.in_transaction():
        raise NotApplied("once() cannot run inside an open transaction: call the session's commit() or rollback() first")
    db.registry.set(session)
    try:
        yield getattr(previous, "sync_session", previous)
    finally:
        db.registry.set(previous)


def _on_error(context: ExceptionContext) -> None:
    transaction = _working.get(context.connection)
    if transaction and context.sqlalchemy_exception:
        transaction.duplicate = _Duplicate(context.original_exception) if is_duplicate_key(context.original_exception) else None
        if not transaction.duplicate:
            transaction.guard.fail(context.sqlalchemy_exception)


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


class _HeldListeners:
    """Stands in for an event's listeners, and calls another function in their place. A flush can still add to them."""

    def __init__(self, listeners: object, instead: Callable[[Session], None]) -> None:
        self._listeners, self._instead = listeners, instead

    def __call__(self, session: Session) -> None:
        self._instead(session)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._listeners, name)


class _Transaction(Transaction):
    integrity_error = IntegrityError

    def __init__(self, forward: Forward, db: Any, connection: Connection, handle: Any, previous: Session | None, work: Callable[[], object]) -> None:
        super().__init__(forward, connection.dialect.name)
        self.db, self.connection, self.handle, self._work = db, connection, handle, work
        self.session: Session = getattr(handle, "sync_session", handle)
        self._previous = previous
        self.database_id = connection.engine.url
        self.guard.driver = connection.connection.driver_connection
        self.sqlite: Any = self.guard.driver if connection.dialect.name == "sqlite" else None
        self._has_written = False  # since the session's last commit or rollback
        self._own_block: SessionTransaction | None = None  # from the work's session.begin()
        self._is_finishing = False
        self._listeners: list[Callable[[Session], object]] = []
        self.duplicate: _Duplicate | None = None
        self._handled: BaseException | None = None
        _watch(connection.engine)
        self._join_session()

    def _join_session(self) -> None:
        """Session classes such as Flask-SQLAlchemy's ignore bind, and choose an engine for each statement."""
        choose = self.session.get_bind

        def get_bind(*args: Any, **kwargs: Any) -> Engine | Connection:
            if self.guard.has_ended:
                self.guard.admit()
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

    async def apply(self) -> dict[str, str]:
        try:
            return await super().apply()
        finally:
            for listener in self._listeners if self.forward.is_settled and not self.forward.is_trial else ():
                self.run_callback(functools.partial(listener, self.session))
            self.session.expunge_all()

    @contextlib.asynccontextmanager
    async def atomic(self) -> AsyncIterator[None]:
        self.connection.begin()
        try:
            if self.is_mysql:
                chosen = self.connection.get_execution_options().get("isolation_level") or getattr(self.connection.dialect, "_on_connect_isolation_level")
                await self.avoid_snapshot(keeps_level=chosen is not None)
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
            self.connection.exec_driver_sql("SAVEPOINT hookonce_probe", execution_options=_OWN)
            self.connection.exec_driver_sql("RELEASE SAVEPOINT hookonce_probe", execution_options=_OWN)
        except DBAPIError as error:
            if error.connection_invalidated:
                raise
            raise NotApplied(problem) from error

    def _roll_back(self) -> None:
        """After a commit that has failed or was stopped, SQLAlchemy does not pass a rollback on to the driver."""
        if self.guard.has_running_branch():  # its statement may be queued in the driver, and must reach no other request's transaction
            self.connection.invalidate()
            return
        try:
            self.connection.rollback()
            if not self.connection.invalidated:
                self.connection.connection.rollback()
        except Exception:
            self.connection.invalidate()

    async def read_back(self) -> Rows:
        try:
            return await self.execute(SELECT_MARKS)
        finally:
            self.connection.rollback()

    async def execute(self, sql: str) -> Rows:
        result = self.connection.execute(text(sql), self.ids, execution_options=_OWN)
        return result.all() if result.returns_rows else [()] * result.rowcount

    async def work(self) -> None:
        event.listen(self.connection, "before_cursor_execute", self._on_statement, retval=True)
        event.listen(self.connection, "commit", self._on_end)
        event.listen(self.connection, "rollback", self._on_end)
        event.listen(self.session, "before_commit", self._on_session_commit)
        event.listen(self.session, "after_soft_rollback", self._on_session_rollback)
        event.listen(self.session, "after_transaction_end", self._on_session_end)
        event.listen(self.session, "after_attach", self._on_attach)
        for name in "close", "reset", "invalidate":
            if hasattr(self.session, name):  # reset() is new in 2.0.22
                setattr(self.session, name, functools.partial(self._close, getattr(self.session, name)))
        setattr(self.session, "begin", functools.partial(self._begin, self.session.begin))
        _working[self.connection] = self
        try:
            with self.guard.watching():
                with self._watching_earlier_objects():
                    require_none(self._work())
                self.guard.check_result()
                if _is_scoped(self.db) and self.db() is not self.handle:
                    raise NotApplied("the work has replaced its scoped session")
                self._commit_session()
        except BaseException:
            if not self.guard.has_running_branch():
                with contextlib.suppress(Exception):  # its savepoint is gone if the transaction has ended
                    type(self.session).close(self.session)
            raise
        finally:
            del _working[self.connection]

    @contextlib.contextmanager
    def _watching_earlier_objects(self) -> Iterator[None]:
        """An object that was loaded before the call stays in the scope's previous session, which is outside the transaction."""
        previous = self._previous
        if previous is None:
            yield
            return

        def check(*_: object) -> None:
            if previous.new or previous.deleted or any(map(previous.is_modified, previous.dirty)):
                self.guard.refuse("the work has changed an object that was loaded before once(): load it inside the work")

        event.listen(previous, "before_flush", check)
        try:
            yield
            check()
        except BaseException:
            previous.rollback()  # or a later commit() of the route would write the change, on every attempt
            raise
        finally:
            event.remove(previous, "before_flush", check)

    def _commit_session(self) -> None:
        """Holds the after_commit listeners back until the real commit. They may read the objects, which therefore do not expire."""
        dispatch: Any = self.session.dispatch
        listeners = dispatch.after_commit.for_modify(dispatch)

        def hold(session: Session) -> None:
            self._listeners = list(listeners)
            if self._listeners:
                session.expire_on_commit = False
                self.forward.flag("deferred-jobs")

        dispatch.after_commit = _HeldListeners(listeners, hold)
        self._is_finishing = True
        try:
            self.session.commit()
        finally:
            dispatch.after_commit = listeners

    def _begin(self, begin: Callable[[bool], SessionTransaction], nested: bool = False) -> SessionTransaction:
        transaction = begin(nested)
        if not nested:
            self._own_block = transaction
        return transaction

    def _close(self, close: Callable[[], None]) -> None:
        """Closing is harmless only if it discards nothing."""
        if not self.guard.has_ended and (self._has_written or self.session.new or self.session.dirty or self.session.deleted):
            self.guard.refuse("the work has closed its session with uncommitted changes: call commit() first, or leave the session open")
        close()

    def _on_statement(self, connection: Connection, cursor: object, sql: str, parameters: object, context: Any, many: bool) -> tuple[str, object]:
        if context is not None and context.execution_options.get("hookonce"):
            return sql, parameters
        statement = getattr(getattr(context, "compiled", None), "statement", None)
        if self._is_finishing and isinstance(statement, ReleaseSavepointClause):
            return self.guard.no_op, parameters  # the savepoint is gone if the work has committed early
        if not isinstance(statement, RollbackToSavepointClause):
            self.duplicate = None
        self._has_written |= not sql.lstrip()[:9].upper().startswith(("SELECT", "SAVEPOINT", "RELEASE", "ROLLBACK"))
        return self.guard.admit(sql), parameters

    def _on_session_commit(self, session: Session) -> None:
        """The session's commit() also ends a helper's BEGIN."""
        if not self._is_finishing and not session.in_nested_transaction():
            self.guard.admit("COMMIT")

    def _on_session_end(self, session: Session, transaction: SessionTransaction) -> None:
        if transaction.parent is None:
            self._has_written = False

    def _on_attach(self, session: Session, instance: object) -> None:
        self.duplicate = None

    def _on_end(self, connection: Connection) -> None:
        """Runs before the driver is called, so the exception prevents the commit."""
        if connection in _working:
            self.guard.refuse("the work must not end the connection's transaction: use the session's commit()")

    def _on_session_rollback(self, session: Session, transaction: SessionTransaction) -> None:
        """A rollback means that the work has failed, unless it ends a block of the work's own or directly follows a duplicate key."""
        if transaction.parent is None:
            is_recovery = self.duplicate and self.duplicate.explains_rollback(sys.exc_info()[1] or self._handled)
            if not is_recovery and transaction is not self._own_block:
                self.guard.fail(NotApplied("the work has called rollback(); to undo only a part, use begin_nested()"))
            self.duplicate = None
        elif transaction.nested and self.duplicate:
            self.duplicate.is_undone = True
