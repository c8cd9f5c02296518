"""once() in Flask or FastAPI, with the database library that ADAPTER names. tests/integration/sdk/test_conformance.py has the modes."""
import asyncio
import contextlib
import hmac
import json
import os
import pathlib
import time
from typing import Any

from python_steps import Steps, awaited, finish as run, route

ADAPTER, URL, PORT = os.environ["ADAPTER"], os.environ["APP_DATABASE"], int(os.environ["PORT"])
CUSTOMER, TRUNCATE = "INSERT INTO customers VALUES (1)", "TRUNCATE TABLE scratch"
INSERT = "INSERT INTO orders (session_id) VALUES (%s)"


def read_event(headers: Any, body: bytes) -> Any:
    """Returns the event's object, or None if Stripe's signature is bad."""
    with open("keys", "a") as keys:
        print(headers.get("Hookonce-Key"), file=keys)
    parts = dict(part.partition("=")[::2] for part in headers.get("Stripe-Signature", "").split(","))
    mac = hmac.new(os.environ["STRIPE_WEBHOOK_SECRET"].encode(), parts.get("t", "").encode() + b"." + body, "sha256").hexdigest()
    return json.loads(body)["data"]["object"] if parts.get("v1") == mac else None


def read_mode() -> str:
    return pathlib.Path("mode").read_text()


def finish(mode: str) -> None:
    if mode == "stall":
        pathlib.Path("stalled").touch()
        while (mode := pathlib.Path("stalled").read_text()) == "":
            time.sleep(0.01)
    if mode in ("raise", "truncate"):
        raise RuntimeError(mode)


def sqlalchemy_options(**drivers: str) -> tuple[str, dict[str, Any]]:
    scheme, rest = URL.split("://")
    if scheme == "sqlite":
        return drivers[scheme] + ":///" + rest, {"connect_args": {"timeout": 300}}
    return drivers[scheme] + "://" + rest, {"pool_pre_ping": True, "isolation_level": os.environ.get("APP_ISOLATION")}


def orm_work(session: Any, session_id: str, mode: str) -> None:
    """Commits and rolls back for itself, as SQLAlchemy routes do."""
    from sqlalchemy import exc, text
    if mode == "duplicate":
        try:
            session.execute(text(CUSTOMER))
        except exc.IntegrityError:
            session.rollback()
    with contextlib.suppress(exc.DBAPIError), session.begin_nested():
        session.execute(text("INSERT INTO orders (session_id) VALUES (:id)"), {"id": None if mode == "swallow" else session_id})
    session.commit()
    if mode.startswith("truncate"):
        session.execute(text(TRUNCATE))


class SessionSteps(Steps):
    engine: Any

    def insert(self, name: str) -> Any:
        return self.sql("INSERT INTO orders (session_id) VALUES ('%s')" % name)

    def sql(self, statement: str) -> Any:
        from sqlalchemy import text
        return self.handle.execute(text(statement))

    def nested(self, steps: list[Any]) -> Any:
        return self.inside(self.handle.begin_nested(), steps)

    def rollback(self) -> Any:
        return self.handle.get_nested_transaction().rollback()

    def close(self) -> Any:
        return self.handle.close()

    def pool_read(self) -> Any:
        return self.plain([["sql", "SELECT 1"]])

    def after_commit(self, steps: list[Any]) -> None:
        from sqlalchemy import event, util
        complete = util.await_only if self.is_async else run
        event.listen(getattr(self.handle, "sync_session", self.handle), "after_commit", lambda _: complete(self.plain(steps)), once=True)

    @classmethod
    async def plain(cls, steps: list[Any]) -> None:
        """A session is in a transaction, so a helper that sends BEGIN needs autocommit."""
        from sqlalchemy.ext.asyncio import AsyncSession
        from sqlalchemy.orm import Session
        engine = cls.engine.execution_options(isolation_level="AUTOCOMMIT") if ["sql", "BEGIN"] in steps else cls.engine
        session = (AsyncSession if cls.is_async else Session)(engine)
        try:
            await cls(session).run(steps)
            await awaited(session.commit())
        finally:
            await awaited(session.close())


def flask_sqlalchemy(app: Any) -> Any:
    from flask_sqlalchemy import SQLAlchemy
    from hookonce.sqlalchemy import once
    url, options = sqlalchemy_options(postgresql="postgresql+psycopg", mysql="mysql+pymysql", sqlite="sqlite")
    app.config.update(SQLALCHEMY_DATABASE_URI=url, SQLALCHEMY_ENGINE_OPTIONS=options)
    db = SQLAlchemy(app)
    with app.app_context():
        SessionSteps.engine = db.engine

    def work(session: Any, session_id: str) -> None:
        mode = read_mode()
        orm_work(db.session, session_id, mode)
        finish(mode)
    return once, db.session, work, SessionSteps


