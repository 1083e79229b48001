"""The trace of a call: the statements and file operations that it executed, and the faults that were injected into it.

``fencepost.storage.interception.tracing`` records traces, and ``fencepost.gate.diagnosis`` reads them. No verdict
depends on one, except on its calls of effects and its faults, and where it makes an error a warning.
A trace can be pickled, and its times come from a clock
that all processes share, so the traces of concurrent calls can be merged.
"""

from dataclasses import dataclass, field
from enum import Enum

from fencepost.base.call_sites import CallStack
from fencepost.base.effect_calls import effect_text
from fencepost.findings.data_layers import DataLayer
from fencepost.findings.kinds import Trigger

MAX_EVENTS = 1000  # a call that polls can have any number


@dataclass(frozen=True, slots=True)
class Statement:
    """An SQL statement."""

    sql: str
    database: DataLayer
    """SQLite or PostgreSQL."""


@dataclass(frozen=True, slots=True)
class Command:
    """A Redis command."""

    words: tuple[str, ...]


class FileAction(Enum):
    """What a call does to a file. Reads and writes on an open file are not seen, so the mode of ``open`` counts."""

    STAT = "stat"
    LIST = "list"
    READ = "read"
    OVERWRITE = "truncate and write"
    UPDATE = "open for update"
    APPEND = "append to"
    CREATE = "create"
    """The file or directory must not exist yet."""
    TRY_CREATE = "try to create"
    """As ``CREATE``, but it exists already."""
    TRUNCATE = "truncate"
    RENAME = "rename"
    LINK = "link"
    DELETE = "delete"
    DELETE_DIRECTORY = "delete if empty:"
    LOCK = "lock"
    TRY_LOCK = "wait to lock"
    UNLOCK = "unlock"


@dataclass(frozen=True, slots=True)
class FileOperation:
    """An operation on a data file. Only ``RENAME`` and ``LINK`` have a destination."""

    action: FileAction
    name: str
    destination: str = ""


Access = Statement | Command | FileOperation
"""One use of the storage. Except for a file lock, it is recorded just before it happens, so it may have failed."""


@dataclass(frozen=True, slots=True)
class EffectCall:
    """A call of one of the ``EFFECTS``."""

    name: str
    arguments: tuple[tuple[str, str], ...] = ()
    """The name and the text of each."""
    idempotency_key: str = ""
    """The text of the argument by which the receiver recognizes a repetition, if there is one."""

    def __str__(self) -> str:
        return effect_text(self.name, self.arguments)


@dataclass(frozen=True, slots=True)
class InjectedFault:
    """A fault. ``text`` describes it for a timeline."""

    trigger: Trigger
    text: str
    access: Access | None = None
    """What another process did to the storage, if that is the fault. The timeline shows it after the text."""


class Milestone(Enum):
    """A point in a call that is neither an access nor a fault."""

    OPENING = "opening"
    """The client has no handle yet, so ``open`` runs first."""
    OPENED = "opened"
    PREEMPTED = "preempted"
    """Another thread or task takes over."""
    RAISED = "raised"
    """The call ends with an exception. The stack of the event is that of the exception."""
    STUCK = "stuck"
    """The call was here when it was found to hang."""


@dataclass(slots=True)
class Event:
    """Something that happened during a call."""

    what: Access | EffectCall | InjectedFault | Milestone
    stack: CallStack
    time_ns: int
    repeats: int = 0
    """How often the same thing happened again at the same line, with nothing in between."""
    completed_ns: int | None = None
    """When the server had executed the statement. This is known only for an actor's statement on PostgreSQL."""
    committed_ns: int | None = None
    """When its automatic commit was executed, if that was a step of its own."""


@dataclass(slots=True, eq=False)
class CallTrace:
    """The events of one call, in order."""

    started_ns: int = 0
    ended_ns: int | None = None
    """None if the call has neither returned nor raised."""
    events: list[Event] = field(default_factory=list)
    error: str = ""
    """The type and the message of the exception, if the call raised one. The model sees all lock errors alike."""
    is_complete: bool = True
    """False if accesses are known to be missing. Then nothing may be concluded from the absence of one."""

    @property
    def began_with_open(self) -> bool:
        """Whether the client had no handle yet."""
        return any(event.what is Milestone.OPENING for event in self.events)

    @property
    def stopped_in_open(self) -> bool:
        """Whether the call had to begin with ``open``, and got no further."""
        milestones = [event.what for event in self.events if isinstance(event.what, Milestone)]
        return Milestone.OPENING in milestones and Milestone.OPENED not in milestones

    @property
    def effects(self) -> list[EffectCall]:
        return [event.what for event in self.events if isinstance(event.what, EffectCall)]

    @property
    def faults(self) -> list[InjectedFault]:
        return [event.what for event in self.events if isinstance(event.what, InjectedFault)]

    def add(self, event: Event) -> None:
        events = self.events
        is_repetition = events and events[-1].what == event.what and events[-1].stack == event.stack
        is_retry_after_fault = len(events) > 1 and isinstance(events[-2].what, InjectedFault)
        if is_repetition and not is_retry_after_fault and not isinstance(event.what, EffectCall):
            events[-1].repeats += 1
        elif len(events) < MAX_EVENTS or not isinstance(event.what, Access):
            events.append(event)
        else:
            self.is_complete = False
