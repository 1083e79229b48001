"""The catalog of bugs: every label that Fencepost gives to a finding. All values are public.

- A ``Kind`` is the *cause*: what the code does wrong. Every finding has one, and it selects the fix in ``remedies``.
- A ``Symptom`` is the *consequence*: the harm that the plugin has demonstrated. One cause can have many.
- An ``Anomaly`` is the pattern of reads and writes that shows the cause of a race in SQL.
- A ``Trigger`` is what must happen for the bug to show.

``explain`` has the text for each of the first three.
"""

from enum import Enum, StrEnum, auto
from typing import Self


class Severity(StrEnum):
    """How much damage a kind of bug does, from most to least."""

    HIGH = "high"
    """Data is lost, damaged or duplicated, or a call returns a wrong result."""
    MEDIUM = "medium"
    """Work stops or is delayed, but no data is known to be wrong."""
    LOW = "low"
    """Resources are wasted."""

    @property
    def rank(self) -> int:
        """A sort key that puts the most severe first."""
        return list(Severity).index(self)


class Family(Enum):
    """What a kind says about its bug, and so what identifies the bug from one run to the next."""

    CAUSE = auto()
    """It names what the code does wrong at the location of the finding."""
    GENERAL = auto()
    """It only says in which circumstances something went wrong."""
    WORKER = auto()
    """It names what happens to a job. The location is where a fault struck, and many faults show the same bug."""


class Kind(StrEnum):
    """What went wrong. A specific kind needs evidence in the recorded history; without it, a general one is used."""

    _value_: str
    severity: Severity
    family: Family

    def __new__(cls, label: str, severity: Severity = Severity.HIGH, family: Family = Family.CAUSE) -> Self:
        kind = str.__new__(cls, label)
        kind._value_ = label
        kind.severity = severity
        kind.family = family
        return kind

    # Concurrent calls
    LOST_UPDATE = "lost-update"
    """A call reads, another call writes, and the first one overwrites that write.

    In any serial order, both calls would have changed the data. If the second would have stopped, or written the same
    again, the cause is ``CHECK_THEN_ACT``, even though it overwrites: no atomic update would fix that.
    """
    CHECK_THEN_ACT = "check-then-act"
    """A call acts on something that it read earlier, although another call has changed it since."""
    INCONSISTENT_READ = "inconsistent-read"
    """A call reads twice, and another call writes in between."""
    EARLY_RECOVERY = "early-recovery"
    """``open`` recovers work that another process is still doing."""
    RACE_CONDITION = "race-condition", Severity.HIGH, Family.GENERAL
    """Concurrent calls do something that no sequential order of them does."""

    # A fault during or after a call
    PARTIAL_WRITE = "partial-write"
    """A call is not atomic: a part of its writes stays after a fault, or a concurrent call sees that part."""
    ACKNOWLEDGED_WRITE_LOST = "acknowledged-write-lost"
    """A call reports success, but its write is not stored."""
    DUPLICATE_WRITE = "duplicate-write"
    """One call takes effect twice."""
    LOCK_NOT_RELEASED = "lock-not-released", Severity.MEDIUM
    """A lock is still held, or a transaction still open, after its call has ended."""
    FAILED_RECOVERY = "failed-recovery", Severity.HIGH, Family.GENERAL
    """After a fault, a call or the stored state is wrong."""

    # The functions in EFFECTS
    ORPHANED_EFFECT = "orphaned-effect"
    """An effect happens without the write that it belongs to."""
    DUPLICATE_EFFECT = "duplicate-effect"
    """An effect happens more often than in any sequential run."""
    LOST_EFFECT = "lost-effect"
    """A write is stored without the effect that belongs to it."""

    # Time
    CLOCK_CHANGE = "clock-change"
    """Calls that are correct with a steady clock are not if daylight saving time changes, or the clock is set back."""

    # Any call
    WRONG_RESULT = "wrong-result", Severity.HIGH, Family.GENERAL
    """Without any fault or concurrency, a call or the stored state differs from the model."""
    CHANGED_RESULT = "changed-result"
    """The results differ from the baseline that ``--keep`` saved."""
    BROKEN_GUARANTEE = "broken-guarantee"
    """A lease queue breaks one of the guarantees of ``QueueGuarantees``."""
    CONTRACT_VIOLATION = "contract-violation"
    """A solution of an exercise violates a clause of its contract."""
    HANG = "hang", Severity.MEDIUM
    """A call does not return."""
    PROCESS_EXIT = "process-exit", Severity.MEDIUM
    """A call, or a worker, exits its process unexpectedly."""
    RESOURCE_LEAK = "resource-leak", Severity.LOW
    """A task, a thread or a server session is still running after all handles have been closed."""

    # Whole workers
    JOB_LOST = "job-lost", Severity.HIGH, Family.WORKER
    """A job never runs to completion."""
    JOB_DUPLICATED = "job-duplicated", Severity.HIGH, Family.WORKER
    """A job runs more often than the queue guarantees."""
    JOB_DELAYED = "job-delayed", Severity.MEDIUM, Family.WORKER
    """A job stays claimed by a worker that is not running it, is overlooked, or waits behind one that keeps failing."""
    EARLY_RETRY = "early-retry", Severity.MEDIUM, Family.WORKER
    """A job that has failed is started again before its back-off has ended."""
    STALE_WRITE = "stale-write", Severity.HIGH, Family.WORKER
    """A worker whose lease has expired overwrites or prevents the result of its successor."""
    SLOW_SHUTDOWN = "slow-shutdown", Severity.MEDIUM, Family.WORKER
    """A worker is still running when the grace period after its stop signal ends."""
    WORKER_STALLED = "worker-stalled", Severity.MEDIUM, Family.WORKER
    """A worker stays alive after a broken connection or the death of a child process, but takes no more jobs."""
    LEFTOVER_DATA = "leftover-data", Severity.LOW, Family.WORKER
    """All jobs have completed, but the storage still shows one as pending."""

    @property
    def is_general(self) -> bool:
        return self.family is Family.GENERAL


