"""The exception by which a check reports a bug, with all the evidence for it."""

import time
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from enum import StrEnum

from fencepost.model.history import Operation
from fencepost.problems import Problem
from fencepost.results import StateRow
from fencepost.timeline import Step, operations_in


class Force(StrEnum):
    """How binding a clause is. The values are the words in the heading of a clause."""

    MUST = "must"
    """The source of the contract demands it explicitly."""
    ADVICE = "advice"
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
class OpenOnly:
    """The reproducer only opens this many handles."""

    clients: int


@dataclass(frozen=True)
class AcrossVersions:
    """In the reproducer, each client runs in its own Python, with the packages of one of these directories."""

    versions: tuple[str, ...]


@dataclass(frozen=True)
class FirstOpens:
    """In the reproducer, two processes open a new storage at the same time, and each makes one call."""

    first: Operation
    second: Operation


@dataclass(frozen=True)
class Listing:
    """The reproducer is given line by line."""

    lines: tuple[str, ...]


Layout = OpenOnly | AcrossVersions | FirstOpens | Listing
"""How to write a reproducer that is more, or less, than the steps in one process."""


@dataclass(frozen=True)
class RecordedResult:
    """An object that a call has returned, and its ``repr`` at the time of the violation."""

    result: object
    text: str


@dataclass(eq=False)
class Violation(Exception):
    """The target has violated a guarantee. It can be pickled, so a fork can raise it in its parent."""

    problem: Problem
    _: KW_ONLY
    steps: Sequence[Step] = ()
    """What happened, from a new storage on."""
    recorded_results: Sequence[RecordedResult] = ()
    """The results in ``steps``, which may have changed by the time that they are reported."""
    layout: Layout | None = None
    history: Sequence[Operation] | None = None
    """The operations with their times, to try variants of the model on. None if no model could explain the problem."""
    observation: str = ""
    """The ``repr`` of what ``observe`` has returned, if the reproducer should end by showing it."""
    state: Sequence[StateRow] = ()
    files: Mapping[str, bytes] = field(default_factory=dict)
    """The contents of the storage, if they are the evidence."""
    clauses: Sequence[Clause] = ()
    """The violated clauses. If there are none, the contract is searched for the technique, and then for ``topic``."""
    topic: str = ""
    """The operation that is at fault, if that is known."""
    is_mandatory: bool = False
    """Whether this is a failure even if all its clauses are only advice."""
    raised_at: float = field(default_factory=time.monotonic)

    def __reduce__(self) -> tuple[object, ...]:
        # An exception is pickled by its ``args``, which lack whatever was passed by keyword.
        return type(self), (self.problem,), vars(self)

    @property
    def operations(self) -> list[Operation]:
        """All operations in ``steps``, in order."""
        return operations_in(self.steps)
