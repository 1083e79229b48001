"""Sets the clock of a replay back to the time of the test's request, so that no token has expired meanwhile."""

import datetime as dt
import sys
from time import time  # a mock of `time.time` may have no result left

import time_machine


def start_clock(request_time: float, elapsed_s: float) -> None:
    freezegun = sys.modules.get("freezegun.api")
    if freezegun and freezegun.freeze_factories:
        freezegun.freeze_factories[-1].tick(dt.timedelta(seconds=int(elapsed_s)))
        return
    time_machine.travel(request_time + elapsed_s).start()
    time()  # it ticks from the first call on