def async_sqlalchemy() -> Any:
    from hookonce.sqlalchemy import once_async
    from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
    url, options = sqlalchemy_options(postgresql="postgresql+asyncpg", sqlite="sqlite+aiosqlite")
    SessionSteps.engine = create_async_engine(url, **options)

    async def work(session: Any, session_id: str) -> None:
        mode = read_mode()
        await session.run_sync(orm_work, session_id, mode)
        await asyncio.to_thread(finish, mode)
    return once_async, async_sessionmaker(SessionSteps.engine), work, SessionSteps


def statements(session_id: str, mode: str) -> list[tuple[str, list[Any]]]:
    """For a bare driver. The work catches the error of each."""
    first = ["SAVEPOINT own", CUSTOMER, "ROLLBACK TO SAVEPOINT own"] if mode == "duplicate" else []
    return [*((sql, []) for sql in first), (INSERT, [None if mode == "swallow" else session_id])]


class DriverSteps(Steps):
    pool: Any

    def insert(self, name: str) -> Any:
        return self.handle.execute(INSERT, [name])

    def sql(self, statement: str) -> Any:
        return self.handle.execute(statement)

    def nested(self, steps: list[Any]) -> Any:
        return self.inside(self.handle.transaction(), steps)

    def rollback(self) -> None:
        import psycopg
        raise psycopg.Rollback

    def close(self) -> Any:
        return self.handle.connection.close()

    def pool_read(self) -> Any:
        return self.plain([["sql", "SELECT 1"]])

    @classmethod
    async def plain(cls, steps: list[Any]) -> None:
        connection = await awaited(cls.pool.getconn())
        try:
            await awaited(connection.set_autocommit(True) if cls.is_async else setattr(connection, "autocommit", True))
            await cls(connection.cursor() if ADAPTER == "psycopg2" else connection).run(steps)
        finally:
            await awaited(cls.pool.putconn(connection))


def sync_driver(app: Any) -> Any:
    if ADAPTER == "psycopg":
        import psycopg as driver
        from hookonce.psycopg import once
        from psycopg_pool import ConnectionPool
        DriverSteps.pool = ConnectionPool(URL, open=True, check=ConnectionPool.check_connection)
    else:
        import psycopg2 as driver
        from hookonce.psycopg2 import once
        from psycopg2.pool import ThreadedConnectionPool
        DriverSteps.pool = ThreadedConnectionPool(0, 10, URL)

    def work(tx: Any, session_id: str) -> None:
        mode = read_mode()
        for statement in statements(session_id, mode):
            with contextlib.suppress(driver.IntegrityError):
                tx.execute(*statement)
        finish(mode)
    return once, DriverSteps.pool, work, DriverSteps


def async_psycopg() -> Any:
    import psycopg
    from hookonce.psycopg import once_async
    from psycopg_pool import AsyncConnectionPool
    DriverSteps.pool = AsyncConnectionPool(URL, open=False, check=AsyncConnectionPool.check_connection,
                                           kwargs={"autocommit": True, "row_factory": psycopg.rows.dict_row})

    async def work(tx: Any, session_id: str) -> None:
        mode = read_mode()
        for statement in statements(session_id, mode):
            with contextlib.suppress(psycopg.IntegrityError):
                await tx.execute(*statement)
        await asyncio.to_thread(finish, mode)
    return once_async, DriverSteps.pool, work, DriverSteps


async def apply(request: Any, event: Any, once: Any, db: Any, work: Any, kind: Any) -> Any:
    def call(steps: list[Any]) -> Any:
        return once(request, db, lambda tx: kind(tx).run(steps) if kind.is_async else run(kind(tx).run(steps)))
    return await (route(event, call, kind.plain) if "steps" in event else awaited(once(request, db, lambda tx: work(tx, event["id"]))))


def serve_flask(adapter: Any) -> None:
    from flask import Flask, request
    app = Flask(__name__)
    parts = adapter(app)

    @app.post("/stripe")
    def webhook() -> Any:
        event = read_event(request.headers, request.get_data())
        return ("", 201, run(apply(request, event, *parts))) if event else ("", 400)
    app.run("127.0.0.1", PORT)


def serve_fastapi(adapter: Any) -> None:
    import uvicorn
    from fastapi import FastAPI, Request, Response
    Steps.is_async = True
    app, parts = FastAPI(), adapter()

    @app.post("/stripe")
    async def webhook(request: Request) -> Response:
        if adapter is async_psycopg:
            await DriverSteps.pool.open()
        event = read_event(request.headers, await request.body())
        return Response(status_code=201, headers=await apply(request, event, *parts)) if event else Response(status_code=400)
    uvicorn.run(app, host="127.0.0.1", port=PORT, log_level="warning")


serve, adapter = {"sqlalchemy": (serve_flask, flask_sqlalchemy), "async sqlalchemy": (serve_fastapi, async_sqlalchemy),
                  "psycopg": (serve_flask, sync_driver), "async psycopg": (serve_fastapi, async_psycopg), "psycopg2": (serve_flask, sync_driver)}[ADAPTER]
serve(adapter)
