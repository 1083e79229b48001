"""Shrinks a failing sequence of calls, by making it again with some of them left out."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import combinations

from fencepost.gate.engine.session import Session
from fencepost.gate.engine.trial import Trial
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import Call
from fencepost.model.explore import Scenario
from fencepost.model.history import Operation

PAIR_WINDOW = 6  # pairs are tried only among the last calls, as their number grows with the square

Attempt = Callable[[Sequence[Operation]], Violation | None]


def shrink_calls(session: Session, operations: Sequence[Operation]) -> Violation | None:
    """Make these calls again, one after another. If they fail, return the violation with the fewest calls and clients.

    Only the call and the client of each operation matter. Returns None if the calls pass.
    """
    if session.target.shrinker:
        return session.target.shrinker(session, operations)
    violation = _replay(session, operations)
    if violation is None:
        return None
    operations, violation = _remove_calls(partial(_replay, session), operations, violation)
    on_one_client = [replace(operation, client=0) for operation in operations]
    return _replay(session, on_one_client) or violation


def without_needless_calls(attempt: Attempt, operations: Sequence[Operation], violation: Violation) -> Violation:
    """Like ``shrink_calls``, for calls that are made and judged in another way."""
    return _remove_calls(attempt, operations, violation)[1]


def _remove_calls(
    attempt: Attempt, operations: Sequence[Operation], violation: Violation
) -> tuple[Sequence[Operation], Violation]:
    """Return as few of the operations as still fail, and their violation."""
    has_shrunk = True
    while has_shrunk:
        has_shrunk = False
        for removed in _removal_candidates(operations):
            remaining = _without(operations, removed)
            removed_count = len(operations) - len(remaining)
            if removed_count < len(removed):  # the candidate is stale: a part of it was removed already
                continue
            if smaller := attempt(remaining):
                operations = remaining
                violation = smaller
                has_shrunk = True
    return operations, violation


def shrink_scenario(session: Session, scenario: Scenario) -> Violation | None:
    """Make the prefix and the call of a scenario on one open handle, and shrink them if they fail."""
    calls = (*scenario.prefix, scenario.call)
    return shrink_calls(session, [Operation(call, None, session.target.client_for(call)) for call in calls])


def _removal_candidates(operations: Sequence[Operation]) -> Iterator[tuple[Operation, ...]]:
    """Yield single operations and then pairs, latest first. The last operation is the one that fails, and stays."""
    earlier = list(reversed(operations[:-1]))
    yield from combinations(earlier, 1)
    yield from combinations(earlier[:PAIR_WINDOW], 2)  # some can only go together, such as a put and its take


def _without(operations: Sequence[Operation], removed: Sequence[Operation]) -> list[Operation]:
    """Return the operations without the removed ones, and without those that need their tickets."""
    tickets = [operation.call.ticket for operation in removed if operation.call.ticket is not None]
    return [
        operation
        for operation in operations
        # By identity, because a sequence often has equal operations.
        if not any(operation is other for other in removed)
        and not any(ticket in operation.call.arguments for ticket in tickets)
    ]


def _replay(session: Session, operations: Sequence[Operation]) -> Violation | None:
    """Make the calls on an empty storage. Return None if they pass, or if the model does not allow them."""
    trial = Trial(session)
    try:
        for operation in operations:
            if not (trial.can_call(operation.call) and _is_allowed(trial, operation.call)):
                return None
            trial.call_and_check(operation.call, operation.client)
        trial.check_final_state()
    except Violation as violation:
        return violation
    return None


def _is_allowed(trial: Trial, call: Call) -> bool:
    """Return whether a world of the model offers the call now, under any ticket. Other calls are undefined."""
    for world in (*trial.model.worlds, trial.model.large):
        for state in trial.states:
            if any(allowed._replace(ticket=call.ticket) == call for allowed in world.actions(state)):
                return True
    return False
