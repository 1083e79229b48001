"""Tells the examiner when a replay sleeps, which is how the scheduler recognizes one that polls."""

import asyncio
import functools
import time
from collections.abc import Callable
from typing import Any

from fencepost.base.patching import like_builtin
from fencepost.web.replay.link import Link
from fencepost.web.replay.messages import Sleeping


def report_sleeps(link: Link, note_sleep: Callable[[], None]) -> None:
    """Install the hooks for the rest of this process. ``note_sleep`` is called before each sleep."""
    real_sleep = asyncio.sleep

    def skip_sleep(_seconds: object) -> None:
        note_sleep()
        link.ask(Sleeping())

    @functools.wraps(real_sleep)
    async def sleep_unless_polling(delay: float, result: Any = None) -> Any:
        """Any other delay may decide which task comes first, so it stays."""
        if delay <= 0:
            return await real_sleep(delay, result)
        note_sleep()
        is_polling = link.ask(Sleeping())
        return await real_sleep(0 if is_polling else delay, result)

    time.sleep = like_builtin(skip_sleep)
    asyncio.sleep = sleep_unless_polling
