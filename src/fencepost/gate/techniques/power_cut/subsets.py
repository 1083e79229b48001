"""The sets of calls that a disk may hold, if a power loss keeps a later rename and loses an earlier one.

That is harmless if the calls are independent, as with one file for each user. A call may *overtake* earlier ones if,
in that order, all of them have the same results and leave the same state. The disk is then as if the power had failed
in the middle of an equivalent run.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from fencepost.model.base import Model
from fencepost.model.history import Operation, in_sequence
from fencepost.model.linearizability import final_states
from fencepost.model.queries import conventions_of


@dataclass(frozen=True)
class Subset:
    """Some of the calls so far."""

    states: frozenset[Any]
    """The states in which these calls can leave the model."""
    lost: tuple[int, ...]
    """The indices of the other calls."""
    prefix: int
    """How many calls come before the first that is lost."""


class IndependentSubsets:
    """Computes the subsets on demand. With dependent calls, which are the usual case, they are just the prefixes."""

    def __init__(self, model: Model, operations: Sequence[Operation]) -> None:
        self._model = model
        self._operations = operations
        self._by_count = [[Subset(frozenset([model.empty]), lost=(), prefix=0)]]

    def after(self, count: int) -> list[Subset]:
        """Return the subsets of this many calls. The first has all of them."""
        while len(self._by_count) <= count:
            self._by_count.append(self._with_next_call(self._by_count[-1], index=len(self._by_count) - 1))
        return self._by_count[count]

    def _with_next_call(self, subsets: Sequence[Subset], index: int) -> list[Subset]:
        complete, *incomplete = subsets
        end = self._run(complete.states, [index])
        extended = [Subset(end, lost=(), prefix=index + 1)]
        for subset in incomplete:
            states = self._run(subset.states, [index])
            if self._are_alike(self._run(states, subset.lost), end):
                extended.append(Subset(states, subset.lost, subset.prefix))
        return extended + [Subset(subset.states, (*subset.lost, index), subset.prefix) for subset in subsets]

    def _are_alike(self, reordered: frozenset[Any], end: frozenset[Any]) -> bool:
        """The state of a model that is not exact also tells of the order of the calls. There, only results count."""
        return bool(reordered & end if conventions_of(self._model).is_exact else reordered)

    def _run(self, states: frozenset[Any], indices: Sequence[int]) -> frozenset[Any]:
        """Return the states after these calls, which are none unless each can have its recorded result."""
        operations = in_sequence([self._operations[index] for index in indices])
        return frozenset(final_states(self._model, operations, states)) if states else frozenset()
