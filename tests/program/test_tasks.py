"""A coroutine can be cancelled or overtaken at the start and at the end of each wait."""

import asyncio

import pytest

from fencepost.base.host import idle
from fencepost.program.event_loops import delay_results
from fencepost.program.tasks import cancelled, meanwhile


def waiting_twice(events):
    async def call():
        for event in ("first", "second"):
            await asyncio.sleep(0)
            events.append(event)

    return call


@pytest.mark.parametrize(
    ("moment", "expected"), [(1, []), (2, []), (3, ["first"]), (4, ["first"]), (5, ["first", "second"])]
)
def test_a_cancelled_call_gets_no_further_than_the_moment(moment, expected):
    events = []
    asyncio.run(cancelled(waiting_twice(events), moment, patience_s=0))
    assert events == expected


def test_another_task_runs_at_the_moment():
    events = []

    async def other():
        events.append("other")

    moment_count = asyncio.run(meanwhile(waiting_twice(events), 4, other=other))
    assert moment_count == 4
    assert events == ["first", "other", "second"]


def test_without_watching_threads_the_kernel_is_not_asked(monkeypatch):
    monkeypatch.setattr(idle, "others_are_idle", lambda: pytest.fail("the kernel was asked"))
    events = []
    asyncio.run(cancelled(waiting_twice(events), 3, patience_s=0, watch_threads=False))
    assert events == ["first"]


def test_a_task_that_spins_until_a_thread_has_finished_does_not_starve_it():
    """A library spins like this if it shields its work from a cancelled scope of AnyIO."""

    def release_the_gil_often():
        for _ in range(100):
            idle.real_sleep(0.0001)

    async def spin():
        delay_results(asyncio.get_running_loop(), pause_s=0)
        work = asyncio.ensure_future(asyncio.to_thread(release_the_gil_often))
        for _ in range(500_000):
            await asyncio.sleep(0)
            if work.done():
                break
        return work.done()

    assert asyncio.run(spin())
