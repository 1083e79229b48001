"""A copy of the process has the handle that was opened before, as with gunicorn's preload and celery's prefork.

The copy closes it; ends and lets go of it; or makes a call with it, and is perhaps killed there. Then the process that
opened the handle must be able to go on. Both also make a call at the same time, as on one connection to a server. If
threads may use the handle, too, one of them makes the copy while another is in the middle of a call.
"""

import gc
import signal
from collections.abc import Callable
from multiprocessing.connection import Connection

from fencepost.engine.context import SHORT, Explored, Work, by_operation
from fencepost.engine.instance import Instance
from fencepost.engine.process import Process, send
from fencepost.engine.trial import Trial
from fencepost.failpoints import at_failpoint
from fencepost.model.base import INDETERMINATE, LOCKED, Call, Operation
from fencepost.model.explore import Scenario
from fencepost.program.tools import beside, beside_a_copy, copied_within, in_a_copy
from fencepost.reproducer.render import Cut
from fencepost.techniques.moments import Moment, moments_of
from fencepost.techniques.rivals import rivals_of
from fencepost.transitional import instruments

SCENES, KILL_PLACES = 10, 6
AT_ONCE, IN_THE_MIDDLE = "at the same time", "in the middle"
"""Parts in which both make a call."""
TIMES, PATIENCE_S = 10, 5
FOR_EVER = "though nobody is at work any more: make copies before there are threads, or open the handle afterwards"


def parts(explored: Explored) -> list[str]:
    system = explored.system
    return [*by_operation(explored), AT_ONCE, *[IN_THE_MIDDLE] * system.threads] if system.forks else []


def forks(work: Work) -> None:
    part = work.part
    if both_call := part in (AT_ONCE, IN_THE_MIDDLE):
        work.part = SHORT
    with work.instance as instance:
        for scene in work.scenes(SCENES):
            if both_call:
                for moment in [None] * TIMES if part == AT_ONCE else moments_of(instance, scene):
                    for rival in rivals_of(work, instance.system.model, scene)[:1]:
                        _both_call(instance, scene, moment, rival)
                        work.count(scene.call, "copies of the process")
            else:
                _closes(instance, scene, instance.close)
                _closes(instance, scene, instance.handles.clear)  # as its end does
                _uses(instance, scene, -1)
                _uses(instance, scene, work.chance.randrange(KILL_PLACES))
                work.count(scene.call, "copies of the process", 4)


def _closes(instance: Instance, scene: Scenario, close: Callable[[], object]) -> None:
    trial = Trial(instance, scene)
    instance.handle()
    trial.story.append(Cut(in_a_copy, 0, Operation(Call("close"), None)))
    with Process(lambda pipe: pipe.send((close(), gc.collect()))) as process:
        process.hear()
    trial.judge(Operation(scene.call, instance.call(scene.call)))
    trial.go_on(handles=(0,))


def _uses(instance: Instance, scene: Scenario, number: int) -> None:
    """The copy makes the call, and is killed at its place of this number, if there is one."""
    trial = Trial(instance, scene)
    instance.handle()

    def make_call(pipe: Connection) -> None:
        with at_failpoint(number, lambda _: signal.raise_signal(signal.SIGKILL)):
            reply = instance.call(scene.call)
        send(pipe, reply, instance.tickets)

    with Process(make_call) as process:
        done = Operation(scene.call, process.reply(instance.tickets))
    if done.result == INDETERMINATE:
        trial.story.append("a copy of the process makes this call, and ends or is killed:")
    trial.judge(done, cut=None if done.result == INDETERMINATE else Cut(in_a_copy, 0, done))
    trial.go_on(handles=(0,))


def _both_call(instance: Instance, scene: Scenario, moment: Moment | None, rival: Call) -> None:
    """A copy of the process makes the call ``rival``: at this moment of the call, or else at the same time."""
    trial, processes, done = Trial(instance, scene), list[Process](), list[Operation]()
    instance.handle()
    instruments.untrace_shared_connections()

    def make_call(pipe: Connection) -> None:
        while send(pipe, reply := instance.call(rival), instance.tickets) and reply == LOCKED:
            pipe.recv()  # so it may be, until the first process has made its call

    def copy() -> None:
        processes.append(Process(make_call))
        processes[0].pipe.poll(PATIENCE_S if moment else 0)

    def call() -> None:
        done.append(Operation(scene.call, instance.call(scene.call)))

    if moment:
        beside(call, moment.now(), copy)
    else:
        instance.making.append(remark := "meanwhile, a copy of this process makes a call:")
        copy()
        call()
        instance.making.remove(remark)
    if not processes:
        return
    with processes[0] as process:
        reply = process.reply(instance.tickets) if process.pipe.poll(0 if moment else PATIENCE_S) else INDETERMINATE
        if reply == LOCKED:
            process.pipe.send("the call has been made")
            reply = process.reply(instance.tickets)
    made = [Operation(rival, reply), *done]
    middle = moment and Cut(copied_within, moment.number, done[0], made[:1], [repr(moment.function)])
    cut = middle or Cut(beside_a_copy, 0, done[0], made[:1])
    if reply in (INDETERMINATE, LOCKED):
        trial.story.append(cut)
        does = "waits for ever" if reply == INDETERMINATE else "finds the database locked"
        raise trial.wrong(f"the copy {does}, {FOR_EVER}")
    trial.judge(*made, cut=cut)
    trial.go_on(handles=(0,))
