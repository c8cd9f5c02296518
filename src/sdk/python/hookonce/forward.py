"""The protocol's headers: accepts the key of a request, and builds the headers of the response."""
from __future__ import annotations

import contextlib
import hashlib
import hmac
import inspect
import os
import re
import time
from typing import Any, Protocol

VERSION = "2.1.0"
TOLERANCE = 300  # seconds
NO_SECRET = "HOOKONCE_SECRET is not set in the application: set it to the application secret, or to the forward's forward_secret"


class Request(Protocol):
    """The request object of Flask, FastAPI, Django or another framework."""

    @property
    def headers(self) -> Any: ...


class Rejected(Exception):
    """The key is malformed (status 400) or not validly signed (403). No work has run."""

    status: int
    reason: str


class Forward:
    """A request with an accepted key, or with none. The constructor raises Rejected for any other."""

    def __init__(self, request: Request, library: str, method: str, secret: str | None = None) -> None:
        if not hasattr(getattr(request, "headers", None), "items"):
            raise TypeError(f"hookonce needs your framework's request object, not {type(request).__name__}")
        self._request = request
        self._headers = {name.lower(): value for name, value in request.headers.items()}
        self.key: str | None = self._headers.get("hookonce-key")
        self.is_trial = self.key is not None and self._headers.get("hookonce-trial") == "rollback"
        self.library, self.flags = library, [method]
        self.is_settled = False  # the work is committed, or the request is a duplicate
        self._response: dict[str, str] = {}
        if self.key is None:
            return
        if not re.fullmatch("[0-9a-f]{64}", self.key):
            raise _rejection(request, 400, "Hookonce-Key must be 64 lowercase hex digits")
        secret = find_secret(secret)
        if secret:
            problem = self._signature_problem(secret)
            if problem:
                raise _rejection(request, 403, problem)
            self.flags.append("signed")
        elif method == "middleware":  # the route has not verified the provider yet, so any visitor could store a mark
            raise _rejection(request, 403, NO_SECRET)

    def _signature_problem(self, secret: str) -> str | None:
        if "hookonce-signature" not in self._headers:
            return "Hookonce-Key has no Hookonce-Signature"
        elements = [element.strip().partition("=")[::2] for element in self._headers["hookonce-signature"].split(",")]
        sent_at, digest = dict(elements).get("t", ""), dict(elements).get("sha256", "")
        if not re.fullmatch("[0-9]{1,18}", sent_at) or not re.fullmatch("[0-9a-f]{64}", digest):
            return "Hookonce-Signature is malformed"
        text = f"hookonce:{self.key}:{sent_at}:{digest}:{self._headers.get('hookonce-trial', '')}"
        mac = hmac.new(os.fsencode(secret), text.encode(errors="replace"), "sha256").hexdigest().encode()
        if not any(name == "v1" and hmac.compare_digest(mac, value.encode(errors="replace")) for name, value in elements):
            return "Hookonce-Signature does not match HOOKONCE_SECRET"
        if abs(time.time() - int(sent_at)) > TOLERANCE:
            return f"The time in Hookonce-Signature is more than {TOLERANCE} seconds from the application's clock"
        body = _raw_body(self._request)
        if body is not None and hashlib.sha256(body).hexdigest() != digest:
            return "Hookonce-Signature does not match the body"
        return None

    def response_headers(self, name: str, value: str) -> dict[str, str]:
        self._response.update({name: value, "Hookonce-Library": self._describe()})
        return self._response

    def flag(self, name: str) -> None:
        """Also changes the headers that response_headers() has returned."""
        if name not in self.flags:
            self.flags.append(name)
        if self._response:
            self._response["Hookonce-Library"] = self._describe()

    def _describe(self) -> str:
        return "; ".join([f"{self.library}/{VERSION}", *self.flags])

    def calls(self) -> list[Forward]:
        """The request's calls of the library. The list is kept where all objects that wrap one request find it."""
        for name in "environ", "scope", "env", "__dict__":
            with contextlib.suppress(Exception):  # a property may raise anything
                store = getattr(self._request, name)
                if isinstance(store, dict):
                    calls: list[Forward] = store.setdefault("hookonce.calls", [])
                    return calls
        return []


def find_secret(override: str | None) -> str:
    """Returns "" if there is none."""
    return (override or "").strip() or os.environ.get("HOOKONCE_SECRET", "").strip()


def _framework(request: Request) -> str | None:
    """Reads __class__ rather than type(), because Flask's request is a proxy."""
    packages = {base.__module__.partition(".")[0] for base in request.__class__.__mro__}
    if "rest_framework" in packages:
        return "django"
    return next((name for name in ("django", "starlette", "werkzeug") if name in packages), None)


def _raw_body(request: Any) -> bytes | None:
    """Returns None if the framework has consumed the body, or has not read it yet and can do so only asynchronously."""
    framework, body = _framework(request), None
    if framework == "django":
        from django.http.request import RawPostDataException
        try:
            body = request.body
        except RawPostDataException:
            pass
    elif framework == "starlette":
        body = getattr(request, "_body", None)
    elif framework == "werkzeug" and not inspect.iscoroutinefunction(request.get_data):
        body = request.get_data()
        if not body and request.content_length != 0:
            return None
    return body if isinstance(body, bytes) else None


def _rejection(request: Request, status: int, reason: str) -> Rejected:
    """The error is also an instance of the class that the request's framework turns into this status."""
    framework = _framework(request)
    base: type = Exception
    arguments: tuple[object, ...] = (reason,)
    if framework == "django":
        from django.core.exceptions import PermissionDenied, SuspiciousOperation
        base = SuspiciousOperation if status == 400 else PermissionDenied
    elif framework == "starlette":
        from starlette.exceptions import HTTPException
        base, arguments = HTTPException, (status, reason)
    elif framework == "werkzeug":
        from werkzeug.exceptions import BadRequest, Forbidden
        base = BadRequest if status == 400 else Forbidden
    error: Rejected = type("Rejected", (Rejected, base), {"__module__": __name__})(*arguments)
    error.status, error.reason = status, reason
    return error
