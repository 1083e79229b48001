"""Notices when a wait that takes real time, such as ``Event.wait``, has lasted as long as its timeout.

Such a wait cannot be skipped, since anything may end it. But the time of day is frozen, and must catch up afterwards.
"""

import contextlib
import functools
import math
import queue
import select
import sys
import threading
from collections.abc import AsyncGenerator, Callable, Generator, Iterator
from concurrent import futures
from types import FrameType, ModuleType
from typing import Any

from fencepost.base.call_sites import is_under_test
from fencepost.base.patching.attributes import patched
from fencepost.base.patching.builtins import like_builtin
from fencepost.base.private import patched_on_import
from fencepost.schedules.real_time import real_monotonic

CatchUp = Callable[[], None]
"""Moves the time of day to the end of a wait."""
BeginWait = Callable[[float], CatchUp | None]
"""Takes the timeout of a wait that begins. Returns None if that wait must leave the clock alone."""

# Each method, and the position of its ``timeout``, counting ``self``.
_METHODS = (
    (threading.Event, "wait", 1),
    (threading.Condition, "wait", 1),
    (threading.Condition, "wait_for", 2),
    (threading.Semaphore, "acquire", 2),
    (threading.Thread, "join", 1),
    (queue.Queue, "get", 2),
    (queue.Queue, "put", 3),
    (futures.Future, "result", 1),
)
_TIMEOUT_OF_SELECT = 3

# asyncio schedules one of these private functions for ``sleep``, ``wait``, and ``timeout`` or ``wait_for``.
ASYNC_SLEEP_CALLBACK = "_set_result_unless_cancelled"
_ASYNC_TIMEOUT_CALLBACKS = (ASYNC_SLEEP_CALLBACK, "_release_waiter", "_on_timeout")


class RealWaits:
    """Only the waits of the code under test itself count. Those within a driver time out if the machine is busy."""

    def __init__(self, begin: BeginWait) -> None:
        self._begin = begin

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        """Watch the waits of threads, and those for PostgreSQL's notifications, within the context."""
        with contextlib.ExitStack() as stack:
            for owner, name, position in _METHODS:
                stack.enter_context(patched(owner, name, self._watched(getattr(owner, name), position)))
            watched_select = like_builtin(self._watched(select.select, _TIMEOUT_OF_SELECT))
            stack.enter_context(patched(select, "select", watched_select))
            stack.enter_context(patched_on_import("psycopg", self._watching_notifications))
            yield

    def timer(self, delay_s: float, callback: Callable[..., object], caller: FrameType) -> Callable[..., object]:
        """Return the callback to schedule in place of this one, which ``caller`` is passing to an event loop."""
        if getattr(callback, "__name__", "") not in _ASYNC_TIMEOUT_CALLBACKS:
            return callback
        while caller.f_back and caller.f_globals.get("__package__") == "asyncio":
            caller = caller.f_back
        # A delay that is computed from a deadline is a little too short, by another amount in each run.
        catch_up = self._begin_for(caller, math.ceil(delay_s * 1000) / 1000 if math.isfinite(delay_s) else None)
        if catch_up is None:
            return callback

        def expire(*arguments: object) -> object:
            catch_up()
            return callback(*arguments)

        return expire

    def _begin_for(self, caller: FrameType | None, timeout: object) -> CatchUp | None:
        if isinstance(timeout, int | float) and timeout > 0 and caller and is_under_test(caller):
            return self._begin(timeout)
        return None

    @contextlib.contextmanager
    def waiting(self, caller: FrameType | None, timeout: Any) -> Iterator[None]:
        """Let ``caller`` wait within the context. The clock catches up if that takes as long as ``timeout``."""
        catch_up = self._begin_for(caller, timeout)
        began = real_monotonic()
        try:
            yield
        finally:
            if catch_up and real_monotonic() - began >= timeout:
                catch_up()

    def _watched(self, wait: Callable[..., object], position: int) -> Callable[..., object]:
        @functools.wraps(wait)
        def watched(*arguments: object, **options: object) -> object:
            timeouts = arguments[position:]
            timeout = timeouts[0] if timeouts else options.get("timeout")
            if not timeout:
                return wait(*arguments, **options)
            with self.waiting(sys._getframe().f_back, timeout):  # noqa: SLF001 - documented
                return wait(*arguments, **options)

        return watched

    @contextlib.contextmanager
    def _watching_notifications(self, psycopg: ModuleType) -> Iterator[None]:
        real_notifies = psycopg.Connection.notifies
        real_async_notifies = psycopg.AsyncConnection.notifies

        @functools.wraps(real_notifies)
        def notifies(connection: object, **options: object) -> Generator[object]:
            with self.waiting(sys._getframe().f_back, options.get("timeout")):  # noqa: SLF001 - documented
                yield from real_notifies(connection, **options)

        @functools.wraps(real_async_notifies)
        async def async_notifies(connection: object, **options: object) -> AsyncGenerator[object]:
            with self.waiting(sys._getframe().f_back, options.get("timeout")):  # noqa: SLF001 - documented
                async with contextlib.aclosing(real_async_notifies(connection, **options)) as notifications:
                    async for notification in notifications:
                        yield notification

        with (
            patched(psycopg.Connection, "notifies", notifies),
            patched(psycopg.AsyncConnection, "notifies", async_notifies),
        ):
            yield
