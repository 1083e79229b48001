"""Translates between the calls of a model and the functions of a check file: arguments, results and errors."""

import copy
import inspect
import re
import sqlite3
import traceback
from pathlib import Path

from fencepost.base.errors import ConfigError, exception_chain
from fencepost.base.text import shorten
from fencepost.gate.engine.normalization import normalize
from fencepost.gate.engine.sizes import check_result, check_ticket
from fencepost.gate.target.functions import Example
from fencepost.gate.target.operations import operation_error
from fencepost.gate.target.target import Target
from fencepost.model.base import LOCKED, Call, Raised, Ticket
from fencepost.model.conventions import Answer
from fencepost.storage.busy import is_busy

MESSAGE_WIDTH = 100  # of an error message within a result, which must fit into a comment of the reproducer

WRONG_EVENT_LOOP = re.compile(
    r"different (event )?loop|event loop is closed|no running event loop"  # asyncio
    r"|from async context|got bad yield",  # Trio code in an asyncio loop
    re.IGNORECASE,
)

TIME_BETWEEN_CALLS_S = 0.001  # some libraries order their rows by a timestamp, so no two calls may share one

Tickets = dict[Ticket, object]
"""The objects that calls returned, by the tickets that stand for them in the model."""


def real_arguments(call: Call, tickets: Tickets) -> list[object]:
    """Return the values that the function receives after the handle."""
    values = []
    for argument in call.arguments:
        if isinstance(argument, Ticket):
            values.append(tickets[argument])
        elif isinstance(argument, Example):
            values.append(copy.deepcopy(argument.value))  # the code under test may change it
        else:
            values.append(argument)
    return values


def start_call(target: Target, call: Call, handle: object, tickets: Tickets) -> object:
    """Call the function of an operation. For a coroutine function, the caller must await the result."""
    function = target.function(call.function)
    values = [handle, *real_arguments(call, tickets)]
    return function(*function.completed(values, target.conventions.chosen_values(call)))


def model_result(target: Target, call: Call, returned: object, tickets: Tickets) -> object:
    """Return what a function returned as the model sees it, and store the object for the call's ticket."""
    parts = returned if isinstance(returned, tuple) else (returned,)
    if any(map(inspect.isawaitable, parts)):
        reason = "returns an awaitable; add 'await' to its return statement"
        raise operation_error(target.function(call.function), reason)

    if target.is_inferred:
        if call.ticket is not None and returned:
            tickets[call.ticket] = returned
        return _plain_data(target, call, returned)

    match target.conventions.answer_of(call.function):
        case Answer.PLAIN_DATA:
            return _plain_data(target, call, returned)
        case Answer.NOTHING:
            return None
        case Answer.YES_OR_NO:
            return None if returned is None else bool(returned)
        case Answer.NAME_AND_TICKET:
            return _name_in(target, call, returned, tickets) if returned else None
        case Answer.AS_RETURNED:
            return _result_in(target, call, returned, tickets)


def _plain_data(target: Target, call: Call, returned: object) -> object:
    try:
        result = normalize(returned)
    except Exception as error:  # a generator runs only now
        reason = f"returns an object that raises {type(error).__name__} when it is read; return plain data instead"
        raise operation_error(target.function(call.function), reason) from error
    check_result(target.function(call.function), result)
    return result


def _result_in(target: Target, call: Call, returned: object, tickets: Tickets) -> object:
    if call.ticket is None or returned is None:
        return returned
    if not isinstance(returned, tuple) or len(returned) != 2:
        reason = f"returned {returned!r}, but a call with a ticket must return None or (result, object)"
        raise operation_error(target.function(call.function), reason)
    result, tickets[call.ticket] = returned
    check_ticket(target.function(call.function), tickets[call.ticket])
    return result


def _name_in(target: Target, call: Call, returned: object, tickets: Tickets) -> object:
    assert call.ticket
    if not isinstance(returned, tuple | list | sqlite3.Row) or len(returned) != 2:
        reason = f"returned {shorten(repr(returned), MESSAGE_WIDTH)}, but must return None or a pair (job, ticket)"
        raise operation_error(target.function(call.function), reason, remedy=target.conventions.usage_of(call.function))
    name, tickets[call.ticket] = returned
    check_ticket(target.function(call.function), tickets[call.ticket])
    return normalize(name)


def error_result(
    target: Target, error: BaseException, *, unrelated: BaseException | None, uses_event_loop: bool
) -> Raised:
    """Return the result of a call that raised this error, or raise ``ConfigError`` if the check file is at fault.

    ``unrelated`` is the exception that Fencepost itself was handling during the call. Python chains it to the error,
    although it is not a cause.
    """
    if isinstance(error, ConfigError):
        raise error
    raise_if_mistake(target, error, uses_event_loop=uses_event_loop)

    # The lock error may be hidden behind another one, as when the rollback after it fails.
    looks_at_causes = target.traits.may_wrap_lock_errors or isinstance(error, sqlite3.Error)
    for cause in exception_chain(error):
        if cause is unrelated:
            break
        if is_busy(cause):
            return LOCKED
        if not looks_at_causes:
            break
    return Raised(type(error).__name__, shorten(str(error), MESSAGE_WIDTH))


def raise_if_mistake(target: Target, error: BaseException, *, uses_event_loop: bool) -> None:
    """Raise ``ConfigError`` if the error comes from a mistake in the check file, not in the code under test."""
    if uses_event_loop and isinstance(error, RuntimeError) and WRONG_EVENT_LOOP.search(str(error)):
        remedy = "Fencepost runs an asyncio event loop; define open() and every function that needs it with 'async def'"
        raise ConfigError(f"{error}: {remedy}") from None

    if not target.traits.may_have_mistakes or not _looks_like_a_typo(error):
        return
    frame = traceback.extract_tb(error.__traceback__)[-1]
    is_deliberate = (frame.line or "").startswith("raise")
    if frame.filename == target.module.__file__ and not is_deliberate:
        location = f"{Path(frame.filename).name}:{frame.lineno}"
        raise ConfigError(f"{location}: {type(error).__name__}: {error}") from error


def _looks_like_a_typo(error: BaseException) -> bool:
    if "NoneType" in str(error):  # a missing row may well be the effect of a race
        return False
    return isinstance(error, NameError | ImportError | AttributeError | TypeError)
