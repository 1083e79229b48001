"""Pairs each invocation with its completion, and expresses the pair as an operation of a model."""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import replace
from math import inf
from typing import NamedTuple

from fencepost.gate.histories.events import Event, EventType
from fencepost.gate.histories.values import frozen
from fencepost.model.base import Call, Model
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.model.registers import FAILED, Register, Store

_READS = ("read", "get")
"""The operations of the built-in models that take no value and return one."""


class _Pair(NamedTuple):
    """An invocation, and its completion unless the outcome of the call is unknown."""

    invocation: Event
    completion: Event | None


def calls_by_part(model: Model, events: Sequence[Event]) -> dict[Hashable, list[Operation]]:
    """Return the operations, grouped into parts that can be checked independently. Raises ``ValueError``."""
    if unknown := [event for event in events if event.function not in model.operations]:
        raise ValueError(
            f"line {unknown[0].line}: the model has no operation {unknown[0].function!r}"
            f" (available: {', '.join(model.operations)}); choose another model with --model"
        )
    if isinstance(model, Register) and _has_independent_keys(events):
        events = [_with_key_from_value(event) for event in events]
    parts: dict[Hashable, list[Operation]] = {}
    for invocation, completion in _pairs(_with_times(events)):
        if completion and completion.type is EventType.FAIL and completion.has_error and _is_built_in(model):
            continue  # the call had no effect and, unlike a cas that fails without an error, reveals nothing
        operation = _operation(model, invocation, completion)
        part = invocation.key if isinstance(model, Register) else model.part(operation.call)
        parts.setdefault(part, []).append(operation)
    return parts


def _is_built_in(model: Model) -> bool:
    """Return whether the model follows Jepsen's conventions. A user's subclass need not."""
    return type(model) in (Register, Store)


def _has_two_items(value: object) -> bool:
    return isinstance(value, list) and len(value) == 2


def _has_independent_keys(events: Sequence[Event]) -> bool:
    """Return whether values are ``[key value]``, as with ``jepsen.independent``, where a read has ``[key nil]``."""
    reads = [event.value for event in events if event.function == "read" and event.type is EventType.INVOKE]
    return bool(reads) and all(_has_two_items(value) and value[1] is None for value in reads)


def _with_key_from_value(event: Event) -> Event:
    if _has_two_items(event.value):
        key, value = event.value
        return replace(event, key=frozen(key), value=value)
    if event.type in (EventType.INVOKE, EventType.OK):
        raise ValueError(f"line {event.line}: expected a [key value] pair, because the reads in this history have one")
    return event


def _with_times(events: Sequence[Event]) -> Sequence[Event]:
    """Return the events, timed by their order in the file if they have no times of their own."""
    untimed = [event for event in events if event.time is None]
    if not untimed:
        return events
    if len(untimed) < len(events):
        raise ValueError(f"line {untimed[0].line}: missing field 'time'; set it on all events or on none")
    timed = []
    time = 0
    for event in events:
        time = max(time + 1, event.line)  # the line number, unless a line holds several events
        timed.append(replace(event, time=time))
    return timed


def _time(event: Event) -> float:
    """Return the time of an event that has passed through ``_with_times``."""
    return event.time or 0


def _pairs(events: Iterable[Event]) -> Iterator[_Pair]:
    """Yield each call as it completes, and then the calls that never do."""
    pending: dict[Hashable, Event] = {}
    for event in events:
        invocation = pending.pop(event.process, None)
        where = f"line {event.line}: process {event.process}"
        if event.type is EventType.INVOKE:
            if invocation:
                raise ValueError(f"{where} invokes a call while its call on line {invocation.line} is still pending")
            pending[event.process] = event
        elif not invocation:
            raise ValueError(f"{where} completes a call that it never invoked")
        elif event.function != invocation.function:
            raise ValueError(f"{where} completes {event.function!r}, but invoked {invocation.function!r}")
        elif _time(event) < _time(invocation):
            raise ValueError(f"{where} completes a call with an earlier time than its invocation")
        else:
            yield _Pair(invocation, None if event.type is EventType.INFO else event)
    for invocation in pending.values():
        yield _Pair(invocation, None)


def _operation(model: Model, invocation: Event, completion: Event | None) -> Operation:
    built_in = _is_built_in(model)
    call = _built_in_call(model, invocation) if built_in else _custom_call(invocation)
    result: object
    if completion is None:
        result = INDETERMINATE
    elif completion.type is EventType.FAIL:
        result = FAILED
    elif built_in:
        result = _built_in_result(invocation, completion)
    else:
        result = _custom_result(completion)
    end = inf if completion is None else _time(completion)
    # A recorded history does not show everything that ran, so any call may have been contended.
    return Operation(call, result, start=_time(invocation), end=end, contended=True)


def _built_in_call(model: Model, invocation: Event) -> Call:
    """Return the call for a built-in model. A list is a single argument, except for the pair of ``cas``."""
    arguments: list[Hashable] = []
    if isinstance(model, Store):
        if invocation.key is None:
            raise ValueError(f"line {invocation.line}: missing field 'key', which the model 'store' requires")
        arguments.append(invocation.key)
    if invocation.function == "cas":
        if not _has_two_items(invocation.value):
            raise ValueError(f"line {invocation.line}: the value of 'cas' must be an [old new] pair")
        arguments.extend(map(frozen, invocation.value))
    elif invocation.function not in _READS:
        arguments.append(frozen(invocation.value))
    return Call(invocation.function, tuple(arguments))


def _built_in_result(invocation: Event, completion: Event) -> Hashable:
    if invocation.function in _READS:
        return frozen(completion.value)
    if invocation.function == "cas" and completion.value is False:
        raise ValueError(f"line {completion.line}: a 'cas' that did not swap must have the type 'fail', not 'ok'")
    return frozen(invocation.value)  # the model echoes its arguments, so ignore what the client recorded


def _custom_call(invocation: Event) -> Call:
    """Return the call for a user's model: the key, if any, and then the value, or its items if it is a list."""
    arguments = [] if invocation.key is None else [invocation.key]
    if isinstance(invocation.value, list):
        arguments.extend(invocation.value)
    elif invocation.value is not None:
        arguments.append(invocation.value)
    return Call(invocation.function, tuple(arguments))


def _custom_result(completion: Event) -> object:
    """Return the result for a user's model. A list becomes a tuple, which is how a model returns several values."""
    return tuple(completion.value) if isinstance(completion.value, list) else completion.value
