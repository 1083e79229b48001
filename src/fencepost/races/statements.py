"""The statements of an execution, each with the times at which it read and at which its transaction ended."""

import math
from dataclasses import dataclass

from fencepost.schedules.executions import Execution, Request, Response
from fencepost.storage.postgres.backend import CLOSED_IN_TRANSACTION, LEFT_OPEN
from fencepost.storage.sql.effects import ControlVerb, Effects, StatementDetails


@dataclass(eq=False)
class Statement:
    """A time is an index into ``Execution.actions``."""

    actor: int
    request: Request
    response: Response
    effects: Effects
    began: int
    ended: int
    snapshot: int
    """It sees what was committed before this time."""
    committed: float = math.inf
    """When its writes became visible. Infinite if they never did."""
    is_abandoned: bool = False
    """Whether the actor has ended without committing its transaction or rolling it back."""

    @property
    def has_committed_writes(self) -> bool:
        return bool(self.effects.writes) and self.committed < math.inf

    @property
    def has_found_nothing(self) -> bool:
        """Whether its condition has matched no row. It then holds no lock on a row, either."""
        return self.response.summary == "0 rows"

    @property
    def has_changed_rows(self) -> bool:
        """Whether it has committed writes, and its condition has matched any row."""
        return self.has_committed_writes and not self.has_found_nothing


def statements_of(execution: Execution, actor: int) -> list[Statement]:
    """Return the statements of an actor that have completed, assuming that it has one transaction open at a time."""
    statements: list[Statement] = []
    transaction: list[Statement] = []
    began = None
    for time, action in enumerate(execution.actions):
        if action.actor != actor or action.request is None:
            continue
        began = time if began is None else began
        if action.response is None and action.wait is not None:
            continue
        if action.response and isinstance(details := action.response.details, StatementDetails):
            snapshot = _snapshot(details, transaction, began, time)
            statement = Statement(actor, action.request, action.response, details.effects, began, time, snapshot)
            statements.append(statement)
            if action.request.text in (CLOSED_IN_TRANSACTION, LEFT_OPEN):
                _abandon(transaction)
            transaction = _continue(transaction, statement, details)
        began = None
    _abandon(transaction)
    return statements


def _abandon(transaction: list[Statement]) -> None:
    for statement in transaction:
        statement.is_abandoned = True


def _snapshot(details: StatementDetails, transaction: list[Statement], began: int, ended: int) -> int:
    effects = details.effects
    queries = [statement for statement in transaction if statement.effects.regions]
    if details.isolation.keeps_snapshot and queries:
        return queries[0].snapshot
    if (effects.locks or effects.shared_locks) and not effects.writes:
        return ended  # after a wait, SELECT ... FOR UPDATE returns the latest version of a row
    return began


def _continue(transaction: list[Statement], statement: Statement, details: StatementDetails) -> list[Statement]:
    """Return the statements of the open transaction whose writes may still be committed."""
    if statement.effects.has(ControlVerb.ROLLBACK_TO):
        savepoints = [index for index, each in enumerate(transaction) if each.effects.has(ControlVerb.SAVEPOINT)]
        transaction = transaction[: savepoints[-1] + 1] if savepoints else transaction
    elif statement.response.error is None:
        transaction = [*transaction, statement]
    if details.in_transaction:
        return transaction
    if not details.rolled_back and statement.response.error is None:
        for each in transaction:
            each.committed = statement.ended
    return []
