"""Records the trace of a call that shares its event loop with other calls, or that is cancelled."""

import asyncio
import types
from collections.abc import Awaitable, Generator
from typing import Any

from fencepost.findings.kinds import Trigger
from fencepost.findings.traces import InjectedFault
from fencepost.program.call_sites import awaiting_stack
from fencepost.storage.interception.tracing import Recording

CANCELLATION = InjectedFault(Trigger.CANCELLATION, "task cancelled")


@types.coroutine
def traced(coroutine: Awaitable[object], recording: Recording, *, is_cancelled: bool) -> Generator[Any, Any, object]:
    """Await a coroutine. Unpause its recording whenever it resumes and, with ``is_cancelled``, note each cancellation.

    An ``except`` clause could not do that: the coroutine may clean up first, or swallow the cancellation.
    """
    recording.coroutine = coroutine
    steps = coroutine.__await__()
    error: BaseException | None = None
    while True:
        recording.paused_in = None
        if is_cancelled and isinstance(error, asyncio.CancelledError):
            recording.add(CANCELLATION, awaiting_stack(coroutine))
        try:
            future = steps.send(None) if error is None else steps.throw(error)
        except StopIteration as stop:
            return stop.value
        finally:
            error = None  # its traceback refers to this frame, and that cycle would keep the call's connections open
        try:
            yield future
        except BaseException as thrown:  # noqa: BLE001 - whatever the loop throws in is meant for the coroutine
            error = thrown
