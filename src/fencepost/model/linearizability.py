"""The linearizability checker. Every technique, and ``fencepost judge``, uses it to check results against a model.

A history is linearizable if its operations can be put in an order in which the model returns the recorded results, and
in which no operation comes before one that ended before it started. The search is that of Wing and Gong, with the
memoization that Gavin Lowe describes in "Testing for linearizability".

It is extended to calls that commit more than once (``Model.between``). Other operations may read the states between
those commits. A write there is no explanation for an outcome, since that is just what a race looks like. The exception
is a call without a result: the model cannot tell how it continued after that write, and the outcome is ``ANYTHING``.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from math import inf
from typing import Any, Final, NamedTuple

from fencepost.model.base import Call, Model
from fencepost.model.comparison import same_result
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.model.queries import allows_writes_between_commits, conventions_of, splits, steps

ANYTHING: Final = object()
"""Stands for a state that the model cannot determine. No later result or observation can contradict it."""

BUDGET_INTERVAL = 1000
"""A ``Budget`` may be as slow as reading a clock, so it is called only once per this many configurations."""

Budget = Callable[[int], None]
"""Receives the number of configurations (search nodes) visited so far, and raises ``Undecided`` to end the search."""


class Undecided(Exception):
    """The checker cannot determine whether the history is linearizable."""


class _ModelCannotTell(Undecided):
    """Every order that might be a linearization leads to ``ANYTHING``."""

    def __init__(self) -> None:
        super().__init__("the model does not define what a call does if another call writes between its commits")


def final_states(model: Model, history: Sequence[Operation], initial: Collection[Any] | None = None) -> set[Any]:
    """Return every state in which the history can end, if it starts in one of the ``initial`` states.

    By default it starts in ``model.empty``. The result is empty if the history is not linearizable, and ``{ANYTHING}``
    if the model cannot tell.
    """
    if initial is None:
        initial = (model.empty,)
    if ANYTHING in initial:
        return {ANYTHING}

    states: set[Any] = set()
    if len(history) == 1:  # the engine's hottest path, and there is no order to search for
        for state in initial:
            states |= _states_after(model, state, history[0])
        return states

    search = _Search(model, history, allows_writes_between=allows_writes_between_commits(model))
    for state in search.final_states(initial):
        if state is ANYTHING:
            return {ANYTHING}
        states.add(state)
    return states


def is_linearizable(model: Model, history: Sequence[Operation], budget: Budget | None = None) -> bool:
    """Return whether the history is linearizable from ``model.empty``, stopping at the first linearization.

    Raises ``Undecided`` if the budget runs out, or if only a write between two commits could explain the history.
    """
    # Trying the operations in the order of their starts tends to find a linearization with little backtracking.
    by_start = sorted(history, key=lambda operation: operation.start)
    cannot_tell = False
    for state in _Search(model, by_start, budget, allows_writes_between=True).final_states([model.empty]):
        if state is not ANYTHING:
            return True
        cannot_tell = True
    if cannot_tell:
        raise _ModelCannotTell
    return False


def shortest_failing_prefix(
    model: Model, history: Sequence[Operation], budget: Budget | None = None
) -> list[Operation] | None:
    """Return the history as it was known when it stopped being linearizable, or None if it is linearizable.

    Raises ``Undecided`` like ``is_linearizable``. If the budget runs out after the history was found to fail, the
    result is the shortest prefix that is known to fail.
    """
    if is_linearizable(model, history, budget):
        return None
    ends = sorted(operation.end for operation in history if not _is_open(operation))
    low = 0
    high = len(ends) - 1  # the prefix up to ends[high] is known to fail
    while low < high:
        middle = (low + high) // 2
        try:
            fails = not is_linearizable(model, _prefix(history, ends[middle]), budget)
        except _ModelCannotTell:
            fails = False
        except Undecided:
            break
        if fails:
            high = middle
        else:
            low = middle + 1
    return _prefix(history, ends[high])


def _prefix(history: Sequence[Operation], time: float) -> list[Operation]:
    """Return the history as it was known at the given time, when some operations had not returned yet."""
    return [
        operation if operation.end <= time else replace(operation, result=INDETERMINATE, end=inf)
        for operation in history
        if operation.start <= time
    ]


def _is_open(operation: Operation) -> bool:
    """Return whether the operation never returned, and may take effect at any time after its start."""
    return operation.result is INDETERMINATE and operation.end == inf


def _states_after(model: Model, state: Any, operation: Operation) -> set[Any]:
    """Return the states in which the operation can leave the storage, given its result, if nothing interrupts it."""
    call = operation.call
    if operation.seconds:
        state = conventions_of(model).after_time(state, operation.seconds)
    allowed = steps(model, state, call)
    if operation.contended:
        allowed = [*allowed, *model.beside(state, call)]

    if operation.result is INDETERMINATE:  # it may have stopped before, between or after its commits
        return {state, *model.between(state, call), *(after for after, _ in allowed)}

    states = {after for after, expected in allowed if same_result(operation.result, expected)}
    if operation.contended and model.excused(call, operation.result):  # it may have given up before any commit
        states.add(state)
        states.update(model.between(state, call))
    return states


class _Unfinished(NamedTuple):
    """The rest of an operation that has made some of its commits."""

    intermediate_states: tuple[Any, ...]
    final_states: frozenset[Any]
    end: float
    allows_writes: bool
    """Whether a write before its next commit leads to ``ANYTHING``. Otherwise it leads nowhere."""


class _SecondHalf(NamedTuple):
    """The call that remains of the closed operation at this position; see ``splits``."""

    position: int
    call: Call


_Effect = tuple[Any, _Unfinished | None]
"""A new state, and the operation that is between two commits in that state, if there is one."""


class _Configuration(NamedTuple):
    """A node of the search: which operations have taken effect, and the state that they lead to."""

    state: Any
    first_pending: int = 0
    """The index of the first closed operation that has not taken effect."""
    closed_mask: int = 0
    """The later closed operations that have taken effect. Bit 0 is ``first_pending``, which keeps the mask short."""
    open_mask: int = 0
    """The open operations that have taken effect."""
    unfinished: _Unfinished | None = None
    """The operation that is between two commits. There is only one, since no other can commit in the meantime."""
    second_halves: frozenset[_SecondHalf] = frozenset()

    @property
    def is_between_commits(self) -> bool:
        return self.unfinished is not None or bool(self.second_halves)


class _Search:
    """One search for the linearizations of a history.

    A *closed* operation has an end, and every linearization includes it. An *open* one (see ``_is_open``) is optional.

    Overlapping operations are tried in the order in which the history lists them. That matters beyond speed: an
    inferred model names each state after the first calls that led to it, and later random choices depend on the name.
    """

    def __init__(
        self, model: Model, history: Sequence[Operation], budget: Budget | None = None, *, allows_writes_between: bool
    ) -> None:
        self._model = model
        self._allows_writes_between = allows_writes_between
        self._budget = budget
        self._closed: list[Operation] = []
        self._open: list[Operation] = []
        self._positions: list[int] = []  # the index in the history of each closed operation
        for position in sorted(range(len(history)), key=lambda position: history[position].start):
            if _is_open(history[position]):
                self._open.append(history[position])
            else:
                self._closed.append(history[position])
                self._positions.append(position)
        self._open_masks_seen: dict[tuple[object, ...], list[int]] = {}
        self._visits = 0

    def final_states(self, initial: Iterable[Any]) -> Iterator[Any]:
        """Yield the final state of each linearization as soon as it is found. A state may be repeated."""
        # Each pass lets one more open operation take effect. Configurations that use few of them are thus visited
        # first, which allows ``_visit`` to prune most of the others.
        roots: Iterator[_Configuration] = (_Configuration(state) for state in initial)
        for _ in range(len(self._open) + 1):
            visited = []
            for configuration in self._depth_first(roots):
                if configuration.state is ANYTHING:
                    yield ANYTHING
                    continue
                visited.append(configuration)
                if configuration.first_pending == len(self._closed) and not configuration.is_between_commits:
                    yield configuration.state
            roots = (root for parent in reversed(visited) for root in self._after_open_operation(parent))

    def _depth_first(self, roots: Iterator[_Configuration]) -> Iterator[_Configuration]:
        """Yield each new configuration that closed operations lead to from the roots, including the roots."""
        stack = [roots]
        while stack:
            configuration = next(stack[-1], None)
            if configuration is None:
                stack.pop()
            elif self._visit(configuration):
                yield configuration
                if configuration.state is not ANYTHING:
                    stack.append(self._after_closed_operation(configuration))

    def _visit(self, configuration: _Configuration) -> bool:
        """Mark the configuration as visited. Return False if an earlier one makes it redundant."""
        state, first_pending, closed_mask, open_mask, unfinished, second_halves = configuration
        key = (state, first_pending, closed_mask, unfinished, second_halves)
        masks_seen = self._open_masks_seen.setdefault(key, [])
        for mask in masks_seen:
            # Open operations are optional, so having used only a subset of them leaves every choice available.
            if mask & open_mask == mask:
                return False
        masks_seen.append(open_mask)
        if self._budget and self._visits % BUDGET_INTERVAL == 0:
            self._budget(self._visits)
        self._visits += 1
        return True

    def _candidates(self, configuration: _Configuration) -> tuple[list[int], float]:
        """Return the indices of the closed operations that can take effect next, and the deadline.

        The deadline is the earliest end of a pending operation. Nothing that starts later can take effect next.
        """
        deadline = configuration.unfinished.end if configuration.unfinished else inf
        for half in configuration.second_halves:
            deadline = min(deadline, self._closed[half.position].end)
        indices = []
        taken = configuration.closed_mask
        for index in range(configuration.first_pending, len(self._closed)):
            operation = self._closed[index]
            if operation.start > deadline:
                break
            if not taken & 1:
                indices.append(index)
                deadline = min(deadline, operation.end)
            taken >>= 1
        return indices, deadline

    def _after_closed_operation(self, configuration: _Configuration) -> Iterator[_Configuration]:
        """Yield the configurations in which one more closed operation, or one more commit, has taken effect."""
        indices, _ = self._candidates(configuration)
        # Intermediate states matter only if another operation can see them.
        interruptible = len(indices) > 1 or bool(self._open) or configuration.is_between_commits
        indices.sort(key=self._positions.__getitem__)
        for index in indices:
            first_pending = configuration.first_pending
            closed_mask = configuration.closed_mask | 1 << (index - first_pending)
            while closed_mask & 1:
                first_pending += 1
                closed_mask >>= 1
            taken = configuration._replace(first_pending=first_pending, closed_mask=closed_mask)
            yield from self._after_start(taken, index, interruptible=interruptible)

        for half in configuration.second_halves:
            operation = replace(self._closed[half.position], call=half.call)
            for state in _states_after(self._model, configuration.state, operation):
                yield configuration._replace(state=state, second_halves=configuration.second_halves - {half})

        if configuration.unfinished:
            for state, unfinished in _continuations(configuration.unfinished):
                yield configuration._replace(state=state, unfinished=unfinished)

    def _after_start(
        self, configuration: _Configuration, index: int, *, interruptible: bool
    ) -> Iterator[_Configuration]:
        """Yield the configurations in which this closed operation has taken effect, completely or in part."""
        operation = self._closed[index]
        halves = splits(self._model, configuration.state, operation.call) if interruptible else ()
        for state, unfinished in self._effects(configuration, operation, interruptible=interruptible and not halves):
            yield configuration._replace(state=state, unfinished=unfinished)
        for state, call in halves:
            second_halves = configuration.second_halves | {_SecondHalf(index, call)}
            yield configuration._replace(state=state, second_halves=second_halves)

    def _after_open_operation(self, configuration: _Configuration) -> Iterator[_Configuration]:
        """Yield the configurations in which one more open operation has taken effect."""
        _, deadline = self._candidates(configuration)
        tried: list[Operation] = []
        for index, operation in enumerate(self._open):
            if operation.start > deadline:
                break
            bit = 1 << index
            if configuration.open_mask & bit or any(_interchangeable(operation, other) for other in tried):
                continue
            tried.append(operation)
            open_mask = configuration.open_mask | bit
            for state, unfinished in self._effects(configuration, operation, interruptible=True):
                if state != configuration.state:  # otherwise the operation might as well not take effect
                    yield configuration._replace(state=state, open_mask=open_mask, unfinished=unfinished)

    def _effects(self, configuration: _Configuration, operation: Operation, *, interruptible: bool) -> list[_Effect]:
        """Return the ways in which the operation can take effect next: completely, or up to one of its commits."""
        before = configuration.state
        after = _states_after(self._model, before, operation)
        intermediate: tuple[Any, ...] = ()
        if interruptible and (between := self._model.between(before, operation.call)):
            intermediate = tuple(state for state in between if state != before)

        if configuration.unfinished:
            effects: list[_Effect] = []
            if before in after:
                effects.append((before, configuration.unfinished))
            if configuration.unfinished.allows_writes and (intermediate or after - {before}):
                effects.append((ANYTHING, None))
            return effects
        if intermediate:
            allows_writes = self._allows_writes_between or operation.result is INDETERMINATE
            return _continuations(_Unfinished(intermediate, frozenset(after), operation.end, allows_writes))
        return [(state, None) for state in after]


def _continuations(unfinished: _Unfinished) -> list[_Effect]:
    """Return the ways in which an operation can continue: to its end, or up to one of its remaining commits."""
    effects: list[_Effect] = [(state, None) for state in unfinished.final_states]
    for index, state in enumerate(unfinished.intermediate_states):
        remaining = unfinished.intermediate_states[index + 1 :]
        effects.append((state, unfinished._replace(intermediate_states=remaining)))
    return effects


def _interchangeable(one: Operation, other: Operation) -> bool:
    """Return whether two open operations, once both have started, can have exactly the same effects."""
    return one.contended == other.contended and same_result(one.call, other.call)
