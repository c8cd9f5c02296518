"""once() in Flask or FastAPI, with the database library that ADAPTER names. tests/integration/sdk/test_conformance.py has the modes."""
import asyncio
import contextlib
import hmac
import json
import os
import pathlib
import time
from typing import Any

ADAPTER, URL, PORT = os.environ["ADAPTER"], os.environ["APP_DATABASE"], int(os.environ["PORT"])
CUSTOMER, TRUNCATE = "INSERT INTO customers VALUES (1)", "TRUNCATE TABLE scratch"


def read_event(headers: Any, body: bytes) -> str | None:
    """Returns the session's id, or None if Stripe's signature is bad."""
    with open("keys", "a") as keys:
        print(headers.get("Hookonce-Key"), file=keys)
    parts = dict(part.partition("=")[::2] for part in headers.get("Stripe-Signature", "").split(","))
    mac = hmac.new(os.environ["STRIPE_WEBHOOK_SECRET"].encode(), parts.get("t", "").encode() + b"." + body, "sha256").hexdigest()
    return json.loads(body)["data"]["object"]["id"] if parts.get("v1") == mac else None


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
    return drivers[scheme] + "://" + rest, {"pool_pre_ping": True}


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


def flask_sqlalchemy(app: Any) -> Any:
    from flask_sqlalchemy import SQLAlchemy
    from hookonce.sqlalchemy import once
    url, options = sqlalchemy_options(postgresql="postgresql+psycopg", mysql="mysql+pymysql", sqlite="sqlite")
    app.config.update(SQLALCHEMY_DATABASE_URI=url, SQLALCHEMY_ENGINE_OPTIONS=options)
    db = SQLAlchemy(app)

    def apply(request: Any, session_id: str) -> dict[str, str]:
        def work(session: Any) -> None:
            mode = read_mode()
            orm_work(db.session, session_id, mode)
            finish(mode)
        return once(request, db.session, work)
    return apply


def async_sqlalchemy() -> Any:
    from hookonce.sqlalchemy import once_async
    from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
    url, options = sqlalchemy_options(postgresql="postgresql+asyncpg", sqlite="sqlite+aiosqlite")
    sessions = async_sessionmaker(create_async_engine(url, **options))

    async def apply(request: Any, session_id: str) -> dict[str, str]:
        async def work(session: Any) -> None:
            mode = read_mode()
            await session.run_sync(orm_work, session_id, mode)
            await asyncio.to_thread(finish, mode)
        return await once_async(request, sessions, work)
    return apply


def statements(session_id: str, mode: str) -> list[tuple[str, list[Any]]]:
    """For a bare driver. The work catches the error of each."""
    first = ["SAVEPOINT own", CUSTOMER, "ROLLBACK TO SAVEPOINT own"] if mode == "duplicate" else []
    return [*((sql, []) for sql in first), ("INSERT INTO orders (session_id) VALUES (%s)", [None if mode == "swallow" else session_id])]


def sync_driver(app: Any) -> Any:
    if ADAPTER == "psycopg":
        import psycopg as driver
        from hookonce.psycopg import once
    else:
        import psycopg2 as driver
        from hookonce.psycopg2 import once

    def apply(request: Any, session_id: str) -> dict[str, str]:
        def work(tx: Any) -> None:
            mode = read_mode()
            for statement in statements(session_id, mode):
                with contextlib.suppress(driver.IntegrityError):
                    tx.execute(*statement)
            finish(mode)
        with contextlib.closing(driver.connect(URL)) as connection:
            return once(request, connection, work)
    return apply


def async_psycopg() -> Any:
    import psycopg
    from hookonce.psycopg import once_async

    async def apply(request: Any, session_id: str) -> dict[str, str]:
        async def work(tx: Any) -> None:
            mode = read_mode()
            for statement in statements(session_id, mode):
                with contextlib.suppress(psycopg.IntegrityError):
                    await tx.execute(*statement)
            await asyncio.to_thread(finish, mode)
        async with await psycopg.AsyncConnection.connect(URL, autocommit=True, row_factory=psycopg.rows.dict_row) as connection:
            return await once_async(request, connection, work)
    return apply


def serve_flask(adapter: Any) -> None:
    from flask import Flask, request
    app = Flask(__name__)
    apply = adapter(app)

    @app.post("/stripe")
    def webhook() -> Any:
        session_id = read_event(request.headers, request.get_data())
        return ("", 201, apply(request, session_id)) if session_id else ("", 400)
    app.run("127.0.0.1", PORT)


def serve_fastapi(adapter: Any) -> None:
    import uvicorn
    from fastapi import FastAPI, Request, Response
    app, apply = FastAPI(), adapter()

    @app.post("/stripe")
    async def webhook(request: Request) -> Response:
        session_id = read_event(request.headers, await request.body())
        return Response(status_code=201, headers=await apply(request, session_id)) if session_id else Response(status_code=400)
    uvicorn.run(app, host="127.0.0.1", port=PORT, log_level="warning")


serve, adapter = {"sqlalchemy": (serve_flask, flask_sqlalchemy), "async sqlalchemy": (serve_fastapi, async_sqlalchemy),
                  "psycopg": (serve_flask, sync_driver), "async psycopg": (serve_fastapi, async_psycopg), "psycopg2": (serve_flask, sync_driver)}[ADAPTER]
serve(adapter)
