"""What the work can do to each Python library's transaction. tests/integration/sdk/test_python.py runs one class at a time,
with conda-forge's Python or Debian's, on the database in APP_DATABASE."""
import asyncio
import contextlib
import hashlib
import hmac
import itertools
import os
import time
import types
import unittest
import urllib.parse
from typing import Any

from hookonce import NotApplied, Rejected

URL = os.environ["APP_DATABASE"]
KEY = "0123456789abcdef" * 4
REQUEST = types.SimpleNamespace(headers={"Hookonce-Key": KEY})
ORDER, CUSTOMER = "INSERT INTO orders (session_id) VALUES ('cs')", "INSERT INTO customers VALUES (1)"
COUNTS = "SELECT (SELECT count(*) FROM orders), (SELECT count(*) FROM webhook_marks)"


def signed(body: bytes) -> dict[str, str]:
    now, digest = int(time.time()), hashlib.sha256(body).hexdigest()
    mac = hmac.new(b"secret", f"hookonce:{KEY}:{now}:{digest}:".encode(), "sha256").hexdigest()
    return {"Hookonce-Key": KEY, "Hookonce-Signature": f"t={now},sha256={digest},v1={mac}"}


class Case(unittest.TestCase):
    def sql(self, statement: str) -> Any:
        """Runs a statement on a connection of its own, and returns its first row."""
        raise NotImplementedError

    def setUp(self) -> None:
        self.sql("DELETE FROM orders")
        self.sql("DELETE FROM webhook_marks")

    def assertStored(self, orders: int, marks: int) -> None:
        self.assertEqual(tuple(self.sql(COUNTS)), (orders, marks))