class Symptom(StrEnum):
    """The harm that the plugin has demonstrated, from the worst to the least."""

    BROKEN_INVARIANT = "broken-invariant"
    """An invariant of the user's fails, although it holds in the serial runs."""
    BROKEN = "broken-from-then-on"
    """Afterwards, an endpoint responds in a way that it never does in a serial run."""
    ACCEPTED_TWICE = "accepted-twice"
    """Both requests succeed, although the second one fails or does nothing in a serial run."""
    EFFECT_TWICE = "effect-twice"
    """A task is queued, or an outgoing call is made, more often than in a serial run."""
    LOST_UPDATE = "lost-update"
    APPLIED_TWICE = "applied-twice"
    """A number or a date changes further than in a serial run."""
    HALF_DONE = "half-done"
    """One request fails or crashes, but some of its changes stay."""
    EFFECT_BEFORE_COMMIT = "effect-before-commit"
    """A mail or a task is sent from a transaction that can still be rolled back."""
    NOT_SERIALIZABLE = "not-serializable"
    """The rows differ from those of every serial order in some other way."""

    # These are real, but do not show lasting harm by themselves.
    EFFECT_LOST = "effect-lost"
    MAIL_TWICE = "mail-twice"
    DUPLICATE_ROWS = "duplicate-rows"
    LEFTOVERS = "leftovers"
    SERVER_ERROR = "server-error"
    """The plugin still fails the run for it if an exception is behind it."""

    @property
    def rank(self) -> int:
        """A sort key that puts the worst first."""
        return list(Symptom).index(self)

    @property
    def is_harmful(self) -> bool:
        return self.rank < Symptom.EFFECT_LOST.rank


