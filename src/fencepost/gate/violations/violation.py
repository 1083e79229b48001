"""The exception by which a check reports a bug, with all the evidence for it.

A *contract* is a list of written requirements, its *clauses*. A violation can name the clauses that it breaks.
"""

from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from enum import Enum, auto

from fencepost.gate.results import StateRow
from fencepost.gate.violations.problems import Problem
from fencepost.gate.violations.timeline import TimelineStep, operations_in
from fencepost.model.base import Raised
from fencepost.model.conventions import Guarantee
from fencepost.model.history import Operation


class Force(Enum):
    """How binding a clause is."""

    MUST = auto()
    """The source of the contract demands it explicitly."""
    ADVICE = auto()
    """The source is silent. Violating the clause is a warning."""


@dataclass(frozen=True)
class Clause:
    """One requirement of a contract."""

    name: str
    force: Force
    sentence: str
    source: str
    """Why the clause is in the contract, as Markdown."""
    programs: tuple[str, ...] = ()
    """Programs that check the clause."""


@dataclass(frozen=True)
class Reading:
    """Overlapping operations, in which each result that is probably harmless is replaced by an ordinary one."""

    operations: Sequence[Operation]
    clauses: Sequence[Clause] = ()
    """The advice that the real results go against."""


@dataclass(frozen=True)
class OpenOnly:
    """The reproducer only opens this many handles."""

    clients: int


@dataclass(frozen=True)
class AcrossVersions:
    """In the reproducer, each client runs in its own Python, with the packages of one of these directories."""

    versions: tuple[str, ...]


@dataclass(frozen=True)
class FirstOpens:
    """In the reproducer, two threads open a new storage at the same time, and each makes one call."""

    first: Operation
    second: Operation


@dataclass(frozen=True)
class LockHolders:
    """In the reproducer, each client is a process that keeps its handle. These operations take and free the lock."""

    acquire: str
    release: str
    refused: object
    """The result of ``acquire`` if another client holds the lock."""


@dataclass(frozen=True)
class OwnHandles:
    """In the reproducer, each client is a process that keeps its handle, since its tickets work on no other."""


@dataclass(frozen=True)
class Listing:
    """The reproducer is given line by line."""

    lines: tuple[str, ...]
    actual: str | Raised | None = None
    """The ``repr`` of the last statement's wrong value, or the exception that it raised. None if it has neither."""
    expected: str = ""


Layout = OpenOnly | AcrossVersions | FirstOpens | LockHolders | OwnHandles | Listing
"""The form of a reproducer that does not simply run the steps in one process."""


@dataclass(frozen=True)
class RecordedResult:
    """An object that a call returned, and its ``repr`` at the time of the violation."""

    result: object
    text: str


@dataclass(eq=False)
class Violation(Exception):
    """The target violated a guarantee. The exception can be pickled, so a fork can pass it to its parent."""

    problem: Problem
    _: KW_ONLY
    steps: Sequence[TimelineStep] = ()
    """Everything that happened, starting with a new storage."""
    recorded_results: Sequence[RecordedResult] = ()
    """How the results in ``steps`` looked at the time. A mutable result may change before it is reported."""
    layout: Layout | None = None
    history: Sequence[Operation] | None = None
    """The operations with their times, for checking against variants of the model. None if no variant can help."""
    guarantee: Guarantee | None = None
    """The guarantee that is broken, if the model has guarantees and a result is wrong."""
    culprit: Operation | None = None
    """The call that has done the harm, if experiments have shown that."""
    notes: Sequence[str] = ()
    also_broken: Sequence[str] = ()
    """The names of the guarantees that other trials of the same check have broken."""
    observation: str = ""
    """The ``repr`` of what ``observe`` returned, if the reproducer should end by showing it."""
    has_untraced_statements: bool = False
    """Whether the traces lack the statements of a SQLite connection that threads share."""
    state: Sequence[StateRow] = ()
    files: Mapping[str, bytes] = field(default_factory=dict)
    """The contents of the storage, if they are the evidence."""
    clauses: Sequence[Clause] = ()
    """The violated clauses. If there are none, the contract is searched for the technique, and then for ``topic``."""
    topic: str = ""
    """The name of the operation that has the bug, if it is known."""
    is_mandatory: bool = False
    """Whether this is a failure even if all its clauses are only recommendations."""
    framework: str | None = None
    """The name of the framework within which the cause lies wholly. Such a violation is a warning."""

    def __reduce__(self) -> tuple[object, ...]:
        # An exception is pickled by its ``args``, which lack the keyword arguments, so add all attributes.
        return type(self), (self.problem,), vars(self)

    @property
    def operations(self) -> list[Operation]:
        """All operations in ``steps``, in order."""
        return operations_in(self.steps)
