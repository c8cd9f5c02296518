"""Leaves half of a pool's connections to other requests, and to what the work reads through the pool.

A request waits for a slot before it takes a connection, and for no longer than it would wait for the pool.
"""
from __future__ import annotations

import asyncio
import contextlib
import threading
import weakref
from typing import Any, AsyncIterator, Callable, Iterator

from .guard import NotApplied
from .transaction import enclosing

TIMEOUT = 30.0  # seconds, for a pool that has no timeout of its own
BUSY = "other events have used half of the connection pool for too long"

_semaphores: weakref.WeakKeyDictionary[object, tuple[object, Any]] = weakref.WeakKeyDictionary()
_lock = threading.Lock()


def _semaphore(pool: object, size: int | None, kind: Callable[[int], Any], loop: object = None) -> Any:
    """Returns None if the pool has no limit, or inside another call's work, which holds a slot already."""
    if size is None or enclosing():
        return None
    with _lock:
        if pool not in _semaphores or _semaphores[pool][0] != (size, loop):
            _semaphores[pool] = (size, loop), kind(max(1, size // 2))
        return _semaphores[pool][1]


@contextlib.contextmanager
def slot(pool: object, size: int | None, timeout: float | None = TIMEOUT) -> Iterator[None]:
    semaphore = _semaphore(pool, size, threading.Semaphore)
    if semaphore and not semaphore.acquire(timeout=timeout):
        raise NotApplied(BUSY)
    try:
        yield
    finally:
        if semaphore:
            semaphore.release()


@contextlib.asynccontextmanager
async def async_slot(pool: object, size: int | None, timeout: float | None = TIMEOUT) -> AsyncIterator[None]:
    semaphore = _semaphore(pool, size, asyncio.Semaphore, asyncio.get_running_loop())
    if semaphore:
        try:
            await asyncio.wait_for(semaphore.acquire(), timeout if semaphore.locked() else None)
        except asyncio.TimeoutError:
            raise NotApplied(BUSY) from None
    try:
        yield
    finally:
        if semaphore:
            semaphore.release()
