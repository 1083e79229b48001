import asyncio
from contextlib import closing

from fencepost.schedules.coroutines import SharedLoop, SharedLoopHost
from fencepost.schedules.independence import Independence
from fencepost.schedules.scheduler import Scheduler
from fencepost.schedules.search import Search
from tests.schedules.memory import Memory


def final_values(memory, function):
    """Race two calls of a coroutine function, and return the values that x can have afterwards."""
    loop = SharedLoop()
    with closing(SharedLoopHost(function, loop)) as first, closing(SharedLoopHost(function, loop)) as second:

        def run(choose):
            memory.reset()
            execution = Scheduler().run([first, second], choose)
            assert [outcome.error for outcome in execution.outcomes.values()] == [None, None]
            return execution

        search = Search(run, Independence(), budget=1000)
        values = {memory.values["x"] for _ in search}
    assert search.coverage.complete
    return values


async def increment(memory):
    value = await asyncio.to_thread(memory.get, "x")
    await asyncio.to_thread(memory.put, "x", value + 1)


def test_coroutines_share_one_loop():
    memory = Memory()
    loops = set()

    async def actor():
        loops.add(asyncio.get_running_loop())
        await increment(memory)

    assert final_values(memory, actor) == {1, 2}
    assert len(loops) == 1


def test_an_asyncio_lock_is_a_wait():
    memory = Memory()
    lock = asyncio.Lock()

    async def actor():
        async with lock:
            await increment(memory)

    assert final_values(memory, actor) == {2}


def test_a_lock_that_is_released_too_early_does_not_hide_the_race():
    memory = Memory()
    lock = asyncio.Lock()

    async def actor():
        async with lock:
            value = await asyncio.to_thread(memory.get, "x")
        async with lock:
            await asyncio.to_thread(memory.put, "x", value + 1)

    assert final_values(memory, actor) == {1, 2}


def test_coroutines_with_a_synchronous_driver_get_loops_of_their_own():
    memory = Memory()

    async def actor():
        memory.put("x", memory.get("x") + 1)

    assert final_values(memory, actor) == {1, 2}
