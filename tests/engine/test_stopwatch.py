"""A process that has to wait for a processor has more time; and another one can read which call it makes."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from contextlib import ExitStack

from fencepost.engine.stopwatch import Stopwatch, clear, current, under_way

ON_ONE_PROCESSOR = """
import os
os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
print(flush=True)
while True: pass
"""


def test_time_goes_by_more_slowly_on_a_busy_machine() -> None:
    with ExitStack() as stack:
        busy = []
        for _ in range(4):
            process = subprocess.Popen([sys.executable, "-c", ON_ONE_PROCESSOR], stdout=subprocess.PIPE)  # noqa: S603
            stack.callback(process.wait)
            stack.callback(process.kill)
            assert process.stdout
            stack.callback(process.stdout.close)
            process.stdout.readline()
            busy.append(process)
        watch, started = Stopwatch(busy[0].pid), time.monotonic()
        while (passed := time.monotonic() - started) < 1:
            time.sleep(0.1)
        assert 0.05 * passed < watch.look() < 0.6 * passed


def test_a_call_can_be_read_at_any_moment() -> None:
    child = os.fork()
    if child == 0:
        while True:
            for call in ("take('a long name', 1)", "put()", ""):
                with under_way(call):
                    pass
    try:
        seen, times = set[str](), 0
        while times < 200_000 or not {"", "take", "put("} <= seen:  # a test that never ends has a limit
            seen.add(current()[1][:4])
            times += 1
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)
        clear()


def test_a_call_within_another_leaves_that_one_under_way() -> None:
    with under_way("outer"):
        with under_way("inner"):
            assert current()[1] == "inner"
        assert current()[1] == "outer"
    assert current()[1] == ""
