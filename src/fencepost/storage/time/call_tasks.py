"""Tells the asyncio tasks that a call waits for from those in its background, whose waits must not move the clock."""

import sys
import weakref
from typing import Any

from fencepost.base.call_sites import awaiting_frames
from fencepost.storage.time.running_calls import running_loop

# ruff: noqa: SLF001 - asyncio shows who awaits a task, but has no API for whether that one can go on without it


class CallTasks:
    """The tasks in which calls run."""

    def __init__(self) -> None:
        self._tasks: weakref.WeakSet[Any] = weakref.WeakSet()

    def add(self, task: object) -> None:
        self._tasks.add(task)

    def await_current_task(self) -> bool:
        """Return whether the call of this thread cannot end before the running code has gone on."""
        if running_loop() is None:
            return True
        task = sys.modules["asyncio"].current_task()
        return task is not None and self._await(task)

    def _await(self, task: Any) -> bool:
        if task in self._tasks or _stops_its_loop(task):
            return True
        if _is_beside_body_of_group(task):
            return False
        return any(self._await(parent) for parent in task._asyncio_awaited_by or () if not _awaits_any_one(parent))


def _callbacks(task: Any) -> list[object]:
    return [callback for callback, _context in task._callbacks or ()]


def _stops_its_loop(task: Any) -> bool:
    """Return whether ``run_until_complete`` waits for the task, as in a plain function with a loop of its own."""
    return sys.modules["asyncio"].base_events._run_until_complete_cb in _callbacks(task)


def _is_beside_body_of_group(task: Any) -> bool:
    """Return whether the task is in a ``TaskGroup`` whose ``async with`` block is still running, and may cancel it."""
    owners: list[Any] = [getattr(callback, "__self__", None) for callback in _callbacks(task)]
    return any(isinstance(owner, sys.modules["asyncio"].TaskGroup) and not owner._exiting for owner in owners)


def _awaits_any_one(parent: Any) -> bool:
    """Return whether a task is in ``asyncio.wait``, and goes on as soon as one of several others has finished."""
    asyncio = sys.modules["asyncio"]
    frames = awaiting_frames(parent.get_coro()) if isinstance(parent, asyncio.Task) else ()
    waits = [frame.f_locals for frame in frames if frame.f_code is asyncio.wait.__code__]
    return any(wait["return_when"] == asyncio.FIRST_COMPLETED and len(wait["fs"]) > 1 for wait in waits)
