"""Guarantee 11: a sample of the documentation survives a restart of its database."""
import hashlib
from concurrent.futures import ThreadPoolExecutor

import hook
import postgres
import stack_signer
from example_apps import checkout, orders

NAMES = BEFORE, AFTER, DURING = "cs_1_before", "cs_2_after", "cs_3_during"


def post(shop, name):
    """Forwards an event, and returns whether the application reports a success."""
    if shop.process.poll() is not None:
        raise AssertionError("the application has exited")
    body = checkout(name)
    headers = {**stack_signer.headers(body, hashlib.sha256(body).hexdigest()), "Hookonce-Event-Id": "evt_" + name}
    try:
        return hook.http(shop.port, body, path="/stripe", headers=headers).status < 300
    except OSError:
        return False


def apply(shop, name):
    """An attempt may fail for each old connection in the application's pool."""
    if not any(post(shop, name) for _ in range(4)):
        raise AssertionError("the application does not recover")


def assert_survives(case, shop, database, restart):
    """Restarts PostgreSQL while the application is idle, and then during its work. database has url and sql()."""
    apply(shop, BEFORE)
    restart()
    apply(shop, AFTER)
    lock = postgres.Connection(database.url)
    lock.run("BEGIN; LOCK TABLE orders")
    with ThreadPoolExecutor() as threads:
        interrupted = threads.submit(post, shop, DURING)
        try:
            hook.wait_for(lambda: database.sql("SELECT 1 FROM pg_locks WHERE NOT granted"), 30, "the work")
        finally:
            restart()
        interrupted.result()
    apply(shop, DURING)
    case.assertEqual(orders(database), list(NAMES))
