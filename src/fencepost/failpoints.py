"""The places at which a call can be cut: before each SQL statement and each opening of a file, and at hooks that a
system names by itself. Whoever watches a storage calls ``reach``.
"""

import itertools
import sys
from collections.abc import Awaitable, Callable
from threading import get_ident
from typing import Any

OURS = "fencepost"
"""How the names of the threads begin that are not the library's own."""
LOOK_S = 0.002  # so often, we look whether a call has to wait for others
MAX_REPEATS = 500


class _Watch:
    """What is to be done when a thread reaches a place, and when it waits for somebody else."""

    reached: Callable[[str], object] | None = None
    waits: Callable[[], object] | None = None
    latest, times = "", 0


_everywhere = _Watch()
_of_threads: dict[int, _Watch] = {}


def watch_this_thread(watch: _Watch | None = None) -> None:
    """From now on, its places are its own, or those of the thread that has started it and has this ``watch``."""
    _of_threads[get_ident()] = watch or _Watch()


def here() -> _Watch:
    """That of this thread."""
    return _of_threads.get(get_ident(), _everywhere)


def reach(place: str) -> None:
    """A call has come to this place. What is done there has no places of its own."""
    watch = here()
    watch.times = watch.times + 1 if place == watch.latest else 0
    watch.latest = place
    if watch.times > MAX_REPEATS:  # it asks again and again whether something is free now
        wait_for_others()
    if watch.reached is not None:
        reached, watch.reached = watch.reached, None
        try:
            reached(place)
        finally:
            watch.reached = reached


def wait_for_others() -> None:
    """A call has found something locked, and is about to try again: whoever holds it has to go on."""
    if waits := here().waits:
        waits()


class replaced:  # noqa: N801 - it is used as a function
    """Within the context, its attribute of this name has this value."""

    def __init__(self, holder: object, name: str, value: object) -> None:
        self.holder, self.name, self.value, self.before = holder, name, value, getattr(holder, name)

    def __enter__(self) -> None:
        setattr(self.holder, self.name, self.value)

    def __exit__(self, *_: object) -> None:
        setattr(self.holder, self.name, self.before)


def like_builtin(replacement: Callable[..., Any]) -> Any:
    """Prepare a function to replace a builtin: as an attribute of a class, it must not receive ``self``."""
    return staticmethod(replacement)


def when_waiting(action: Callable[[], object]) -> replaced:
    """``action`` is called within the context each time that this thread waits for others."""
    return replaced(here(), "waits", action)


def watched(action: Callable[[str], object]) -> replaced:
    """``action`` gets the name of each place that a call reaches within the context."""
    return replaced(here(), "reached", action)


def at_failpoint(number: int, action: Callable[[str], object]) -> replaced:
    """``action`` gets the name of the place of this number, counted from 0."""
    numbers = itertools.count()
    return watched(lambda place: action(place) if next(numbers) == number else None)


async def looking(look: Callable[[], object], call: Awaitable[Any]) -> Any:
    """What the coroutine returns; while it waits, ``look`` is called again and again."""

    def later() -> Any:
        return sys.modules["asyncio"].get_running_loop().call_later(LOOK_S, lambda: (look(), timers.append(later())))

    timers: Any = [later()]
    try:
        return await call
    finally:
        timers[-1].cancel()
