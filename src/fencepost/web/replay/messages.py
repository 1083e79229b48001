"""The messages between an examiner and a checkpoint, or one of its forks."""

from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from posix import getpid  # tests may replace that of `os`
from typing import NamedTuple

from fencepost.base.call_sites import CallStack
from fencepost.findings.traces import EffectCall
from fencepost.web.adapters.orms.base import Address
from fencepost.web.adapters.orms.variables import Variables
from fencepost.web.data.amendments import Amendment
from fencepost.web.data.edits import Remedy
from fencepost.web.data.recordings import InitialKeys, OrmName, Snapshot
from fencepost.web.data.translation import Translation
from fencepost.web.data.units import FunctionName, Message, Outcome
from fencepost.web.replay.invariants import Violations
from fencepost.web.replay.warmup import Loadable

# To a checkpoint. Except for `Prepare`, each is run by a new fork, which talks through the first attached channel.
# The second is its lifeline; see `limits.tether`. That of the checkpoint itself comes before any of these messages.


@dataclass(frozen=True)
class ReplaySetup:
    """What a checkpoint must know before it can use the copy."""

    orm: OrmName
    address: Address
    settings: Mapping[str, object]
    scratch: str
    """A directory for temporary files."""
    effects: Mapping[str, object] = field(default_factory=dict)
    """The functions to stub, as in ``Options``."""
    has_redis: bool = False
    """Whether the examiner can start a Redis server."""
    edits: Remedy = ()


@dataclass(frozen=True)
class CreateTables:
    """Asks the ORM to create its tables in the copy. The reply is an ``OrmSchema``."""

    setup: ReplaySetup
    snapshot: Snapshot
    migration_failure: str = ""
    """Why an earlier attempt was ended, if one was. This one then does without the migrations."""


@dataclass(frozen=True)
class Prepare:
    """Points the checkpoint at the copy. It must come once, before the first ``StartReplay``.

    The reply is the directory of its copies of files, which the examiner removes in the end.
    """

    setup: ReplaySetup


@dataclass(frozen=True)
class ForkWithEdits:
    """Asks a prepared checkpoint for another one that runs edited code. That replies on the attached channel."""

    edits: Remedy


@dataclass(frozen=True)
class StartReplay:
    """Asks the checkpoint to fork a replay."""

    elapsed_s: float
    """The clock of the replay starts this long after the time of the test's request."""
    warm_up: Sequence[Loadable] = ()
    """What an earlier replay had to load."""
    translation: Translation = field(default_factory=dict)
    checks_invariants: bool = False
    """Whether to call the user's invariants in place of the request."""
    task: bytes | None = None
    """A task to run in place of the request, as in ``QueuedTask``."""
    watched: FunctionName | None = None
    """A function whose variables are to be reported."""
    needs_transaction: bool = False
    amendment: Amendment | None = None


# From a replay. It waits for a reply to each but `Responded`. In place of any message, `NotExamined` may come.


@dataclass(frozen=True)
class Executing:
    """Announces a statement, with the lines that lead to it."""

    stack: CallStack


@dataclass(frozen=True)
class Translating:
    """Asks for the columns of a statement's parameters. The examiner parses it once for all replays."""

    sql: str


class EffectKind(Enum):
    MAIL = auto()
    TASK = auto()
    CALL = auto()
    """A call of another service, such as a payment provider."""
    LOGIN = auto()


class QueuedTask(NamedTuple):
    """A task that a replay has enqueued, in a form that another replay can run."""

    name: str
    message: bytes
    """A pickled function that returns its ``Unit``, in a fork of the same test."""


@dataclass(frozen=True)
class Effect:
    """Announces something that no rollback undoes: a mail, a task, an outgoing call or a login."""

    kind: EffectKind
    call: EffectCall
    stack: CallStack
    task: QueuedTask | None = field(default=None, compare=False, repr=False)
    """The task that it enqueues, if a worker may start that right now."""
    is_guess: bool = field(default=False, compare=False, repr=False)
    """Whether it is the call of a mock, and only the name suggests that the real function has an effect."""


@dataclass(frozen=True)
class CacheEntry:
    value: bytes | None
    """The pickled value, or None if the key is missing."""
    expires_at: float | None = None


FILE_LOCKS = "(files)"
"""The location of the keys that stand for the locks on files."""


class CacheKey(NamedTuple):
    location: str
    name: str


@dataclass(frozen=True)
class CacheAccess:
    """Announces an atomic operation on a cache. The reply has all entries that replays have changed."""

    operation: str
    location: str
    keys: tuple[str, ...]
    """The keys that it affects, or none if it affects all."""
    stack: CallStack
    owner: str = "cache"
    """What precedes the operation in a timeline. Some locks are shared like the entries of a cache."""


@dataclass(frozen=True)
class CacheChange:
    """The last access has changed these entries."""

    entries: Mapping[CacheKey, CacheEntry]


@dataclass(frozen=True)
class RedisPacket:
    """Commands in the protocol of Redis. The reply has their responses."""

    connection: Hashable
    data: bytes
    stack: CallStack
    initial_keys: InitialKeys = field(default_factory=dict)
    """Keys that the test has set, in addition to those of the replay's earlier packets."""


@dataclass(frozen=True)
class Sleeping:
    """The application would sleep now. The reply tells whether it seems to wait for a lock in a cache or in Redis."""


@dataclass(frozen=True)
class Taking:
    """A task begins. The reply has the messages that a crash has left of it."""


@dataclass(frozen=True)
class Probing:
    """The application asks whether a process exists. The reply says whether it is a replay that has ended."""

    pid: int


@dataclass(frozen=True)
class Keeping:
    """Stores the messages that the queue delivers if the replay dies from now on."""

    messages: Sequence[Message]


@dataclass(frozen=True)
class Retrying:
    """An attempt at a task has ended, and has left these in its queue."""

    messages: Sequence[Message]
    is_delayed: bool


@dataclass(frozen=True)
class MockedLock:
    """The application takes a lock, but the test has replaced that."""

    name: str


@dataclass(frozen=True)
class FileFailure:
    """An operation on a file has raised the exception with which a request ends."""

    path: str
    is_lost: bool
    """Whether the file is missing, although no replay has removed it."""


@dataclass(frozen=True)
class Responded:
    """The last message of a replay that has run to its end."""

    outcome: Outcome
    loaded: Sequence[Loadable]
    file_failure: FileFailure | None = None
    pid: int = field(default_factory=getpid, kw_only=True)
    violations: Violations = field(default_factory=dict)
    variables: Variables = field(default_factory=dict)


@dataclass(frozen=True)
class Crash:
    """A reply that ends the replay at once, without running any handler of the application."""

    pid: int = field(default_factory=getpid)
    """The sender. The replay confirms its end with a message of its own."""


class InjectedError(Exception):
    """A reply that the replay raises, as if a connection had been lost."""
