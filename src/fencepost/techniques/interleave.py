"""One handle makes a few calls while another stands still in the middle of one, at each of its places. In half of the
trials, the first of these calls stands still in its middle, too, and goes on once the other one is over. If the call is
a coroutine, other tasks make them on the same handle as well, each time that it has waited for something.

Some order of them must explain all replies and what is left. Each may also find the database locked.
"""

from collections.abc import Sequence
from contextlib import nullcontext
from functools import partial
from itertools import chain, product, repeat, tee
from typing import Any

from fencepost.engine.context import Work
from fencepost.engine.instance import Instance
from fencepost.engine.trial import Trial, look_ahead
from fencepost.failpoints import Failpoint, at_failpoint, on_blocked
from fencepost.model.base import LOCKED, Call, Operation
from fencepost.model.explore import Scenario
from fencepost.program.tools import before_statement, both_halfway, meanwhile
from fencepost.reproducer.render import Cut
from fencepost.techniques.beside import Beside
from fencepost.techniques.rivals import met, rivals_of

SCENES, RIVALS, PLACES = 12, 16, 8  # at one of so many places, a rival stands still; if it has fewer, it is made whole
MOST_WAITS = 99


def interleave(work: Work) -> None:
    closed: dict[object, set[int]] = {}  # by reply, the places at which others are locked out: once is enough there
    system = work.explored.system
    turns: list[Any] = [(turn, way) for turn in range(RIVALS) for way in (_met, _met_in_tasks)[: 1 + (turn % 4 == 0)]]
    with work.instance as instance:
        scenes = ((scene, instance.looked_at(_places, scene), [*range(MOST_WAITS)]) for scene in work.scenes(SCENES))
        # Each scene once, and then all again: slow calls may leave no time for that.
        for (turn, way), again in zip(turns, tee(scenes, len(turns)), strict=True):
            work.stage = f"round {turn + 1} of {RIVALS}"
            for scene, groups, waits in again:
                if way is _met_in_tasks and not (system.shared and system.waits(scene.call.function)):
                    continue
                rivals, stop = rivals_of(work, system.model, scene), work.chance.randrange(PLACES) if turn % 2 else None
                meet = partial(instance.on_open_handles, way, instance, scene, known=turn > 1)
                locked = closed.setdefault((scene.sort, way), set())
                numbers = [group[turn // 2 % len(group)] for group in groups] if way is _met else waits
                for number in sorted({*numbers} - locked):
                    work.progress = f"at place {number + 1} of {sum(map(len, groups))} of a call"
                    if not (made := met(partial(meet, number), stop, rivals)):
                        if number and way is _met_in_tasks:
                            del waits[number:]  # it does not wait so often
                        break
                    locked |= {number} if all(done.result == LOCKED for done in made) else set()
                    work.count(scene.call, "calls within another", len(made))
            if way is _met_in_tasks and instance.loops:
                instance.close()  # after tasks have shared a handle, its statements are not watched


def _places(instance: Instance, scene: Scenario) -> list[list[int]]:
    """The numbers of the call's places, in groups. If the state is in tables, no row is touched within a group."""
    groups, system = [list[int]()], instance.system
    no_rows = "PRAGMA", "the opening of", *chain(*system.model.hooks.values())
    for number, place in enumerate(look_ahead(instance, scene)):
        groups[-1].append(number)
        groups += [] if system.tables and place.startswith(no_rows) else [[]]
    return [*filter(None, groups)]


def in_scene(work: Work, scene: Scenario, rival: Call | None = None) -> None:
    """At each place, a few calls by lot; or this one, which also stands still at each of its own."""
    rivals = [rival] if rival else rivals_of(work, work.explored.system.model, scene)
    places = range(len(look_ahead(work.instance, scene)))
    for stop, number in product([None, *range(PLACES)] if rival else [None], places):
        work.count(scene.call, "calls within another", len(_met(work.instance, scene, number, stop, rivals)))


def _met(instance: Instance, scene: Scenario, number: int, stop: int | None, rivals: list[Call]) -> Sequence[Operation]:
    """The calls of the rivals at this place, if there is one. The first stands still at its place ``stop``."""
    trial, made, beside = Trial(instance, scene), list[Operation](), Beside(instance)
    opening = instance.open_two()

    def make_them() -> None:
        for place, rival in zip(chain([stop], repeat(None)), filter(instance.can, rivals), strict=False):
            with nullcontext() if place is None else at_failpoint(place, beside.stop):
                made.append(Operation(rival, instance.call_here(rival, 1), 1))
            if made[-1].result == LOCKED:
                break  # some wait long for a lock, and the next would find it too

    def intrude(place: Failpoint) -> None:
        trial.story.append(f"before {place.text.strip()}:")
        beside.begin(make_them)

    try:
        with at_failpoint(number, intrude), on_blocked(beside.go_on):
            done = Operation(scene.call, instance.call(scene.call))
    finally:  # the time of the check may be up
        beside.end()
    if made:
        halfway = [str(0 if stop is None else opening + stop + 1)] * beside.stopped
        tool = both_halfway if halfway else before_statement
        trial.judge(*made, done, cut=Cut(tool, opening + number + 1, done, tuple(made), halfway))
        trial.end()
    return made


def _met_in_tasks(
    instance: Instance, scene: Scenario, number: int, _stop: None, rivals: list[Call]
) -> Sequence[Operation]:
    """The same for another task on the same handle, when the call has waited for the time of this number."""
    trial, moment = Trial(instance, scene), 2 * number + 2
    instance.handle()
    rivals = [call for call in rivals if instance.system.waits(call.function)]
    moments, cut = instance.disturbed(meanwhile, [moment], scene.call, rivals)
    if moments < moment:
        return []
    trial.judge(*cut.calls, cut=cut)
    trial.end()
    return cut.others