class SQLAlchemy(Case):
    def setUp(self) -> None:
        import sqlalchemy
        from hookonce.sqlalchemy import once
        self.url = URL.replace("postgresql:", "postgresql+psycopg:").replace("mysql:", "mysql+pymysql:").replace("sqlite://", "sqlite:///")
        self.sa, self.once, self.engine = sqlalchemy, once, sqlalchemy.create_engine(self.url)
        self.addCleanup(self.engine.dispose)
        super().setUp()

    def sql(self, statement: str) -> Any:
        with self.engine.begin() as connection:  # from the same pool, so a transaction that once() has left open would be committed
            result = connection.exec_driver_sql(statement)
            return result.first() if result.returns_rows else None

    def apply(self, *steps: Any, request: Any = REQUEST, db: Any = None, **options: Any) -> dict[str, str]:
        """A step is a statement or a function of the session. The work catches the error of each."""
        def work(session: Any) -> None:
            for step in steps:
                with contextlib.suppress(self.sa.exc.SQLAlchemyError, NotApplied):
                    session.execute(self.sa.text(step)) if isinstance(step, str) else step(session)
        return self.once(request, db or self.engine, work, **options)

    def test_a_commit_before_a_failure_is_undone(self) -> None:
        for request in REQUEST, types.SimpleNamespace(headers={}):
            self.assertRaises(ZeroDivisionError, self.apply, ORDER, lambda session: session.commit(), lambda _: 1 / 0, request=request)
            self.assertStored(0, 0)

    def test_a_rollback_after_a_duplicate_key_keeps_the_mark(self) -> None:
        for _ in range(2):
            self.assertIn("Hookonce-Applied", self.apply(CUSTOMER, lambda session: session.rollback(), ORDER, lambda session: session.commit()))
        self.assertStored(1, 1)

    def test_any_other_rollback_fails(self) -> None:
        self.assertRaisesRegex(NotApplied, "begin_nested", self.apply, ORDER, lambda session: session.rollback())
        self.assertStored(0, 0)
        self.apply(lambda session: session.begin_nested(), ORDER, lambda session: session.get_nested_transaction().rollback(), ORDER)
        self.assertStored(1, 1)

    def after_a_duplicate(self) -> Any:
        """Yields functions that write an order and catch a duplicate key, and thereby give no reason for a rollback."""
        from sqlalchemy.orm import registry
        table = self.sa.Table("orders", self.sa.MetaData(), autoload_with=self.engine)
        order = type("Order", (), {})
        registry().map_imperatively(order, table)

        def insert(session: Any) -> None:
            session.execute(self.sa.text(ORDER))

        def nested(session: Any) -> None:
            with contextlib.suppress(self.sa.exc.IntegrityError), session.begin_nested():
                session.execute(self.sa.text(CUSTOMER))

        def bare(session: Any) -> None:
            with contextlib.suppress(self.sa.exc.IntegrityError):
                session.execute(self.sa.text(CUSTOMER))
        yield from ((nested, insert), (insert, nested), (bare, lambda session: session.rollback(), insert), (bare, lambda session: session.add(order())))
        if self.engine.name != "postgresql":  # where the transaction has failed
            yield from ((bare, insert), (bare, lambda session: session.commit(), insert))

    def test_an_earlier_duplicate_key_excuses_no_rollback(self) -> None:
        for steps in self.after_a_duplicate():
            self.assertRaisesRegex(NotApplied, "begin_nested", self.apply, *steps, lambda session: session.rollback())
            self.assertStored(0, 0)

    def test_a_rollback_is_excused_only_for_the_duplicates_exception(self) -> None:
        from hookonce.sqlalchemy import once_async
        from sqlalchemy.ext.asyncio import create_async_engine

        def fail(session: Any) -> None:
            try:
                with session.begin_nested() if nested else contextlib.nullcontext():
                    session.execute(self.sa.text(CUSTOMER))
            except self.sa.exc.IntegrityError as error:
                if cause == "duplicate":
                    raise
                if cause == "wrapped":
                    raise LookupError from error
                raise TimeoutError

        def work(session: Any) -> None:
            try:
                fail(session)
            except Exception:
                session.rollback()
            session.execute(self.sa.text(ORDER))

        async def async_work(session: Any) -> None:
            try:
                await session.run_sync(fail)
            except Exception:
                await session.rollback()
            await session.execute(self.sa.text(ORDER))

        async def main() -> None:
            engine = create_async_engine(self.url.replace("sqlite:", "sqlite+aiosqlite:"), poolclass=self.sa.NullPool)
            await once_async(REQUEST, engine, async_work)
        ways = [lambda: self.once(REQUEST, self.engine, work)] + [lambda: asyncio.run(main())] * (self.engine.name != "mysql")
        for apply, nested, cause in itertools.product(ways, (False, True), ("duplicate", "wrapped", "other")):
            with self.subTest(way=ways.index(apply), nested=nested, cause=cause):
                Case.setUp(self)
                with self.assertRaises(NotApplied) if cause == "other" else contextlib.nullcontext():
                    apply()
                self.assertStored(*[int(cause != "other")] * 2)

    def test_a_rollback_after_a_flush_with_a_duplicate_key(self) -> None:
        from sqlalchemy.orm import registry
        customer = type("Customer", (), {"__init__": lambda row: setattr(row, "id", 1)})
        registry().map_imperatively(customer, self.sa.Table("customers", self.sa.MetaData(), autoload_with=self.engine))
        self.apply(lambda session: session.add(customer()), lambda session: session.commit(), lambda session: session.rollback(), ORDER)
        self.assertStored(1, 1)

    def test_the_connection_cannot_end_the_transaction(self) -> None:
        for end in (lambda session: session.connection().commit()), (lambda session: session.connection().rollback()):
            self.assertRaises(NotApplied, self.apply, ORDER, end, ORDER, lambda session: session.commit())
            self.assertStored(0, 0)

    def test_a_duplicate_key_that_ends_the_transaction(self) -> None:
        if self.engine.name == "sqlite":
            self.assertRaises(NotApplied, self.apply, CUSTOMER.replace("INSERT", "INSERT OR ROLLBACK"), lambda session: session.rollback(),
                              ORDER, lambda session: session.commit())
            self.assertStored(0, 0)

    def test_autocommit_stores_nothing(self) -> None:
        engine = self.engine.execution_options(isolation_level="AUTOCOMMIT")
        self.assertRaises(ZeroDivisionError if engine.name == "sqlite" else NotApplied, self.apply, ORDER, lambda _: 1 / 0, db=engine)
        self.assertStored(0, 0)

    def test_misuse(self) -> None:
        from hookonce.sqlalchemy import once_async
        from sqlalchemy.orm import Session, sessionmaker

        async def asynchronous(session: Any) -> None:
            pass
        self.assertRaisesRegex(TypeError, "must return None", self.once, REQUEST, self.engine, lambda session: ("", 500))
        self.assertRaisesRegex(TypeError, "never awaited", self.once, REQUEST, self.engine, asynchronous)
        self.assertRaisesRegex(TypeError, "request object", self.apply, request=REQUEST.headers)
        self.assertRaisesRegex(TypeError, "not Session", self.apply, db=Session(self.engine))
        self.assertRaisesRegex(TypeError, "not Engine", asyncio.run, once_async(REQUEST, self.engine, asynchronous))
        with self.engine.connect() as connection:
            self.assertRaisesRegex(TypeError, "not to a connection", self.apply, db=sessionmaker(connection))
        self.assertStored(0, 0)

    def test_a_missing_table_gives_the_databases_error(self) -> None:
        from hookonce.sqlalchemy import marks_table
        self.sql("DROP TABLE webhook_marks")
        self.assertRaisesRegex(self.sa.exc.DBAPIError, "webhook_marks", self.apply, ORDER)
        marks_table(self.sa.MetaData()).create(self.engine)
        self.apply(ORDER)
        self.assertStored(1, 1)

    def test_flask(self) -> None:
        from flask import Flask, request
        from flask_sqlalchemy import SQLAlchemy
        app = Flask(__name__)
        app.config["SQLALCHEMY_DATABASE_URI"] = self.url
        db = SQLAlchemy(app)
        order = type("Orders", (db.Model,), {"id": db.Column(db.Integer, primary_key=True), "session_id": db.Column(db.Text)})
        with app.test_request_context(data=b"other", headers=signed(b"body")):
            self.assertRaisesRegex(Rejected, "the body", self.apply, request=request, db=db.session, secret="secret")
        with app.test_request_context(method="POST", data={"a": "b"}, headers=signed(b"a=b")):
            self.addCleanup(db.engine.dispose)
            self.assertEqual(request.form["a"], "b")  # consumes the body
            own = db.session()
            order.query.count()
            self.assertRaisesRegex(NotApplied, "open transaction", self.apply, db=db.session)
            own.rollback()
            steps = (lambda _: db.session.add(order(session_id="cs")), lambda _: db.session.commit(), lambda _: self.assertEqual(order.query.count(), 1))
            self.assertRaises(ZeroDivisionError, self.apply, *steps, lambda _: 1 / 0, db=db.session)
            self.assertIn("; signed", self.apply(*steps, request=request, db=db.session, secret="secret")["Hookonce-Library"])
            self.assertIs(db.session(), own)
        self.assertStored(1, 1)

    def test_cancelled_work_is_rolled_back(self) -> None:
        from hookonce.sqlalchemy import once_async
        from sqlalchemy.ext.asyncio import create_async_engine

        async def work(session: Any) -> None:
            await session.execute(self.sa.text(ORDER))
            await session.commit()
            asyncio.current_task().cancel()
            await asyncio.Event().wait()

        async def main() -> None:
            engine = create_async_engine(self.url.replace("sqlite:", "sqlite+aiosqlite:"))
            with self.assertRaises(asyncio.CancelledError):
                await asyncio.create_task(once_async(REQUEST, engine, work))
            with self.assertRaisesRegex(TypeError, "async def"):
                await once_async(REQUEST, engine, lambda session: None)
            await engine.dispose()
        if self.engine.name != "mysql":
            asyncio.run(main())
            self.assertStored(0, 0)


