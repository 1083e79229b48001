"""The usual fix for each kind of bug, in one line, for all three ways in. ``fencepost explain`` has the long form."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass

from fencepost.base.text import listed
from fencepost.findings.data_layers import DataLayer
from fencepost.findings.kinds import Anomaly, Kind, Trigger

FILES, SQLITE, POSTGRESQL, REDIS = DataLayer.FILES, DataLayer.SQLITE, DataLayer.POSTGRESQL, DataLayer.REDIS


@dataclass(frozen=True)
class _Terms:
    """The words that fill in a text for PostgreSQL. Each ORM has its own."""

    lock: str
    relative_update: str
    transaction: str
    after_commit: str
    deferral: str
    catch_duplicate: str


@dataclass(frozen=True, kw_only=True)
class Circumstances:
    """What is known about the code that is to be fixed."""

    enclosed_effects: Sequence[str] = ()
    """The mails and tasks that a new transaction would bring before its commit."""
    enclosed_calls: Sequence[str] = ()
    """Likewise, the calls of other services. The code may need their results, so they cannot always move."""


_UNKNOWN = Circumstances()

_TERMS = {
    POSTGRESQL: _Terms(
        lock="SELECT ... FOR UPDATE",
        relative_update="an expression such as SET n = n + 1",
        transaction="one transaction, and roll it back on any exception",
        after_commit="after the commit and outside of any retry loop, or pass it an idempotency_key",
        deferral="after the commit",
        catch_duplicate="catch the error of the constraint",
    ),
    DataLayer.DJANGO: _Terms(
        lock="select_for_update() inside transaction.atomic()",
        relative_update="an F() expression and save(update_fields=...)",
        transaction="transaction.atomic()",
        after_commit="from transaction.on_commit(); a TestCase then needs captureOnCommitCallbacks(execute=True)",
        deferral="after that block, or from transaction.on_commit()",
        catch_duplicate="catch the IntegrityError outside a transaction.atomic() around the write",
    ),
    DataLayer.SQLALCHEMY: _Terms(
        lock="select(...).with_for_update()",
        relative_update="a SQL expression such as Model.column + 1",
        transaction="one transaction, with flush() in place of all but the last commit()",
        after_commit="after session.commit()",
        deferral="after the commit",
        catch_duplicate="call session.rollback() when you catch the IntegrityError",
    ),
}

_Texts = Mapping[DataLayer | None, str]
"""The text for PostgreSQL also serves the ORMs. That for None serves any layer without one of its own."""

_STALE_READ: _Texts = {
    FILES: "hold a lock from the read to the write",
    SQLITE: "read and write in one transaction that starts with BEGIN IMMEDIATE, or in a single statement",
    REDIS: "use a single command or a Lua script, or WATCH every key that the call reads before reading it",
}
_IDEMPOTENCY_KEY = "pass {effect} an idempotency key that is the same in the retry"

_BY_KIND: Mapping[Kind, _Texts] = {
    Kind.LOST_UPDATE: {
        **_STALE_READ,
        POSTGRESQL: "read the row with {lock}{and_defer}{or_relative_update}",
        None: "make the read and the write one atomic step",
    },
    Kind.CHECK_THEN_ACT: {
        **_STALE_READ,
        POSTGRESQL: (
            "read what the check depends on with {lock}; "
            "if that is one row, you can also claim it with a conditional update, and stop if that changes no row"
            "{and_defer}"
        ),
        None: "make the check and the write one atomic step",
    },
    Kind.INCONSISTENT_READ: {
        FILES: "hold a lock across all reads, or read everything from one open file",
        SQLITE: "run all reads in one transaction, or in a single statement",
        POSTGRESQL: "run all reads in a single statement, or in one REPEATABLE READ transaction",
        REDIS: "send all reads in one MULTI/EXEC transaction, or use a single command",
        None: "read everything from one snapshot",
    },
    Kind.RACE_CONDITION: {
        POSTGRESQL: "first lock a row that both calls use with {lock}{and_defer}",
        None: "make each call atomic, with one transaction or a lock around all of its steps",
    },
    Kind.PARTIAL_WRITE: {
        FILES: "write a temporary file, fsync it, and rename it over the original with os.replace()",
        SQLITE: "make all writes of the call in one transaction, and roll it back on any exception",
        POSTGRESQL: "make all writes of the call in {transaction}{and_defer}",
        REDIS: "make all writes of the call in a single command, one MULTI/EXEC transaction or a Lua script",
        None: "make all writes of the call take effect in one atomic step",
    },
    Kind.ACKNOWLEDGED_WRITE_LOST: {
        None: "look for an except clause that swallows the write's error, or a missing commit"
    },
    Kind.DUPLICATE_WRITE: {
        REDIS: "turn off the client's automatic retries, or make the write idempotent",
        None: "do not retry a write whose outcome is unknown, unless it is idempotent",
    },
    Kind.LOCK_NOT_RELEASED: {
        None: "release the lock or roll back on every path, including BaseException and a failed COMMIT"
    },
    Kind.FAILED_RECOVERY: {None: "leave both the handle and the storage usable wherever the call can stop"},
    Kind.ORPHANED_EFFECT: {None: "call {effect} {after_commit}"},
    Kind.DUPLICATE_EFFECT: {
        DataLayer.DJANGO: _IDEMPOTENCY_KEY,
        DataLayer.SQLALCHEMY: _IDEMPOTENCY_KEY,
        None: "call {effect} {after_commit}",
    },
    Kind.LOST_EFFECT: {
        None: "store the intent in the transaction, and mark it as done only after {effect} has returned"
    },
    Kind.WRONG_RESULT: {None: "fix the code or, if it behaves as intended, the model"},
    Kind.CHANGED_RESULT: {None: "if the change is intended, save the new results with --keep"},
    Kind.BROKEN_GUARANTEE: {None: "fix the queue or, if it behaves as intended, waive the guarantee"},
    Kind.HANG: {None: "look for a lock that is never released, and give every wait a timeout"},
    Kind.PROCESS_EXIT: {None: "raise an exception instead of exiting"},
    Kind.RESOURCE_LEAK: {None: "release it in a finally block that also runs when the task is cancelled"},
}

_IN_A_RACE: Mapping[Kind, _Texts] = {
    Kind.DUPLICATE_EFFECT: {
        None: "decide with one atomic write which call acts, and call {effect} only in that one, after its commit"
    },
    Kind.LOST_EFFECT: {
        POSTGRESQL: "lock a row that both calls use with {lock}, before the check that leads to {effect}{and_defer}",
        None: "decide whether to call {effect} in the same transaction as the write, or from the result of that write",
    },
}

_BY_ANOMALY: Mapping[tuple[Kind, Anomaly | None], _Texts] = {
    (Kind.CHECK_THEN_ACT, Anomaly.STALE_SUBQUERY): {
        POSTGRESQL: "add FOR UPDATE SKIP LOCKED to the subquery, or repeat its condition in the outer WHERE"
    },
    (Kind.CHECK_THEN_ACT, Anomaly.PREDICATE_WRITE_SKEW): {
        POSTGRESQL: (
            "before the check, lock a parent row where it is first read, with {lock}{and_defer}; "
            "if a value must be unique, add a constraint, and {catch_duplicate}"
        )
    },
    (Kind.CHECK_THEN_ACT, Anomaly.UNHANDLED_REFUSAL): {
        POSTGRESQL: "{catch_duplicate}, and continue as if the other one had finished first"
    },
    (Kind.RACE_CONDITION, Anomaly.UNHANDLED_REFUSAL): {
        None: "catch the error and retry the transaction, or take locks first, and in one order"
    },
    (Kind.ACKNOWLEDGED_WRITE_LOST, Anomaly.SWALLOWED_ERROR): {
        None: "retry the whole transaction, or let the caller know that it has failed"
    },
    (Kind.HANG, Anomaly.DEADLOCK): {
        None: "take all locks in the same order, also those in memory, and end every transaction"
    },
    (Kind.FAILED_RECOVERY, Anomaly.FAILED_RECOVERY): {
        None: "write in one transaction, and cause effects after its commit or with an idempotency key"
    },
    (Kind.WRONG_RESULT, Anomaly.SERIAL_FAILURE): {
        None: "fix the code, the seed or the check, so that every serial order passes"
    },
}


def remedy_for(
    kind: Kind,
    layer: DataLayer | None = None,
    *,
    anomaly: Anomaly | None = None,
    trigger: Trigger = Trigger.NONE,
    effect: str = "the effect",
    circumstances: Circumstances = _UNKNOWN,
) -> str:
    """Return the most specific text. There is none for the kinds of whole workers and of contracts."""
    in_a_race = _IN_A_RACE if trigger is Trigger.CONCURRENCY else {}
    storage = POSTGRESQL if layer in _TERMS else layer
    for texts in (_BY_ANOMALY.get((kind, anomaly), {}), in_a_race.get(kind, {}), _BY_KIND.get(kind, {})):
        if text := texts.get(layer) or texts.get(storage) or texts.get(None):
            return in_terms_of(layer, text, circumstances, effect=effect)
    return ""


def in_terms_of(layer: DataLayer | None, text: str, circumstances: Circumstances = _UNKNOWN, **fields: str) -> str:
    """Fill in a text. ``{and_defer}`` stands for what else must change along with a new transaction."""
    terms = _TERMS.get(layer or POSTGRESQL, _TERMS[POSTGRESQL])
    and_defer = ""
    if effects := [f"`{name}`" for name in circumstances.enclosed_effects]:
        and_defer += f"; call {listed(effects)} only {terms.deferral}"
    if calls := [f"`{name}`" for name in circumstances.enclosed_calls]:
        and_defer += f"; call {listed(calls)} with an idempotency key, or only {terms.deferral}"
    alternative = f", or update it with {terms.relative_update} if no check depends on the value"
    return text.format(
        and_defer=and_defer, or_relative_update="" if and_defer else alternative, **asdict(terms), **fields
    )
