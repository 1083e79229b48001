"""Presents a reference model of the harness, with its table of operations and its guarantees, as a ``Model``."""

import json
from collections.abc import Mapping, Sequence
from enum import Enum
from functools import cache, cached_property, partial
from typing import Any, ClassVar

from fencepost.gate.exercises.model import calls, client, worker
from fencepost.gate.exercises.model.arguments import Argument, History, Kind
from fencepost.gate.exercises.model.guarantees import Breach, Check, find_breach
from fencepost.gate.exercises.model.operations import OPERATIONS, QUEUE, ROLLED_BACK, Operation
from fencepost.gate.exercises.model.transitions import Transition
from fencepost.model.base import Call, ExplorationLimits, Invariant, Model, Raised, Step

RETURN_A_LEASE = ("claim",)
"""The contract lets these return any dict with the right keys, so their tickets are compared as ``Lease``."""


class ReferenceModel(Model):
    """A subclass adds which calls to try in each state, and which further outcomes are correct under concurrency."""

    table: ClassVar[Sequence[Operation]]
    """The transactions, and the one operation with several commits that the subclass describes."""
    guarantees: ClassVar[Mapping[str, Check]]

    # The shipped models stay below this. A new operation can make a model infinite, as by returning an attempt.
    _exploration_limits = ExplorationLimits(transitions=100_000, depth=20)

    @cached_property
    def operations(self) -> list[str]:
        return [operation.name for operation in self.table]

    @cached_property
    def hooks(self) -> dict[str, Mapping[str, bool]]:
        return {each.name: _as_flags(each.prescribed_hooks) for each in self.table if each.prescribed_hooks}

    def hooked(self, before: Any, call: Call, after: Any, reply: object) -> Mapping[str, bool]:
        return _as_flags(OPERATIONS[call.function].hooks_reached(before, after, reply))

    @property
    def invariants(self) -> dict[str, Invariant]:
        judge = _Judge()
        return {sentence: partial(judge.holds, sentence) for sentence in self.guarantees}

    def _steps(self, state: Any, call: Call) -> Sequence[Step]:
        after, result = OPERATIONS[call.function].apply(state, _values_of(call))
        return [as_step(after, result if call.function in RETURN_A_LEASE else calls.as_real(result))]


def _as_flags(hooks: Mapping[str, int]) -> dict[str, bool]:
    """Return, for each hook of a transaction, whether that is committed by then."""
    return {name: left != ROLLED_BACK for name, left in hooks.items()}


@cache
def json_positions(function: str) -> list[int]:
    """Return the positions of the arguments that a call of the engine has as JSON text, such as a payload.

    Calls are hashed and compared. A dict cannot be hashed, and 1 would pass for True.
    """
    operation = OPERATIONS[function]
    empty = History(worker.State() if operation in QUEUE else client.State())

    def is_json(argument: Argument) -> bool:
        if argument.allowed is None and not argument.is_ticket_list:
            return any(isinstance(option, dict | list) for option in argument.options(empty))
        return argument.allowed is Kind.JSON

    return [position for position, argument in enumerate(operation.arguments) if is_json(argument)]


def few_values(operation: Operation, argument: Argument, history: History) -> tuple[object, ...]:
    """Return the values that the harness's model check tries, as a call of the engine has them."""
    values = argument.few_options(history)
    is_json = operation.arguments.index(argument) in json_positions(operation.name)
    return tuple(map(json.dumps, values) if is_json else values)


def _values_of(call: Call) -> Sequence[object]:
    """Return the arguments as the reference model takes them."""
    positions = json_positions(call.function)
    if not positions:
        return call.arguments
    return [json.loads(value) if position in positions else value for position, value in enumerate(call.arguments)]


class _Judge:
    """Checks a transition once, although the engine asks about each guarantee in turn.

    A state of the engine has only rows. Tickets of the past, and refused calls, are left to the harness's model check.
    """

    def __init__(self) -> None:
        self._before: object = None
        self._call: Call | None = None
        self._breach: Breach | None = None

    def holds(self, guarantee: str, before: Any, call: Call, after: Any, result: object) -> bool:
        if after is before and (not result or isinstance(result, Raised)):  # most calls are refused
            return True
        if call is not self._call or before is not self._before:
            self._before = before
            self._call = call
            self._breach = find_breach(Transition(History(before), calls.Call(call.function, *_values_of(call))))
        return self._breach is None or self._breach.guarantee != guarantee


def as_step(state: object, result: object) -> Step:
    """Return an outcome of a reference model, with ``Raised`` in place of a member of its ``Error`` enum."""
    if isinstance(result, Enum):
        return state, _raised(result)
    return state, result


@cache
def _raised(error: Enum) -> Raised:
    return Raised(error.value)
