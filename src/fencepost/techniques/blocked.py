"""Another connection holds a lock during a call: it reads all the time, or begins to write in the middle of the call.

The call says "locked", or was made. Once the other connection is closed, both handles must be able to go on.
"""

import itertools
import sqlite3
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from functools import partial

from fencepost.engine.context import Work
from fencepost.engine.instance import Instance
from fencepost.engine.trial import Trial, look_ahead
from fencepost.failpoints import at_failpoint, on_blocked
from fencepost.model.base import Operation
from fencepost.model.explore import Scenario
from fencepost.program.tools import while_read, while_written
from fencepost.reproducer.render import Cut
from fencepost.storage.base import LockUnavailable

REFUSED = sqlite3.OperationalError, LockUnavailable
SCENES, TRIES, READER = 25, 50, -1


def blocked(work: Work) -> None:
    with work.instance:
        for scene in work.scenes(SCENES):
            in_scene(work, scene)


def in_scene(work: Work, scene: Scenario) -> None:
    def is_free(_place: str) -> bool:  # or the call is writing itself
        with suppress(*REFUSED), instance.system.storage.locked(instance.folder, writes=True):
            return True
        return False

    free = (instance := work.instance).looked_at(partial(look_ahead, look=is_free), scene)
    for number in (READER, *itertools.compress(itertools.count(), free)):
        # To look, all handles must be closed, unless the state is in tables: that takes a trial of its own.
        for handles in [(1, 0)] if instance.system.tables else [(), (1, 0)]:
            known = instance.was_tried(scene, number, handles, *free)
            instance.on_open_handles(_beside, instance, scene, number, handles, known=known)
        work.count(scene.call, "calls beside a reader" if number == READER else "beside a writer")


def _beside(instance: Instance, scene: Scenario, number: int, handles: Sequence[int]) -> bool:
    """Somebody else reads; or he writes, from the place of this number on. Afterwards, these handles go on."""
    trial, tries, other = Trial(instance, scene), itertools.count(1), ExitStack()
    opening = instance.open_two()

    def begin(_place: object) -> None:
        with suppress(*REFUSED):  # this time, the call may be writing already
            other.enter_context(instance.system.storage.locked(instance.folder, writes=True))

    instance.making.append(f"while another connection {'reads' if number == READER else 'writes'}:")
    if number == READER:
        other.enter_context(instance.system.storage.locked(instance.folder, writes=False))
    with other, at_failpoint(number, begin), on_blocked(lambda: other.close() if next(tries) % TRIES == 0 else None):
        done = Operation(scene.call, instance.call(scene.call))  # if it does not give up, the other one does
    instance.making.clear()
    cut = Cut(while_read, 0, done) if number == READER else Cut(while_written, opening + number + 1, done)
    trial.judge(done, concurrent=True, cut=cut)
    trial.look()
    trial.go_on(handles)
    return True
