"""Two threads use one handle: the second makes a few calls while the first stands still in the middle of its own.

It stands still wherever ``interrupt`` lets a signal arrive. In half of the trials, the second does so, too, until the
first call is over. If one of them has to wait for the other, both go on.
Some order of the calls must explain all replies, what is left, and what the same handle does next. Much can also happen
within a function that is written in C: so at last, both run at full speed.
"""

from collections.abc import Sequence
from functools import partial

from fencepost.engine.context import SHORT, Explored, Work, by_operation
from fencepost.engine.instance import Instance
from fencepost.engine.trial import Trial
from fencepost.errors import Unsupported
from fencepost.model.base import Call, Operation, Raised
from fencepost.model.explore import Scenario
from fencepost.program.tools import at_once, beside, in_two_threads
from fencepost.reproducer.render import Cut
from fencepost.techniques.moments import Moment, moments_of
from fencepost.techniques.rivals import met, rivals_of
from fencepost.transitional import instruments

SCENES, RIVALS, TIMES = 8, 4, 40
FULL_SPEED = "full speed"


def parts(explored: Explored) -> list[str]:
    return [*by_operation(explored), FULL_SPEED] if explored.system.threads else []


def threads(work: Work) -> None:
    chance = work.part == FULL_SPEED
    work.part = SHORT if chance else work.part
    with work.instance as instance:
        for scene in work.scenes(SCENES):
            if instance.system.model.between(scene.before, scene.call):
                continue  # ``interleave`` says so
            moments = [None] * TIMES if chance else moments_of(instance, scene)
            for turn in range(RIVALS):
                stop = work.chance.choice(moments) if turn % 2 and moments else None
                rivals = rivals_of(work, instance.system.model, scene)
                for moment in moments:
                    made = met(partial(_met, instance, scene, moment), stop, rivals)
                    work.count(scene.call, "calls in another thread", len(made))


def _met(
    instance: Instance, scene: Scenario, moment: Moment | None, stop: Moment | None, rivals: list[Call]
) -> Sequence[Operation]:
    """The calls of the second thread, made at this moment or else at full speed. It stands still at ``stop``."""
    trial, made, done = Trial(instance, scene), list[Operation](), list[Operation]()

    def other() -> None:
        made.extend(Operation(rival, instance.call(rival)) for rival in rivals if instance.can(rival))

    def call() -> None:
        done.append(Operation(scene.call, instance.call(scene.call)))

    instance.handle()
    instruments.untrace_shared_connections()
    if moment:
        stops = [str(stop.number), repr(stop.function)] if stop else []
        beside(call, moment.now(), other, *([stop.now()] if stop else []))
        cut = Cut(in_two_threads, moment.number, done[0], made, [repr(moment.function), *stops])
    else:
        at_once(call, other)
        cut = Cut(at_once, 0, done[0], made)
    if any(isinstance(each.result, Raised) and "in that same thread" in each.result.message for each in made):
        raise Unsupported("its handle refuses a second thread")
    if made:
        trial.judge(*made, done[0], cut=cut)
        trial.go_on(handles=(0,))
    return made
