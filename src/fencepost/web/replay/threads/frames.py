"""Tells from the frames of a thread what it is doing."""

import threading
from collections.abc import Sequence
from types import FrameType

from fencepost.base.call_sites import current_frames, frames_from, is_under_test

Frames = Sequence[FrameType]
"""The frames of one thread, from the innermost one outward."""

POOL_MODULES = ("concurrent.futures.thread", "multiprocessing.pool")


def running_threads() -> dict[threading.Thread, Frames]:
    """Return the project's threads in the order in which they have started. The caller's frames are left out."""
    innermost = current_frames()
    del innermost[threading.get_ident()]  # it would form a cycle that keeps the variables of all callers alive
    threads: dict[threading.Thread, Frames] = {}
    for thread in threading.enumerate():
        if thread.ident == threading.get_ident():
            threads[thread] = []
        elif thread.ident in innermost and not thread.name.startswith("fencepost"):
            threads[thread] = list(frames_from(innermost[thread.ident]))
    return threads


def module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


def name_of(thread: threading.Thread, frames: Frames) -> str:
    """Return the function that it runs. Its own name has a number that depends on the order of the tests."""
    frame = next(filter(is_under_test, reversed(frames)), None)
    if frame is None:
        frame = next((each for each in reversed(frames) if module_of(each) != "threading"), None)
    return f"{module_of(frame)}.{frame.f_code.co_qualname}" if frame else type(thread).__name__


def is_waiting(frames: Frames) -> bool:
    """Return whether a thread is known to wait for another one, or for a job. A wait on a bare lock has no frame."""
    frame = frames[0]
    match module_of(frame), frame.f_code.co_qualname:
        case "threading", "Condition.wait":
            is_starting = any(each.f_code.co_qualname == "Thread.start" for each in frames)
            waiters = frame.f_locals["self"]._waiters  # noqa: SLF001 - nothing else shows that it has been notified
            return frame.f_locals.get("waiter") in waiters and not is_starting
        case "concurrent.futures.thread", "_worker":
            return bool(frame.f_locals["work_queue"].empty())
        case "threading", function:
            return function in ("Thread.join", "Thread._wait_for_tstate_lock")
        case "multiprocessing.pool", function:
            return function in ("worker", "Pool._handle_tasks", "Pool._handle_results")
    return module_of(frame) in ("selectors", "asyncio.runners")  # the latter for an event loop that is written in C
