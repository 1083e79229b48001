"""The function ``fencepost.race``, with its exception and its warning."""

import asyncio
import contextlib
import inspect
import os
import threading
import warnings
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import Any

from fencepost.base.errors import ConfigError
from fencepost.base.host.signals import Terminated, postponing_termination
from fencepost.base.signatures import signature_of
from fencepost.base.text import one_line, shorten
from fencepost.base.verdicts import Verdict, verdict_of
from fencepost.findings.diagnostics import Diagnostic
from fencepost.races.callbacks import takes_arguments
from fencepost.races.current import current_database
from fencepost.races.django import django_database
from fencepost.races.doubts import describe_gaps
from fencepost.races.explorer import DEFAULT_BUDGET, Options, explore
from fencepost.races.hosts import awaiting, hosts_for
from fencepost.races.oracle import Reason
from fencepost.races.pins import parse_schedule
from fencepost.races.reports import Failure, NoFailure, Report
from fencepost.races.sandbox import RaceSandbox
from fencepost.races.side_channels import noting_side_channels
from fencepost.sandbox.policy import Names, Policy
from fencepost.schedules.executions import ACTOR_NAMES, Inconclusive, Refusal
from fencepost.storage.database import Database, UncommittedSeed

_racing = threading.Lock()

MIN_ACTORS = 2
VALUE_WIDTH = 60


class RaceFound(AssertionError):
    """A schedule fails. The message explains it.

    Attributes:
        anomaly: The name of the anomaly, such as ``lost update (P4)``.
        diagnostic: The parts of the message, as an object of an internal class.
        schedule: The value for the argument ``schedule`` of ``race`` that runs the failing schedule first.
    """

    __module__ = "fencepost"

    anomaly: str
    diagnostic: Diagnostic
    schedule: str


class RaceWarning(UserWarning):
    """No schedule fails, but the exploration has met a limit of the method, such as its budget."""

    __module__ = "fencepost"


def race(
    *actors: Callable[[], object],
    check: Callable[..., object] | None = None,
    retry: Callable[[], object] | None = None,
    reset: Callable[[], object] | None = None,
    tolerate: Collection[Reason] = tuple(Refusal),
    budget: int = DEFAULT_BUDGET,
    max_preemptions: int | None = None,
    schedule: str | None = None,
    loop: asyncio.AbstractEventLoop | None = None,
    unchecked: Names = (),
    allow_hosts: Names = (),
    allow_paths: Names = (),
    allow_programs: Names = (),
) -> Report:
    """Run two or three functions concurrently, in every order of their SQL statements that can make a difference.

    The results of the ``actors`` and the final rows must be those of running the actors one after the other, in some
    order. Each schedule starts from the rows that are committed now, and those are restored in the end. The
    actors, ``check`` and ``reset`` may change only the test's own database, temporary files and servers.

    Args:
        actors: Functions or coroutine functions without parameters. Each is called many times, outside of this thread.
        check: An invariant to check after each schedule, in place of the comparison with serial orders. It takes
            nothing, or what each actor returned or raised. It fails by returning False, or with an assertion.
        retry: For a single actor that fails halfway, as by a crash: the function that runs after it has ended. It
            counts as a second actor, but the two never overlap. This needs a ``check``.
        reset: Called before each schedule, to clear state outside of the database, such as a cache.
        tolerate: The errors with which an actor may give up, if it leaves nothing behind: members of ``Refusal``, and
            exception classes. By default, all members of ``Refusal``. pytest's summary lists those that were raised.
        budget: The most schedules to explore. If half of it is not enough for all, the rest goes to those with the
            fewest preemptions.
        max_preemptions: In that second half, explore only the schedules with up to this many preemptions.
        schedule: A schedule to run before all others, as a failure prints it.
        loop: The event loop for coroutines, if they use a pool that belongs to it. It must run in another thread:
            ``await asyncio.to_thread(race, a, b, loop=asyncio.get_running_loop())``.
        unchecked: What the race may leave unchecked without raising ``Inconclusive``, whose message has the names:
            shared files, by name, pattern or directory; ``"cache"``; ``"redis"``; ``"hidden-commit"``; and tables.
        allow_hosts: The other servers to which they may connect, as ``HOST``, ``HOST:PORT`` or the path of a socket.
        allow_paths: The other files and directories that they may change. These are not restored.
        allow_programs: The programs that they may start, and ``"ctypes"``. Nothing confines these.

    Returns:
        How much was explored, if no schedule fails.

    Raises:
        RaceFound: A schedule fails.
        Inconclusive: The schedules could not be explored, the code was about to reach something that the test does
            not own, or a race may hide in what was not checked, such as a file that the actors share. This says
            nothing about the code's correctness.

    Warns:
        RaceWarning: The exploration has met a limit, such as its budget.
    """
    __tracebackhide__ = True
    if retry is not None:
        _validate_retry(actors, check, schedule)
        actors = (*actors, retry)
    _validate_actors(actors)
    if loop is not None:
        _validate_loop(loop)
    if check is not None:
        _validate_check(check, len(actors))
        check = awaiting(check, loop)
    if reset is not None:
        _validate_reset(reset)
        reset = awaiting(reset, loop)
    _validate_tolerate(tolerate)
    _validate_count("budget", budget, minimum=1)
    if max_preemptions is not None:
        _validate_count("max_preemptions", max_preemptions, minimum=0)
    pinned = None if schedule is None else parse_schedule(schedule, len(actors))
    options = Options(
        check=check,
        reset=reset,
        tolerate=tolerate,
        budget=budget,
        max_preemptions=max_preemptions,
        schedule=pinned,
        unchecked=_parse_unchecked(unchecked),
        is_retry=retry is not None,
    )

    try:
        with _only_race(), postponing_termination(), _database() as database:
            sandbox = RaceSandbox(Policy.of(allow_hosts, allow_paths, allow_programs))
            with sandbox.watching(), noting_side_channels(len(actors)) as sharing, hosts_for(actors, loop) as hosts:
                result = explore(database, hosts, options, sharing, sandbox.raise_if_refused)
    except (Inconclusive, UncommittedSeed, ConfigError) as error:
        # Fencepost's own frames would only bury the message. The cause is an exception of an actor, if anything.
        raise Inconclusive(str(error)) from error.__cause__
    except Terminated as error:
        raise Inconclusive(f"the race was stopped by {error}") from None
    report = _report_on(result, options.unchecked)
    for message in report.warnings:
        warnings.warn(message, RaceWarning, stacklevel=2)
    return report


