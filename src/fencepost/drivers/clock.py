"""The time of day, as the library under test reads it: it stands still until somebody waits.

Only Python's clocks are set here, by ``time_machine``. Those of databases and files follow: see ``storage``.
"""

import contextlib
import functools
import sys
import threading
import time
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

from fencepost.drivers import file_times
from fencepost.drivers.sql_time import Leading
from fencepost.failpoints import like_builtin, replaced, wait_for_others

# time_machine imports pytest if it can, which takes ten times as long. So it must not find it. Others avoid it, too:
# https://github.com/python-pendulum/pendulum/pull/926
if hidden := "pytest" not in sys.modules:
    sys.modules["pytest"] = None  # type: ignore[assignment]  # this is how Python is told that there is none
import time_machine

if hidden:
    del sys.modules["pytest"]

START = datetime(2030, 1, 1, tzinfo=UTC).timestamp()
"""When every program begins."""


class _Sleep(threading.local):
    instead: Callable[[float], None] | None = None  # threads of the library sleep as ever


_really_sleep, _here = time.sleep, _Sleep()


@functools.wraps(_really_sleep)
def _sleep(seconds: float) -> None:
    (_here.instead or _really_sleep)(seconds)


time.sleep = like_builtin(_sleep)


def hurry(loop: Any, call: Any) -> None:
    """``asyncio.sleep`` becomes ``time.sleep`` in the task ``call`` of this loop. Other tasks sleep as ever."""
    later = type(loop).call_later

    def call_later(delay: float, callback: Any, *arguments: Any, **options: Any) -> Any:
        sleeps = getattr(callback, "__name__", "") == "_set_result_unless_cancelled"  # as no other timer does
        if sleeps and _here.instead and sys.modules["asyncio"].current_task(loop) is call:
            _here.instead(delay)
            delay = 0
        return later(loop, delay, callback, *arguments, **options)

    with contextlib.suppress(AttributeError):  # that of uvloop cannot be changed
        loop.call_later = call_later


class Clock:
    """Stops the time of day at ``START`` until ``go_on``."""

    def __init__(self) -> None:
        Leading.clock = self
        self._travel = time_machine.travel(START, tick=False)
        self._set = self._travel.start()
        self.now, self.move_to = time.time, self._set.move_to
        self.really_ns = time_machine.escape_hatch.time.time_ns  # what time it is outside

    def go_on_since(self, real_ns: int) -> None:
        """It has gone on since that moment: processes that say the same agree on what came first."""
        still = type(self._set).time_ns
        self._set.time_ns = lambda: still(self._set) + self.really_ns() - real_ns  # type: ignore[method-assign]

    def wait(self, seconds: float) -> None:
        file_times.keep()
        self._set.shift(seconds)

    def go_on(self) -> None:
        Leading.clock = None
        self._travel.stop()

    def hurrying(self, longest_s: float) -> contextlib.AbstractContextManager[None]:
        """Within the context, a sleep moves the clock, and really takes at most so many seconds."""

        def sleep(seconds: float) -> None:
            before = self.now()
            wait_for_others()
            _really_sleep(min(seconds, longest_s))
            self.wait(max(0.0, seconds - (self.now() - before)))

        return replaced(_here, "instead", sleep)
