"""Time creeps for a loop that waits for the clock, and stands still for any other code that reads it."""

import ast
import asyncio
import gc
import itertools
import runpy
import sys
import threading
import time
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis.internal.conjecture import junkdrawer

from fencepost.program.clock_loops import OVERSLEEP_S
from fencepost.storage.interception.failpoints import on_blocked
from fencepost.storage.time.clock import START
from fencepost.storage.time.running_calls import Peers

MAX_ROUNDS = 20_000
ROWS = range(2000)


class Rounds:
    """Fails a loop that does not end, instead of letting the test hang."""

    def __init__(self):
        self.count = 0

    def add(self):
        self.count += 1
        assert self.count < MAX_ROUNDS


@pytest.fixture
def clock(instruments, monkeypatch):
    monkeypatch.setattr("fencepost.storage.time.clock.helpers", lambda: Peers.NONE)  # pytest may have threads
    with instruments.clock.frozen():
        yield instruments.clock


def busy(timeout_s, each_round):
    deadline = time.time() + timeout_s
    while time.time() <= deadline:
        each_round()


def sleeping_for_zero(timeout_s, each_round):
    started = time.time_ns()
    while True:
        each_round()
        if time.time_ns() - started > timeout_s * 1e9:
            return
        time.sleep(0)


def yielding_to_the_event_loop(timeout_s, each_round):
    async def wait():
        deadline = datetime.now(UTC) + timedelta(seconds=timeout_s)
        while datetime.now(UTC) <= deadline:
            each_round()
            await asyncio.sleep(0)

    asyncio.run(wait())


def through_variables(timeout_s, each_round):
    deadline = time.time() + timeout_s
    left_s = timeout_s
    while left_s >= 0:
        each_round()
        now = time.time()
        left_s = deadline - now


def through_a_function(timeout_s, each_round):
    deadline = time.time() + timeout_s

    def has_expired():
        return time.time() > deadline

    for _ in itertools.count():
        if any(each_round() for _ in "ab") or has_expired():
            break


def through_a_flag(timeout_s, each_round):
    deadline = time.time() + timeout_s
    is_over = False
    while not is_over:
        each_round()
        if time.time() > deadline:
            is_over = True


@pytest.mark.slow
@pytest.mark.parametrize("timeout_s", [0, 0.05, 5, 3600])
@pytest.mark.parametrize(
    "wait",
    [busy, sleeping_for_zero, yielding_to_the_event_loop, through_variables, through_a_function, through_a_flag],
)
def test_a_loop_that_watches_the_clock_ends_soon_after_its_deadline(wait, timeout_s, clock):
    with clock.skipping_sleeps(0):
        wait(timeout_s, Rounds().add)
    assert timeout_s < time.time() - START < timeout_s * 1.1 + 0.002


def test_a_loop_also_ends_in_a_call_whose_sleeps_are_real(clock):
    with clock.keeping_sleeps():
        busy(5, Rounds().add)
        began_ns = clock.real_ns()
        time.sleep(0.01)
        assert clock.real_ns() - began_ns >= 10**7


def test_the_monotonic_clock_creeps_too(clock):
    rounds = Rounds()
    with clock.skipping_sleeps(0):
        deadline = time.monotonic() + 3600
        while time.monotonic() < deadline:
            rounds.add()


def stamp_each_row():
    for _ in ROWS:
        yield time.time()


def stamp_until_empty():
    rows = list(ROWS)
    while len(rows) > 0:
        now = time.time()
        yield now
        rows.pop()


def keep_fresh_rows():
    while True:  # as if it retried a transaction
        fresh = [row for row in ROWS if row < time.time()]
        if len(fresh) > 0:
            return fresh


def skip_expired_rows():
    rows = list(ROWS)
    for row in rows:
        if row < time.time():
            continue
        yield row
        time.sleep(0)


def retry_a_few_times():
    deadline = time.time() + 1
    attempts = []
    while len(attempts) < 10 and time.time() < deadline:
        attempts.append(time.time())
    return attempts


@pytest.mark.parametrize(
    "batch", [stamp_each_row, stamp_until_empty, keep_fresh_rows, skip_expired_rows, retry_a_few_times]
)
def test_time_stands_still_for_a_call_that_does_not_wait_for_it(batch, clock):
    with clock.skipping_sleeps(0):
        list(batch())
    assert time.time() == START


def test_a_loop_that_sleeps_sees_only_its_sleeps(clock):
    with clock.skipping_sleeps(0):
        busy(100, lambda: time.sleep(0.5))
    assert time.time() == pytest.approx(START + 200 * (0.5 + OVERSLEEP_S), abs=1e-5)


def test_time_hardly_creeps_for_a_call_that_waits_for_a_live_holder(clock):
    reports = []
    with clock.skipping_sleeps(0), clock.holding_a_lock(), on_blocked(lambda: reports.append("blocked")):
        deadline = time.time() + 60
        while time.time() < deadline and len(reports) < 210:  # two for each round, once time creeps
            time.sleep(0)
    assert START < time.time() < START + 0.1


def test_time_creeps_no_faster_than_it_really_passes_while_a_thread_works(clock, monkeypatch):
    monkeypatch.setattr("fencepost.storage.time.clock.helpers", lambda: Peers.BUSY)
    sleeps = []
    monkeypatch.setattr(clock, "_real_sleep", sleeps.append)
    with clock.skipping_sleeps(0):
        busy(0.5, Rounds().add)
    assert sum(sleeps) == pytest.approx(time.time() - START, abs=1e-4)


def test_the_loops_of_other_threads_do_not_move_the_clock(clock):
    def poll():
        rounds = itertools.count()
        while time.time() < START + 1 and next(rounds) < 1000:
            pass

    with clock.skipping_sleeps(0):
        thread = threading.Thread(target=poll)
        thread.start()
        thread.join()
    assert time.time() == START


@pytest.mark.slow
def test_a_loop_that_no_time_can_end_is_reported(clock):
    with clock.skipping_sleeps(0, on_endless_wait=lambda: 1 / 0), pytest.raises(ZeroDivisionError):
        busy(float("inf"), Rounds().add)


def test_hypothesis_timing_the_garbage_collector_does_not_move_the_clock(clock, monkeypatch):
    monkeypatch.setattr(junkdrawer, "_perf_counter", time.perf_counter)  # as if it were imported by a check
    junkdrawer.gc_cumulative_time()  # this installs its callback
    rounds = 0
    with clock.skipping_sleeps(0):
        while gc.collect(0) >= 0 and rounds < 100:
            rounds += 1
    assert time.time() == START


@pytest.mark.slow
def test_a_collection_may_read_the_clock_while_the_source_of_a_loop_is_parsed(clock, monkeypatch, tmp_path):
    monkeypatch.setattr("fencepost.program.clock_loops.SAMPLE_INTERVAL", 1)
    program = tmp_path / "stamp.py"
    program.write_text("import time\n" + "stamp = time.time()\n" * 500)

    def read_the_clock(_phase, _details):
        if sys._getframe(1).f_code is ast.parse.__code__:
            time.time()

    gc.callbacks.append(read_the_clock)
    try:
        with clock.skipping_sleeps(0):
            assert runpy.run_path(program)["stamp"] == START
    finally:
        gc.callbacks.remove(read_the_clock)
