"""A process is killed in the middle of a call: its change must be there whole or not at all, and others can go on.

A call comes to several places, one after another. For each of them:

1. A new process makes the call, and stops at the place.
2. psutil kills it there, with SIGKILL.
3. Another process looks at what is left, or goes on with it.

A place is an SQL statement, the opening of a file, or a *hook*, where the system calls a function of its caller, as
``worker.py`` does at "after-claim". The model says for each hook whether the change is kept if the process dies there.
"""

import signal
from collections.abc import Mapping, Sequence
from multiprocessing.connection import Connection

import psutil

from fencepost.engine.context import Work
from fencepost.engine.process import Process
from fencepost.engine.trial import Trial
from fencepost.failpoints import at_failpoint
from fencepost.model.base import INDETERMINATE, Call, Operation, steps
from fencepost.model.explore import Scenario
from fencepost.program.tools import killed
from fencepost.reproducer.render import Cancelled, Cut
from fencepost.techniques import atomicity

SCENES = 8
RETURNED = "it has returned"
"""The last place: the call is over."""


def kill(work: Work) -> None:
    with work.instance:
        for scene in atomicity.scenes(work, SCENES):  # a state, and a call that is made there
            in_scene(work, scene)
    _note_if_no_place(work)


def _note_if_no_place(work: Work) -> None:
    """An operation on files may do without places, as by one ``unlink``. On a server, its statements went unseen."""
    system = work.explored.system
    has_no_place = work.did["processes killed"] and not work.disturbed
    if has_no_place and work.explored.writes(work.part) and not system.storage.kind:
        work.disturbed.add(work.part)
        work.untried = "it has no place, so it was killed only after it had returned"


def in_scene(work: Work, scene: Scenario) -> None:
    hooks = work.explored.system.model.hooked(*scene[1:])  # such as {"after-claim": False, "after-commit": True}
    places: list[str] = []
    while RETURNED not in places:
        trial = atomicity.begin(work, scene)
        place, was_open = _kill(trial, scene.call, len(places))
        places.append(place)
        _expect(trial, scene, places, hooks)
        atomicity.check(work, trial)  # Wrong unless the storage is in one of these states
        work.count(scene.call, "processes killed", inside=was_open and place != RETURNED)
        work.did["at a hook"] += place in hooks


def _kill(trial: Trial, call: Call, number: int) -> tuple[str, bool]:
    """Start a process that makes the call, and kill it at its place of this number.

    Returns the name of the place, and whether the handle was open by then: the first places are those of ``open``.
    """

    def make_call(pipe: Connection) -> None:
        def stop(place: str) -> None:
            pipe.send((place, bool(trial.instance.handles)))
            while True:  # stand still, here and now
                signal.pause()

        with at_failpoint(number, lambda failpoint: stop(failpoint.text)):
            trial.instance.call(call)
        stop(RETURNED)

    with Process(make_call) as process:
        stopped: tuple[str, bool] | None = process.hear()
        (victim := psutil.Process(process.pid)).kill()
        victim.wait()
    if stopped is None:
        trial.story.append(Operation(call, INDETERMINATE))
        raise trial.wrong("ends its process")
    return stopped


def _expect(trial: Trial, scene: Scenario, places: Sequence[str], hooks: Mapping[str, bool]) -> None:
    """Tell the trial that the process was killed at the last of these places, and which states are right now."""
    *before, place = places
    done = Operation(scene.call, INDETERMINATE)  # so both are right: the whole change is there, or nothing of it
    if place in hooks:
        trial.story.append(f"its process is killed at {place}:")
        trial.judge(done)
    else:
        statement = 0 if place == RETURNED else 1 + sum(each not in hooks for each in before)
        trial.judge(done, cut=Cut(killed, statement, done))
    if hooks.get(place) or (place == RETURNED and not isinstance(scene.call, Cancelled)):  # only all of it is right
        trial.states = {after for after, _ in steps(trial.model, scene.before, scene.call)}
    elif place in hooks:  # only nothing of it is right
        trial.states = {scene.before}