class Psycopg(Case):
    def setUp(self) -> None:
        import psycopg
        import psycopg2
        self.psycopg = psycopg
        self.new, self.old = (self.enterContext(contextlib.closing(driver.connect(URL))) for driver in (psycopg, psycopg2))
        super().setUp()

    def sql(self, statement: str) -> Any:
        with self.psycopg.connect(URL) as connection:
            cursor = connection.execute(statement)
            return cursor.fetchone() if cursor.description else None

    def test_an_open_transaction_is_refused(self) -> None:
        from hookonce import psycopg, psycopg2
        for module, connection, other in (psycopg, self.new, self.old), (psycopg2, self.old, self.new):
            connection.cursor().execute("SELECT 1")
            self.assertRaisesRegex(NotApplied, "open transaction", module.once, REQUEST, connection, print)
            self.assertRaises(TypeError, module.once, REQUEST, other, print)

    def test_the_work_cannot_end_the_transaction(self) -> None:
        from hookonce.psycopg import once

        def roll_back(tx: Any) -> None:
            raise self.psycopg.Rollback
        self.assertRaises(self.psycopg.ProgrammingError, once, REQUEST, self.new, lambda tx: tx.execute(ORDER) and tx.commit())
        self.assertRaises(NotApplied, once, types.SimpleNamespace(headers={}), self.new, roll_back)
        self.assertStored(0, 0)

    def test_psycopg2s_commit_is_not_repeated(self) -> None:
        from hookonce.psycopg2 import once

        def work(cursor: Any) -> None:
            cursor.execute(ORDER)
            self.old.commit()
            cursor.execute(ORDER)
        self.assertRaisesRegex(NotApplied, "committed the transaction itself", once, REQUEST, self.old, work)
        self.assertIn("Hookonce-Applied", once(REQUEST, self.old, work))
        self.assertStored(2, 1)

    def test_a_duplicate_that_has_taken_over_keeps_its_mark(self) -> None:
        from hookonce import psycopg, psycopg2

        def work(cursor: Any) -> None:
            self.old.rollback()
            psycopg.once(REQUEST, self.new, lambda tx: tx.execute(ORDER).close())
            cursor.execute(ORDER)
        self.assertRaises(NotApplied, psycopg2.once, REQUEST, self.old, work)
        self.assertStored(1, 1)


