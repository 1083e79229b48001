"""Shrinks a failing sequence of calls, by making it again with some of them left out."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import combinations

from fencepost.gate.engine.session import Session
from fencepost.gate.engine.trial import Trial
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import WAIT, Call, Raised, Ticket
from fencepost.model.explore import Scenario
from fencepost.model.history import Operation
from fencepost.model.queue_guarantees import Role
from fencepost.model.queue_habits import wait
from fencepost.model.queue_judge import QueueJudge

PAIR_WINDOW = 6  # pairs are tried only among the last calls, as their number grows with the square
MAX_SHRUNK_CALLS = 36  # a longer story of a queue uses up the attempts of a job, and needs nearly all of its calls


def shrink_calls(session: Session, operations: Sequence[Operation]) -> Violation | None:
    """Make these calls again, one after another. If they fail, return the violation with the fewest calls and clients.

    Only the call and the client of each operation matter. Returns None if the calls pass.
    """
    violation = _replay(session, operations)
    if violation is None:
        return None
    if session.target.judge:
        return _shrink_with_drain(session, session.target.judge, violation)
    operations, violation = _remove_calls(partial(_replay, session), operations, violation)
    on_one_client = [replace(operation, client=0) for operation in operations]
    return _replay(session, on_one_client) or violation


def _remove_calls(
    replay: Callable[[Sequence[Operation]], Violation | None], operations: Sequence[Operation], violation: Violation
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
            if smaller := replay(remaining):
                operations = remaining
                violation = smaller
                has_shrunk = True
    return operations, violation


def _shrink_with_drain(session: Session, judge: QueueJudge, violation: Violation) -> Violation:
    """Shrink the calls of the drain, too. They must go on breaking the same guarantee."""

    def replay(operations: Sequence[Operation]) -> Violation | None:
        found = _replay(session, operations, checks_state=False)
        return found if found and found.guarantee == violation.guarantee else None

    operations = _renumbered(judge, violation.operations)
    if (plain := replay(operations)) is None:  # it takes the new handles of a drain
        return violation
    if len(operations) > MAX_SHRUNK_CALLS:
        return plain
    may_reuse = session.storage.kind is not None and session.reuse.is_allowed  # opening takes long only on a server
    with session.reuse.on_reused_handles() if may_reuse else session.reuse.on_new_handles():
        _, shrunk = _remove_calls(replay, operations, plain)
    operations = _renumbered(judge, shrunk.operations)
    longest = wait(judge.habits.long_s)
    quicker = [
        replace(each, call=min(each.call, longest)) if each.call.function == WAIT else each for each in operations
    ]
    return replay(quicker) or replay(operations) or plain


def _renumbered(judge: QueueJudge, operations: Sequence[Operation]) -> list[Operation]:
    """Call the tickets t1, t2 and so on. The worker of the next ticket makes each call that any worker may make."""
    tickets: dict[object, Ticket] = {}
    upcoming = Ticket(1)
    renumbered = []
    for operation in operations:
        call = operation.call
        worker = judge.worker_of(Call(Role.CLAIM, ticket=upcoming))
        call = call._replace(arguments=tuple(tickets.get(argument, argument) for argument in call.arguments))
        if call.ticket is not None:
            tickets[call.ticket] = upcoming
            call = call._replace(ticket=upcoming)
            if operation.result is not None and not isinstance(operation.result, Raised):
                upcoming = Ticket(upcoming.number + 1)
        renumbered.append(replace(operation, call=call, client=judge.worker_of(call, worker)))
    return renumbered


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


def _replay(session: Session, operations: Sequence[Operation], *, checks_state: bool = True) -> Violation | None:
    """Make the calls on an empty storage. Return None if they pass, or if the model does not allow them."""
    trial = Trial(session)
    try:
        for operation in operations:
            if not (trial.can_call(operation.call) and _is_allowed(trial, operation.call)):
                return None
            trial.call_and_check(operation.call, operation.client)
        if checks_state:
            trial.check_final_state()
    except Violation as violation:
        return violation
    return None


def _is_allowed(trial: Trial, call: Call) -> bool:
    """Return whether a world of the model offers the call now, under any ticket. Other calls are undefined."""
    if trial.session.target.judge:  # it defines every call in every state
        return True
    for world in (*trial.model.worlds, trial.model.large):
        for state in trial.states:
            if any(allowed._replace(ticket=call.ticket) == call for allowed in world.actions(state)):
                return True
    return False
