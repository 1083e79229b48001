"""Exploration of a model: its states, and the scenarios that techniques run against the target."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from functools import lru_cache
from typing import Any, NamedTuple

from fencepost.base.errors import ConfigError
from fencepost.model.base import WAIT, Call, Model, Raised
from fencepost.model.history import Operation, in_sequence
from fencepost.model.queries import steps

MAX_STATES = 50_000
"""A model with more states is taken to be infinite."""

MAX_DEPTH = 500
"""A model is taken to be infinite if one of its states takes more than this many calls to reach."""

MAX_STATE_WIDTH = 200
"""How many characters of a state an error message shows."""

SHAPE_CACHE_SIZE = 2048
"""Neighboring states share most of their parts, so a small cache serves most calls of ``_shape``."""

_SYMBOLIC_RESULTS = (str, bool, Raised, type(None))
"""Results of these types usually name a case, such as "stale" or False. Results of other types usually carry data."""


class InvariantViolated(ConfigError):
    """A transition of the model violates one of the model's own invariants."""


class TooManyStates(ConfigError):
    """The model has too many states to be explored."""


class Transition(NamedTuple):
    """An edge of a model's state graph. It omits the result, which need not be hashable."""

    before: Any
    call: Call
    after: Any


class Scenario(NamedTuple):
    """A call in a state: ``prefix`` leads from the empty state to ``before``, and ``call`` from there to ``after``."""

    prefix: tuple[Call, ...]
    before: Any
    call: Call
    after: Any
    result: object

    @property
    def changes_state(self) -> bool:
        return bool(self.after != self.before)

    @property
    def transition(self) -> Transition:
        return Transition(self.before, self.call, self.after)

    @property
    def outcome(self) -> tuple[str, object]:
        """A coarse class of scenarios: the operation and its result. A result that carries data counts by its type."""
        if isinstance(self.result, _SYMBOLIC_RESULTS):
            return self.call.function, self.result
        return self.call.function, type(self.result)

    @property
    def kind(self) -> tuple[object, ...]:
        """A fine class of scenarios: the outcome and both states, with each integer in them reduced to its sign."""
        return *self.outcome, _shape(self.before), _shape(self.after)


@lru_cache(maxsize=SHAPE_CACHE_SIZE)
def _shape(value: object) -> object:
    """Return the value with each integer in it replaced by its sign."""
    if isinstance(value, tuple):
        return tuple(map(_shape, value))
    if not isinstance(value, int):
        return value
    if value == 0:
        return 0
    return 1 if value > 0 else -1


class ReachedState(NamedTuple):
    """A state, and a shortest call sequence that leads to it from the empty state."""

    state: Any
    prefix: tuple[Call, ...]


