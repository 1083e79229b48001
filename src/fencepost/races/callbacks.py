"""Calls the user's ``check`` and ``reset`` between executions, and sees which statements they run."""

from collections.abc import Callable, Sequence

from fencepost.base.signatures import signature_of
from fencepost.base.text import shorten
from fencepost.races.oracle import is_failed_assertion
from fencepost.races.values import error_text
from fencepost.schedules.actor import Actor, Backend
from fencepost.schedules.executions import Outcome
from fencepost.schedules.footprints import Access, Footprint
from fencepost.schedules.messages import Command, Finished, InServer, LockBusy, Stop

VALUE_WIDTH = 80


class _SoleLink:
    """Stands in for the scheduler of an actor that runs alone. It may always continue, and would wait in vain."""

    def __init__(self) -> None:
        self.accesses: set[Access] = set()
        self.outcome = Outcome()
        self._is_blocked = False

    def send(self, stop: Stop, /) -> None:
        self.accesses |= stop.work.accesses
        self._is_blocked = isinstance(stop, LockBusy) or (isinstance(stop, InServer) and bool(stop.blockers))
        if isinstance(stop, Finished):
            self.outcome = stop.outcome

    def recv(self) -> Command:
        return Command.GIVE_UP if self._is_blocked else Command.GO


def call_alone(function: Callable[[], object], number: int, backend: Backend) -> tuple[Outcome, Footprint]:
    """Call a function as an actor, but in this thread, so that it can use the connections of the test."""
    link = _SoleLink()
    Actor(number, link, [backend]).run(function)
    if isinstance(link.outcome.error, KeyboardInterrupt):
        raise link.outcome.error
    return link.outcome, frozenset(link.accesses)


class Invariant:
    """The user's ``check``. It takes either nothing, or what each actor has returned or raised."""

    def __init__(self, function: Callable[..., object]) -> None:
        self._function = function
        self._takes_results = takes_arguments(function)
        self._accepting_values: set[object] = set()

    def call(self, outcomes: Sequence[Outcome]) -> object:
        results = [outcome.value if outcome.error is None else outcome.error for outcome in outcomes]
        return self._function(*results) if self._takes_results else self._function()

    def complaint(self, outcome: Outcome, *, is_serial: bool) -> str | None:
        """Return what the check did if the invariant is broken. Raise if the check itself is broken."""
        error = outcome.error
        if error is not None:
            # In a serial order, an exception is a bug in the check. Otherwise, it may be the race that surprises it.
            if not is_failed_assertion(error) and (is_serial or not isinstance(error, Exception)):
                raise error
            return f"raised {error_text(error)}"
        if outcome.value is False:
            return "returned False"
        self._require_acceptance(outcome.value)
        return None

    def _require_acceptance(self, value: object) -> None:
        if value is not True and value is not None:
            raise TypeError(
                f"check returned {shorten(repr(value), VALUE_WIDTH)}: it must return True or False, or use assert"
            )
        self._accepting_values.add(value)
        if self._accepting_values == {True, None}:
            raise TypeError("check returned True for one schedule and None for another: return False if it fails")


def takes_arguments(function: Callable[..., object]) -> bool:
    """Return whether a function has a positional parameter without a default, or ``*args``."""
    try:
        parameters = signature_of(function).parameters.values()
    except ValueError:  # some built-in functions have no signature
        return False
    return any(
        parameter.default is parameter.empty and parameter.kind not in (parameter.KEYWORD_ONLY, parameter.VAR_KEYWORD)
        for parameter in parameters
    )
