"""Looks for a simpler reproducer after a check has failed: one without any fault, or one that needs no lucky timing."""

import contextlib
from collections.abc import Sequence
from dataclasses import replace
from itertools import permutations

from fencepost.gate.engine.clients import FIRST_CLIENT
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.shrink import shrink_calls
from fencepost.gate.engine.snapshots import Prefix
from fencepost.gate.techniques.interleave.technique import explore_race
from fencepost.gate.techniques.kill import Kill
from fencepost.gate.violations.timeline import CancelledCall
from fencepost.gate.violations.violation import FirstOpens, Violation
from fencepost.model.base import LOCKED, Call, Model, Raised
from fencepost.model.explore import Scenario
from fencepost.model.history import INDETERMINATE, Operation, in_sequence
from fencepost.model.linearizability import final_states
from fencepost.model.queries import allowed_in_any_order, first_by_repr, steps


def without_faults(context: CheckContext, violation: Violation) -> Violation | None:
    """Return the shrunk violation if the same calls fail when they are simply made one after another."""
    if violation.culprit:  # only a shrunk sequence has one
        return violation
    operations = violation.operations
    if not operations or violation.layout is not None or not context.target.traits.simplifies_findings:
        return None
    patience_s = max(_patience_s(operation.call) for operation in operations)
    with contextlib.suppress(Exception), context.session as session:  # on any error, keep the original violation
        # Search without waiting for the cleanup of cancelled tasks, and then confirm the result with it.
        found = shrink_calls(session, _with_patience(operations, 0))
        if found and found.guarantee and found.guarantee.is_stated and not violation.guarantee:
            return None  # another bug, which has a check of its own
        if found and patience_s:
            return shrink_calls(session, _with_patience(found.operations, patience_s))
        return found
    return None


def _patience_s(call: Call) -> float:
    return call.cancellation.patience_s if isinstance(call, CancelledCall) else 0


def _with_patience(operations: Sequence[Operation], patience_s: float) -> list[Operation]:
    changed = []
    for operation in operations:
        call = operation.call
        if isinstance(call, CancelledCall):
            call = CancelledCall(call.plain, replace(call.cancellation, patience_s=patience_s))
        changed.append(replace(operation, call=call))
    return changed


def with_fixed_schedule(context: CheckContext, violation: Violation) -> Violation | None:
    """Try to reproduce a violation of ``crowd`` with two calls in a fixed schedule, or with one killed call."""
    model = context.target.model.large
    rounds = _split_into_rounds(violation.operations)
    errors = _errors_in(rounds[-1]) if rounds else []
    if len(rounds) == 1 and len(rounds[0]) > 1:
        for error in errors:
            if not _can_happen_serially(model, error, rounds[0]):
                # This is most likely a race to create the storage.
                other = next(operation for operation in rounds[0] if operation is not error)
                return replace(violation, layout=FirstOpens(error, other))
    if not context.target.traits.simplifies_findings:
        return None

    with contextlib.suppress(Exception), context.session:  # on any error, keep the original violation
        try:
            prefix: Prefix = ()
            for operations in rounds:
                # An earlier round gives a shorter reproducer, but the bug is most likely in the last one.
                if context.has_trials_left or operations is rounds[-1]:
                    _try_round(context, prefix, operations)
                prefix += tuple(_sequential_order(model, _state_after(context, prefix), operations))
        except Violation as found:
            results = [operation.result for operation in found.operations]
            if all(error.result in results for error in errors):  # otherwise this is a different bug
                return found
    return None


def _split_into_rounds(operations: Sequence[Operation]) -> list[list[Operation]]:
    """Split the operations of a crowd into its rounds, each of which starts with the first client."""
    rounds: list[list[Operation]] = []
    for operation in operations:
        if operation.client == FIRST_CLIENT:
            rounds.append([])
        rounds[-1].append(operation)
    return rounds


def _errors_in(operations: Sequence[Operation]) -> list[Operation]:
    return [
        operation for operation in operations if isinstance(operation.result, Raised) and operation.result != LOCKED
    ]


def _can_happen_serially(model: Model, error: Operation, first_round: Sequence[Operation]) -> bool:
    """Return whether an error is a correct result after some of the other calls, as for a duplicate key."""
    for order in permutations(first_round):
        states = [model.empty]
        for operation in order:
            outcomes = [outcome for state in states for outcome in steps(model, state, operation.call)]
            if operation is error and any(result == error.result for _, result in outcomes):
                return True
            states = [after for after, _ in outcomes]
    return False


def _try_round(context: CheckContext, prefix: Prefix, operations: Sequence[Operation]) -> None:
    """Race each pair of calls of a round after the prefix."""
    session = context.session
    model = context.target.model.large
    state = _state_after(context, prefix)
    for operation, rival in permutations(operations, 2):
        call = operation.call
        after, result = steps(model, state, call)[0]
        scenario = Scenario(prefix, state, call, after, result)
        session.go_to(scenario)
        if not session.call_log.has_tickets_for(call) or not allowed_in_any_order(model, state, [[call], [rival.call]]):
            continue
        if operation.result is INDETERMINATE and not isinstance(call, CancelledCall):
            Kill().run_scenario(context, scenario)
        else:
            explore_race(context, scenario, [rival.call])


def _state_after(context: CheckContext, prefix: Prefix) -> object:
    history = in_sequence(context.session.snapshots.after(prefix).operations)
    return first_by_repr(final_states(context.target.model.large, history))


def _sequential_order(model: Model, state: object, operations: Sequence[Operation]) -> list[Call]:
    """Return an order of the calls that gives their results. Killed calls are left out if possible."""
    not_refused = [operation for operation in operations if operation.result != LOCKED]
    returned = [operation for operation in not_refused if operation.result is not INDETERMINATE]
    for candidates in (returned, not_refused):
        for order in permutations(candidates):
            if final_states(model, in_sequence(order), [state]):
                return [operation.call for operation in order]
    raise LookupError("the round has no sequential order")
