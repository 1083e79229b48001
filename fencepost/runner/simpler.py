"""Looks for a simpler program that shows what a check has found."""

import contextlib
from functools import partial
from itertools import permutations

from fencepost.chaos import kill
from fencepost.errors import Wrong
from fencepost.model.base import LOCKED, NO_REPLY, Raised, first, follow, in_any_order, one_by_one, steps
from fencepost.model.explore import Scene
from fencepost.stateful_tests import interleave
from fencepost.system.trial import shortest
from fencepost.system.work import Work


def undisturbed(work: Work, wrong: Wrong) -> Wrong | None:
    """How the same calls go wrong one after another, as ``replay`` tells it; None if they are right then."""
    if wrong.calls and not work.explored.system.solution:
        with contextlib.suppress(Exception), work.instance as instance:
            return shortest(instance, wrong.calls)
    return None


def without_luck(work: Work, wrong: Wrong) -> Wrong:
    """How calls of the same time go wrong if two of them take fixed turns, or one is killed; if not, what was found."""
    model, calls = work.explored.system.model.large, wrong.calls
    errors = {done.reply for done in calls[-3:] if isinstance(done.reply, Raised)} - {LOCKED}
    if errors and len(calls) <= 3:  # in the first round, they open their handles, too
        return wrong
    with contextlib.suppress(Exception), work.instance as instance:
        for number in (number for number, done in enumerate(calls) if done.handle == 0):  # here a round begins
            program = tuple(done.call for done in calls[:number] if done.reply not in (LOCKED, NO_REPLY))
            state = first(follow(model, one_by_one(instance.after(program).made)))
            for (call, reply, _), (rival, _, _) in permutations(calls[number : number + 3], 2):
                instance.load(instance.after(program))
                if instance.can(call) and in_any_order(model, state, [[call], [rival]]):
                    scene = Scene(program, state, call, *steps(model, state, call)[0])
                    try:
                        (kill.in_scene if reply == NO_REPLY else partial(interleave.in_scene, rival=rival))(work, scene)
                    except Wrong as found:  # another error is another bug
                        return found if all(each in [done.reply for done in found.calls] for each in errors) else wrong
    return wrong
