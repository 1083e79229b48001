"""Ctrl-C arrives in the middle of a call; the program catches it and goes on.

So does SIGTERM, if the system has a handler for it. Python calls that when a function in C has returned: each answer of
the database is such a moment, and so is, once, each other place in the system's own code that calls one. A call that
returned all the same was made; any other was made whole or not at all. Nobody is locked out, and what the same handle
does next is kept.
"""

import signal
from collections.abc import Sequence
from functools import partial
from itertools import product

from fencepost.engine.context import Work, by_operation
from fencepost.engine.instance import Instance
from fencepost.engine.trial import Trial
from fencepost.model.base import INDETERMINATE, Operation, Raised
from fencepost.model.explore import Scenario
from fencepost.program.tools import interrupted, signalled
from fencepost.reproducer.render import Cut
from fencepost.techniques.moments import Moment, moments_of

parts = partial(by_operation, waits=False)  # Ctrl-C cancels the others, as ``cancel`` does
SCENES = 20


def interrupt(work: Work) -> None:
    signals = [signal.SIGINT, signal.SIGTERM] if callable(signal.getsignal(signal.SIGTERM)) else [signal.SIGINT]
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:  # the runner ignores it, not the system
        signal.signal(signal.SIGINT, signal.default_int_handler)
    tried = set[object]()
    with work.instance as instance:
        ends = [(1, 0)] if instance.system.tables else [(1, 0), ()]  # as in ``blocked``
        scenes = (scene for scene in work.scenes(SCENES) if not instance.system.waits(scene.call.function))
        for scene, by in ((scene, by) for scene in scenes for by in signals):
            moments = instance.looked_at(moments_of, scene)
            answers = [moment for moment in moments if not moment.place]
            others = {(by, moment.place): moment for moment in reversed(moments) if moment.place}
            new = [moment for place, moment in others.items() if place not in tried]
            tried |= others.keys()
            for how in product([*answers, *new], [by], ends):
                trial = partial(_interrupted, instance, scene, *how)
                if instance.on_open_handles(trial, known=instance.was_tried(scene, *how)):
                    work.count(scene.call, "interrupts")


def _interrupted(instance: Instance, scene: Scenario, moment: Moment, by: int, handles: Sequence[int]) -> bool:
    """Whether the call came to this moment. Afterwards, these handles go on."""
    trial, replies = Trial(instance, scene), list[object]()
    instance.open_two()
    if not signalled(lambda: replies.append(instance.call(scene.call)), moment.now(), by):
        return False
    answered = replies and not isinstance(replies[0], Raised)
    done = Operation(scene.call, replies[0] if answered else INDETERMINATE)
    more = [repr(moment.function), *(["signal.SIGTERM"] if by == signal.SIGTERM else [])]
    trial.judge(done, cut=Cut(interrupted, moment.number, done, more=more))
    trial.look()
    trial.go_on(handles)
    return True
