"""Sets the clock of a replay back to the time of the test's request, so that no token has expired meanwhile."""

import contextlib
import datetime as dt
import sys
from collections.abc import Iterator
from time import time  # a mock of `time.time` may have no result left

import time_machine

from fencepost.base.patching import patched


def start_clock(request_time: float, elapsed_s: float) -> None:
    freezegun = sys.modules.get("freezegun.api")
    if freezegun and freezegun.freeze_factories:
        freezegun.freeze_factories[-1].tick(dt.timedelta(seconds=int(elapsed_s)))
        return
    time_machine.travel(request_time + elapsed_s).start()
    time()  # it ticks from the first call on


@contextlib.contextmanager
def real_date_classes() -> Iterator[None]:
    """A driver that is imported while freezegun is active would register its adapters for freezegun's classes."""
    freezegun = sys.modules.get("freezegun.api")
    with contextlib.ExitStack() as stack:
        if freezegun:
            stack.enter_context(patched(dt, "date", freezegun.real_date))
            stack.enter_context(patched(dt, "datetime", freezegun.real_datetime))
        yield
