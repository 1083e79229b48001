"""Keeps a job inside ``did`` for as long as the deployment wants, while the rest of its worker keeps running."""

import contextlib
import inspect
import select
import socket
import sys
from types import FrameType
from typing import Any

from fencepost.deployment.protocol import JobStyle


def can_await(frame: FrameType) -> bool:
    """Return whether this frame belongs to an ``async def``."""
    return bool(frame.f_code.co_flags & (inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR))


def job_style(*, is_awaited: bool) -> JobStyle:
    """Return what a job that takes long does to the calling thread."""
    loop = current_event_loop()
    if not is_awaited:
        return JobStyle.BLOCKS_THREAD if loop is None else JobStyle.BLOCKS_LOOP
    return JobStyle.AWAITS if hasattr(loop, "_run_once") else JobStyle.AWAITS_IN_OTHER_LOOP


def current_event_loop() -> Any:
    """Return the event loop of asyncio that runs in this thread, or None."""
    if "asyncio" in sys.modules:  # it is slow to import, and most workers do not need it
        with contextlib.suppress(RuntimeError):
            return sys.modules["asyncio"].get_running_loop()
    return None


def run_other_tasks(connection: socket.socket) -> None:
    """Run the event loop until this socket has data, as if the current task awaited that.

    In a coroutine, ``did(job)`` stands for ``await send_email(job)``, which would not hold up a heartbeat task. But
    ``did`` cannot await, and asyncio has no public way to run its loop from within a task.
    """
    asyncio = sys.modules["asyncio"]
    loop = current_event_loop()
    task = asyncio.current_task()
    callbacks_due = len(loop._ready)  # noqa: SLF001 - see above
    asyncio.tasks._leave_task(loop, task)  # noqa: SLF001
    loop.add_reader(connection, lambda: None)
    poller = select.poll()
    poller.register(connection, select.POLLIN)
    try:
        while not poller.poll(0):
            if task.cancelling():  # as by a time limit
                raise asyncio.CancelledError
            loop._run_once()  # noqa: SLF001
    finally:
        loop.remove_reader(connection)
        asyncio.tasks._enter_task(loop, task)  # noqa: SLF001
        for _ in range(callbacks_due):  # the interrupted iteration of the loop has counted its callbacks in advance
            loop.call_soon(lambda: None)
