"""The faults that techniques inject, as data.

Statements are counted from 1. If a fault's reproducer opens the handle within the function of the call, the statements
of ``open`` count, too.
"""

from dataclasses import dataclass, field
from signal import Signals

from fencepost.model.base import CLOSE, EXIT


class Fault:
    """Something that a technique did to a call, described precisely enough to do it again.

    A subclass is a frozen dataclass at module level, so that it can be pickled. ``fencepost.gate.reproducer.faults``
    writes the code that injects each fault of this module. Any other fault needs the ``render`` method of that module's
    ``CustomFault``.
    """


@dataclass(frozen=True)
class FunctionReturn:
    """The moment within a call at which a C function with this name returns for the ``number``-th time."""

    function: str
    number: int

    def __str__(self) -> str:
        return f"when call {self.number} of the C function {self.function}() returns"


# Crashes and signals


@dataclass(frozen=True)
class Killed(Fault):
    """The process is killed before a statement. If ``statement`` is None, it is killed after the call returns."""

    statement: int | None


@dataclass(frozen=True)
class KilledAt(Fault):
    """The process is killed at this point of its call, such as "statement 2"."""

    point: str


@dataclass(frozen=True)
class KilledAtEffect(Fault):
    """The process is killed just before or just after its call of an effect with this number, counted from 1."""

    number: int
    is_after: bool


@dataclass(frozen=True)
class Interrupted(Fault):
    """A signal arrives in the middle of the call."""

    at: FunctionReturn
    signal: Signals = Signals.SIGINT


# Other clients


@dataclass(frozen=True)
class Turn:
    """An actor runs up to a point, or until it has to wait for a lock."""

    actor: int
    point: str
    request: str = ""
    """What the actor is about to do at that point."""
    waits: bool = False
    call: int = field(default=0, compare=False)
    """How many of its calls the actor has begun by then."""
    point_in_call: str = field(default="", compare=False)
    """The same point, counted from the start of the last of those calls."""

    @property
    def point_name(self) -> str:
        """The point without its number."""
        return self.point.rpartition(" ")[0]


@dataclass(frozen=True)
class Scheduled(Fault):
    """The call and its rivals take turns, each client in a process of its own. An actor's number is its client's."""

    turns: tuple[Turn, ...]
    with_deadline: frozenset[int] = field(default=frozenset(), compare=False)
    """The actors that would give up if the time that they are paused counted."""


@dataclass(frozen=True)
class ReadLockHeld(Fault):
    """Another connection holds a read lock during the whole call."""


@dataclass(frozen=True)
class WriteLockHeld(Fault):
    """Another connection takes a write lock before a statement, and holds it until the call is over."""

    statement: int


@dataclass(frozen=True)
class BriefWriteLock(Fault):
    """Another connection takes a write lock before a statement of SQLite, and soon releases it."""

    statement: int
    creates_storage: bool


# Connections to a server


@dataclass(frozen=True)
class RequestLost(Fault):
    """The connection breaks before a statement reaches the server."""

    statement: int


@dataclass(frozen=True)
class ResponseLost(Fault):
    """The server executes a statement, but the connection breaks before the response arrives."""

    statement: int


# Threads that share a handle


@dataclass(frozen=True)
class ThreadPreempted(Fault):
    """The rivals run in a second thread while the call is paused."""

    at: FunctionReturn
    rival_at: FunctionReturn | None = None
    """Where the second thread pauses until the call is over. None if it does not pause."""


@dataclass(frozen=True)
class ThreadsRacing(Fault):
    """The call and its rivals run in two threads at full speed."""


# Child processes that inherit a handle


@dataclass(frozen=True)
class CalledInFork(Fault):
    """A child process runs the call."""


@dataclass(frozen=True)
class ForkEnds(Fault):
    """A child process closes the handle, or exits without closing it. The operation stands for that."""


@dataclass(frozen=True)
class ForkEndsDuringCall(Fault):
    """A second thread forks while the call is paused. The child ends, and then any rival runs in another process."""

    at: FunctionReturn
    ending: str
    """A key of ``ENDINGS``."""


ENDINGS = {EXIT: "exits", CLOSE: "closes the handle"}
"""What a child process can do to be rid of a handle, by the name of the call that stands for it."""


@dataclass(frozen=True)
class ForkedDuringCall(Fault):
    """A second thread forks while the call is paused, and the rivals run in the child process."""

    at: FunctionReturn


@dataclass(frozen=True)
class RacingWithFork(Fault):
    """The rivals run in a child process, concurrently with the call."""


@dataclass(frozen=True)
class CalledInTwoForks(Fault):
    """Two child processes run the call on a handle that has been used, and get no response on its connections."""


# Tasks that share a handle. See ``fencepost.program.tasks`` for the numbering of moments.


@dataclass(frozen=True)
class TaskOvertaken(Fault):
    """The rivals run in a second task while the call is suspended."""

    moments: tuple[int, ...]


@dataclass(frozen=True)
class TaskCancelled(Fault):
    """The task of the call is cancelled at each of the moments. Any rivals run just before the first cancellation."""

    moments: tuple[int, ...]
    anyio_scope: bool = False
    """Whether the cancellation goes through an ``anyio.CancelScope`` rather than ``Task.cancel``."""


@dataclass(frozen=True)
class TaskCancelledBeforeResult(Fault):
    """The task of the call is cancelled while the response that it is waiting for is held back."""

    moments: tuple[int, ...]
