"""Adapts coroutines to the tools that expect ordinary functions, and controls when an event loop sees I/O.

Each function imports asyncio itself: that import is slow, and most users of this package do not need it.
"""

from collections.abc import Callable, Coroutine
from concurrent import futures
from typing import Any

from fencepost.base.host.idle import IDLE_POLL_S, real_sleep
from fencepost.base.patching.attributes import patch_permanently

AsyncCall = Callable[[], Coroutine[Any, Any, object]]
"""A coroutine function without parameters."""

ITERATIONS_PER_POLL = 50
"""A busy loop still polls for I/O this often, or a task that spins on ``sleep(0)`` would starve the others."""


def in_own_loop(call: AsyncCall) -> Callable[[], object]:
    """Turn a coroutine function into an ordinary one, which runs it in a new thread with a new event loop."""
    import asyncio  # noqa: PLC0415 - see the module docstring

    def run_to_completion() -> object:
        # The calling thread may be inside a running loop already, and loops cannot be nested, so use a new thread.
        return futures.ThreadPoolExecutor().submit(asyncio.run, call()).result()

    return run_to_completion


async def awaited(tool: Callable[..., object], call: AsyncCall, number: int, **options: object) -> None:
    """Apply a tool for ordinary functions, ``tool(call, number)``, to a coroutine that runs in the current loop."""
    import asyncio  # noqa: PLC0415 - see the module docstring

    loop = asyncio.get_running_loop()

    def blocking_call() -> object:
        return asyncio.run_coroutine_threadsafe(call(), loop).result()

    await asyncio.to_thread(tool, blocking_call, number, **options)


def delay_results(loop: Any, pause_s: float) -> None:
    """Make results reach this event loop only once its tasks are waiting for them, as from a distant server.

    A task can be cancelled or overtaken only where it is suspended. A local server or a quick thread often delivers its
    result before the task has begun to wait, so the number of suspensions would vary from run to run, and some
    suspensions that occur in production would be missed.

    The patches apply to this loop object only and last as long as it does, since cleanup may outlive a call. They need
    private attributes of asyncio's selector loop; any other loop, such as uvloop, is left alone.
    """
    import asyncio  # noqa: PLC0415 - see the module docstring

    selector = getattr(loop, "_selector", None)
    if selector is None:
        return
    skipped_polls = 0

    # Both replacements call the method of the class, so patching a loop again does not stack them.
    def select_when_idle(timeout: float | None) -> Any:
        nonlocal skipped_polls
        has_runnable_tasks = bool(loop._ready)  # noqa: SLF001 - asyncio has no public way to ask
        if has_runnable_tasks and skipped_polls + 1 < ITERATIONS_PER_POLL:
            skipped_polls += 1
            return []
        skipped_polls = 0
        if has_runnable_tasks:
            # A task may spin until a thread has finished. The poll releases the GIL too briefly for that thread to
            # take it, yet each release restarts the timer after which Python would force a switch.
            real_sleep(IDLE_POLL_S)
        events = type(selector).select(selector, timeout)
        if events and loop._transports:  # noqa: SLF001 - asyncio has no public list of them
            real_sleep(pause_s)  # a result may come in several packets: let them all arrive
        return events

    def run_in_executor(*arguments: Any, **options: Any) -> Any:
        future = type(loop).run_in_executor(loop, *arguments, **options)
        if future.done():
            # A quick thread yields a finished future. Awaiting that would not suspend the caller,
            # so wrap it in a task.
            return loop.create_task(asyncio.wait_for(future, None))
        return future

    patch_permanently(selector, "select", select_when_idle)
    patch_permanently(loop, "run_in_executor", run_in_executor)
