"""Applies a whole view once. Set HOOKONCE_SECRET, and write:

    @csrf_exempt
    @apply_once
    def stripe_webhook(request): ...
"""
from __future__ import annotations

import inspect
from functools import wraps
from typing import Any, Callable

from django.core.exceptions import ImproperlyConfigured
from django.db import Error, IntegrityError, connections, transaction
from django.http import HttpRequest, HttpResponse

from hookonce.forward import Forward, Rejected
from hookonce.guard import NotApplied, is_duplicate_key, undoes_or_ends_a_block
from hookonce.transaction import CONVERT_MARKS, MARKS_WITHOUT_ROLLBACK, complete, insert_mark as _insert_mark, is_marked, only_call

from .atomic import Atomic, configured_secret, open_forward, stored_marks

__all__ = ["Guard", "NotApplied", "apply_once", "confirm", "insert_mark", "require_innodb"]

View = Callable[..., HttpResponse]


def apply_once(view: View) -> View:
    if inspect.iscoroutinefunction(view):
        raise TypeError("Django's transactions need a synchronous view: use apply_once(async_to_sync(view))")

    @wraps(view)
    def wrapper(request: HttpRequest, *args: Any, **kwargs: Any) -> HttpResponse:
        # Inside the middleware, the mark is this request's own, and must not be taken for a duplicate.
        if "HTTP_HOOKONCE_KEY" not in request.META or open_forward():
            return view(request, *args, **kwargs)
        try:
            forward = Forward(request, "django", "middleware", configured_secret())
        except Rejected as error:
            return _own_response(error.status, error.reason + "\n")
        atomic = _ViewTransaction(forward, lambda: view(request, *args, **kwargs))
        try:
            with only_call(forward), atomic.slot():
                return atomic.respond()
        except _ErrorStatus:
            return atomic.response

    return wrapper


def insert_mark(database: str, key: str) -> bool:
    """Returns whether the key is new. If another request has just inserted it, waits for that transaction.

    This, confirm(), require_innodb() and Guard serve views that hold their own transaction. Unlike once(), they neither
    verify the key's signature nor roll a trial back.
    """
    async def execute(sql: str) -> None:
        cursor.execute(sql.replace(":key", "%s"), [key] if ":key" in sql else None)
    try:
        with transaction.atomic(database), connections[database].cursor() as cursor:
            complete(_insert_mark(execute, connections[database].vendor))
    except IntegrityError:
        return False
    return True


def confirm(database: str, key: str, response: HttpResponse) -> None:
    """Reads the mark back, because PostgreSQL turns the COMMIT of a failed transaction into a rollback."""
    if not is_marked(key, stored_marks(database, key)):
        raise NotApplied("the mark was not committed")
    response["Hookonce-Applied"] = key


def require_innodb(database: str) -> None:
    """MyISAM ignores a rollback, so the mark of a failed view would remain."""
    if connections[database].vendor == "mysql":
        with connections[database].cursor() as cursor:
            cursor.execute(MARKS_WITHOUT_ROLLBACK)
            if cursor.fetchone():
                raise ImproperlyConfigured(CONVERT_MARKS)


class Guard:
    """An execute_wrapper() that stops a view which has reconnected, or caught a database error other than a duplicate key.

    Create it inside the transaction, and call check() before the commit.
    """

    def __init__(self, database: str) -> None:
        self.database = connections[database]
        self.session = self.database.connection
        self.error: Exception | None = None

    def check(self) -> None:
        if self.error:
            raise NotApplied("a statement of the view has failed") from self.error
        if self.database.connection is not self.session:
            raise NotApplied("the view has reconnected to the database")
        if self.database.vendor == "sqlite" and not self.session.in_transaction:  # as after INSERT OR ROLLBACK
            raise NotApplied("SQLite has rolled the transaction back")

    def __call__(self, execute: Callable[..., Any], sql: Any, *args: Any) -> Any:
        if not undoes_or_ends_a_block(str(sql)):
            self.check()
        try:
            return execute(sql, *args)
        except Error as error:
            if not is_duplicate_key(error.__cause__):
                self.error = self.error or error
            raise


def _own_response(status: int, text: str = "") -> HttpResponse:
    response = HttpResponse(text, status=status, content_type="text/plain; charset=utf-8")
    response["Cache-Control"] = "no-store"
    return response


class _ErrorStatus(Exception):
    """Rolls back a view that has responded with a status other than 2xx."""


class _ViewTransaction(Atomic):
    def __init__(self, forward: Forward, view: Callable[[], HttpResponse]) -> None:
        super().__init__(forward, self._call_view)
        self.view = view
        self.response = _own_response(200)  # for a duplicate

    def respond(self) -> HttpResponse:
        complete(self.run())
        if self.is_nested and not self.was_trial:
            transaction.on_commit(self._add_headers, self.alias)  # with ATOMIC_REQUESTS, the commit follows later
        else:
            self._add_headers()
        return self.response

    def _call_view(self) -> None:
        self.response = self.view()
        if not 200 <= self.response.status_code < 300:
            raise _ErrorStatus

    def _add_headers(self) -> None:
        for name, value in complete(self.confirm()).items():
            self.response[name] = value
