"""Runs an actor of the scheduler in a fork, for code that behaves differently in threads."""

import contextlib
import os
from collections.abc import Callable, Sequence
from dataclasses import replace
from multiprocessing.connection import Connection

from fencepost.base.call_sites import CallSite
from fencepost.gate.engine.fork import Fork
from fencepost.gate.engine.pickling import Unpicklable, pickled_copy
from fencepost.schedules import sleeping
from fencepost.schedules.actor import Actor, Backend, forget_scheduler
from fencepost.schedules.executions import Outcome
from fencepost.schedules.hosts import Host, Sleep
from fencepost.schedules.messages import Command, Finished, Stop, Work

EXIT_TIMEOUT_S = 10.0
"""How long ``on_exit`` may take before the fork is killed."""


class ActorExited(Exception):
    """The outcome of an actor whose process has ended before its function returned."""


class ProcessHost(Host):
    """Runs ``function`` in a new fork in each execution. Its result or its exception must be picklable.

    The fork first calls ``on_entry``, before any actor has started. It lives until all actors have finished, since its
    exit would release its locks, and then calls ``on_exit``. Neither is under the control of the scheduler.
    """

    _fork: Fork

    def __init__(
        self,
        function: Callable[[], object],
        *,
        on_entry: Callable[[], object] = lambda: None,
        on_exit: Callable[[], object] = lambda: None,
    ) -> None:
        self._function = function
        self._on_entry = on_entry
        self._on_exit = on_exit
        self._is_running = False
        self._has_finished = False

    def prepare(self, number: int, backends: Sequence[Backend]) -> None:
        self._fork = Fork(lambda pipe: self._run(number, backends, pipe))
        self._is_running = True
        self._has_finished = False
        self._fork.receive()  # raises the exception of ``on_entry``

    def start(self) -> None:
        self.send(Command.GO)

    def send(self, command: Command) -> None:
        with contextlib.suppress(OSError):  # ``receive`` reports that the process has exited
            self._fork.pipe.send(command)

    def receive(self, timeout_s: float) -> Stop | None:
        if not self._fork.pipe.poll(timeout_s):
            return None
        stop: Stop | None = self._fork.receive()
        self._has_finished = isinstance(stop, Finished)
        return stop or Finished(Work(), Outcome(error=ActorExited()))

    def hidden_sleep(self) -> Sleep | None:
        # Within one process, only a lock that is shared with other processes can be held by another actor.
        pid = self._fork.pid
        if not sleeping.waits_for_other_process(pid) or not sleeping.all_asleep(pid) or self._fork.pipe.poll():
            return None
        return sleeping.lock_sleep(pid, pid)

    def hold_back(self) -> None:
        """Do nothing: whatever the process does is known to be this actor's."""

    def expect_hidden_wait(self, site: CallSite | None) -> None:
        """Do nothing, for the same reason."""

    def abandon(self) -> None:
        self._fork.kill()

    def join(self) -> None:
        if not self._is_running:
            return
        self._is_running = False
        with self._fork:
            if self._has_finished:
                self.send(Command.GO)
                self._fork.pipe.poll(EXIT_TIMEOUT_S)

    def _run(self, number: int, backends: Sequence[Backend], pipe: Connection) -> None:
        forget_scheduler()
        link = PipeLink(pipe)
        self._on_entry()
        pipe.send("ready")
        link.recv()
        Actor(number, link, backends).run(self._function)
        link.recv()
        self._on_exit()


class PipeLink:
    def __init__(self, pipe: Connection) -> None:
        self._pipe = pipe

    def send(self, stop: Stop, /) -> None:
        if isinstance(stop, Finished):
            stop = replace(stop, outcome=_picklable(stop.outcome))
        self._pipe.send(stop)

    def recv(self) -> Command:
        try:
            command: Command = self._pipe.recv()
        except EOFError, OSError:  # the scheduler is gone
            os._exit(0)
        return command


def _picklable(outcome: Outcome) -> Outcome:
    try:
        pickled_copy(outcome)
    except Unpicklable as error:
        cause = outcome.error or error.__cause__
        return Outcome(error=RuntimeError(f"{type(cause).__name__}: {cause}"))
    return outcome