def _report_on(result: NoFailure | Failure, unchecked: Collection[str]) -> Report:
    """Raise unless the verdict is ``valid``."""
    __tracebackhide__ = True
    verdict = verdict_of(result.weights)
    if verdict is Verdict.INVALID:
        assert isinstance(result, Failure)
        raise _found(result)
    assert isinstance(result, NoFailure)
    if verdict is Verdict.UNKNOWN:
        raise Inconclusive(describe_gaps(result.doubts, unchecked))
    return result.report()


def _found(failure: Failure) -> RaceFound:
    error = RaceFound(failure.text)
    error.anomaly = failure.anomaly
    error.diagnostic = failure.diagnostic
    error.schedule = failure.schedule
    return error


@contextlib.contextmanager
def _only_race() -> Iterator[None]:
    if not _racing.acquire(blocking=False):
        raise Inconclusive("another race is running in this process: call race() from one thread, and not in an actor")
    try:
        yield
    finally:
        _racing.release()


def _database() -> contextlib.AbstractContextManager[Database]:
    if (database := current_database()) is not None:
        return contextlib.nullcontext(database)
    if (of_django := django_database()) is not None:
        return of_django
    raise Inconclusive(
        "race() has no database: use the fixture fencepost_postgres, `with fencepost.postgres() as url`, "
        "`with fencepost.sqlite(path)`, or pytest-django's fixture transactional_db on PostgreSQL"
    )


def _validate_actors(actors: Sequence[object]) -> None:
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


def _validate_retry(actors: Sequence[object], check: object, schedule: object) -> None:
    if len(actors) != 1 or check is None or schedule is not None:
        raise TypeError("retry goes with one actor and a check, and no schedule: write race(f, retry=g, check=...)")


def _validate_check(check: object, actor_count: int) -> None:
    function = _function("check", check)
    count = actor_count if takes_arguments(function) else 0
    _require_arguments("check", function, count, f"it must take nothing, or the results of all {actor_count} actors")


def _validate_reset(reset: object) -> None:
    _require_arguments("reset", _function("reset", reset), 0, "pass `lambda: f(...)`")


def _validate_tolerate(tolerate: object) -> None:
    def is_reason(value: object) -> bool:
        return isinstance(value, Refusal) or (isinstance(value, type) and issubclass(value, Exception))

    if isinstance(tolerate, str) or not isinstance(tolerate, Collection) or not all(map(is_reason, tolerate)):
        raise TypeError(
            f"tolerate must be a list of members of fencepost.Refusal and of exception classes, not {_shown(tolerate)}"
        )


def _parse_unchecked(unchecked: Any) -> list[str]:
    names = list(unchecked) if isinstance(unchecked, Iterable) and not isinstance(unchecked, str) else [unchecked]
    if not all(isinstance(name, str | os.PathLike) and name for name in names):
        raise TypeError(f"unchecked must be a list of names or paths, not {_shown(unchecked)}")
    return list(map(os.fsdecode, names))


def _validate_count(name: str, value: object, minimum: int) -> None:
    if not isinstance(value, int) or isinstance(value, bool):
        raise TypeError(f"{name} must be an integer, not {_shown(value)}")
    if value < minimum:
        raise ValueError(f"{name} must be at least {minimum}, not {value}")


def _validate_loop(loop: object) -> None:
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
        signature = signature_of(function, follow_wrapped=False)  # a decorator may supply arguments
    except ValueError:  # some built-in functions have no signature
        return
    try:
        signature.bind(*range(count))
    except TypeError:
        raise TypeError(f"{name} has the parameters {one_line(str(signature))}: {remedy}") from None


def _shown(value: object) -> str:
    return one_line(shorten(repr(value), VALUE_WIDTH))
