"""Each system call with which a call reads or writes its files fails once, or the process is killed there.

So a COMMIT is cut in its middle. The change must be there whole or not at all; a call that was answered did what it
says. Others can go on, and so can the process itself, once the disk works again. What a power cut would undo is not
shown here, but by ``power_cut``.
"""

import math
import socket
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from multiprocessing.connection import Connection, wait

from fencepost.engine.context import SHORT, Work
from fencepost.engine.process import Process
from fencepost.errors import Unsupported, Violation
from fencepost.model.base import INDETERMINATE
from fencepost.model.explore import Scenario
from fencepost.techniques import atomicity
from fencepost.techniques.disk import strace
from fencepost.techniques.disk.injections import Injection, error_was_injected, injecting, possible_injections

SCENES, INJECTIONS, IN_ONE = 10, 40, 5


def syscalls(work: Work) -> None:
    strace.check(work)
    most = INJECTIONS // 4 if work.part == SHORT else INJECTIONS
    with work.instance:
        if not in_scenes(work, *(scenes := [*atomicity.scenes(work, SCENES)]), most=most):
            raise Unsupported(f"{work.part} {'touches no file' if scenes else 'is never reached'}")


def in_scenes(work: Work, *scenes: Scenario, most: int = IN_ONE) -> bool:
    """Cut so many of their system calls, by lot. False if they have none."""
    strace.check(work)
    with Caller(work, scenes) as caller:
        traces, folder = enumerate(map(caller.call, range(len(scenes)))), work.instance.folder
        possible = [(scene, each) for scene, trace in traces for each in possible_injections(trace, folder)]
        chosen = work.chance.sample(possible, min(len(possible), math.ceil(most * work.effort)))
        for scene, what in work.tracked(chosen, "fault"):
            if error_was_injected(caller.call(scene, what)) or not caller.process:
                work.count(scenes[scene].call, "system calls cut")
    return bool(possible)


class Caller(ExitStack):
    """Makes the calls of these scenes in another process, which is used again until it is killed."""

    def __init__(self, work: Work, scenes: Sequence[Scenario]) -> None:
        super().__init__()
        self.work, self.scenes, self.trace, self.reuses = work, scenes, work.folder / "trace", True
        self.over, self.end = map(self.enter_context, socket.socketpair())  # strace does not make a send fail
        self.process: Process | None = None

    def call(self, scene: int, what: Injection | None = None) -> str:
        """Make the call, let this happen to it, and judge it. Returns its system calls."""
        lot = self.work.chance.getstate()
        if used := self.process:
            if self.reuses:
                with suppress(Violation):  # an earlier call may be the reason: from now on, new processes decide
                    return self._call(scene, what)
            used.kill()
            self.process, self.reuses = None, False
        self.work.chance.setstate(lot)
        return self._call(scene, what)

    def _call(self, scene: int, what: Injection | None) -> str:
        handles = (0, 1) if self.work.part == atomicity.NEW_FILE or self.work.chance.random() < 0.5 else ()
        trial = atomicity.begin(self.work, self.scenes[scene])
        told = what.description if what else ""
        process = self.process = self.process or self.enter_context(Process(self._serve))
        process.pipe.send((scene, told, handles))
        with injecting(process, what, self.trace):
            if self.over in wait([self.over, process.pipe]):
                self.over.recv(1)
        if not process.hear():
            process.kill()
            atomicity.judge_disturbed(trial, self.scenes[scene], INDETERMINATE, told)
            if not (what and what.kills):
                raise trial.wrong("ends its process")
            atomicity.check(self.work, trial)
            self.process = None
        return self.trace.read_text()

    def _serve(self, pipe: Connection) -> None:
        """In the process. After each call, some handles go on; with none, it only looks."""
        for number, told, handles in iter(pipe.recv, None):
            trial = atomicity.begin(self.work, scene := self.scenes[number])
            if self.work.part != atomicity.NEW_FILE:
                trial.instance.handle()
            strace.wait_for_strace(pipe)
            reply = trial.instance.call(scene.call)
            self.end.send(b".")
            strace.wait_for_detach(pipe)
            atomicity.judge_disturbed(trial, scene, reply, told)
            trial.go_on(handles)
            trial.instance.close()
            pipe.send("right")
