"""The database is a server, and something happens to it in the middle of a call.

A statement is lost, or the answer to it; the server ends the session; or it dies, and recovers from its log. After an
error, the call must have been made whole or not at all. One that was answered must have done what it says.
"""

import itertools
from contextlib import suppress

from fencepost.engine.context import Explored, Work, by_operation
from fencepost.engine.instance import Instance
from fencepost.engine.trial import Trial
from fencepost.failpoints import Failpoint, FailpointKind, on_failpoint
from fencepost.model.base import Operation
from fencepost.model.explore import Scenario
from fencepost.patching import patched
from fencepost.program.network import disconnected, unanswered
from fencepost.reproducer.render import Cut
from fencepost.storage.base import ConnectionFault, ConnectionFaultKind
from fencepost.storage.files import Files
from fencepost.techniques import atomicity
from fencepost.text import shorten
from fencepost.transitional import instruments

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

    def crash() -> bool:
        storage.crash()
        return True

    faults = list(storage.connection_faults)
    if dies:
        faults.append(ConnectionFault(ConnectionFaultKind.SESSION_ENDED, "the server dies", crash))
    for fault in faults:
        for number in itertools.count():
            if not _happens(work, work.instance, scene, number, fault):
                break


def _happens(work: Work, instance: Instance, scene: Scenario, number: int, fault: ConnectionFault) -> bool:
    """Let it happen before the call's statement of this number. If there are not so many: after the call, and False.

    It happens to the connection that the call has used last, which may be closed after the call.
    """
    storage = instance.system.storage
    trial, places = Trial(instance, scene), list[str]()
    instance.handle()

    def inject() -> None:
        if fault.inject():
            work.count(scene.call, "broken calls", inside=number < len(places))

    def happen(failpoint: Failpoint) -> None:
        if failpoint.kind is FailpointKind.REQUEST:
            places.append(failpoint.text)
            if len(places) == number + 1:
                inject()

    with on_failpoint(happen), patched(instruments, "counts_prepares", value=False):
        reply = instance.call(scene.call)
    if len(places) <= number:
        inject()
    with suppress(Exception):  # the line may be broken
        instance.close()
    instance.close()
    storage.recover()
    storage.settle(instance.folder)
    where = f"before {shorten(places[number], 60)}" if number < len(places) else "after this call"
    tool = unanswered if fault.kind is ConnectionFaultKind.RESPONSE_LOST else disconnected
    cut = Cut(tool, number + 1, Operation(scene.call, reply)) if number < len(places) else None
    atomicity.judge_disturbed(trial, scene, reply, f"{fault.description} {where}:", cut)
    trial.go_on(handles=(0,))
    return number < len(places)