class Django(Case):
    @classmethod
    def setUpClass(cls) -> None:
        import django
        from django.conf import settings
        settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": URL.removeprefix("sqlite://")}},
                           INSTALLED_APPS=["webhook_marks"], ROOT_URLCONF=__name__, ALLOWED_HOSTS=["testserver"], SECRET_KEY="test",
                           HOOKONCE_SECRET="secret", LOGGING_CONFIG=None)
        django.setup()

    def sql(self, statement: str) -> Any:
        from django.db import connection
        with connection.cursor() as cursor:
            cursor.execute(statement)
            return cursor.fetchone()

    def order(self) -> None:
        self.sql(ORDER)

    def request(self) -> Any:
        from django.test import RequestFactory
        return RequestFactory().post("/", b"body", "text/plain", headers=signed(b"body"))

    def post(self, view: Any, *later: str, asgi: bool = False) -> Any:
        """Sends a forward through the middleware."""
        from django.test import AsyncClient, Client, override_settings
        from django.urls import path
        urls = type("urls", (), {"urlpatterns": [path("", view)]})
        with override_settings(ROOT_URLCONF=urls, MIDDLEWARE=["webhook_marks.middleware.ApplyOnceMiddleware", *later]):
            response = (AsyncClient if asgi else Client)(raise_request_exception=False).post("/", b"body", "text/plain", headers=signed(b"body"))
            return asyncio.run(response) if asgi else response

    def test_the_decorator_and_once_work_behind_the_middleware(self) -> None:
        from django.http import HttpResponse
        from webhook_marks import once
        from webhook_marks.decorators import apply_once
        for view in apply_once(lambda request: HttpResponse(self.order())), lambda request: HttpResponse(headers=once(request, self.order)):
            self.setUp()
            for _ in range(2):
                self.assertEqual(self.post(view)["Hookonce-Applied"], KEY)
                self.assertStored(1, 1)

    def test_failed_work_is_not_committed_by_the_middleware(self) -> None:
        from django.http import HttpResponse
        from webhook_marks import once

        def view(request: Any) -> Any:
            with contextlib.suppress(ZeroDivisionError):
                once(request, lambda: self.order() or 1 / 0)
            return HttpResponse()
        self.assertEqual(self.post(view).status_code, 500)
        self.assertStored(0, 0)

    def test_an_exception_that_becomes_a_success(self) -> None:
        from django.core.exceptions import ImproperlyConfigured
        from django.test import Client, override_settings
        from django.urls import path
        urls = type("urls", (), {"urlpatterns": [path("", lambda request: self.order() or 1 / 0)]})
        with override_settings(ROOT_URLCONF=urls, MIDDLEWARE=[__name__ + ".Rescue", "webhook_marks.middleware.ApplyOnceMiddleware"]):
            self.assertEqual(Client(raise_request_exception=False).post("/", b"body", "text/plain", headers=signed(b"body")).status_code, 500)
        self.assertStored(0, 0)
        self.assertRaisesRegex(ImproperlyConfigured, "must follow", self.post, print, __name__ + ".Rescue")

    def test_an_asynchronous_view(self) -> None:
        from asgiref.sync import sync_to_async
        from django.http import HttpResponse

        async def view(request: Any) -> Any:
            await sync_to_async(self.order)()
            return HttpResponse(status=status)
        for status, stored in (409, 0), (200, 1), (200, 1):
            self.assertEqual(self.post(view, asgi=True).status_code, status)
            self.assertStored(stored, stored)

    def test_once_in_an_asynchronous_view(self) -> None:
        from asgiref.sync import sync_to_async
        from webhook_marks import once
        self.assertIn("Hookonce-Applied", asyncio.run(sync_to_async(once)(self.request(), self.order)))
        self.assertStored(1, 1)

    def test_jobs_are_deferred(self) -> None:
        from django.db import connection, transaction
        from webhook_marks import once
        jobs = []
        headers = once(self.request(), lambda: transaction.on_commit(lambda: jobs.append(connection.connection.in_transaction)))
        self.assertEqual((jobs, headers["Hookonce-Library"].split("; ")[1:]), ([False], ["function", "signed", "deferred-jobs"]))

    def test_a_job_that_cannot_be_queued_is_confirmed_with_an_error(self) -> None:
        from django.db import transaction
        from django.http import HttpResponse
        with self.assertLogs("hookonce"):
            response = self.post(lambda request: HttpResponse(self.order() or transaction.on_commit(lambda: 1 / 0)))
        self.assertEqual((response.status_code, response["Hookonce-Applied"]), (500, KEY))
        self.assertStored(1, 1)

    def test_only_a_test_case_may_hold_a_transaction(self) -> None:
        from django.db import transaction
        from django.test import TestCase
        from webhook_marks import once
        with transaction.atomic():
            self.assertRaisesRegex(NotApplied, "open transaction", once, self.request(), self.order)
        transaction.set_autocommit(False)
        self.assertRaisesRegex(NotApplied, "open transaction", once, self.request(), self.order)
        transaction.rollback()
        transaction.set_autocommit(True)
        test = type("Test", (TestCase,), {"runTest": lambda _: self.assertIn("Hookonce-Applied", once(self.request(), self.order))})
        result = unittest.TestSuite([test()]).run(unittest.TestResult())
        self.assertEqual(result.errors + result.failures, [])
        self.assertStored(0, 0)


