"""Calls a function at short intervals while a coroutine waits, to notice when the coroutine is blocked."""

import sys
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import asyncio


# Longer than a local server needs for a statement that is not blocked, and short enough for thousands of trials.
POLL_INTERVAL_S = 0.002


class polling:  # noqa: N801 - named like a function, as `contextlib.suppress` is
    """Call ``poll`` from the running event loop at short intervals, for the duration of a ``with`` block."""

    def __init__(self, poll: Callable[[], object]) -> None:
        self._poll = poll
        self._timer: asyncio.TimerHandle  # set on entry

    def __enter__(self) -> None:
        self._schedule()

    def __exit__(self, *_: object) -> None:
        self._timer.cancel()

    def _schedule(self) -> None:
        loop = sys.modules["asyncio"].get_running_loop()  # asyncio is slow to import, and loaded if a loop runs
        self._timer = loop.call_later(POLL_INTERVAL_S, self._poll_and_schedule)

    def _poll_and_schedule(self) -> None:
        self._poll()
        self._schedule()


async def await_polling[ResultT](awaitable: Awaitable[ResultT], poll: Callable[[], object]) -> ResultT:
    """Await ``awaitable``, and call ``poll`` at short intervals until it is done."""
    with polling(poll):
        return await awaitable
