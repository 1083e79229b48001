"""The part of a violation that a reproducer ends with: what is wrong, and what was expected instead."""

from dataclasses import dataclass, replace

from fencepost.gate.reproducer.expectation import Ending
from fencepost.gate.violations.problems import (
    AfterClockChange,
    AfterPowerLoss,
    AfterSecondOpen,
    CallHangs,
    ClockSource,
    CorruptDatabase,
    Deadlock,
    ForkBlocked,
    NotLinearizable,
    OpenFailed,
    ProcessExited,
    ResourceLeaked,
    SharedConnection,
    TimeoutIgnored,
    UnreadableState,
    WrongEffects,
    WrongResult,
    WrongState,
)
from fencepost.gate.violations.timeline import Leak
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import Raised

PROGRAM_FINISHES = "the program finishes"
"""What is expected of a program that hangs or exits."""


@dataclass(frozen=True)
class WrongCall:
    """The last call has a wrong outcome."""

    expected: str
    correct_values: tuple[str, ...] = ()


@dataclass(frozen=True)
class WrongCalls:
    """The outcomes of the last calls, which are concurrent, are wrong together."""

    expected: str = "results that some sequential order of the calls gives"


@dataclass(frozen=True)
class WrongObservation:
    """After the last step, the check file's ``observe`` returns a wrong value, or raises an exception."""

    expected: str
    actual: str | Raised
    """The ``repr`` of the value, or the exception."""
    correct_values: tuple[str, ...] = ()
    correct_parts: tuple[str, ...] = ()
    """In place of ``correct_values``, if only one part of the value is known to be wrong."""


@dataclass(frozen=True)
class Unfinished:
    """The last step hangs, or exits the process."""

    ending: Ending


@dataclass(frozen=True)
class FailedOpen:
    error: Raised


@dataclass(frozen=True)
class ShownByFault:
    """The lines of the last fault print what is wrong."""


@dataclass(frozen=True)
class FailedIntegrityCheck:
    """SQLite finds this error in the database."""

    message: str


@dataclass(frozen=True)
class Invisible:
    """A reproducer can run the calls, but cannot show what is wrong."""

    reason: str


Symptom = (
    WrongCall
    | WrongCalls
    | WrongEffects
    | WrongObservation
    | Unfinished
    | FailedOpen
    | FailedIntegrityCheck
    | Leak
    | ShownByFault
    | Invisible
)


def symptom_of(violation: Violation, *, has_observe: bool) -> Symptom:  # noqa: C901, PLR0912 - one case for each problem
    """``has_observe`` says whether the check file has an ``observe`` function that a reproducer can call."""
    match violation.problem:
        case WrongResult(expected=results):
            texts = tuple(sorted({_expected_result(result) for result in results}))
            return WrongCall(" or ".join(texts) or "another result", texts)
        case NotLinearizable():
            return WrongCalls()
        case TimeoutIgnored():
            return WrongCall("no exception, since the other write is short")
        case WrongState(path=path, expected=values) if has_observe and violation.observation:
            expected = " or ".join(values)
            if path:
                return WrongObservation(
                    f"a state in which {path} is {expected}", violation.observation, correct_parts=values
                )
            return WrongObservation(expected, violation.observation, values)
        case UnreadableState(error_type=error_type, message=message) if has_observe:
            return WrongObservation("no exception", Raised(error_type, message))
        case WrongEffects() as problem:
            return problem
        case OpenFailed(error_type=error_type, message=message):
            return FailedOpen(Raised(error_type, message))
        case ProcessExited():
            return Unfinished(Ending.EXITS)
        case CallHangs() | Deadlock() | ForkBlocked(gives_up=False):
            return Unfinished(Ending.HANGS)
        case ForkBlocked():
            return Invisible("it cannot tell a lock that the child process inherited from one that its parent holds")
        case SharedConnection():
            return ShownByFault()
        case ResourceLeaked(leak=leak):
            return leak
        case AfterClockChange(sources=sources) if sources <= {ClockSource.SERVER}:
            return Invisible("it cannot set the clock of the server")
        case AfterPowerLoss(problem=CorruptDatabase(message=message)):
            return FailedIntegrityCheck(message)
        case AfterPowerLoss(problem=problem) | AfterClockChange(problem=problem) | AfterSecondOpen(problem):
            return symptom_of(replace(violation, problem=problem), has_observe=has_observe)
        case _:
            return Invisible("it runs the calls, but does not inspect what they leave behind")


def expected_of_last_step(symptom: Symptom) -> str | None:
    """Return what the last step should give, or None if the symptom shows only after that step."""
    match symptom:
        case WrongCall(expected) | WrongCalls(expected):
            return expected
        case Unfinished():
            return PROGRAM_FINISHES
        case _:
            return None


def _expected_result(result: object) -> str:
    return f"{result.error} (an exception)" if isinstance(result, Raised) else repr(result)
