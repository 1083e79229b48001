"""The ways in which a target can be wrong, as data. ``fencepost.report.headlines`` puts them into words.

Problems travel between processes, so a problem describes a state as text, not with objects of the code under test.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol, Self

from fencepost.model.history import Operation
from fencepost.timeline import Leak


@dataclass(frozen=True)
class WrongResult:
    """A call returned something that the model does not allow."""

    operation: Operation
    expected: tuple[object, ...]


@dataclass(frozen=True)
class NotLinearizable:
    """No sequential order of these overlapping operations gives their results."""

    operations: tuple[Operation, ...]


@dataclass(frozen=True)
class WrongState:
    """The stored state differs from the model's. This is the first value that differs."""

    path: str
    """Where the value is in the state, such as ``jobs[0].token``. Empty for the state as a whole."""
    actual: str
    expected: str

    @classmethod
    def between(cls, actual: object, expected: object, path: str = "") -> Self:
        """Find the first difference between two states, descending into tuples of the same length."""
        if isinstance(actual, tuple) and isinstance(expected, tuple) and len(actual) == len(expected):
            fields = getattr(actual, "_fields", None)
            for index, (actual_item, expected_item) in enumerate(zip(actual, expected, strict=True)):
                if actual_item != expected_item:
                    step = f".{fields[index]}" if fields else f"[{index}]"
                    return cls.between(actual_item, expected_item, path + step)
        return cls(path.lstrip("."), repr(actual), repr(expected))


@dataclass(frozen=True)
class UnreadableState:
    """Reading the stored state raised an exception, although no other client was active."""

    error_type: str
    message: str


@dataclass(frozen=True)
class CorruptDatabase:
    """SQLite's integrity check failed."""

    message: str


@dataclass(frozen=True)
class PartialSchema:
    """Only these tables exist, although all of them must be created in one transaction."""

    tables: tuple[str, ...]


StateProblem = WrongState | UnreadableState | CorruptDatabase | PartialSchema
"""A problem that shows in the storage after the calls have ended."""


@dataclass(frozen=True)
class OpenFailed:
    """``open`` raised an exception, although no other client was active."""

    error: str
    """The type and the message of the exception, and the line that raised it."""


@dataclass(frozen=True)
class ProcessExited:
    """A call ended its process, although no fault asked for that."""


@dataclass(frozen=True)
class ResourceLeaked:
    """Something is still running after all handles have been closed."""

    leak: Leak


@dataclass(frozen=True)
class ForkBlocked:
    """A call in a fork cannot proceed although its parent is idle: the fork inherited a lock that was held."""

    gives_up: bool
    """Whether the call returns a lock error. Otherwise it hangs."""


@dataclass(frozen=True)
class AfterPowerLoss:
    """After a power loss, the storage can have this problem."""

    problem: "Problem"


@dataclass(frozen=True)
class AcknowledgedWriteLost:
    """A power loss can undo this operation after it has returned."""

    operation: Operation


@dataclass(frozen=True)
class BaselineChanged:
    """The results of a target without a model differ from the results that ``--keep`` saved in this file."""

    file_name: str


class CustomProblem(Protocol):
    """A problem that ``fencepost.report`` does not know. It provides its own headline."""

    def headline(self, describe: Callable[[Operation], str], /) -> str:
        """Return one line for the user. ``describe`` turns an operation into a line of code with its result."""


Problem = (
    WrongResult
    | NotLinearizable
    | StateProblem
    | OpenFailed
    | ProcessExited
    | ResourceLeaked
    | ForkBlocked
    | AfterPowerLoss
    | AcknowledgedWriteLost
    | BaselineChanged
    | CustomProblem
)
