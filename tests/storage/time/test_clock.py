"""The virtual clock stands still until it is moved, and sleeps move it instead of taking time."""

import asyncio
import threading
import time

import pytest

from fencepost.program.clock_loops import OVERSLEEP_S
from fencepost.storage.interception.failpoints import on_blocked
from fencepost.storage.time.clock import START
from fencepost.storage.time.running_calls import Peers

HOUR_S = 3600


@pytest.fixture
def clock(instruments):
    with instruments.clock.frozen():
        yield instruments.clock


def test_the_time_is_frozen_only_within_the_context(instruments):
    clock = instruments.clock
    with clock.frozen():
        assert clock.is_frozen
        assert time.time() == clock.now() == START
        real_ns = clock.real_ns()
    assert not clock.is_frozen
    assert time.time() == pytest.approx(real_ns / 1e9, abs=60)


def test_the_clock_can_be_advanced_and_set_back(clock):
    clock.advance(5)
    assert time.time() == START + 5
    clock.move_to(START + 1)
    assert time.time() == START + 1


def test_an_inner_context_leaves_the_outer_time_alone(clock):
    clock.advance(5)
    with clock.frozen():
        assert time.time() == START
    clock.advance(1)
    assert time.time() == START + 6


def test_a_running_clock_counts_from_the_given_real_time(clock):
    clock.run_since(clock.real_ns() - HOUR_S * 10**9)
    assert START + HOUR_S < time.time() < START + HOUR_S + 60


def test_a_skipped_sleep_advances_the_clock_and_reports_the_call_as_blocked(clock):
    reports = []
    with clock.skipping_sleeps(0), on_blocked(lambda: reports.append("blocked")):
        time.sleep(HOUR_S)
    assert time.time() == START + HOUR_S + OVERSLEEP_S
    assert reports == ["blocked"]


def test_the_sleeps_of_other_threads_do_not_advance_the_clock(clock):
    with clock.skipping_sleeps(0):
        thread = threading.Thread(target=time.sleep, args=(0.001,))
        thread.start()
        thread.join()
    assert time.time() == START


def test_async_sleeps_are_skipped_only_in_the_given_task(clock):
    async def call():
        clock.skip_async_sleeps(asyncio.get_running_loop(), asyncio.current_task())
        await asyncio.create_task(asyncio.sleep(0.001))
        await asyncio.sleep(HOUR_S)

    with clock.skipping_sleeps(0):
        asyncio.run(call())
    assert time.time() == START + HOUR_S + OVERSLEEP_S


@pytest.mark.usefixtures("instruments")
def test_sleep_can_be_stored_in_a_class_like_the_builtin():
    class Backoff:
        sleep = time.sleep

    Backoff().sleep(0)


def read_as_code_under_test(expression):
    return eval(compile(expression, "/project/lock.py", "eval"), {"time": time, "__name__": "lock"})  # noqa: S307


def test_only_the_code_under_test_sees_a_skipped_sleep_on_the_monotonic_clocks(clock, monkeypatch):
    monkeypatch.setattr("fencepost.storage.time.clock.helpers", lambda: Peers.NONE)  # pytest may have threads
    with clock.skipping_sleeps(0):
        time.sleep(2 * HOUR_S)
    real_s = time.clock_gettime(time.CLOCK_MONOTONIC)
    assert read_as_code_under_test("time.monotonic()") > real_s + HOUR_S
    assert read_as_code_under_test("time.perf_counter_ns()") > (real_s + HOUR_S) * 1e9
    assert asyncio.BaseEventLoop.time(None) < real_s + HOUR_S


def test_time_hardly_passes_for_a_call_that_waits_for_a_live_holder(clock):
    with clock.skipping_sleeps(0), clock.holding_a_lock():
        for _ in range(50):
            time.sleep(10)
    assert START < time.time() < START + 1
