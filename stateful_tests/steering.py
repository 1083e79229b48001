"""Steers a sequence of calls through the named situations.

Random calls rarely get deep. It takes six particular calls until an old ticket differs from a new one only in its
token, and in most sequences, Hypothesis's swarm testing turns off a rule that one of them needs. So here the model is
asked first. It tries the plainest call of every operation, and each variation of one argument, to see which situations
are a single call away. Hypothesis then draws one of the rarest, and a call for it.

A step depends only on the earlier steps of its own sequence, so Hypothesis can replay it. To have a new situation
reached, name it in ``situations.py``. If it lies several calls deep, also name the one before it.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from functools import lru_cache

from hypothesis import strategies as st

from chaos.targets import Call, Target
from model.arguments import History
from stateful_tests.scenarios import plainest_call
from stateful_tests.situations import situations_of


class Steering:
    """Counts how often one sequence has reached each situation, and how often each was a single call away."""

    def __init__(self, target: type[Target]) -> None:
        self.target = target
        self.reached: Counter[str] = Counter()
        self.offered: Counter[str] = Counter()

    def record(self, history: History, call: Call) -> None:
        self.reached.update(situations_of(self.target, history, call))

    def next_calls(self, history: History) -> st.SearchStrategy[Call]:
        """Return calls for the situations that were reached least often. Among those, take the rarest opportunity."""
        nearby = _calls_by_situation(self.target, history)
        ranks = {
            name: (self.reached[name], self.offered[name])
            for name, calls in nearby.items()
            if not (calls[0].killed_at and self.reached[name])  # a kill takes as long as dozens of calls
        }
        self.offered.update(nearby.keys())
        best_rank = min(ranks.values())
        rarest = sorted(name for name, rank in ranks.items() if rank == best_rank)
        return st.sampled_from(rarest).flatmap(lambda name: st.sampled_from(nearby[name]))


@lru_cache(maxsize=2000)  # Hypothesis often repeats the start of a sequence
def _calls_by_situation(target: type[Target], history: History) -> dict[str, list[Call]]:
    calls = defaultdict(list)
    for call in nearby_calls(target, history):
        for situation in situations_of(target, history, call):
            calls[situation].append(call)
    return dict(calls)


def nearby_calls(target: type[Target], history: History) -> Iterator[Call]:
    """Yield the plainest call of each operation and its variations, each also with a kill at each of its hooks."""
    for operation in target.operations:
        if operation.is_worth_trying(history):
            plainest = plainest_call(operation, history)
            for arguments in [plainest.arguments, *operation.variations(history, plainest.arguments)]:
                call = Call(operation.name, *arguments)
                yield call
                yield from map(call.with_kill, call.hooks(history.state))
