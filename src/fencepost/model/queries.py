"""Queries that the engine runs on a model.

They are functions, not methods, because a new public name on ``Model`` could collide with a user's operation.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from fencepost.model.base import WAIT, Call, Model, Step
from fencepost.model.comparison import AnyAnswer
from fencepost.model.conventions import Conventions

_USUAL_CONVENTIONS = Conventions()


def steps(model: Model, state: Any, call: Call) -> Sequence[Step]:
    """Apply the call to the model, and return each pair of a new state and a result that the model allows."""
    return model._steps(state, call)  # noqa: SLF001 - private only to keep the name free for operations


def expected_results(model: Model, state: Any, call: Call) -> list[object]:
    """Return the results of a call that a report can offer as correct."""
    return [result for _, result in steps(model, state, call) if not isinstance(result, AnyAnswer)]


def splits(model: Model, state: Any, call: Call) -> Sequence[tuple[Any, Call]]:
    """Return each state in which other clients may write in the middle of the call, and the call that does the rest."""
    return model._splits(state, call)  # noqa: SLF001 - as in ``steps``


def allows_writes_between_commits(model: Model) -> bool:
    return model._allows_writes_between_commits  # noqa: SLF001 - as in ``steps``


def conventions_of(model: Model) -> Conventions:
    return model if isinstance(model, Conventions) else _USUAL_CONVENTIONS


def allowed_calls(model: Model, state: Any) -> Mapping[str, list[Call]]:
    """Return the calls that the model allows in this state, by operation. The result is cached on the model."""
    by_state = _cache_of(model).by_state
    by_operation = by_state.get(state)
    if by_operation is None:
        by_operation = {}
        for call in model.actions(state):
            by_operation.setdefault(call.function, []).append(call)
        by_state[state] = by_operation
    return by_operation


@dataclass
class _AllowedCalls:
    """The cache of ``allowed_calls`` for one model."""

    model_id: int
    """The ``id`` of the model. A copy of the model inherits the cache but may have other options, so it starts over."""
    by_state: dict[Any, dict[str, list[Call]]] = field(default_factory=dict)


def _cache_of(model: Model) -> _AllowedCalls:
    # Stored like a cached_property, because a user's model may be unhashable or a frozen dataclass.
    cache: _AllowedCalls | None = vars(model).get("_allowed_calls_cache")
    if cache is None or cache.model_id != id(model):
        cache = _AllowedCalls(id(model))
        vars(model)["_allowed_calls_cache"] = cache
    return cache


def allowed_in_any_order(model: Model, state: Any, sequences: Sequence[Sequence[Call]]) -> bool:
    """Return whether the operation of every call is allowed at its turn, however the sequences are interleaved.

    Only then may the sequences run concurrently: a model need not be correct for an operation that it does not allow.
    Time can pass in any state.
    """
    for index, sequence in enumerate(sequences):
        if not sequence:
            continue
        call = sequence[0]
        if call.function != WAIT and call.function not in allowed_calls(model, state):
            return False
        remaining = list(sequences)
        remaining[index] = sequence[1:]
        for after, _ in steps(model, state, call):
            if not allowed_in_any_order(model, after, remaining):
                return False
    return True


def first_by_repr[T](values: Collection[T]) -> T:
    """Pick one of several states or views, independently of the order in which a set happens to hold them."""
    if len(values) == 1:  # the repr of a state is expensive, so avoid it in the usual case
        return next(iter(values))
    return min(values, key=repr)
