"""Recognizes results of concurrent calls that no sequential order gives, but that probably do no harm.

Only a file without a model needs this, since it cannot say which results its callers rely on. Each rule is a guess, so
the race is still reported, as a warning. The trial goes on as if the call had returned an ordinary result. If data is
lost or another result is wrong, that is an error as usual.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from fencepost.gate.diagnosis.traced_calls import TracedCall
from fencepost.gate.inference.inferred import InferredModel
from fencepost.gate.inference.lock_model import LockModel
from fencepost.gate.violations.violation import Clause, Force, Reading
from fencepost.model.base import LOCKED, WAIT, Model
from fencepost.model.comparison import same_result
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.model.instances import Instance
from fencepost.model.linearizability import final_states

STEPS_ASIDE = Clause(
    name="steps aside",
    force=Force.ADVICE,
    sentence="A call that gives up and changes nothing should be declared as busy.",
    source="It never returns False when it runs alone, so its caller can probably tell.",
)
READS_AFTER_COMMIT = Clause(
    name="reads after commit",
    force=Force.ADVICE,
    sentence="A call should return its row as it has written it, not read it again after the commit.",
    source="The write is correct, so this does harm only if the caller takes the row for its own work.",
)
DIFFERS_BUT_IS_KEPT = Clause(
    name="differs but is kept",
    force=Force.ADVICE,
    sentence="A result should be one that a sequential order gives. A @guarantee allows this one, so it only warns.",
    source="Its call only reads, and no call has been lost. So it does harm only if that guarantee is too weak.",
)

_Alternative = tuple[object, tuple[Clause, ...]]
"""A result that an operation may be taken to have, and the advice that the real result then goes against."""


def lenient_readings(
    model: Model, operations: Sequence[Operation], states: Collection[object], approved: Collection[int] = ()
) -> list[Reading]:
    """Return the readings of some overlapping operations that the model allows in one of these states.

    ``approved`` has the positions of those whose results a stated guarantee has found correct.
    """
    if not isinstance(model, InferredModel | LockModel):
        return []
    calls = [TracedCall(operation, operation.client) for operation in operations]
    alternatives = {}
    for index, call in enumerate(calls):
        rivals = [other for other in calls if other is not call and other.operation.call.function != WAIT]
        if rivals and not call.faults and (found := _alternatives(model, call, rivals)):
            alternatives[index] = [(call.operation.result, ()), *found]
        elif index in approved and isinstance(model, InferredModel) and not model.is_writer(call.name):
            alternatives[index] = [(call.operation.result, ()), (INDETERMINATE, (DIFFERS_BUT_IS_KEPT,))]
    if not alternatives:
        return []

    def complete(reading: Reading, undecided: Sequence[int]) -> Iterator[Reading]:
        """Decide one result after the other. A call without a result fits anywhere, which prunes the search."""
        history = [
            replace(operation, result=INDETERMINATE) if index in undecided else operation
            for index, operation in enumerate(reading.operations)
        ]
        if not final_states(model, history, states):
            return
        if not undecided:
            yield reading
            return
        index, *later = undecided
        for result, clauses in alternatives[index]:
            history = list(reading.operations)
            history[index] = replace(history[index], result=result)
            yield from complete(Reading(history, tuple(dict.fromkeys((*reading.clauses, *clauses)))), later)

    return list(complete(Reading(operations), list(alternatives)))


def _alternatives(
    model: InferredModel | LockModel, call: TracedCall, rivals: Sequence[TracedCall]
) -> list[_Alternative]:
    if _steps_aside(model, call):
        return [(LOCKED, (STEPS_ASIDE,))]  # every model excuses this, if the call has changed nothing
    if any(_is_read_after_commit(call, rival) for rival in rivals):
        known = model.known_results(call.operation.call)
        return [(result, (READS_AFTER_COMMIT,)) for result in known if _is_same_row(call.operation.result, result)]
    return []


def _steps_aside(model: InferredModel | LockModel, call: TracedCall) -> bool:
    """Return whether a writer returns a False that its caller can only take to mean "not done".

    So does a sweeper that finds the guard of another. But the False of a rate limiter also means "over the limit", and
    that of a reader such as ``is_balanced()`` is a statement about the data.
    """
    operation = call.operation
    if operation.result is not False or any(result is False for result in model.known_results(operation.call)):
        return False
    if isinstance(model, InferredModel):
        return model.is_writer(operation.call.function)
    # The model of a lock does not know who writes. But a call that has read nothing cannot be reporting on the data.
    impacts = [step.impact for step in call.own_steps if not step.is_stat]
    has_claimed = any(impact.writes or impact.acquires or impact.awaits for impact in impacts)
    return call.trace.is_complete and has_claimed and not any(impact.reads for impact in impacts)


def _is_read_after_commit(call: TracedCall, rival: TracedCall) -> bool:
    """Return whether a call ends by reading data that a call of another operation may have written since its commit.

    So does ``submit()``, if it returns a job that ``start()`` has just marked as running. But if two calls of one
    operation see each other, both may return the same token or count, which does harm.
    """
    if rival.name == call.name or not call.has_succeeded or not call.trace.is_complete or not call.commits:
        return False
    last = call.commits[-1]
    read = {name for step in call.own_steps if step.time_ns > last.step.time_ns for name in step.impact.reads}
    # An access is recorded before it has to wait, so only the ends of the calls tell what it cannot have seen.
    changes = [commit for commit in rival.commits if commit.time_ns < call.ended_ns]
    return rival.ended_ns > last.time_ns and any(read & commit.writes for commit in changes)


def _is_same_row(actual: object, expected: object) -> bool:
    """Return whether two results are rows that agree in a field, as ("a", "new") and ("a", "done") do."""
    if type(actual) is not type(expected) or same_result(actual, expected):
        return False
    return isinstance(actual, dict | list | tuple) and _agree_in_a_field(actual, expected)


def _agree_in_a_field(actual: object, expected: object) -> bool:
    if isinstance(actual, Instance) and isinstance(expected, Instance):
        return actual[0] == expected[0] and _agree_in_a_field(actual[1], expected[1])
    if isinstance(actual, dict) and isinstance(expected, dict) and actual.keys() == expected.keys():
        return any(_agree_in_a_field(value, expected[key]) for key, value in actual.items())
    if isinstance(actual, list | tuple) and isinstance(expected, list | tuple) and len(actual) == len(expected):
        return any(map(_agree_in_a_field, actual, expected, strict=True))
    return same_result(actual, expected)
