"""A Django project with the app webhook_marks beside it. tests/lib/apps/stack_apps.py describes the modes of its route.

METHOD chooses "function" or "middleware" in place of the decorator.
"""
import contextlib
import hmac
import json
import os
import pathlib
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import django
from django.conf import settings
from django.core.exceptions import ValidationError
from django.core.management import BaseCommand, call_command, execute_from_command_line
from django.db import Error, IntegrityError, connection, models, transaction
from django.http import HttpResponse
from django.urls import path
from django.utils.deprecation import MiddlewareMixin
from django.views.decorators.csrf import csrf_exempt
from python_steps import Steps, finish, route

METHOD = os.environ.get("METHOD", "decorator")
# With None, MySQL keeps its own level instead of Django's default, so that the library has to change it.
OPTIONS = {"sqlite": {"timeout": 300}, "mysql": {"isolation_level": os.environ.get("APP_ISOLATION")},
           "postgresql": {"pool": True} if django.VERSION >= (5, 1) else {}}
url = urlsplit(os.environ["APP_DATABASE"])
settings.configure(
    ALLOWED_HOSTS=["127.0.0.1", "localhost"],
    DATABASES={"default": {"ENGINE": "django.db.backends." + url.scheme.replace("sqlite", "sqlite3"), "HOST": url.hostname, "PORT": url.port,
                           "USER": url.username, "NAME": url.path[1:] if url.hostname else url.path, "ATOMIC_REQUESTS": "ATOMIC_REQUESTS" in os.environ,
                           "OPTIONS": OPTIONS[url.scheme], "CONN_HEALTH_CHECKS": True},
               "replica": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    DATABASE_ROUTERS=["__main__.EmptyReplica"],
    INSTALLED_APPS=["webhook_marks"],
    LOGGING_CONFIG=None,
    MIDDLEWARE=["django.middleware.csrf.CsrfViewMiddleware", "__main__.Middleware"]
    + ["webhook_marks.middleware.ApplyOnceMiddleware"] * (METHOD == "middleware"),
    ROOT_URLCONF="__main__",
    SECRET_KEY="test",
    USE_TZ=True,
)


class EmptyReplica:
    def db_for_read(self, model, **hints):
        return "replica"


class Middleware(MiddlewareMixin):
    def process_request(self, request):
        with open("keys", "a") as keys:
            print(request.headers.get("Hookonce-Key"), file=keys)

    def process_exception(self, request, exception):
        return HttpResponse() if isinstance(exception, LookupError) else None


django.setup()
from webhook_marks.decorators import apply_once  # noqa: E402


class Order(models.Model):
    session_id = models.TextField()

    class Meta:
        app_label = "shop"
        db_table = "orders"


def execute(sql):
    with connection.cursor() as cursor:
        cursor.execute(sql)


class InvalidOrder(Order):
    class Meta:
        app_label = "shop"
        proxy = True

    def clean(self) -> None:
        Order.objects.create(session_id=self.session_id)
        raise ValidationError("invalid")


class DjangoSteps(Steps):
    sql = staticmethod(execute)

    def insert(self, name: str) -> None:
        Order.objects.create(session_id=name)

    async def nested(self, steps: list) -> None:
        await self.inside(transaction.atomic(), steps)

    def rollback(self) -> None:
        transaction.set_rollback(True)

    def invalid(self, name: str) -> None:
        with contextlib.suppress(ValidationError):
            InvalidOrder(session_id=name).full_clean()

    def pool_read(self) -> None:
        """Only another thread takes another connection."""
        with ThreadPoolExecutor() as threads:
            threads.submit(lambda: execute("SELECT 1") or connection.close()).result()

    def close(self) -> None:
        connection.close()

    def after_commit(self, steps: list) -> None:
        transaction.on_commit(lambda: finish(self.run(steps)))


def play(request: object, event: dict) -> dict:
    """Behind the decorator or the middleware, a view may call once() too, but only one time."""
    from webhook_marks import once

    def call(steps: list) -> dict:
        if METHOD != "function" and "second" not in event:
            return finish(DjangoSteps().run(steps)) or {}
        return once(request, lambda: finish(DjangoSteps().run(steps)))
    return finish(route(event, call, DjangoSteps().run))


def prepare(mode):
    if mode == "swallow":
        with contextlib.suppress(Error), transaction.atomic():
            execute("INSERT INTO orders (session_id) VALUES (NULL)")
    elif mode == "duplicate":
        with contextlib.suppress(IntegrityError), transaction.atomic():
            execute("INSERT INTO customers VALUES (1)")
    elif mode == "or rollback":
        with contextlib.suppress(IntegrityError):
            execute("INSERT OR ROLLBACK INTO customers VALUES (1)")
    elif mode == "nested":
        with contextlib.suppress(ValueError), transaction.atomic():
            Order.objects.create(session_id="undone")
            raise ValueError
    elif mode == "reconnect":
        connection.connection.close()
        connection.connect()


def is_signed(request):
    secret = os.environ.get("STRIPE_WEBHOOK_SECRET")
    parts = dict(part.partition("=")[::2] for part in request.headers.get("Stripe-Signature", "").split(","))
    return not secret or parts.get("v1") == hmac.new(secret.encode(), parts.get("t", "").encode() + b"." + request.body, "sha256").hexdigest()


def work(request):
    """Returns the mode in which it has ended."""
    mode = pathlib.Path("mode").read_text()
    prepare(mode)
    if mode != "swallow":
        with transaction.atomic():
            Order.objects.create(session_id=json.loads(request.body)["data"]["object"]["id"])
    if mode not in ("", "duplicate", "stall"):  # a callback adds the flag deferred-jobs
        transaction.on_commit(pathlib.Path("committed").touch)
    if mode.startswith("truncate"):
        execute("TRUNCATE TABLE scratch")
    if mode == "stall":
        pathlib.Path("stalled").touch()
        while (mode := pathlib.Path("stalled").read_text()) == "":
            time.sleep(0.01)
    if mode in ("raise", "rescued", "truncate"):
        raise KeyError(mode) if mode == "rescued" else RuntimeError(mode)
    if mode == "abandon":
        transaction.set_rollback(True)
    return mode


def webhook(request):
    if not is_signed(request):
        return HttpResponse(status=400)
    event = json.loads(request.body)["data"]["object"]
    if "steps" in event:
        return HttpResponse(status=201, headers=play(request, event))
    if METHOD == "function":
        from webhook_marks import once

        def call():
            work(request)
        return HttpResponse(status=201, headers=once(request, call))
    mode = work(request)
    return HttpResponse("from the route", status=int(mode) if mode.isdigit() else 201)


view = apply_once(webhook) if METHOD == "decorator" else webhook
if METHOD == "middleware":  # ATOMIC_REQUESTS would put a transaction around the steps of a request without a key
    atomic_view = transaction.atomic(view)
    view = transaction.non_atomic_requests(lambda request: (atomic_view if "Hookonce-Key" in request.headers else webhook)(request))
urlpatterns = [path("stripe", csrf_exempt(view))]
if "MIGRATE" in os.environ:
    call_command("makemigrations", "webhook_marks", check=True, dry_run=True, verbosity=0)
    call_command("migrate", verbosity=0)
BaseCommand.check_migrations = lambda command: None  # a role with few privileges cannot read their table
execute_from_command_line(["manage.py", "runserver", "--noreload", os.environ["PORT"]])
