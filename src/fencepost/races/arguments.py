"""Validates the arguments of ``fencepost.race``, before anything runs."""

import asyncio
import contextlib
import inspect
from collections.abc import Callable, Collection, Sequence

from fencepost.base.text import one_line, shorten
from fencepost.races.callbacks import takes_arguments
from fencepost.schedules.executions import ACTOR_NAMES, Refusal

MIN_ACTORS = 2
VALUE_WIDTH = 60


def validate_actors(actors: Sequence[object]) -> None:
    for actor in actors:
        if inspect.iscoroutine(actor):
            actor.close()  # or Python would add a warning that it was never awaited
    if len(actors) == 1 and isinstance(actors[0], list | tuple):
        raise TypeError("race() takes each actor as an argument of its own: write race(*actors)")
    if len(actors) < MIN_ACTORS:
        raise TypeError(f"race() needs two or three actors, not {len(actors)}: to race f with itself, write race(f, f)")
    if len(actors) > len(ACTOR_NAMES):
        raise TypeError(f"race() takes two or three actors, not {len(actors)}: a race rarely needs more than two")
    for name, actor in zip(ACTOR_NAMES, actors, strict=False):
        _require_arguments(f"actor {name}", _function(f"actor {name}", actor), 0, "pass `lambda: f(...)`")


def validate_retry(actors: Sequence[object], check: object, schedule: object) -> None:
    if len(actors) != 1 or check is None or schedule is not None:
        raise TypeError("retry goes with one actor and a check, and no schedule: write race(f, retry=g, check=...)")


def validate_check(check: object, actor_count: int) -> None:
    function = _function("check", check)
    count = actor_count if takes_arguments(function) else 0
    _require_arguments("check", function, count, f"it must take nothing, or the results of all {actor_count} actors")


def validate_reset(reset: object) -> None:
    _require_arguments("reset", _function("reset", reset), 0, "pass `lambda: f(...)`")


def validate_tolerate(tolerate: object) -> None:
    def is_reason(value: object) -> bool:
        return isinstance(value, Refusal) or (isinstance(value, type) and issubclass(value, Exception))

    if isinstance(tolerate, str) or not isinstance(tolerate, Collection) or not all(map(is_reason, tolerate)):
        raise TypeError(
            f"tolerate must be a list of members of fencepost.Refusal and of exception classes, not {_shown(tolerate)}"
        )


def validate_count(name: str, value: object, minimum: int) -> None:
    if not isinstance(value, int) or isinstance(value, bool):
        raise TypeError(f"{name} must be an integer, not {_shown(value)}")
    if value < minimum:
        raise ValueError(f"{name} must be at least {minimum}, not {value}")


def validate_loop(loop: object) -> None:
    usage = "write `await asyncio.to_thread(fencepost.race, ..., loop=asyncio.get_running_loop())`"
    if not isinstance(loop, asyncio.AbstractEventLoop):
        raise TypeError(f"loop must be an event loop, not {_shown(loop)}")
    if not loop.is_running():
        raise ValueError(f"loop is not running: {usage}")
    with contextlib.suppress(RuntimeError):  # no loop runs in this thread
        if asyncio.get_running_loop() is loop:
            raise ValueError(f"loop runs in this thread, so race() would block it: {usage}")


def _function(name: str, value: object) -> Callable[..., object]:
    if not callable(value):
        shown = "a coroutine" if inspect.iscoroutine(value) else _shown(value)
        raise TypeError(f"{name} is {shown}, not a function: pass `lambda: f(...)`, since `f(...)` calls f at once")
    if inspect.isgeneratorfunction(value) or inspect.isasyncgenfunction(value):
        raise TypeError(f"{name} is a generator function, so calling it runs none of its code: iterate in a function")
    return value


def _require_arguments(name: str, function: Callable[..., object], count: int, remedy: str) -> None:
    try:
        signature = inspect.signature(function, follow_wrapped=False)  # a decorator may supply arguments
    except ValueError:  # some built-in functions have no signature
        return
    try:
        signature.bind(*range(count))
    except TypeError:
        raise TypeError(f"{name} has the parameters {one_line(str(signature))}: {remedy}") from None


def _shown(value: object) -> str:
    return one_line(shorten(repr(value), VALUE_WIDTH))
