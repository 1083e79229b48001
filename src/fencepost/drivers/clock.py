"""The time of day as the code under test reads it: frozen, and moved only by waits and sleeps.

This module sets Python's time of day. SQLite's clock (``sql_time``), the timestamps of files (``file_times``) and the
clocks of servers (``server_clock``) follow it. Monotonic clocks keep running.
"""

import contextlib
import functools
import importlib
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from datetime import UTC, datetime
from types import ModuleType
from typing import TYPE_CHECKING, Any

from fencepost.drivers.base import Interceptor
from fencepost.failpoints import report_blocked
from fencepost.patching import like_builtin, patched
from fencepost.schedules.actor import current_actor

if TYPE_CHECKING:
    import asyncio

START = datetime(2030, 1, 1, tzinfo=UTC).timestamp()
"""The time at which every scenario begins."""

# `asyncio.sleep` schedules this private function of asyncio, and no other timer does.
_ASYNC_SLEEP_CALLBACK = "_set_result_unless_cancelled"


@functools.cache
def import_time_machine() -> ModuleType:
    """Import ``time_machine`` without its optional import of pytest, which takes ten times as long as the rest.

    Other projects avoid that cost, too: https://github.com/python-pendulum/pendulum/pull/926
    """
    if "pytest" in sys.modules:
        return importlib.import_module("time_machine")
    sys.modules["pytest"] = None  # type: ignore[assignment]  # makes `import pytest` raise ImportError
    try:
        return importlib.import_module("time_machine")
    finally:
        del sys.modules["pytest"]


class _ThreadState(threading.local):
    """Sleeps are skipped per thread: the background threads of a library keep sleeping in real time."""

    longest_sleep_s: float | None = None  # None unless this thread skips its sleeps


class VirtualClock(Interceptor):
    """Controls the time of day of this process. It is also the interceptor of ``time.sleep``."""

    def __init__(self) -> None:
        self.storage_lag_s: float = 0
        """How far the storage's clock is behind Python's.

        A check file with a ``wait`` function ages its stored data itself. The storage's clock must then leave those
        waits out, or they would count twice.
        """
        self._time_machine = import_time_machine()  # here, so that forked processes need not import it again
        self._traveller: Any = None  # time_machine's handle on the frozen time; its class depends on the version
        self._before_advance: Callable[[], None] | None = None
        self._real_sleep = time.sleep
        self._thread = _ThreadState()

    def installed(self) -> AbstractContextManager[None]:
        """Replace ``time.sleep`` within the context, so that ``skipping_sleeps`` has an effect."""

        @functools.wraps(self._real_sleep)
        def sleep(seconds: float) -> None:
            longest_s = self._thread.longest_sleep_s
            if longest_s is None:
                self._real_sleep(seconds)
            else:
                self._skip_sleep(seconds, longest_s)

        return patched(time, "sleep", like_builtin(sleep))

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        """Stop the time of day at ``START`` within the context. Contexts may be nested."""
        with self._time_machine.travel(START, tick=False) as traveller, patched(self, "_traveller", traveller):
            yield

    @property
    def is_frozen(self) -> bool:
        """Whether this clock decides the time of day, which is the case within ``frozen``."""
        return self._traveller is not None

    def now(self) -> float:
        """Return the time of day that the code under test sees, in seconds since the epoch."""
        return time.time()

    def real_ns(self) -> int:
        """Return the time of day of the operating system, in nanoseconds since the epoch."""
        if not self.is_frozen:
            return time.time_ns()  # the escape hatch works only during a travel
        real_ns: int = self._time_machine.escape_hatch.time.time_ns()
        return real_ns

    def move_to(self, timestamp: float) -> None:
        """Set the frozen clock, forwards or backwards."""
        self._traveller.move_to(timestamp)

    def advance(self, seconds: float) -> None:
        """Let time pass on the frozen clock."""
        if self._before_advance is not None:
            self._before_advance()
        self._traveller.shift(seconds)

    def before_advance(self, callback: Callable[[], None]) -> AbstractContextManager[None]:
        """Call ``callback`` within the context each time that time is about to pass."""
        return patched(self, "_before_advance", callback)

    def run_since(self, real_ns: int) -> None:
        """Let the frozen clock run at real speed, as if it had been started at the real time ``real_ns``.

        Processes that pass the same value agree on the time, and so on which of their calls came first.
        """
        traveller = self._traveller
        frozen_ns = type(traveller).time_ns

        def running_ns() -> int:
            return int(frozen_ns(traveller)) + self.real_ns() - real_ns

        # time_machine's own `tick=True` starts at the first reading, which is different in each process. So override
        # the method that all of its clocks read. The override ends with the traveller.
        traveller.time_ns = running_ns

    def skipping_sleeps(self, longest_s: float) -> AbstractContextManager[None]:
        """Make each sleep of this thread advance the frozen clock, and take at most ``longest_s`` of real time."""
        return patched(self._thread, "longest_sleep_s", longest_s)

    def skip_async_sleeps(self, loop: "asyncio.AbstractEventLoop", task: "asyncio.Future[Any]") -> None:
        """Extend ``skipping_sleeps`` to ``asyncio.sleep`` in one task. Other tasks keep sleeping in real time.

        This patches only ``loop``, which must belong to Fencepost. For each loop, only the latest task is affected.
        """
        real_call_later = type(loop).call_later

        def call_later(delay: float, callback: Callable[..., object], *args: object, **kwargs: Any) -> object:
            longest_s = self._thread.longest_sleep_s
            is_sleep = getattr(callback, "__name__", "") == _ASYNC_SLEEP_CALLBACK
            if is_sleep and longest_s is not None and sys.modules["asyncio"].current_task(loop) is task:
                self._skip_sleep(delay, longest_s)
                delay = 0
            return real_call_later(loop, delay, callback, *args, **kwargs)

        with contextlib.suppress(AttributeError):  # the methods of uvloop's loop are read-only
            loop.call_later = call_later  # type: ignore[method-assign, assignment]

    def _skip_sleep(self, seconds: float, longest_s: float) -> None:
        started = self.now()
        report_blocked()  # a call that sleeps is usually about to retry a lock
        if actor := current_actor():
            actor.note_sleep()
        self._real_sleep(min(seconds, longest_s))
        elapsed = self.now() - started  # another client may have advanced the clock, or it may be running
        self.advance(max(0.0, seconds - elapsed))
