"""once(), and the transaction that it shares with the decorator and the middleware."""
from __future__ import annotations

import contextlib
from typing import Any, AsyncIterator, Callable

from django.apps import apps
from django.conf import settings
from django.db import Error, IntegrityError, connections, router, transaction
from django.http import HttpRequest

from hookonce.forward import Forward, find_secret
from hookonce.transaction import NotApplied, Rows, Transaction, complete, require_none


def once(request: HttpRequest, work: Callable[[], None], *, using: str | None = None, secret: str | None = None) -> dict[str, str]:
    """Calls work() in one transaction with the request's mark, unless that mark exists.

    Call it after checking the provider's signature, and respond with the headers that it returns. The transaction is
    on the database `using`, by default the one to which the routers write WebhookMark.
    """
    forward = Forward(request, "django", "function", configured_secret(secret))
    call: Callable[[], object] = work
    atomic = Atomic(forward, lambda: require_none(call()), using)
    outer = open_forward(atomic.alias)
    if outer and "middleware" in outer.forward.flags and outer.forward.key == forward.key:
        outer.join(atomic.call)
        return {}
    if atomic.is_nested and not _in_test_case(atomic.alias):
        raise NotApplied("once() cannot run inside an open transaction; with ATOMIC_REQUESTS, decorate the view with non_atomic_requests")
    return complete(atomic.apply())


def configured_secret(override: str | None = None) -> str:
    return find_secret(override or getattr(settings, "HOOKONCE_SECRET", None))


def open_forward(alias: str | None = None) -> Atomic | None:
    """Returns the transaction whose work is running in this thread, if there is one."""
    wrappers = connections[alias or _marks_database()].execute_wrappers
    return next((wrapper for wrapper in wrappers if isinstance(wrapper, Atomic)), None)


def create_mark(alias: str, key: str | None) -> None:
    _model().objects.using(alias).create(id=key)


def has_mark(alias: str, key: str | None) -> bool:
    return bool(_model().objects.using(alias).filter(id=key).exists())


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
        super().__init__(forward)
        self.call, self.alias = call, using or _marks_database()
        self.database = connections[self.alias]
        self.is_mysql = self.database.vendor == "mysql"
        self.is_nested = not self.database.get_autocommit() or self.database.in_atomic_block
        self.session: Any = None  # the driver's connection
        self.committed = False

    @contextlib.asynccontextmanager
    async def atomic(self) -> AsyncIterator[None]:
        with transaction.atomic(self.alias):
            self.session = self.database.connection
            transaction.on_commit(self._on_commit, self.alias)  # before the work's callbacks, which may fail
            yield

    def _on_commit(self) -> None:
        self.committed = True

    async def execute(self, sql: str) -> Rows:
        """Uses the backend's cursor, because Django's own refuses statements in a block that must roll back."""
        self._require_session()
        with self.database.cursor() as cursor, self.database.wrap_database_errors:
            cursor.cursor.execute(sql.replace(":key", "%s"), [self.forward.key] if ":key" in sql else None)
            return list(cursor.fetchall()) if cursor.description else []

    async def insert_mark(self) -> None:
        create_mark(self.alias, self.forward.key)

    async def read_back(self) -> bool:
        return has_mark(self.alias, self.forward.key)

    async def work(self) -> None:
        callbacks = len(self.database.run_on_commit)
        with self.database.execute_wrapper(self):
            self.call()
        self.check()
        if transaction.get_rollback(self.alias):
            raise NotApplied("the work reported success, but its transaction must be rolled back")
        if len(self.database.run_on_commit) > callbacks:
            self.forward.flags.append("deferred-jobs")

    def join(self, call: Callable[[], None]) -> None:
        """Runs the work of a once() inside a middleware, which has inserted the mark and will confirm it."""
        try:
            call()
        except BaseException as error:
            self.failure = self.failure or error
            raise

    def check(self) -> None:
        super().check()
        self._require_session()
        if self.database.vendor == "sqlite" and not self.session.in_transaction:  # as after INSERT OR ROLLBACK
            raise NotApplied("SQLite has ended the transaction")

    def _require_session(self) -> None:
        """On a new connection, the effect would be committed without the mark."""
        if self.database.connection is not self.session:
            raise NotApplied("the work has reconnected to the database")

    def __call__(self, execute: Callable[..., Any], sql: Any, *args: Any) -> Any:
        """Surrounds each statement of the work."""
        if not str(sql).startswith(("ROLLBACK", "RELEASE")):  # the work's atomic blocks must be able to end
            self.check()
        try:
            return execute(sql, *args)
        except Error as error:
            self.notice(error, error.__cause__)
            raise
