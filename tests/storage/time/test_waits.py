"""A wait of a call lasts a little longer than its timeout, and a wait in its background leaves the clock alone."""

import asyncio
import contextlib
import queue
import select
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from fencepost.storage.time.clock import START
from fencepost.storage.time.running_calls import Peers

TIMEOUT_S = 2**-7  # a float holds it exactly, also as a part of a timestamp
HOUR_S = 3600


@pytest.fixture
def clock(instruments, monkeypatch):
    monkeypatch.setattr("fencepost.storage.time.clock.helpers", lambda: Peers.NONE)  # pytest may have threads
    with instruments.clock.frozen():
        yield instruments.clock


def run_call(clock, call):
    """Await a call as the engine does, and return its result."""

    async def main():
        clock.skip_async_sleeps(asyncio.get_running_loop(), asyncio.current_task())
        return await call()

    with clock.skipping_sleeps(0):
        return asyncio.run(main())


def assert_timeout_has_passed_once():
    assert TIMEOUT_S < time.time() - START < TIMEOUT_S + 0.001


@pytest.mark.parametrize(
    "wait",
    [
        lambda: time.sleep(TIMEOUT_S),
        lambda: threading.Event().wait(TIMEOUT_S),
        lambda: threading.Semaphore(0).acquire(timeout=TIMEOUT_S),
        lambda: queue.Queue().get(timeout=TIMEOUT_S),
        lambda: select.select([], [], [], TIMEOUT_S),
    ],
    ids=["sleep", "event", "semaphore", "queue", "select"],
)
@pytest.mark.parametrize("keeps_sleeps", [False, True])
def test_a_wait_lasts_a_little_longer_than_its_timeout(clock, wait, keeps_sleeps):
    in_call = clock.keeping_sleeps(is_operation=True) if keeps_sleeps else clock.skipping_sleeps(0)
    with in_call, contextlib.suppress(queue.Empty):
        wait()
    assert_timeout_has_passed_once()


def test_a_wait_that_ends_early_takes_no_time(clock):
    event = threading.Event()
    event.set()
    with clock.skipping_sleeps(0):
        event.wait(HOUR_S)
    assert time.time() == START


def test_a_loop_that_polls_for_a_thread_takes_no_time(clock, monkeypatch):
    monkeypatch.setattr("fencepost.storage.time.clock.helpers", lambda: Peers.BUSY)
    with clock.skipping_sleeps(0):
        for _ in range(2):
            threading.Event().wait(TIMEOUT_S)
    assert time.time() == START


def test_a_single_sleep_beside_a_rival_also_passes_on_the_monotonic_clock(clock):
    def call():
        with clock.skipping_sleeps(0), clock.holding_a_lock():
            began = time.monotonic()
            time.sleep(HOUR_S)
            return time.monotonic() - began

    with ThreadPoolExecutor() as pool:  # this thread is within the loops of pytest
        assert pool.submit(call).result() > HOUR_S


async def time_out():
    with contextlib.suppress(TimeoutError):
        await asyncio.wait_for(asyncio.Event().wait(), TIMEOUT_S)


async def nap():
    await asyncio.sleep(TIMEOUT_S)


async def wait_for_nothing():
    await asyncio.wait([asyncio.Future()], timeout=TIMEOUT_S)


async def nap_twice_at_once():
    await asyncio.gather(nap(), nap())


@pytest.mark.parametrize("call", [time_out, nap, wait_for_nothing, nap_twice_at_once])
def test_an_async_wait_lasts_a_little_longer_than_its_timeout(clock, call):
    run_call(clock, call)
    assert_timeout_has_passed_once()


async def directly(work):
    await asyncio.create_task(work)


async def shielded(work):
    await asyncio.shield(work)


async def at_the_end_of_a_group(work):
    async with asyncio.TaskGroup() as group:
        group.create_task(work)


async def beside_the_body_of_a_group(work):
    async with asyncio.TaskGroup() as group:
        group.create_task(work)
        await asyncio.sleep(0)


async def as_one_of_two(work):
    await asyncio.wait([asyncio.create_task(work), asyncio.Future()], return_when=asyncio.FIRST_COMPLETED)


async def in_the_background(work):
    task = asyncio.create_task(work)
    await asyncio.sleep(0)
    assert task.done()


@pytest.mark.parametrize(
    ("start", "is_awaited"),
    [
        (directly, True),
        (shielded, True),
        (at_the_end_of_a_group, True),
        (beside_the_body_of_a_group, False),
        (as_one_of_two, False),
        (in_the_background, False),
    ],
)
def test_a_task_is_a_part_of_the_call_if_that_cannot_end_without_it(clock, start, is_awaited):
    answers = []

    async def work():
        answers.append(clock.is_awaited_by_call)

    run_call(clock, lambda: start(work()))
    assert answers == [is_awaited]