class StateSpace:
    """The states and transitions of a model, which the constructor finds by breadth-first search.

    With ``max_expanded``, only the transitions of that many states are followed, nearest first. Raises
    ``InvariantViolated`` and ``TooManyStates``.
    """

    def __init__(self, model: Model, max_expanded: int | None = None, *, checks_invariants: bool = True) -> None:
        self.model = model
        self.states = [ReachedState(model.empty, ())]
        """All states that were found, nearest first. Of states with the same ``Model.key``, only the first is kept."""
        self.expanded = 0
        """The transitions of ``states[:expanded]`` have been followed."""
        self.transitions: Counter[str] = Counter()
        """The number of transitions of each operation."""
        self.kinds: dict[tuple[object, ...], Scenario] = {}
        """The first scenario of each kind. Waiting is left out, since no fault can be injected into it."""
        self._index_by_key = {model.key(model.empty): 0}
        self._last_prefixes: dict[int, tuple[Call, ...]] = {0: ()}
        """For each index in ``states``, the last shortest prefix found. ``states`` itself holds the first."""
        self._invariants = model.invariants if checks_invariants else {}
        self._search(max_expanded)

    def scenarios(self, index: int) -> Iterator[Scenario]:
        """Yield every scenario that starts in ``states[index]``."""
        state, prefix = self.states[index]
        return scenarios_from(self.model, state, prefix)

    def scenarios_by_detour(self, index: int) -> Iterator[Scenario]:
        """Yield the scenarios of ``states[index]`` again with a different prefix, if one exists.

        A target may remember more than its model does. To expose that, the prefix takes another path to the state, and
        then runs every call that should change nothing.
        """
        state, prefix = self.states[index]
        other_prefix = self._last_prefixes[index]
        if history_between(self.model, self.model.empty, other_prefix, state) is None:
            other_prefix = prefix  # the other prefix leads to a symmetric state, not to this one
        no_ops = dict.fromkeys(
            scenario.call
            for scenario in self.scenarios(index)
            if not scenario.changes_state and scenario.call.function != WAIT
        )
        detour = (*other_prefix, *no_ops)
        if detour != prefix:
            yield from scenarios_from(self.model, state, detour)

    def _search(self, max_expanded: int | None) -> None:
        limits = self.model._exploration_limits  # noqa: SLF001 - private only to keep the name free for operations
        while self.expanded < len(self.states) and self.expanded != max_expanded:
            depth = len(self.states[self.expanded].prefix)
            if depth > limits.depth or self.transitions.total() >= limits.transitions:
                return
            self._expand(self.expanded)
            self.expanded += 1

    def _expand(self, index: int) -> None:
        """Follow every transition from ``states[index]``."""
        before, prefix = self.states[index]
        previous_effect = None
        for call in self.model.actions(before):
            for after, result in steps(self.model, before, call):
                for name, holds in self._invariants.items():
                    if not holds(before, call, after, result):
                        calls = ", ".join(map(str, (*prefix, call)))
                        raise InvariantViolated(f"the model violates its invariant {name!r} after {calls}")
                self.transitions[call.function] += 1
                if after is not before:  # ``Model.key`` can be slow, so skip it if nothing changed
                    self._reach(after, index, call)
                # ``Scenario.kind`` is slow too, so skip a call that has the same effect as the previous one.
                effect = (call.function, after, result)
                if call.function != WAIT and effect != previous_effect:
                    previous_effect = effect
                    scenario = Scenario(prefix, before, call, after, result)
                    self.kinds.setdefault(scenario.kind, scenario)

    def _reach(self, state: Any, source: int, call: Call) -> None:
        """Record that the call leads from ``states[source]`` to the state."""
        prefix = (*self.states[source].prefix, call)
        index = self._index_by_key.setdefault(self.model.key(state), len(self.states))
        if index == len(self.states):
            if index == MAX_STATES or len(prefix) > MAX_DEPTH:
                raise TooManyStates(
                    f"the model has too many states to explore (the last one was {str(state)[:MAX_STATE_WIDTH]});"
                    " limit the calls that actions() returns, so that they lead to fewer states"
                )
            self.states.append(ReachedState(state, prefix))
        if len(prefix) == len(self.states[index].prefix):
            self._last_prefixes[index] = (*self._last_prefixes[source], call)


def scenarios_from(model: Model, state: Any, prefix: tuple[Call, ...] = ()) -> Iterator[Scenario]:
    """Yield every scenario that starts in the state, to which ``prefix`` leads."""
    for call in model.actions(state):
        for after, result in steps(model, state, call):
            yield Scenario(prefix, state, call, after, result)


def random_writes(model: Model, choose: Callable[[Sequence[Any]], Any]) -> Iterator[Call]:
    """Walk from the empty state, and yield calls that change the state for as long as there are any.

    ``choose`` is a function like ``random.choice``. The operation is chosen before its arguments, so that operations
    with many possible arguments do not dominate. The walk waits only if nothing else changes the state.
    """
    state = model.empty
    while writes := [scenario for scenario in scenarios_from(model, state) if scenario.changes_state]:
        operations = sorted({scenario.call.function for scenario in writes} - {WAIT})
        operation = choose(operations or [WAIT])
        chosen = choose([scenario for scenario in writes if scenario.call.function == operation])
        yield chosen.call
        state = chosen.after


def history_between(model: Model, start: Any, calls: Sequence[Call], end: Any) -> list[Operation] | None:
    """Return a sequential history in which the calls lead from state ``start`` to ``end``, or None if there is none."""

    def search(state: Any, index: int) -> list[Operation] | None:
        if index == len(calls):
            return [] if state == end else None
        for after, result in steps(model, state, calls[index]):
            rest = search(after, index + 1)
            if rest is not None:
                return [Operation(calls[index], result), *rest]
        return None

    operations = search(start, 0)
    return None if operations is None else in_sequence(operations)
