"""Applies each webhook that hookonce forwards exactly once.

Add "webhook_marks" to INSTALLED_APPS, run "manage.py migrate", and decorate your view:

    @csrf_exempt
    @apply_once
    def stripe_webhook(request): ...

The request's Hookonce-Key is inserted as a "mark" in the same transaction as the view's changes. A retry finds
the mark and skips the view. The Hookonce-Applied response header tells hookonce that the mark is committed.
"""
import inspect
import re
from functools import wraps
from typing import Any, Callable, Optional

from django.core.exceptions import ImproperlyConfigured
from django.db import Error, IntegrityError, connections, router, transaction
from django.http import HttpRequest, HttpResponse, HttpResponseBadRequest

from .models import WebhookMark

View = Callable[..., HttpResponse]

# PostgreSQL's SQLSTATE, MySQL's error number, and SQLite's codes for a primary and a unique key.
DUPLICATE_KEY = ("23505", 1062, 1555, 2067)


class NotApplied(Exception):
    """The view's changes cannot be committed. Django responds with 500, and hookonce retries."""


def apply_once(view: View) -> View:
    if inspect.iscoroutinefunction(view):
        raise TypeError("Django's transactions need a synchronous view: use apply_once(async_to_sync(view))")

    @wraps(view)
    def wrapper(request: HttpRequest, *args: Any, **kwargs: Any) -> HttpResponse:
        key = request.headers.get("Hookonce-Key")
        if key is None:
            return view(request, *args, **kwargs)
        if not re.fullmatch("[0-9a-f]{64}", key):
            return HttpResponseBadRequest("Hookonce-Key must be 64 lowercase hex digits")

        database = router.db_for_write(WebhookMark)  # never a read replica
        require_innodb(database)
        with transaction.atomic(database):
            guard = Guard(database)
            with connections[database].execute_wrapper(guard):
                response = view(request, *args, **kwargs) if insert_mark(database, key) else HttpResponse()
            if not 200 <= response.status_code < 300:
                transaction.set_rollback(True, database)
                return response
            guard.check()
            if transaction.get_rollback(database):
                raise NotApplied("the view reported success, but its transaction must be rolled back")
            # With ATOMIC_REQUESTS this block is only a savepoint, and the commit follows later.
            transaction.on_commit(lambda: confirm(database, key, response), database)
        return response

    return wrapper


def insert_mark(database: str, key: str) -> bool:
    """Returns whether the key is new. If another request has just inserted it, waits for that transaction."""
    try:
        with transaction.atomic(database):
            WebhookMark.objects.using(database).create(id=key)
    except IntegrityError:
        return False
    return True


def confirm(database: str, key: str, response: HttpResponse) -> None:
    """Reads the mark back, because PostgreSQL turns the COMMIT of a failed transaction into a rollback."""
    if not WebhookMark.objects.using(database).filter(id=key).exists():
        raise NotApplied("the mark was not committed")
    response["Hookonce-Applied"] = key


def require_innodb(database: str) -> None:
    """MyISAM ignores a rollback, so the mark of a failed view would remain."""
    if connections[database].vendor != "mysql":
        return
    with connections[database].cursor() as cursor:
        cursor.execute("SELECT engine FROM information_schema.tables"
                       " WHERE table_schema = DATABASE() AND table_name = 'webhook_marks' AND engine <> 'InnoDB'")
        if cursor.fetchone():
            raise ImproperlyConfigured("webhook_marks and the tables that the view writes must use InnoDB")


class Guard:
    """Stops a view that has caught a database error or reconnected.

    MySQL and SQLite continue after a failed statement, so the mark would be committed without the effect. On a new
    connection, the effect would be committed without the mark. A view may catch a duplicate key: that row exists.
    """

    def __init__(self, database: str) -> None:
        self.database = connections[database]
        self.session = self.database.connection
        self.error: Optional[Exception] = None

    def check(self) -> None:
        if self.error:
            raise NotApplied("a statement of the view has failed") from self.error
        if self.database.connection is not self.session:
            raise NotApplied("the view has reconnected to the database")
        if self.database.vendor == "sqlite" and not self.session.in_transaction:  # as after INSERT OR ROLLBACK
            raise NotApplied("SQLite has rolled the transaction back")

    def __call__(self, execute: Callable[..., Any], sql: Any, *args: Any) -> Any:
        if not str(sql).startswith(("ROLLBACK", "RELEASE")):  # the view's atomic blocks must be able to end
            self.check()
        try:
            return execute(sql, *args)
        except Error as error:
            cause = error.__cause__  # the driver's exception
            codes = [getattr(cause, name, None) for name in ("sqlstate", "pgcode", "sqlite_errorcode")]
            if not any(code in DUPLICATE_KEY for code in (*codes, *error.args)):
                self.error = self.error or error
            raise
