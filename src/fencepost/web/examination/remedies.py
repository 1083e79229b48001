"""The usual fix for each finding, in the terms of the application's ORM."""

from dataclasses import asdict, dataclass

from fencepost.races.anomalies import Anomaly
from fencepost.web.examination.triage.harm import THE_CACHE, Harm
from fencepost.web.records import OrmName
from fencepost.web.results import Symptom


@dataclass(frozen=True)
class _Terms:
    lock: str
    relative_update: str
    transaction: str
    after_commit: str


_TERMS = {
    OrmName.DJANGO: _Terms(
        lock="select_for_update() inside transaction.atomic()",
        relative_update="an F() expression, and save(update_fields=...) for the other columns",
        transaction="transaction.atomic(), or set ATOMIC_REQUESTS",
        after_commit="from transaction.on_commit(); a TestCase then needs captureOnCommitCallbacks(execute=True)",
    ),
    OrmName.SQLALCHEMY: _Terms(
        lock="select(...).with_for_update()",
        relative_update="a SQL expression such as Model.column + 1",
        transaction="one transaction, with flush() in place of all but the last commit()",
        after_commit="after session.commit()",
    ),
}

_LOCK_OR_CONDITION = "read the row with {lock}, or make the write conditional and check how many rows it changed"
_LOCK_OR_CLAIM = (
    "read the row with {lock}, or claim it first with a conditional update, and stop if that changes no row"
)
_UNIQUE_OR_LOCK = (
    "lock a parent row with {lock} before the check; if a value must be unique, add a constraint and handle its error"
)
_FOR_RACES = {
    Symptom.LOST_UPDATE: "read the row with {lock}, or update it with {relative_update}",
    Symptom.HALF_DONE: "read the row with {lock}, so that the second request waits for the first",
    Symptom.EFFECT_LOST: "lock a row that both requests use with {lock}, before the check that leads to the effect",
    Symptom.LEFTOVERS: "make all writes in {transaction}",
    Symptom.DUPLICATE_ROWS: _UNIQUE_OR_LOCK,
    Symptom.SERVER_ERROR: "catch the error, and respond as if the other request had finished first",
}
_FOR_CRASHES = {
    Symptom.EFFECT_TWICE: "pass an idempotency key that is the same in the retry",
    Symptom.EFFECT_BEFORE_COMMIT: "send it {after_commit}",
    Symptom.EFFECT_LOST: "store it in the same transaction, and let a worker send it (an outbox)",
    Symptom.MAIL_TWICE: "send it {after_commit}",
}


def remedy_for(harm: Harm, anomaly: Anomaly | None, orm: OrmName) -> str:
    """``anomaly`` is None for a crash."""
    symptom = harm.symptom
    if harm.subject == THE_CACHE:
        return "give the entry in the cache a timeout"
    if harm.is_stuck:
        text = "store a time with the flag, and let it expire; or make all writes in {transaction}"
    elif anomaly is None:
        text = _FOR_CRASHES.get(symptom, "make all writes in {transaction}")
    elif anomaly is Anomaly.PREDICATE_WRITE_SKEW:
        text = _FOR_RACES.get(symptom, _UNIQUE_OR_LOCK)
    else:
        text = _FOR_RACES.get(symptom, _LOCK_OR_CLAIM if harm.effect else _LOCK_OR_CONDITION)
    return text.format_map(asdict(_TERMS[orm]))
