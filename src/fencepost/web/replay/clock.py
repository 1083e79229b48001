"""The time of a replay: its clock starts at the time of the request, and its sleeps are reported to the examiner."""

import asyncio
import contextlib
import datetime as dt
import functools
import sys
import time as time_module
from collections.abc import Callable, Iterator
from time import time  # a mock of `time.time` may have no result left
from typing import Any

import time_machine

from fencepost.base.patching.attributes import patch_permanently, patched
from fencepost.base.patching.builtins import like_builtin
from fencepost.web.replay.link import ExaminerLink
from fencepost.web.replay.messages import Sleeping


def start_clock(request_time: float, elapsed_s: float) -> None:
    freezegun = sys.modules.get("freezegun.api")
    if freezegun and freezegun.freeze_factories:
        freezegun.freeze_factories[-1].tick(dt.timedelta(seconds=int(elapsed_s)))
        return
    time_machine.travel(request_time + elapsed_s).start()
    time()  # it ticks from the first call on


@contextlib.contextmanager
def real_date_classes() -> Iterator[None]:
    """Undo freezegun's patch of the classes of ``datetime``.

    A driver that is imported while freezegun is active would register its adapters for freezegun's classes.
    """
    freezegun = sys.modules.get("freezegun.api")
    with contextlib.ExitStack() as stack:
        if freezegun:
            stack.enter_context(patched(dt, "date", freezegun.real_date))
            stack.enter_context(patched(dt, "datetime", freezegun.real_datetime))
        yield


def report_sleeps(link: ExaminerLink, note_sleep: Callable[[], None]) -> None:
    """Report each sleep for the rest of this process, so that the scheduler can recognize a replay that polls.

    ``note_sleep`` is called before each sleep.
    """
    real_sleep = asyncio.sleep

    def skip_sleep(_seconds: object) -> None:
        note_sleep()
        link.ask(Sleeping())

    @functools.wraps(real_sleep)
    async def sleep_unless_polling(delay: float, result: Any = None) -> Any:
        """Skip the delay of a poll. Any other delay may decide which task comes first, so it stays."""
        if delay <= 0:
            return await real_sleep(delay, result)
        note_sleep()
        is_polling = link.ask(Sleeping())
        return await real_sleep(0 if is_polling else delay, result)

    patch_permanently(time_module, "sleep", like_builtin(skip_sleep))
    patch_permanently(asyncio, "sleep", sleep_unless_polling)
