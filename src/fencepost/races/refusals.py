"""Decides whether an actor has given up because the database refused one of its statements.

Only such an actor is excused from ending as it does in a serial order. Code also handles refusals and goes on, as an
insert-first get-or-create or a retry loop does, and what it returns or raises afterwards counts like anything else.
So the last refusal of an actor is taken for its reason in these cases only, of which the first that applies decides:

1. It raises the error of the database, or another one in answer to that: yes.
2. It gets over the refusal of the same statement in a serial order: no, since that order shows its usual answer.
3. It raises anything else: only if no statement has succeeded since.
4. It returns: only if it has neither retried the statement with success, nor gone on with those of a serial order. It
   may run others, for instance to tell its caller who has won. But if it then returns a usual result with other
   numbers in it, those statements were a fallback, and the result does not report anything.
"""

import dis
import re
from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from fencepost.base.call_sites import CallStack, is_under_test
from fencepost.races.observations import Observation
from fencepost.races.statements import Statement, statements_of
from fencepost.races.values import STATUS_PATH, Leaf, error_text
from fencepost.schedules.executions import Refusal, Request, Response

_NUMBER = re.compile(r"-?\b\d[\d.]*")
_LITERAL = re.compile(rf"'(?:[^']|'')*'|{_NUMBER.pattern}")


class _Refused(NamedTuple):
    time: int
    """An index into ``Execution.actions``."""
    request: Request
    response: Response


def refusal_behind(observation: Observation, actor: int, serial: Collection[Observation]) -> Refusal | None:
    """Return the refusal because of which the actor has ended as it has, if any."""
    refused = _refused(observation, actor)
    if not refused:
        return None
    time, request, response = refused[-1]
    error = observation.error_of(actor)
    if any(response.error and response.error in error_text(each) for each in _answered(error)):
        return response.refusal
    if is_routine(observation, actor, serial):
        return None
    later = [each.request for each in _successes(observation, actor) if each.began > time]
    if error is not None:
        return None if later else response.refusal
    usual = {_identity(each.request) for reference in serial for each in _successes(reference, actor)}
    has_carried_on = any(_form(each) == _form(request) or _identity(each) in usual for each in later)
    result = _outline(observation.results[actor])
    has_fallen_back = later and any(_outline(each.results[actor]) == result for each in serial)
    return None if has_carried_on or has_fallen_back else response.refusal


def is_routine(observation: Observation, actor: int, serial: Collection[Observation]) -> bool:
    """Return whether the last refusal of the actor is one that it also gets over in a serial order."""
    returning = [reference for reference in serial if reference.error_of(actor) is None]
    routine = {_identity(each.request) for reference in returning for each in _refused(reference, actor)}
    return any(_identity(last.request) in routine for last in _refused(observation, actor)[-1:])


def _refused(observation: Observation, actor: int) -> list[_Refused]:
    return [
        _Refused(time, action.request, action.response)
        for time, action in enumerate(observation.execution.actions)
        if action.actor == actor and action.request and action.response and action.response.refusal
    ]


def _successes(observation: Observation, actor: int) -> list[Statement]:
    """Leave out the statements that touch no data, such as ROLLBACK."""
    statements = statements_of(observation.execution, actor)
    return [each for each in statements if each.response.error is None and not each.effects.is_local]


def _outline(result: Iterable[Leaf]) -> list[tuple[str, str]]:
    """Leave out the numbers, except for the status of an HTTP response."""
    return [(leaf.path, leaf.text if leaf.path == STATUS_PATH else _NUMBER.sub("0", leaf.text)) for leaf in result]


def _form(request: Request) -> str:
    return _LITERAL.sub("?", request.text)


def _identity(request: Request) -> tuple[str, CallStack]:
    return _form(request), request.stack


def _answered(error: BaseException | None) -> Iterator[BaseException]:
    """Yield an exception, and those that it reports. A crash within an ``except`` block reports nothing."""
    pending = [error]
    seen = set()
    while pending:
        error = pending.pop()
        if error is None or id(error) in seen:
            continue
        seen.add(id(error))
        yield error
        pending.append(error.__cause__)
        if is_deliberate(error):
            pending.append(error.__context__)
        if isinstance(error, BaseExceptionGroup):
            pending += error.exceptions


def is_deliberate(error: BaseException) -> bool:
    """Return whether the exception comes from a ``raise`` statement in the code under test."""
    traceback = error.__traceback__
    if traceback is None:
        return False
    while traceback.tb_next is not None:
        traceback = traceback.tb_next
    frame = traceback.tb_frame
    return is_under_test(frame) and dis.opname[frame.f_code.co_code[traceback.tb_lasti]] == "RAISE_VARARGS"
