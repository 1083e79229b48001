"""The scenarios that every run tries under each fault and in races. They are chosen by coverage, and have no seed.

A *transition* is an arrow of the state diagram, such as a claim from leased to dead, or a call that changes nothing.
The candidates are the plain calls in each state that a prefix passes through, and in a queue with each kind of job.
"""

from collections.abc import Hashable, Iterator
from functools import cache
from itertools import product

from chaos.targets import Target, Worker
from model import worker
from model.arguments import History
from model.calls import Call
from model.comparison import Model
from model.operations import Operation
from model.transitions import Transition
from stateful_tests.cases.prefixes import prefixes
from stateful_tests.cases.scenarios import BUSY_HISTORY, COPIES, Scenario, plain_calls


def _outcome(step: Transition) -> Hashable:
    """A query has no transitions, so its results stand for them. Otherwise, few races would change what it reads."""
    return step.kind, repr(step.result) if step.operation.is_query else None


@cache
def each_transition(target: type[Target], operation: str) -> list[Scenario]:
    """Return a scenario for each transition of an operation, the plainest first, and then any with many rows."""
    first: dict[Hashable, Transition] = {}
    for steps in candidates(target):
        for step in steps:
            if step.call.operation == operation:
                first.setdefault(step.kind, step)
    scenarios = [Scenario(step.before, step.call) for step in first.values()]
    return [*scenarios, *_with_many_rows(list(first.values()))]


def each_change(target: type[Target], operation: str) -> list[Scenario]:
    return [scenario for scenario in each_transition(target, operation) if scenario.prediction.changes_state]


@cache
def each_pair(target: type[Target]) -> list[tuple[Transition, Transition]]:
    """Return a call and a rival that writes, for each pair of transitions and each way in which the two interact.

    For example, a takeover and a retry are three pairs: on different jobs, on one job that the retry makes due at once,
    and on one that it delays. What tells those apart is the transition that each call makes if it comes second.
    """
    first: dict[Hashable, tuple[Transition, Transition]] = {}
    for steps in candidates(target):
        transactions = [step for step in steps if step.operation.is_transaction]
        for step, rival in product(transactions, [each for each in transactions if each.changes_state]):
            step_second = Transition(History(rival.after), step.call)
            rival_second = Transition(History(step.after), rival.call)
            first.setdefault(tuple(map(_outcome, (step, rival, step_second, rival_second))), (step, rival))
    return list(first.values())


@cache
def candidates(target: type[Target]) -> list[list[Transition]]:
    """Return, for each state, a plain call for each transition and each set of jobs on which that can happen."""
    histories = {}
    for prefix in prefixes(target).values():
        model = Model(target.model.State())
        for call in prefix:
            histories.setdefault(model.rows, model.history)
            model.run(call)
    if target is Worker:
        histories |= {history.state: history for history in (BUSY_HISTORY, _behind_an_expired_lease(BUSY_HISTORY))}
    operations = [operation for operation in target.operations if operation.is_transaction or operation.hooks]
    return [_distinct_steps(history, operations) for history in histories.values()]


def _behind_an_expired_lease(history: History) -> History:
    """Put a job in front whose lease ends just now. A claim takes it over, unless it is 1 ms earlier."""
    jobs = history.state.jobs
    expired = jobs[0]._replace(id="expired", status="leased", owner="w", lease_until=history.now_ms)
    in_order = tuple(job._replace(seq=seq) for seq, job in enumerate([expired, *jobs], start=1))
    return history._replace(state=history.state._replace(jobs=in_order))


def _distinct_steps(history: History, operations: list[Operation]) -> list[Transition]:
    first: dict[Hashable, Transition] = {}
    for operation in operations:
        for call in plain_calls(operation, history):
            step = Transition(history, call)
            first.setdefault((_outcome(step), tuple(job.id for job in step.jobs.written)), step)
    return list(first.values())


# Many rows


def _with_many_rows(steps: list[Transition]) -> Iterator[Scenario]:
    """Multiply the call that makes the most moves, once with hooks and once without, if it then changes many rows."""
    for has_hooks in (True, False):
        alike = [step for step in steps if step.jobs.moves() and bool(step.call.hooks(step.before)) == has_hooks]
        if alike:
            scenario = _multiplied(max(alike, key=lambda step: len(set(step.jobs.moves()))))
            if scenario.has_many_rows:
                yield scenario


def _multiplied(step: Transition) -> Scenario:
    """Add copies of a job for each move that the call makes. A list of tickets gets those of the copies, too."""
    by_move = {(old.status, new.status, new.reason): old for old, new in step.jobs.updated}
    changed = [*by_move.values(), *step.jobs.removed[:1]]
    jobs = list(step.before.jobs)
    tickets = []
    for number, job in product(range(COPIES), changed):
        jobs.append(job._replace(seq=len(jobs) + 1, id=f"{job.id}-{number}"))
        if step.has_ticket(job):
            tickets.append(worker.ticket_of(jobs[-1]))
    values = [value + tickets if argument.is_ticket_list else value for argument, value in step.call.declared()]
    return Scenario(step.before._replace(jobs=tuple(jobs)), Call(step.call.operation, *values))