class Anomaly(StrEnum):
    """The abbreviations are those of Berenson et al. and of Adya, as Kleppmann's Hermitage uses them."""

    LOST_UPDATE = "lost update (P4)"
    STALE_SUBQUERY = "stale subquery"
    CHECK_THEN_ACT = "check-then-act"
    WRITE_SKEW = "write skew (G2-item)"
    PREDICATE_WRITE_SKEW = "write skew on a predicate (G2)"
    READ_SKEW = "read skew (G-single)"
    PHANTOM_READ = "phantom read (PMP)"
    INTERMEDIATE_READ = "read between two commits"
    PARTIAL_COMMIT = "partial commit"
    SWALLOWED_ERROR = "swallowed error"
    UNHANDLED_REFUSAL = "unhandled refusal"
    DEADLOCK = "undetected deadlock"
    FAILED_RECOVERY = "failed recovery"
    SERIAL_FAILURE = "not a race"
    UNKNOWN = "race condition"

    @property
    def kind(self) -> Kind:
        """The cause, unless more is known."""
        return _KINDS_OF_ANOMALIES.get(self, Kind.RACE_CONDITION)


_KINDS_OF_ANOMALIES = {
    Anomaly.LOST_UPDATE: Kind.LOST_UPDATE,
    Anomaly.STALE_SUBQUERY: Kind.CHECK_THEN_ACT,
    Anomaly.CHECK_THEN_ACT: Kind.CHECK_THEN_ACT,
    Anomaly.WRITE_SKEW: Kind.CHECK_THEN_ACT,
    Anomaly.PREDICATE_WRITE_SKEW: Kind.CHECK_THEN_ACT,
    Anomaly.READ_SKEW: Kind.INCONSISTENT_READ,
    Anomaly.PHANTOM_READ: Kind.INCONSISTENT_READ,
    Anomaly.INTERMEDIATE_READ: Kind.PARTIAL_WRITE,
    Anomaly.PARTIAL_COMMIT: Kind.PARTIAL_WRITE,
    Anomaly.SWALLOWED_ERROR: Kind.ACKNOWLEDGED_WRITE_LOST,
    Anomaly.DEADLOCK: Kind.HANG,
    Anomaly.FAILED_RECOVERY: Kind.FAILED_RECOVERY,
    Anomaly.SERIAL_FAILURE: Kind.WRONG_RESULT,
}


class Trigger(Enum):
    """What must happen for a bug to show, roughly from the most common event in production to the rarest."""

    NONE = auto()
    CONCURRENCY = auto()
    """Another process, thread or task makes a call at the same time."""
    SECOND_OPEN = auto()
    """Another process opens the storage between two calls."""
    LOCK_TIMEOUT = auto()
    """Another connection holds a lock for longer than the call waits."""
    ARRIVAL = auto()
    """A job is enqueued at a certain moment, such as while no worker runs."""
    JOB_FAILURE = auto()
    """A job raises an exception."""
    BACKLOG = auto()
    """A job waits for long before a worker takes it."""
    SLOW_JOB = auto()
    """A job takes longer than its lease."""
    MIXED_VERSIONS = auto()
    """Two versions of the code share the storage, as during a deployment."""
    CLOCK_CHANGE = auto()
    """Daylight saving time begins or ends, or the clock is set back."""
    FORK = auto()
    CANCELLATION = auto()
    """An asyncio task is cancelled."""
    SIGNAL = auto()
    """The process is asked to stop, as by SIGTERM at a deployment, and its handler runs."""
    KILL = auto()
    CONNECTION_LOSS = auto()
    """The connection to the server breaks, or the server restarts."""
    PAUSE = auto()
    """A process is suspended for a long time."""
    SERVER_FULL = auto()
    """The server refuses writes, because it is out of memory."""
    IO_ERROR = auto()
    CTRL_C = auto()
    POWER_LOSS = auto()
