"""Cancel a coroutine, or let another task overtake it, at a chosen moment.

The *moments* of a coroutine are numbered from 1: moment 1 is when it first begins to wait, 2 is when that wait is over,
3 is when it begins to wait again, and so on.

Each function imports asyncio itself: that import is slow, and most users of this package do not need it.
"""

import contextlib
import types
from collections.abc import Awaitable, Callable, Coroutine, Generator, Iterable, Sequence
from typing import Any

from fencepost.base.host.idle import IDLE_POLL_S, IDLE_POLLS_IN_A_ROW, poll_until_idle, real_sleep
from fencepost.program.event_loops import AsyncCall, delay_results

PACKET_PAUSES_PER_PATIENCE = 20
"""``patience_s`` divided by this is the pause for the remaining packets of a result. Every result incurs that pause."""

BLIND_POLLS_PER_SECOND = 500
"""The number of polls for each second of ``patience_s`` if the state of the threads cannot be watched."""

LEFTOVER_TASKS: set[object] = set()
"""Strong references to the tasks that outlive a call.

An event loop refers to its tasks only weakly. A leaked task that waits for something unreachable would be garbage
collected at some arbitrary time, and the leak would go unnoticed.
"""


async def meanwhile(
    call: AsyncCall,
    *moments: int,
    other: AsyncCall | None = None,
    cancels: bool = False,
    patience_s: float = 0.5,
    scope: Callable[[], Any] | None = None,
    watch_threads: bool = True,
) -> int:
    """Run ``call`` in a task; at the first of these moments, a second task runs ``other``.

    Return how many moments the call had. With ``cancels``, the call is also cancelled at each of these moments: through
    a new ``scope()`` if that is given, such as ``anyio.CancelScope``, and otherwise through its task.

    The second task, and any cleanup after the call, get ``patience_s`` seconds, and then more until all threads are
    idle. Without ``watch_threads`` they get a fixed time instead, and the kernel is not asked.
    """
    import asyncio  # noqa: PLC0415 - see the module docstring

    moment_count = 0
    cancel_scope: Any = None
    other_tasks: list[asyncio.Future[object]] = []  # at most one

    def polls() -> Iterable[object]:
        return poll_until_idle() if watch_threads else blind_polls(patience_s)

    async def make_call() -> None:
        nonlocal cancel_scope
        if scope is not None:
            cancel_scope = scope()
        with cancel_scope or contextlib.suppress(asyncio.CancelledError):
            await step_through(call(), on_moment)

    async def on_moment() -> None:
        nonlocal moment_count
        moment_count += 1
        if moment_count not in moments:
            return
        if other is not None and not other_tasks:
            other_tasks.append(asyncio.ensure_future(other()))
            await wait_until_settled(other_tasks, patience_s, polls())
        if cancels:
            # Let worker threads finish first, so that they do not race with the cancellation. This blocks the loop on
            # purpose: the call must not receive their results yet.
            for _ in polls():
                real_sleep(IDLE_POLL_S)
            (cancel_scope or call_task).cancel()

    delay_results(asyncio.get_running_loop(), patience_s / PACKET_PAUSES_PER_PATIENCE)
    call_task = asyncio.ensure_future(make_call())
    await call_task
    for leftover in asyncio.all_tasks():
        LEFTOVER_TASKS.add(leftover)
        leftover.add_done_callback(LEFTOVER_TASKS.discard)
    await wait_until_settled(other_tasks, patience_s, polls())
    await asyncio.gather(*other_tasks)
    return moment_count


async def cancelled(call: AsyncCall, *moments: int, **options: Any) -> int:
    """Run ``call`` in a task, and cancel it at each of these moments. Return how many moments the call had.

    The options are those of ``meanwhile``.
    """
    return await meanwhile(call, *moments, cancels=True, **options)


def blind_polls(patience_s: float) -> range:
    """Return a fixed number of polls, to stand in for ``poll_until_idle`` where the kernel cannot be asked."""
    return range(IDLE_POLLS_IN_A_ROW + round(BLIND_POLLS_PER_SECOND * patience_s))


@types.coroutine
def step_through(
    coroutine: Coroutine[Any, Any, object], on_moment: Callable[[], Awaitable[object]]
) -> Generator[Any, Any, object]:
    """Run the coroutine like ``await``, but await ``on_moment()`` before and after each of its suspensions."""
    resume: Callable[[Any], Any] = coroutine.send
    value = None
    while True:
        try:
            awaited_future = resume(value)
        except StopIteration as stop:
            return stop.value
        try:
            yield from on_moment().__await__()
            value = yield awaited_future
            yield from on_moment().__await__()
            yield  # a task that has just been cancelled receives CancelledError only at its next suspension
        except BaseException as error:  # noqa: BLE001 - whatever the loop throws in is meant for the coroutine
            resume = coroutine.throw
            value = error
        else:
            resume = coroutine.send


async def wait_until_settled(tasks: Sequence[Any], patience_s: float, polls: Iterable[object]) -> None:
    """Wait until the tasks are done. They may be blocked, so give up after ``patience_s`` seconds and these polls.

    Without any tasks, let the event loop run for all of that time.
    """
    import asyncio  # noqa: PLC0415 - see the module docstring

    if not tasks:
        never_done = asyncio.get_running_loop().create_future()
        tasks = [never_done]
    await asyncio.wait(tasks, timeout=patience_s)
    for _ in polls:
        _, pending = await asyncio.wait(tasks, timeout=IDLE_POLL_S)
        if not pending:
            break
