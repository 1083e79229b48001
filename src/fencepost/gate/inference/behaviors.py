"""Searches for the behaviors of each operation of a file without a model.

A breadth-first search spends its whole budget near the empty state if there are many operations. This search gives
each operation a budget of its own, and works like a coverage-guided fuzzer: it keeps a step only if the operation
behaves in a new way. In each round, an operation is tried

- after each kept write that is likely to concern it, which follows chains such as create, pay, refund;
- in each state in which it refused to write, combined with such a write, which meets several preconditions at once.

An operation sees only what earlier rounds have kept, so the order of the operations does not matter.
"""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass
from enum import IntEnum
from itertools import islice

from fencepost.gate.engine.snapshots import Prefix
from fencepost.gate.inference.imprints import word_for
from fencepost.gate.inference.learned import LearnedMachine, LearnedStep, Operations, newest_first, next_ticket
from fencepost.gate.target.arguments import varied_combinations
from fencepost.model.base import WAIT, Call, Raised, Ticket
from fencepost.model.comparison import same_result

# A new step is a real call in two processes, made before the first check can start. These limits trade that delay for
# reach. A behavior beyond them gets no scenario from this search, which can hide a bug.
ROUNDS = 7
"""A round builds only on the writes of earlier ones, so this limits the length of a chain of preconditions."""
STEPS_PER_ROUND = 300
"""The operations share these equally, so that one with many candidates cannot starve the others."""
MIN_STEPS_PER_ROUND = 24
"""The least share of an operation, however many there are: enough to try ``MANY_COMBINATIONS`` in three states."""
STEPS_AFTER_UNRELATED_WRITES = 120
"""``Relation.NONE`` is only a guess, so such writes get a small budget, which all rounds and operations share."""
MAX_STREAK = 12
"""How many equal calls are made to see the result change. That exceeds a limit of ten, as of a rate limiter."""
MANY_COMBINATIONS = 8
"""How many combinations of arguments are tried in one state. Their total grows exponentially with the parameters."""
FEW_COMBINATIONS = 2
"""The limit instead, if the arguments made no difference in the first state, and this one shows nothing new."""


class Relation(IntEnum):
    """Why a write may concern an operation, from the strongest reason to the weakest."""

    SAME_OBJECT = 0
    """It is a call of that operation, or it returns or takes the tickets that the operation takes."""
    SAME_DATA = 1
    UNKNOWN = 2
    """The operation always fails, or its accesses name no data that is ever written, as when it reads a view."""
    NONE = 3


@dataclass(frozen=True)
class _Write:
    """A kept write. ``state`` follows it, perhaps after a wait."""

    step: LearnedStep
    state: Prefix


def behavior_of(step: LearnedStep) -> tuple[object, ...]:
    """Return a key that is equal for steps that probably take the same path through the code, to the same effect."""
    result = step.result
    outcome = result if isinstance(result, str | bool | Raised | None) else (type(result), bool(result))
    changed_parts = len(step.imprint.changes) if step.writes else 0
    # A write can be the first of its operation, can repeat an earlier one, or can add a second item.
    earlier = [call.arguments for call in step.before if call.function == step.call.function and step.writes]
    return step.call.function, outcome, step.imprint.path, changed_parts, bool(earlier), step.call.arguments in earlier


