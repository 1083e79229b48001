"""Time in which a process waits for a CPU does not count against it."""

import os
import time
from contextlib import ExitStack

import pytest

from fencepost.gate.engine.fork import Fork
from fencepost.gate.engine.stopwatch import Stopwatch

COMPETITORS = 4


def spin_on_the_first_cpu(pipe):
    os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
    pipe.send("spinning")
    while True:
        pass


@pytest.mark.slow
def test_time_passes_more_slowly_on_a_busy_machine():
    with ExitStack() as stack:
        forks = [stack.enter_context(Fork(spin_on_the_first_cpu)) for _ in range(COMPETITORS)]
        for fork in forks:
            assert fork.receive() == "spinning"
        stopwatch = Stopwatch(forks[0].pid)
        started = time.monotonic()
        time.sleep(1)
        wall_clock_s = time.monotonic() - started
        assert 0.05 * wall_clock_s < stopwatch.elapsed() < 0.6 * wall_clock_s
