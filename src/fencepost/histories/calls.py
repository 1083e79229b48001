"""Pairs each invocation with its completion, and expresses the pair as a call of a model."""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from math import inf
from typing import Any

from fencepost.histories.edn import frozen
from fencepost.histories.events import Event, EventType
from fencepost.model.base import Call, Model
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.model.registers import FAILED, Register, Store

Pair = tuple[Event, Event | None]
"""An invocation, and its completion if there is one."""


def calls_by_part(model: Model, events: Sequence[Event]) -> dict[Hashable, list[Operation]]:
    """Return the calls, grouped into parts that can be checked independently. Raises ``ValueError``."""
    if unknown := {event.function for event in events} - set(model.operations):
        raise ValueError(f"the model has no {', '.join(sorted(unknown))}")
    if isinstance(model, Register) and _has_independent_keys(events):
        events = [_with_key_from_value(event) for event in events]
    parts: dict[Hashable, list[Operation]] = {}
    for invocation, completion in _pairs(_timed(events)):
        if completion and completion.type is EventType.FAIL and completion.has_error and _is_built_in(model):
            continue  # no effect; and unlike a plain failure of cas, it says nothing about the value
        made = _made(model, invocation, completion)
        part = invocation.key if isinstance(model, Register) else model.part(made.call)
        parts.setdefault(part, []).append(made)
    return parts


def _is_built_in(model: Model) -> bool:
    return type(model) in (Register, Store)


def _is_pair(value: object) -> bool:
    return isinstance(value, list) and len(value) == 2


def _has_independent_keys(events: Sequence[Event]) -> bool:
    """Whether values are ``[key value]``, as with ``jepsen.independent``: a read is then invoked with ``[key nil]``."""
    reads = [event.value for event in events if event.function == "read" and event.type is EventType.INVOKE]
    return bool(reads) and all(_is_pair(value) and value[1] is None for value in reads)


def _with_key_from_value(event: Event) -> Event:
    if _is_pair(event.value):
        return replace(event, key=frozen(event.value[0]), value=event.value[1])
    if event.type in (EventType.INVOKE, EventType.OK):
        raise ValueError(f"line {event.line}: expected [key value], as in the reads of this history")
    return event


def _timed(events: Sequence[Event]) -> Iterator[Event]:
    """If the events have no times, their order in the file is their order in time."""
    untimed = [event for event in events if event.time is None]
    if untimed and len(untimed) < len(events):
        raise ValueError(f"line {untimed[0].line}: the event has no time, but other events have one")
    position = 0
    for event in events:
        position = max(position + 1, event.line)  # the line number, unless a line holds several events
        yield replace(event, time=position) if untimed else event


def _pairs(events: Iterator[Event]) -> Iterator[Pair]:
    pending: dict[Hashable, Event] = {}
    for event in events:
        invocation = pending.pop(event.process, None)
        where = f"line {event.line}: process {event.process}"
        if event.type is EventType.INVOKE:
            if invocation:
                raise ValueError(f"{where} invokes a call before its call of line {invocation.line} has completed")
            pending[event.process] = event
        elif not invocation:
            raise ValueError(f"{where} completes a call that it has not invoked")
        elif event.function != invocation.function:
            raise ValueError(f"{where} completes {event.function}, but has invoked {invocation.function}")
        elif (event.time or 0) < (invocation.time or 0):
            raise ValueError(f"{where} completes a call at a time before its invocation")
        else:
            yield invocation, None if event.type is EventType.INFO else event
    for invocation in pending.values():
        yield invocation, None


def _made(model: Model, invocation: Event, completion: Event | None) -> Operation:
    built_in = _is_built_in(model)
    call = _built_in_call(model, invocation) if built_in else _own_call(invocation)
    began = invocation.time or 0
    if completion is None:
        return Operation(call, INDETERMINATE, start=began, end=inf, contended=True)
    if completion.type is EventType.FAIL:
        reply: Any = FAILED
    elif not built_in:
        reply = tuple(completion.value) if isinstance(completion.value, list) else completion.value
    elif call.function in ("read", "get"):
        reply = frozen(completion.value)
    elif call.function == "cas" and completion.value is False:
        raise ValueError(f"line {completion.line}: a cas that did not swap must have the type fail, not ok")
    else:
        reply = frozen(invocation.value)  # the model echoes what was written; a client need not
    return Operation(call, reply, start=began, end=completion.time or 0, contended=True)


def _built_in_call(model: Model, invocation: Event) -> Call:
    """A value is one argument, even if it is a list. Only that of ``cas`` holds two."""
    arguments: list[Hashable] = []
    if isinstance(model, Store):
        if invocation.key is None:
            raise ValueError(f"line {invocation.line}: the event has no key")
        arguments.append(invocation.key)
    if invocation.function == "cas":
        if not _is_pair(invocation.value):
            raise ValueError(f"line {invocation.line}: the value of cas must be [old new]")
        arguments.extend(map(frozen, invocation.value))
    elif invocation.function not in ("read", "get"):
        arguments.append(frozen(invocation.value))
    return Call(invocation.function, tuple(arguments))


def _own_call(invocation: Event) -> Call:
    """For a user's model, the arguments are the key, if any, and the value. A list holds several arguments."""
    arguments = [] if invocation.key is None else [invocation.key]
    if isinstance(invocation.value, list):
        arguments.extend(invocation.value)
    elif invocation.value is not None:
        arguments.append(invocation.value)
    return Call(invocation.function, tuple(arguments))
