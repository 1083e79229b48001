"""Looks for a simpler program that shows what a check has found."""

import contextlib
from collections.abc import Sequence
from itertools import chain, pairwise, permutations

from fencepost.engine.context import Work
from fencepost.engine.trial import shortest
from fencepost.errors import Violation
from fencepost.failpoints import replaced
from fencepost.model.base import (
    INDETERMINATE,
    LOCKED,
    Call,
    Operation,
    Raised,
    first,
    follow,
    in_any_order,
    one_by_one,
    steps,
)
from fencepost.model.explore import Scenario
from fencepost.reproducer.render import Cancelled, opened_at_once
from fencepost.techniques import interleave, kill


def undisturbed(work: Work, wrong: Violation) -> Violation | None:
    """How the same calls go wrong one after another, as ``replay`` tells it; None if they are right then."""
    if wrong.calls and not work.explored.system.solution:
        with contextlib.suppress(Exception), work.instance as instance:
            with replaced(Cancelled, "patience_s", 0):  # search quickly, then confirm
                found = shortest(instance, wrong.calls)
            return shortest(instance, found.calls) if found and Cancelled.patience_s else found
    return None


def without_luck(work: Work, wrong: Violation) -> Violation:
    """Try to repeat a race with two calls in fixed turns, or with one killed call. Returns ``wrong`` if that fails."""
    system, calls, program = work.explored.system, wrong.calls, tuple[Call, ...]()
    rounds = [calls[a:b] for a, b in pairwise([*(at for at, done in enumerate(calls) if done.client == 0), None])]
    errors = [
        done for made in rounds[-1:] for done in made if isinstance(done.result, Raised) and done.result != LOCKED
    ]
    if errors and len(rounds) == 1 and (others := [done for done in calls if done is not errors[0]]):
        return wrong.having(program=opened_at_once(system.subject, errors[0], others[0]))
    with contextlib.suppress(Exception), work.instance:
        try:
            for made in () if system.solution else rounds:  # its checks cannot end early, and this may take long
                program = _try_pairs(work, program, made)
        except Violation as found:  # another error is another bug
            return found if all(error.result in [done.result for done in found.calls] for error in errors) else wrong
    return wrong


def _try_pairs(work: Work, program: tuple[Call, ...], made: Sequence[Operation]) -> tuple[Call, ...]:
    """After the program, try each pair of calls of this round. Returns a program that leads to the next round."""
    instance, model = work.instance, work.explored.system.model.large
    state = first(follow(model, one_by_one(instance.after(program).made)))
    for (call, reply, _), (rival, _, _) in permutations(made, 2):
        instance.go(scene := Scenario(program, state, call, *steps(model, state, call)[0]))
        if instance.can(call) and in_any_order(model, state, [[call], [rival]]):
            was_killed = reply == INDETERMINATE and not isinstance(call, Cancelled)
            kill.in_scene(work, scene) if was_killed else interleave.in_scene(work, scene, rival)
    counted = ([done for done in made if done.result not in out] for out in ([LOCKED, INDETERMINATE], [LOCKED]))
    order = next(each for each in chain(*map(permutations, counted)) if follow(model, one_by_one(each), [state]))
    return (*program, *(done.call for done in order))
