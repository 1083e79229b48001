"""Shrinks a sequence of calls that makes a comparison fail.

Hypothesis shrinks draws, but a steered draw means another call once an earlier draw has changed, so that takes minutes.
This works on the calls themselves. It keeps the first simpler sequence that still fails, and starts over. A sequence is
simpler if it is shorter or, at the first place that differs, has no kill, an earlier operation or an earlier option.
"""

import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import accumulate
from typing import Any

from chaos.targets import REOPEN, Call
from model.arguments import History
from model.operations import OPERATIONS
from stateful_tests.comparison import Mismatch, compare
from stateful_tests.steering import nearby_calls
from stateful_tests.support import MAX_SHRINKING_S
from stateful_tests.transcript import Transcript


def shrink(mismatch: Mismatch) -> Transcript:
    """Return the simplest failure that is found in time."""
    give_up_at = time.monotonic() + MAX_SHRINKING_S
    best = mismatch.transcript
    candidates = _Sequence(best).candidates()
    tried = set()
    while time.monotonic() < give_up_at and (calls := next(candidates, None)) is not None:
        if repr(calls) in tried:
            continue
        tried.add(repr(calls))
        try:
            compare(best.target, mismatch.module, best.initial, calls)
        except Mismatch as simpler:
            best = simpler.transcript
            candidates = _Sequence(best).candidates()
    return best


@dataclass(frozen=True)
class _Recipe:
    """A call, as the position of each argument among its options. None stands for a value that is not among them.

    "When the lease ends" keeps its position if an earlier call makes the lease shorter, and so does "the last ticket".
    """

    call: Call
    positions: tuple[int | None, ...]

    @classmethod
    def of(cls, call: Call, history: History) -> "_Recipe":
        positions = []
        for index, value in enumerate(call.arguments):
            options = OPERATIONS[call.operation].next_options(history, call.arguments[:index])
            positions.append(options.index(value) if value in options else None)
        return cls(call, tuple(positions))

    def call_after(self, history: History) -> Call:
        if self.call is REOPEN:
            return REOPEN
        values: list[Any] = []
        for position, value in zip(self.positions, self.call.arguments, strict=True):
            options = OPERATIONS[self.call.operation].next_options(history, values)
            values.append(options[position] if position is not None and position < len(options) else value)
        return Call(self.call.operation, *values, killed_at=self.call.killed_at)

    def simplifications(self) -> Iterator["_Recipe"]:
        if self.call.killed_at:
            yield replace(self, call=self.call.with_kill(None))
        for index, position in enumerate(self.positions):
            if position != 0:
                yield replace(self, positions=(*self.positions[:index], 0, *self.positions[index + 1 :]))


class _Sequence:
    """The calls of a failure. Each candidate for a simpler one ends with a form of the call that has failed."""

    def __init__(self, transcript: Transcript) -> None:
        self.target = transcript.target
        self.calls = [step.call for step in transcript.steps]
        self.histories = list(accumulate(self.calls, self.target.advance, initial=History(transcript.initial)))
        self.recipes = list(map(_Recipe.of, self.calls, self.histories))

    def candidates(self) -> Iterator[list[Call]]:
        """Yield simpler sequences: first with calls removed, then with plainer arguments, then with calls merged."""
        yield from self._removals()
        for index, recipe in enumerate(self.recipes):
            for simpler in recipe.simplifications():
                yield self._with_replaced(index, 1, simpler)
        yield from self._shortcuts()

    def _removals(self) -> Iterator[list[Call]]:
        states = [history.state for history in self.histories]
        writes = [call for index, call in enumerate(self.calls[:-1]) if states[index] != states[index + 1]]
        yield [*writes, *self.calls[-1:]]
        for start, size in self._runs(16, 8, 4, 3, 2, 1):  # long runs first, as in delta debugging
            yield [*self.calls[:start], *self.calls[start + size :]]
            yield self._with_replaced(start, size)

    def _shortcuts(self) -> Iterator[list[Call]]:
        """Let one call stand in for several. Two leases and a claim after them, say, may only make the job dead."""
        for start, size in self._runs(4, 3, 2, 1):
            history = self.histories[start]
            wanted = _outline(self.histories[start + size])
            for call in nearby_calls(self.target, history):
                is_simpler = not call.killed_at and (size > 1 or _rank(call) < _rank(self.calls[start]))
                if is_simpler and _outline(self.target.advance(history, call)) == wanted:
                    yield self._with_replaced(start, size, _Recipe.of(call, history))

    def _runs(self, *sizes: int) -> list[tuple[int, int]]:
        """Return the start and the size of each run of calls before the last call."""
        return [(start, size) for size in sizes for start in range(len(self.calls) - size)]

    def _with_replaced(self, start: int, size: int, *others: _Recipe) -> list[Call]:
        """Return the calls with a run replaced, and with the later ones adapted to that."""
        calls = self.calls[:start]
        history = self.histories[start]
        for recipe in [*others, *self.recipes[start + size :]]:
            calls.append(recipe.call_after(history))
            history = self.target.advance(history, calls[-1])
        return calls


def _rank(call: Call) -> int:
    """Return the position of the call's operation in the tables. An earlier one counts as simpler."""
    return [*OPERATIONS, REOPEN.operation].index(call.operation)


def _outline(history: History) -> list[object]:
    """Return an entry for each row: for a job, its status."""
    return [getattr(row, "status", None) for table in history.state for row in table]
