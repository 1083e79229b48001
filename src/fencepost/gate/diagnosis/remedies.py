"""The usual fix for each kind, in one line. ``fencepost explain`` has the long form."""

from enum import Enum, auto

from fencepost.findings.kinds import Kind, Trigger
from fencepost.findings.traces import Command, FileAction, FileOperation, Statement
from fencepost.gate.diagnosis.evidence import Conclusion, Evidence
from fencepost.gate.diagnosis.wrong_effects import remedy_for_effects
from fencepost.gate.target.target import Target
from fencepost.gate.violations.problems import CorruptDatabase, ForkBlocked, WrongEffects


class _Medium(Enum):
    """What the step with the bug works on. One target can use several, such as SQLite and plain files."""

    FILES = auto()
    SQLITE = auto()
    POSTGRESQL = auto()
    REDIS = auto()


_ATOMIC_REPLACE = "write a temporary file, fsync it, and rename it over the original with os.replace()"
_STALE_READ = {
    _Medium.FILES: "hold a lock from the read to the write",
    _Medium.SQLITE: "read and write in one transaction that starts with BEGIN IMMEDIATE, or in a single statement",
    _Medium.POSTGRESQL: "lock the rows with SELECT ... FOR UPDATE, or use a single conditional statement",
    _Medium.REDIS: "use a single command or a Lua script, or WATCH every key that the call reads before reading it",
}
_BY_MEDIUM = {
    Kind.LOST_UPDATE: _STALE_READ,
    Kind.CHECK_THEN_ACT: {
        **_STALE_READ,
        _Medium.POSTGRESQL: "lock the rows with SELECT ... FOR UPDATE; for a new row, rely on a unique constraint",
    },
    Kind.INCONSISTENT_READ: {
        _Medium.FILES: "hold a lock across all reads, or read everything from one open file",
        _Medium.SQLITE: "run all reads in one transaction, or in a single statement",
        _Medium.POSTGRESQL: "run all reads in a single statement, or in one REPEATABLE READ transaction",
        _Medium.REDIS: "send all reads in one MULTI/EXEC transaction, or use a single command",
    },
    Kind.PARTIAL_WRITE: {
        _Medium.FILES: _ATOMIC_REPLACE,
        _Medium.SQLITE: "make all writes of the call in one transaction, and roll it back on any exception",
        _Medium.POSTGRESQL: "make all writes of the call in one transaction, and roll it back on any exception",
        _Medium.REDIS: "make all writes of the call in a single command, one MULTI/EXEC transaction or a Lua script",
    },
    Kind.DUPLICATE_WRITE: {
        _Medium.REDIS: "turn off the client's automatic retries, or make the write idempotent",
    },
}
_BY_KIND = {
    Kind.LOST_UPDATE: "make the read and the write one atomic step",
    Kind.CHECK_THEN_ACT: "make the check and the write one atomic step",
    Kind.INCONSISTENT_READ: "read everything from one snapshot",
    Kind.RACE_CONDITION: "make each call atomic, with one transaction or a lock around all of its steps",
    Kind.PARTIAL_WRITE: "make all writes of the call take effect in one atomic step",
    Kind.ACKNOWLEDGED_WRITE_LOST: "look for an except clause that swallows the write's error, or a missing commit",
    Kind.DUPLICATE_WRITE: "do not retry a write whose outcome is unknown, unless it is idempotent",
    Kind.LOCK_NOT_RELEASED: "release the lock or roll back on every path, including BaseException and a failed COMMIT",
    Kind.FAILED_RECOVERY: "leave both the handle and the storage usable wherever the call can stop",
    Kind.WRONG_RESULT: "fix the code or, if it behaves as intended, the model",
    Kind.CHANGED_RESULT: "if the change is intended, save the new results with --keep",
    Kind.HANG: "look for a lock that is never released, and give every wait a timeout",
    Kind.PROCESS_EXIT: "raise an exception instead of exiting",
    Kind.RESOURCE_LEAK: "release it in a finally block that also runs when the task is cancelled",
}


def remedy(evidence: Evidence, conclusion: Conclusion, target: Target) -> str:
    """Return the line of help for a conclusion. It is empty for a contract, whose clauses say what to do."""
    if conclusion.kind is Kind.WRONG_RESULT and not target.traits.may_have_mistakes:  # the model is Fencepost's own
        return ""
    if isinstance(evidence.problem, WrongEffects):
        return remedy_for_effects(evidence.problem, conclusion.trigger)
    medium = _medium(conclusion, target)
    return (
        _for_sharing(evidence, conclusion)
        or _for_crash(evidence, conclusion, medium)
        or (medium and _BY_MEDIUM.get(conclusion.kind, {}).get(medium))
        or remedy_for_kind(conclusion.kind)
    )