class BehaviorSearch:
    """Call ``run`` once. The results are then in ``kept`` and ``streaks``."""

    def __init__(self, machine: LearnedMachine, operations: Operations, wait_s: float | None) -> None:
        self.kept: dict[Hashable, LearnedStep] = {}
        """The first step of each behavior."""
        self.streaks: dict[str, int] = {}
        """For a writer such as a rate limiter, how many equal calls it takes until the result changes."""
        self._machine = machine
        self._operations = operations
        self._wait_s = wait_s
        self._names = sorted(operations.names)
        self._tried: defaultdict[str, set[Prefix]] = defaultdict(set)
        self._merged: set[tuple[str, Prefix, Prefix]] = set()
        self._words: defaultdict[str, set[str]] = defaultdict(set)
        self._depends_on_arguments: dict[str, bool] = {}
        self._steps_taken = 0
        self._unrelated_steps: Counter[str] = Counter()

    def run(self) -> None:
        """Try each operation in the empty state, then in the rounds, and then in a streak."""
        assert not self._tried, "the search has run before"
        for name in self._names:
            self._try(name, ())
        for _ in range(ROUNDS):
            writes = list(self._writes())
            for name in self._names:
                self._run_round(name, writes)
        for name in self._names:
            self._follow_streak(name)

    def _writes(self) -> Iterator[_Write]:
        for step in self.kept.values():
            if step.changes_state:
                yield _Write(step, step.after)
                if self._wait_s and (wait := self._machine.step(step.after, Call(WAIT, (self._wait_s,)))):
                    yield _Write(step, wait.after)

    def _run_round(self, name: str, writes: Sequence[_Write]) -> None:
        end = self._steps_taken + max(MIN_STEPS_PER_ROUND, STEPS_PER_ROUND // len(self._names))
        for relation, start, write in self._candidates(name, writes):
            is_unrelated = relation is Relation.NONE
            if is_unrelated and self._unrelated_steps[name] >= STEPS_AFTER_UNRELATED_WRITES // len(self._names):
                return
            if self._steps_taken >= end:
                return
            taken_before = self._steps_taken
            self._merged.add((name, start, write.state))
            self._try(name, self._merge(start, write.state))
            if is_unrelated:
                self._unrelated_steps[name] += self._steps_taken - taken_before

    def _candidates(self, name: str, writes: Sequence[_Write]) -> list[tuple[Relation, Prefix, _Write]]:
        """Return the pairs of a state and a write to add to it that have not been tried, the most promising first."""
        own = self._kept_steps(name)
        starts = [(), *_refusals(own)]
        written = {word_for(part) for write in writes for part in write.step.imprint.changes}
        is_opaque = all(isinstance(step.result, Raised) for step in own) or written.isdisjoint(self._words[name])

        candidates = []
        for write in writes:
            relation = self._relation(name, write.step)
            if relation is Relation.NONE and is_opaque:
                relation = Relation.UNKNOWN
            untried = [start for start in dict.fromkeys(starts) if (name, start, write.state) not in self._merged]
            candidates += [(relation, start, write) for start in untried if not start or relation is not Relation.NONE]
        return sorted(candidates, key=_rank)

    def _relation(self, name: str, write: LearnedStep) -> Relation:
        writer = write.call.function
        objects = {writer, *self._operations.issuers_for(writer)}
        if writer == name or not objects.isdisjoint(self._operations.issuers_for(name)):
            return Relation.SAME_OBJECT
        if any(word_for(part) in self._words[name] for part in write.imprint.changes):
            return Relation.SAME_DATA
        return Relation.NONE

    def _merge(self, start: Prefix, other: Prefix) -> Prefix:
        """Return the state after the calls of ``start``, and those of ``other`` that it lacks."""
        if not start:
            return other
        state = start
        unmatched = list(start)
        renamed: dict[object, Ticket | None] = {}
        for original in other:
            arguments = tuple(renamed.get(value, value) for value in original.arguments)
            twins = [call for call in unmatched if (call.function, call.arguments) == (original.function, arguments)]
            if twins:
                call = twins[0]
                unmatched.remove(call)
            else:
                ticket = next_ticket(self._machine.tickets[state]) if original.ticket else None
                call = Call(original.function, arguments, ticket)
                if step := self._step(state, call):
                    state = step.after
            if original.ticket:
                renamed[original.ticket] = call.ticket
        return state

    def _try(self, name: str, state: Prefix) -> None:
        """Call the operation in the state. Try many arguments only if they are likely to make a difference."""
        if state in self._tried[name]:
            return
        self._tried[name].add(state)
        tickets = newest_first(self._machine.tickets[state])
        combinations = islice(varied_combinations(self._operations.values(name, tickets)), MANY_COMBINATIONS)
        kept_before = len(self.kept)
        behaviors = set()
        for number, call in enumerate(self._operations.calls(name, combinations, tickets)):
            is_promising = self._depends_on_arguments.get(name, True) or len(self.kept) > kept_before
            if number >= FEW_COMBINATIONS and not is_promising:
                break
            if step := self._step(state, call):
                behaviors.add(behavior_of(step))
                self.kept.setdefault(behavior_of(step), step)
        if behaviors:
            self._depends_on_arguments.setdefault(name, len(behaviors) > 1)

    def _follow_streak(self, name: str) -> None:
        """Repeat a write until its result changes. Keep the steps on both sides of that change."""
        first = next((step for step in self._kept_steps(name) if step.writes and step.result is not None), None)
        if first is None or first.call.ticket is not None:
            return
        last = first
        for length in range(2, MAX_STREAK + 1):
            step = self._step(last.after, first.call)
            if step is None or (not step.changes_state and same_result(step.result, first.result)):
                return
            if not same_result(step.result, first.result):
                self.streaks[name] = length
                self.kept[name, "end of streak"] = last
                self.kept.setdefault(behavior_of(step), step)
                return
            last = step

    def _step(self, state: Prefix, call: Call) -> LearnedStep | None:
        step = self._machine.step(state, call)
        if step:
            self._steps_taken += 1
            self._words[call.function] |= step.imprint.words
        return step

    def _kept_steps(self, name: str) -> list[LearnedStep]:
        return [step for step in self.kept.values() if step.call.function == name]


def _refusals(steps: Sequence[LearnedStep]) -> list[Prefix]:
    """Return the states of these steps of one operation in which it may have lacked something that it needs."""
    is_plain_reader = len(steps) > 1 and not any(step.writes or isinstance(step.result, Raised) for step in steps)
    if is_plain_reader:  # unless it is a writer that has not succeeded yet, and returns False or a reason
        return [step.before for step in steps if not step.result or isinstance(step.result, str)]
    return [step.before for step in steps if not step.writes]


def _rank(candidate: tuple[Relation, Prefix, _Write]) -> tuple[object, ...]:
    """Prefer a strong relation, a write that is the first of its operation, and few calls."""
    relation, start, write = candidate
    is_repetition = any(call.function == write.step.call.function for call in write.step.before)
    return (
        relation >= Relation.UNKNOWN,
        relation is Relation.NONE,
        is_repetition,
        relation,
        len(start) + len(write.state),
    )