class DjangoOnMariaDB(Case):
    """The server has a binary log, and the project has chosen REPEATABLE READ."""
    sql = Django.sql

    @classmethod
    def setUpClass(cls) -> None:
        import django
        from django.conf import settings
        url = urllib.parse.urlsplit(URL)
        database = {"ENGINE": "django.db.backends.mysql", "HOST": url.hostname, "PORT": url.port, "USER": url.username, "NAME": url.path[1:],
                    "OPTIONS": {"isolation_level": "repeatable read"}}
        settings.configure(DATABASES={"default": database}, INSTALLED_APPS=["webhook_marks"], HOOKONCE_SECRET="secret", LOGGING_CONFIG=None)
        django.setup()

    def test_read_committed_unless_statements_are_logged(self) -> None:
        from django.db import connection, transaction
        from django.http import HttpResponse
        from django.test import RequestFactory
        from webhook_marks.decorators import apply_once
        from webhook_marks.middleware import ApplyOnceMiddleware

        def view(request: Any) -> Any:
            """Responds with the number of another connection's commits that it sees after its first read."""
            self.sql(ORDER)
            before, = self.sql("SELECT count(*) FROM customers")
            with contextlib.closing(connection.copy()) as other, other.cursor() as cursor:
                cursor.execute("INSERT INTO customers VALUES (%s)", [before + 1])
            return HttpResponse(str(self.sql("SELECT count(*) FROM customers")[0] - before))
        headers = {"HTTP_" + name.upper().replace("-", "_"): value for name, value in signed(b"body").items()}
        for wrapped in apply_once(view), transaction.atomic(apply_once(view)), ApplyOnceMiddleware(view):
            for log, binlog_format, seen in (1, "STATEMENT", b"0"), (0, "STATEMENT", b"1"), (1, "MIXED", b"1"):
                self.setUp()
                self.sql(f"SET sql_log_bin = {log}, binlog_format = {binlog_format}")
                response = wrapped(RequestFactory().post("/", b"body", "text/plain", **headers))
                self.assertEqual((response["Hookonce-Applied"], response.content), (KEY, seen))
                self.assertStored(1, 1)

    def test_the_released_helpers(self) -> None:
        from django.core.exceptions import ImproperlyConfigured
        from django.db import transaction
        from webhook_marks.decorators import DUPLICATE_KEY, confirm, insert_mark, require_innodb
        response: dict[str, str] = {}
        self.assertRaises(NotApplied, confirm, "default", KEY, response)
        require_innodb("default")
        with transaction.atomic():
            self.assertEqual([insert_mark("default", KEY), insert_mark("default", KEY)], [True, False])
            self.sql(ORDER)
        confirm("default", KEY, response)
        self.assertEqual(response, {"Hookonce-Applied": KEY})
        self.assertStored(1, 1)
        self.assertIn(1062, DUPLICATE_KEY)
        self.sql("ALTER TABLE webhook_marks ENGINE = MyISAM")
        self.addCleanup(self.sql, "ALTER TABLE webhook_marks ENGINE = InnoDB")
        self.assertRaisesRegex(ImproperlyConfigured, "InnoDB", require_innodb, "default")


class Rescue:
    def __init__(self, get_response: Any) -> None:
        self.get_response = get_response

    def __call__(self, request: Any) -> Any:
        return self.get_response(request)

    def process_exception(self, request: Any, exception: Exception) -> Any:
        from django.http import HttpResponse
        return HttpResponse()


unittest.main()
