"""Tells what is behind an exception that only a race causes."""

import re
from dataclasses import dataclass
from enum import Enum, auto
from typing import NamedTuple

from fencepost.races.statements import Statement
from fencepost.schedules.executions import Refusal
from fencepost.web.execution.testbed import RequestRun

ADVISORY_LOCK = "an advisory lock"

_CONSTRAINT = re.compile(r'constraint "([^"]+)"')


class FailureCause(Enum):
    """Why a request fails in a race. Each has its own remedy."""

    DUPLICATE_KEY = auto()
    DEADLOCK = auto()
    ABORTED = auto()
    """The database has refused a lock, or has ended the transaction in order to keep it isolated."""
    STALE_ROW = auto()
    """A row has vanished or changed, whether the database notices that or the application."""


_CAUSES = {
    Refusal.UNIQUE_VIOLATION: FailureCause.DUPLICATE_KEY,
    Refusal.DEADLOCK: FailureCause.DEADLOCK,
    Refusal.SERIALIZATION_FAILURE: FailureCause.ABORTED,
    Refusal.LOCK_NOT_AVAILABLE: FailureCause.ABORTED,
}


class LockOrder(NamedTuple):
    """One side of a deadlock."""

    held: Statement
    wanted: Statement


@dataclass(frozen=True)
class Failure:
    """An unhandled exception that only a race causes."""

    exception: str
    """The name of its class."""
    cause: FailureCause
    constraint: str = ""
    is_consequence: bool = False
    """Whether the application has caught the error of the database, and has then failed in another way."""
    lock_orders: tuple[LockOrder, ...] = ()
    """The lock order of each actor, if they deadlock on locks that their statements name."""


def failure_of(run: RequestRun) -> Failure | None:
    """Return the unhandled exception with which one of two requests ends, if any."""
    for actor, result in enumerate(run.results[:2]):
        if result.has_failed and result.response and result.response.error:
            return _failure(run, actor, result.response.error)
    return None


def locked_by(statement: Statement) -> str:
    """Return the table in which a statement takes a lock, or ``ADVISORY_LOCK``. It is empty if there is no lock."""
    effects = statement.effects
    tables = effects.written_tables or {region.name for region in effects.locks}
    return min(tables, default=ADVISORY_LOCK if effects.advisory_locks else "")


def _failure(run: RequestRun, actor: int, error: str) -> Failure:
    """Trace an exception back to the statement that the database has refused.

    If there is none, as with ``DoesNotExist``, the application itself has tripped over a row that has changed.
    """
    exception = error.partition(":")[0]
    refused = [each for each in run.statements if each.actor == actor and each.response.error]
    if not refused:
        return Failure(exception, FailureCause.STALE_ROW)
    raised = next((each for each in reversed(refused) if str(each.response.error) in error), None)
    statement = raised or refused[0]  # the later ones only find the transaction aborted
    refusal = statement.response.refusal
    cause = _CAUSES[refusal] if refusal else FailureCause.STALE_ROW
    constraint = _CONSTRAINT.search(str(statement.response.error))
    return Failure(
        exception,
        cause,
        constraint=constraint[1] if constraint else "",
        is_consequence=raised is None,
        lock_orders=_lock_orders(run, statement) if cause is FailureCause.DEADLOCK else (),
    )


def _lock_orders(run: RequestRun, victim: Statement) -> tuple[LockOrder, ...]:
    """Return the two sides of a deadlock, or nothing if the statements do not show them.

    ``victim`` is the statement that the database has aborted. Until then, each actor waits in its last statement, for
    a table that the other actor has locked earlier: A holds orders and wants stock, and B holds stock and wants orders.
    """
    by_actor = [[each for each in run.statements if each.actor == n and each.began <= victim.ended] for n in (0, 1)]
    if not all(by_actor):
        return ()
    orders = []
    for (*earlier, wanted), theirs in zip(by_actor, reversed(by_actor), strict=True):
        contended = locked_by(theirs[-1])
        held = [each for each in earlier if each.committed > wanted.began and locked_by(each) == contended]
        if not held and not wanted.effects.writes and len(wanted.effects.locks) > 1:
            held = [wanted]  # that query has locked some of its rows, and waits for the others
        if not contended or not held:
            return ()
        orders.append(LockOrder(held[0], wanted))
    return tuple(orders)