def remedy_for_kind(kind: Kind) -> str:
    """Return the line of help that fits any storage."""
    return _BY_KIND.get(kind, "")


def _for_sharing(evidence: Evidence, conclusion: Conclusion) -> str | None:
    """Return the help for a handle or a storage that is shared in a way that the code does not expect."""
    trigger = conclusion.trigger
    if isinstance(evidence.problem, ForkBlocked):
        return "fork before any thread starts, or open the handle after the fork"
    if evidence.fork_ending:
        return "remember os.getpid() when taking a lock or opening a connection, and release it only in that process"
    if evidence.fails_to_open_concurrently:
        return "create the schema or the files once, before the processes start, or under a lock that all of them take"
    if conclusion.kind in (Kind.LOST_UPDATE, Kind.CHECK_THEN_ACT) and _ends_in_open(conclusion):
        return "open() races with other processes, too: let it check and write under the lock that the operations take"
    if trigger is Trigger.LOCK_TIMEOUT and evidence.failing and evidence.failing is evidence.faulted:
        return "wait for the lock, or let the lock error reach the caller"
    if trigger is Trigger.FORK:
        return "open a new handle in each process, and never use or close an inherited one"
    if trigger is Trigger.MIXED_VERSIONS:
        return "make each version read what the other one writes"
    if trigger is Trigger.CONCURRENCY and evidence.shares_handle:
        return "hold a lock for the whole call, or give each thread or task its own handle"
    return None


def _for_crash(evidence: Evidence, conclusion: Conclusion, medium: _Medium | None) -> str | None:
    """Return the help for a bug that no exception handler can fix, because the process is gone."""
    blames_pragma = medium is _Medium.SQLITE and not set(evidence.opening.steps).isdisjoint(conclusion.steps)
    loses_only_names = evidence.power_loss is not None and evidence.power_loss.loses_only_names
    match conclusion.kind, conclusion.trigger:
        case Kind.LOCK_NOT_RELEASED, Trigger.KILL:
            return "use a lock that is released when its process dies, such as flock(), or one that expires"
        case Kind.ACKNOWLEDGED_WRITE_LOST, Trigger.POWER_LOSS if medium is _Medium.SQLITE:
            return "set PRAGMA synchronous = FULL in WAL mode, or EXTRA in the other journal modes"
        case Kind.ACKNOWLEDGED_WRITE_LOST, Trigger.POWER_LOSS:
            return "fsync the file, and after a rename also its directory, before returning"
        case Kind.PARTIAL_WRITE, Trigger.POWER_LOSS if loses_only_names and medium is _Medium.FILES:
            return (
                "after creating, renaming or deleting a file, fsync its directory before any step that relies on that"
            )
        case Kind.PARTIAL_WRITE, Trigger.POWER_LOSS if _blames(conclusion, FileAction.RENAME):
            return "fsync the new file before renaming it over the original"
        case Kind.PARTIAL_WRITE, Trigger.POWER_LOSS if _blames(conclusion, FileAction.APPEND):
            return "detect an incomplete last record, as with a checksum, and truncate it before the next append"
        case _ if isinstance(evidence.problem, CorruptDatabase) or (blames_pragma and evidence.calls):
            return "keep SQLite's journal on disk and synced: avoid journal_mode = OFF or MEMORY, and synchronous = OFF"
        case _:
            return None


def _ends_in_open(conclusion: Conclusion) -> bool:
    return bool(conclusion.steps) and conclusion.steps[-1].in_open


def _blames(conclusion: Conclusion, action: FileAction) -> bool:
    accesses = [step.access for step in conclusion.steps]
    return any(isinstance(access, FileOperation) and access.action is action for access in accesses)


def _medium(conclusion: Conclusion, target: Target) -> _Medium | None:
    match conclusion.steps[-1].access if conclusion.steps else None:
        case FileOperation():
            return _Medium.FILES
        case Statement():
            return _Medium.SQLITE if target.storage.kind is None else _Medium.POSTGRESQL
        case Command():
            return _Medium.REDIS
        case None:
            return None
