"""Runs the steps of tests/lib/apps/stack_behaviours.py. They are coroutines, which a synchronous application runs with finish()."""
import asyncio
import contextlib
import inspect
import pathlib
import time
from concurrent.futures import FIRST_EXCEPTION, ThreadPoolExecutor, wait
from typing import Any, Awaitable, Callable


def finish(coroutine: Any) -> Any:
    try:
        coroutine.send(None)
    except StopIteration as stop:
        return stop.value
    raise AssertionError("a synchronous step has suspended")


async def awaited(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result


class Steps:
    """A subclass has a method for each of the other steps."""
    is_async = False

    def __init__(self, handle: Any = None) -> None:
        self.handle = handle

    async def run(self, steps: list[Any]) -> None:
        for verb, *arguments in steps:
            await awaited(getattr(self, "fail" if verb == "raise" else verb.replace(" ", "_"))(*arguments))

    def fail(self) -> None:
        raise RuntimeError("raise")

    async def catch(self, steps: list[Any]) -> None:
        with contextlib.suppress(Exception):
            await self.run(steps)

    async def inside(self, block: Any, steps: list[Any]) -> None:
        async with contextlib.AsyncExitStack() as stack:
            await awaited(stack.enter_async_context(block) if self.is_async else stack.enter_context(block))
            await self.run(steps)

    def sleep(self, milliseconds: int) -> Any:
        return (asyncio if self.is_async else time).sleep(milliseconds / 1000)

    async def stall(self) -> None:
        pathlib.Path("stalled").touch()
        while (ending := pathlib.Path("stalled").read_text()) == "":
            await awaited(self.sleep(10))
        if ending == "raise":
            self.fail()

    def parallel(self, *branches: list[Any]) -> Any:
        if self.is_async:
            return asyncio.gather(*map(self.run, branches))
        threads = ThreadPoolExecutor(len(branches))
        done, _ = wait([threads.submit(finish, self.run(branch)) for branch in branches], return_when=FIRST_EXCEPTION)
        threads.shutdown(wait=False)
        return [future.result() for future in done]


async def route(event: dict[str, Any], once: Callable[[list[Any]], Any], plain: Callable[[list[Any]], Awaitable[None]]) -> Any:
    """Returns the response's headers."""
    if event.get("plain"):
        await plain(event["steps"] + event.get("second", []))
        return {}
    headers = await awaited(once(event["steps"]))
    if "second" in event:
        with contextlib.suppress(*[Exception] * event.get("ignore_second", False)):
            return await awaited(once(event["second"]))
    return headers
