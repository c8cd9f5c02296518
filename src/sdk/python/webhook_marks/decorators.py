"""Applies a whole view once:

    @csrf_exempt
    @apply_once
    def stripe_webhook(request): ...
"""
from __future__ import annotations

import contextlib
import inspect
from functools import wraps
from typing import Any, Callable

from django.db import Error, transaction
from django.http import HttpRequest, HttpResponse

from hookonce.forward import Forward, Rejected
from hookonce.transaction import NotApplied, complete, log

from .atomic import Atomic, configured_secret, open_forward

__all__ = ["NotApplied", "apply_once"]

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
        return _ViewTransaction(forward, lambda: view(request, *args, **kwargs)).respond()

    return wrapper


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
        self._use_read_committed()
        try:
            complete(self.run())
        except _ErrorStatus:
            return self.response
        except Exception as error:
            if not self.committed or isinstance(error, NotApplied):
                raise
            # A retry would skip the view and hide the lost job. A confirmation with an error status opens a review.
            log.exception("hookonce: the event is committed, but an on_commit callback has failed")
            self.response = _own_response(500, "The event is committed, but an on_commit callback has failed\n")
        if self.is_nested and not self.was_trial:
            transaction.on_commit(self._add_headers, self.alias)  # with ATOMIC_REQUESTS, the commit follows later
        else:
            self._add_headers()
        return self.response

    def _use_read_committed(self) -> None:
        """Django's default on MySQL, unless the settings choose another level. A running transaction cannot change it."""
        if self.is_mysql and self.database.isolation_level != "read committed":
            with contextlib.suppress(Error), self.database.cursor() as cursor:
                cursor.execute("SET TRANSACTION ISOLATION LEVEL READ COMMITTED")

    def _call_view(self) -> None:
        self.response = self.view()
        if not 200 <= self.response.status_code < 300:
            raise _ErrorStatus

    def _add_headers(self) -> None:
        for name, value in complete(self.confirm()).items():
            self.response[name] = value
