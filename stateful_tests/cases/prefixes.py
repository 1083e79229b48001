"""Searches a model for a short sequence of calls that leads to each named situation. Such a sequence is a *prefix*.

Random calls rarely get deep: it takes six particular calls until an old ticket differs from a new one only in its
token. The search has no seed, so every run reaches the same situations.

Unlike the model check, this search needs forged tickets and both sides of each boundary, which are too many values to
combine. So it tries the plainest call of each operation, and each variation of one argument. It goes on after the first
call that reaches each situation, and after the first that leaves each combination of statuses and attempts. If that
misses a situation, a slower search also tells histories apart by the situations of their last calls.
"""

from collections.abc import Hashable, Iterator
from dataclasses import dataclass, field
from functools import cache, partial

from chaos.targets import Target
from model.arguments import History
from model.calls import Call
from model.operations import OPERATIONS
from model.search import Search
from model.transitions import Transition
from stateful_tests.cases.scenarios import plain_calls
from stateful_tests.cases.situations import all_situations, situations_of

MAX_CALLS = 8  # the deepest situations take about six
MAX_ROWS = 2  # in each table; no situation needs a third job

Prefix = tuple[Call, ...]


@dataclass(frozen=True)
class _Node:
    history: History = field(compare=False)
    outline: Hashable
    """Of the histories that have the same outline, the search follows only the first."""


@cache
def prefixes(target: type[Target]) -> dict[str, Prefix]:
    """Return a prefix for each situation that the search reaches, the plainest first."""
    found = _search(target, is_thorough=False)
    if not found.keys() >= set(all_situations(target)):
        found = _search(target, is_thorough=True) | found
    return dict(sorted(found.items(), key=lambda item: _complexity(item[1])))


def _complexity(prefix: Prefix) -> tuple[bool, int]:
    """A bug of ``finish`` is easier to see in a claim and a finish than in one call of ``run_once``."""
    return not all(OPERATIONS[call.operation].is_transaction for call in prefix), len(prefix)


def _search(target: type[Target], *, is_thorough: bool) -> dict[str, Prefix]:
    found: dict[str, Prefix] = {}
    first_arrivals: set[Transition] = set()

    def next_nodes(step: Transition) -> Iterator[_Node]:
        if not step.changes_state or step.call.killed_at:
            return
        history = step.next_history()
        row_counts = tuple(map(len, step.after))
        if step in first_arrivals:
            yield _Node(history, outline=history)
        elif max(row_counts) <= MAX_ROWS:
            jobs = tuple((job.status, job.attempts) for job in getattr(step.after, "jobs", ()))
            last_call = tuple(situations_of(step)) if is_thorough else ()
            yield _Node(history, outline=(jobs, row_counts, last_call))

    start = _Node(History(target.model.State()), outline=None)
    for path in Search(start, partial(_transitions, target), next_nodes).paths(MAX_CALLS):
        if situations := situations_of(path[-1], except_for=found):
            found |= dict.fromkeys(situations, tuple(step.call for step in path))
            first_arrivals.add(path[-1])
    return found


def _transitions(target: type[Target], node: _Node) -> Iterator[Transition]:
    for operation in target.operations:
        steps = [Transition(node.history, call) for call in plain_calls(operation, node.history)]
        yield from steps
        with_hooks = [step for step in steps if operation.hooks_reached(step.before, step.after, step.result)]
        for step in with_hooks[:1]:
            yield from (Transition(node.history, step.call.with_kill(hook)) for hook in operation.prescribed_hooks)
