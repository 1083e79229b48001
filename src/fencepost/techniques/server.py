"""The database is a server, and something happens to it in the middle of a call.

A statement is lost, or the answer to it; the server ends the session; or it dies, and recovers from its log. After an
error, the call must have been made whole or not at all. One that was answered must have done what it says.
"""

import itertools
from collections.abc import Callable
from contextlib import suppress

from fencepost.engine.context import Explored, Work, by_operation
from fencepost.engine.instance import Instance
from fencepost.engine.trial import Trial
from fencepost.failpoints import replaced, watched
from fencepost.model.base import Operation
from fencepost.model.explore import Scenario
from fencepost.program.network import disconnected, unanswered
from fencepost.reproducer.render import Cut
from fencepost.storage.files import Files
from fencepost.storage.own_server import Asked
from fencepost.techniques import atomicity
from fencepost.text import shorten

SCENES = 6
"""So many situations. In the first that changes something, the server dies as well."""


def parts(explored: Explored) -> list[str]:
    return [] if isinstance(explored.system.storage, Files) else by_operation(explored)


def server(work: Work) -> None:
    storage = work.explored.system.storage
    with work.instance:
        changes = list[Scenario]()
        for scene in work.scenes(SCENES):
            changes += [scene] if storage.is_ours and scene.after != scene.before else []
            in_scene(work, scene, dies=changes == [scene])


def in_scene(work: Work, scene: Scenario, *, dies: bool = False) -> None:
    storage = work.explored.system.storage
    for what, event in (storage.faults | ({"the server dies": storage.die} if dies else {})).items():
        for number in itertools.count():
            if not _happens(work, work.instance, scene, number, what, event):
                break


def _happens(
    work: Work, instance: Instance, scene: Scenario, number: int, what: str, event: Callable[[], object]
) -> bool:
    """Let it happen before the call's statement of this number. If there are not so many: after the call, and False.

    It happens to the connection that the call has used last, which may be closed after the call.
    """
    storage = instance.system.storage
    trial, places = Trial(instance, scene), list[str]()
    instance.handle()
    may_be_closed = suppress(*storage.closed_errors if what in storage.faults else ())

    def inject() -> None:
        with may_be_closed:
            event()
            work.count(scene.call, "broken calls", inside=number < len(places))

    def happen(place: str) -> None:
        if isinstance(place, Asked):
            places.append(place)
            if len(places) == number + 1:
                inject()

    with watched(happen), replaced(Asked, "early", value=False):
        reply = instance.call(scene.call)
    if len(places) <= number:
        inject()
    with suppress(Exception):  # the line may be broken
        instance.close()
    instance.close()
    storage.recover()
    storage.settle(instance.folder)
    where = f"before {shorten(places[number], 60)}" if number < len(places) else "after this call"
    tool = unanswered if "answer" in what else disconnected
    cut = Cut(tool, number + 1, Operation(scene.call, reply)) if number < len(places) else None
    atomicity.judge_disturbed(trial, scene, reply, f"{what} {where}:", cut)
    trial.go_on(handles=(0,))
    return number < len(places)
