"""What others ask in the middle of a call."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from fencepost.engine.context import Work
from fencepost.errors import Violation
from fencepost.model.base import Call, Model, Operation, Ticket, allowed, in_any_order, steps
from fencepost.model.explore import Scenario

TRIES, CALLS = 8, 3


def rivals_of(work: Work, model: Model, scene: Scenario) -> list[Call]:
    """Calls that the model allows before, between and after that of the scene; none if chance finds no such calls."""
    drawn = (_drawn(work, model, scene) for _ in range(TRIES))
    return next((each for each in drawn if in_any_order(model.large, scene.before, [[scene.call], each])), [])


def _drawn(work: Work, model: Model, scene: Scenario) -> list[Call]:
    """Up to three calls; all but the last change something. So a row may change, and look as before again."""
    calls: list[Call] = []
    state, most = work.chance.choice([scene.before, scene.after]), work.chance.randint(1, CALLS)
    usual = sorted(allowed(model, state).keys() - {"wait"})  # the large world has whole sessions, too
    while len(calls) < most:
        by_reply: dict[type, list[Call]] = {}
        for name in work.chance.sample(usual, len(usual)):  # the first operation that has such calls
            for call in () if by_reply else allowed(model.large, state).get(name, ()):
                for after, reply in steps(model, state, call):
                    if after != state or len(calls) == most - 1:
                        by_reply.setdefault(type(reply), []).append(call)
        if not by_reply:
            break
        call = work.chance.choice(work.chance.choice(list(by_reply.values())))
        if call.ticket is not None:
            call = call._replace(ticket=Ticket(1000 + len(calls)))  # one that the scene does not use
        calls.append(call)
        state, _ = steps(model, state, call)[0]
    return calls


def met(meet: Callable[[Any, list[Call]], Sequence[Operation]], stop: Any, rivals: list[Call]) -> Sequence[Operation]:
    """``meet(stop, rivals)``. If that is Wrong, the error has as few rivals as can be, and no needless stop."""
    try:
        return meet(stop, rivals)
    except Violation as wrong:
        shorter = (_with_fewer(rivals, partial(meet, place)) for place in dict.fromkeys([None, stop]))
        raise next(filter(None, shorter), wrong) from None


def _with_fewer(rivals: list[Call], meet: Callable[[list[Call]], object]) -> Violation | None:
    """How it goes wrong with as few of these rivals as can be; None if it does not."""
    try:
        meet(rivals)
    except Violation as wrong:
        shorter = (_with_fewer([each for each in rivals if each is not rival], meet) for rival in rivals)
        return next(filter(None, shorter), wrong)
    return None
