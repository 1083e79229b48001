"""The ways in which a target can be wrong, as data. ``fencepost.gate.diagnosis`` puts them into words.

Problems travel between processes, so a problem describes a state as text, not with objects of the code under test.
"""

from dataclasses import KW_ONLY, dataclass
from enum import Enum, auto
from typing import Protocol, Self

from fencepost.base.call_sites import CallStack
from fencepost.findings.kinds import Kind
from fencepost.findings.traces import EffectCall
from fencepost.gate.violations.timeline import Leak
from fencepost.model.generated import generated_places, masked
from fencepost.model.history import Operation
from fencepost.model.instances import Instance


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
    """The stored state differs from all that the model allows. This is the smallest part that shows it."""

    path: str
    """Where the part is in the state, such as ``jobs[0].token``. Empty for the state as a whole."""
    actual: str
    expected: tuple[str, ...]

    @classmethod
    def between(cls, actual: object, *allowed: object, path: str = "") -> Self:
        """Descend into tuples of the same length, to the first item that equals its counterpart in no allowed state."""
        tuples = [state for state in allowed if isinstance(state, tuple) and not isinstance(state, Instance)]
        if isinstance(actual, tuple) and len(tuples) == len(allowed) and {*map(len, tuples)} == {len(actual)}:
            fields = getattr(actual, "_fields", None)
            for index, item in enumerate(actual):
                counterparts = [state[index] for state in tuples]
                if item not in counterparts:
                    step = f".{fields[index]}" if fields else f"[{index}]"
                    return cls.between(item, *counterparts, path=path + step)
        shown = masked(actual, generated_places(allowed))
        return cls(path.lstrip("."), repr(shown), tuple(dict.fromkeys(map(repr, allowed))))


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


@dataclass(frozen=True, kw_only=True)
class WrongEffects:
    """No sequential order that explains the results and the state has these calls of the ``EFFECTS``."""

    kind: Kind
    effect: EffectCall
    """A call that is surplus, or missing."""
    operation: Operation | None
    """The operation that made a surplus call."""
    has_failed: bool
    """Whether that operation failed, and left nothing in the storage."""
    is_repeatable: bool
    """Whether declaring the effect as at-least-once would make it correct."""
    is_compensated: bool
    """Whether the check file declares another effect that undoes this one."""
    sequel: str
    """The name of an effect by which that operation may have tried to undo this one, if there is one."""
    pattern: str
    """Which calls the counts refer to, such as ``send(...)``. They include all calls since the storage was new."""
    actual_count: int
    expected_count: int


@dataclass(frozen=True)
class OpenFailed:
    """``open`` raised an exception, although no other client was active."""

    error_type: str
    message: str
    stack: CallStack = ()


@dataclass(frozen=True)
class ProcessExited:
    """A call exited its process, although no fault asked for that."""

    error: str = ""
    """The name of the exception that did so, such as ``SystemExit``, if there was one."""
    stack: CallStack = ()


@dataclass(frozen=True)
class CallHangs:
    """The call with this text has not returned after this many seconds."""

    call: str
    seconds: float


@dataclass(frozen=True)
class Deadlock:
    """These calls would have waited for locks forever, and the storage does not detect that."""

    operations: tuple[Operation, ...]


@dataclass(frozen=True)
class TimeoutIgnored:
    """A call raised a lock error without having waited, although its connection has a timeout."""

    operation: Operation
    statement: str


@dataclass(frozen=True)
class ResourceLeaked:
    """Something is still running after all handles have been closed."""

    leak: Leak


@dataclass(frozen=True)
class ForkBlocked:
    """A call in a fork cannot proceed although its parent is idle: the fork inherited a lock that was held."""

    gives_up: bool
    """Whether the call returns a lock error. Otherwise it hangs."""
    function: str
    """The name of the call."""


@dataclass(frozen=True)
class SharedConnection:
    """Two forks both await a response on one connection that they have inherited, so each may read the other's."""


@dataclass(frozen=True)
class AfterPowerLoss:
    """After a power loss, the storage can have this problem."""

    problem: Problem
    _: KW_ONLY
    lost: tuple[Operation, ...] = ()
    """The operations that had to survive but are missing, if the storage is simply in an earlier state."""
    erases_data: bool = False
    """Whether those had already reached the disk. Otherwise they had to survive because they had returned."""
    undoable: int = 0
    """How many of the last calls the power loss was allowed to undo."""
    loses_only_names: bool = False
    """Whether the files are complete, and only changes to directories are missing."""
    is_hidden_by_ext4: bool = False
    """Whether all crash states pass that ext4 can leave with its default options."""


class ClockSource(Enum):
    """Where the code under test gets the time of day."""

    PYTHON = auto()
    """This includes SQLite, which runs in the same process."""
    FILE_TIMES = auto()
    SERVER = auto()


@dataclass(frozen=True)
class AfterSecondOpen:
    """A call has this result only because its client has opened the storage, while another was still using it."""

    problem: WrongResult


@dataclass(frozen=True)
class AfterClockChange:
    """The calls have this problem only if the clock changes. A ``WrongResult`` without expected ones repeats an id."""

    problem: WrongResult | WrongState | UnreadableState
    zone: str
    sources: frozenset[ClockSource]
    stack: CallStack
    """Where a clock was last read."""


@dataclass(frozen=True)
class BaselineChanged:
    """The results of a target without a model differ from the results that ``--keep`` saved in this file."""

    file_name: str
    changes: tuple[str, ...]
    """The lines that differ, each starting with "-" if it was saved or with "+" if it is new."""


class CustomProblem(Protocol):
    """A problem that ``fencepost.gate.diagnosis`` does not know: a violation of a contract, which describes itself."""

    def headline(self) -> str:
        """Return the message of the diagnostic."""


Problem = (
    WrongResult
    | NotLinearizable
    | StateProblem
    | WrongEffects
    | OpenFailed
    | ProcessExited
    | CallHangs
    | Deadlock
    | TimeoutIgnored
    | ResourceLeaked
    | ForkBlocked
    | SharedConnection
    | AfterPowerLoss
    | AfterClockChange
    | AfterSecondOpen
    | BaselineChanged
    | CustomProblem
)
