"""once(), and the transaction that it shares with the decorator and the middleware."""
from __future__ import annotations

import contextlib
import functools
from typing import Any, AsyncIterator, Callable, ContextManager, Iterator

from django.apps import apps
from django.conf import settings
from django.db import Error, IntegrityError, connections, router, transaction
from django.http import HttpRequest

from hookonce.forward import Forward, find_secret
from hookonce.guard import NotApplied, is_duplicate_key
from hookonce.slots import slot
from hookonce.transaction import Rows, Transaction, complete, mark_ids, only_call, require_none


def once(request: HttpRequest, work: Callable[[], None], *, using: str | None = None, secret: str | None = None) -> dict[str, str]:
    """Calls work() in one transaction with the request's mark, unless that mark exists.

    Call it after checking the provider's signature, and respond with the headers that it returns. The transaction is
    on the database `using`, by default the one to which the routers write WebhookMark.
    """
    forward = Forward(request, "django", "function", configured_secret(secret))
    call: Callable[[], object] = work
    atomic = Atomic(forward, lambda: require_none(call()), using)
    outer = open_forward(atomic.alias)
    if outer and outer.awaits_function and outer.forward.key == forward.key:
        outer.awaits_function = False  # the middleware has inserted the mark, and will confirm it
        return outer.join(work)
    with only_call(forward):
        if outer and forward.key is None:
            return outer.join(work)
        if atomic.is_nested and not _in_test_case(atomic.alias):
            raise NotApplied("once() cannot run inside an open transaction; with ATOMIC_REQUESTS, decorate the view with non_atomic_requests")
        with atomic.slot():
            return complete(atomic.apply())


def configured_secret(override: str | None = None) -> str:
    return find_secret(override or getattr(settings, "HOOKONCE_SECRET", None))


def open_forward(alias: str | None = None) -> Atomic | None:
    """Returns the transaction whose work is running in this thread, if there is one."""
    wrappers = connections[alias or _marks_database()].execute_wrappers
    return next((wrapper for wrapper in wrappers if isinstance(wrapper, Atomic)), None)


def stored_marks(alias: str, key: str) -> list[str]:
    return list(_model().objects.using(alias).filter(id__in=mark_ids(key).values()).values_list("id", flat=True))


def _model() -> Any:
    """Django imports this module before models can be defined."""
    return apps.get_model("webhook_marks", "WebhookMark")


def _marks_database() -> str:
    return str(router.db_for_write(_model()))  # never a read replica


def _in_test_case(alias: str) -> bool:
    """Django allows a durable block inside the transaction of a TestCase, and inside no other."""
    try:
        with transaction.atomic(alias, durable=True):
            return bool(connections[alias].commit_on_exit)  # false if the application has turned autocommit off
    except RuntimeError:
        return False


class Atomic(Transaction):
    integrity_error = IntegrityError

    def __init__(self, forward: Forward, call: Callable[[], None], using: str | None = None) -> None:
        self.call, self.alias = call, using or _marks_database()
        self.database = connections[self.alias]
        super().__init__(forward, self.database.vendor)
        self.awaits_function = "middleware" in forward.flags
        # A request that holds a connection must not wait for one that may need it, and get_autocommit() would take one.
        self._pool: Any = getattr(self.database, "pool", None) if self.is_postgresql and self.database.connection is None else None
        is_autocommit = self.database.settings_dict["AUTOCOMMIT"] if self._pool else self.database.get_autocommit()
        self.is_nested = not is_autocommit or self.database.in_atomic_block
        self.database_id = self.alias
        self._stored: list[str] = []

    def slot(self) -> ContextManager[None]:
        return slot(self._pool, self._pool.max_size, self._pool.timeout) if self._pool else contextlib.nullcontext()

    @contextlib.asynccontextmanager
    async def atomic(self) -> AsyncIterator[None]:
        with transaction.atomic(self.alias):
            self.guard.driver = self.database.connection
            if self.is_mysql:
                await self.avoid_snapshot(keeps_level=self.database.isolation_level is not None and "function" in self.forward.flags)
            if self.forward.key is not None:
                transaction.on_commit(self._read_marks, self.alias)
            yield
            if self.forward.key is not None:
                self.database.run_on_commit[:] = [(savepoints, self._isolate(callback), *options)
                                                  for savepoints, callback, *options in self.database.run_on_commit]

    def _read_marks(self) -> None:
        """Precedes the work's callbacks, which may leave the connection unusable."""
        with contextlib.suppress(Error):
            self._stored = stored_marks(self.alias, self.ids["key"])

    def _isolate(self, callback: Callable[[], object]) -> Callable[[], None]:
        """After a callback has raised, Django would drop the others."""
        @functools.wraps(callback)
        def isolated() -> None:
            self.run_callback(callback)
        return isolated

    async def execute(self, sql: str) -> Rows:
        """Uses the backend's cursor, because Django's own refuses statements in a block that must roll back."""
        self._require_session()
        with self.database.cursor() as cursor, self.database.wrap_database_errors:
            cursor.cursor.execute(*self.positional(sql))
            return list(cursor.fetchall()) if cursor.description else [()] * cursor.rowcount

    async def read_back(self) -> Rows:
        return [(id,) for id in self._stored or stored_marks(self.alias, self.ids["key"])]

    async def work(self) -> None:
        callbacks = len(self.database.run_on_commit)
        with self.database.execute_wrapper(self), self._noticing_refusals():
            self.call()
        self.guard.check()
        self._require_session()
        if transaction.get_rollback(self.alias):
            raise NotApplied("the work reported success, but its transaction must be rolled back")
        if len(self.database.run_on_commit) > callbacks:
            self.forward.flag("deferred-jobs")

    @contextlib.contextmanager
    def _noticing_refusals(self) -> Iterator[None]:
        """In a transaction, Django refuses commit(), rollback() and set_autocommit(). The work must not carry on as if they had run."""
        self.database.validate_no_atomic_block = self.guard.watching()(self.database.validate_no_atomic_block)
        try:
            yield
        finally:
            del self.database.validate_no_atomic_block

    def _require_session(self) -> None:
        """On a new connection, the effect would be committed without the mark."""
        if self.database.connection is not self.guard.driver:
            self.guard.refuse("the work has closed its connection, or has reconnected to the database")

    def __call__(self, execute: Callable[..., Any], sql: Any, *args: Any) -> Any:
        """Surrounds each statement of the work."""
        self._require_session()
        sql = self.guard.admit_any(sql)
        try:
            return execute(sql, *args)
        except Error as error:
            if not is_duplicate_key(error.__cause__):
                self.guard.fail(error)
            raise
