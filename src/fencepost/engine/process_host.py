"""Runs an actor of the scheduler in a fork, for code that behaves differently in threads."""

import contextlib
import os
import pickle
from collections.abc import Callable, Sequence
from dataclasses import replace
from multiprocessing.connection import Connection

from fencepost.engine.fork import Fork
from fencepost.program.call_sites import CallSite
from fencepost.schedules import sleeping
from fencepost.schedules.actor import Actor, Backend, forget_scheduler
from fencepost.schedules.executions import Outcome
from fencepost.schedules.hosts import Host, Sleep
from fencepost.schedules.messages import Command, Finished, Stop, Work

EXIT_TIMEOUT_S = 10.0


class ActorExited(Exception):
    """The outcome of an actor whose process has ended before its function returned."""


class ProcessHost(Host):
    """Runs ``function`` in a new fork in each execution. Its result or its exception must be picklable.

    The process lives until all actors have finished, since its exit would release its locks. Then it calls ``on_exit``.
    """

    _fork: Fork

    def __init__(self, function: Callable[[], object], on_exit: Callable[[], object] | None = None) -> None:
        self._function = function
        self._on_exit = on_exit

    def start(self, number: int, backends: Sequence[Backend]) -> None:
        self._fork = Fork(lambda pipe: self._run(Actor(number, _PipeLink(pipe), backends), pipe))

    def send(self, command: Command) -> None:
        with contextlib.suppress(OSError):  # ``receive`` reports that the process has exited
            self._fork.pipe.send(command)

    def receive(self, timeout_s: float) -> Stop | None:
        if not self._fork.pipe.poll(timeout_s):
            return None
        stop: Stop | None = self._fork.receive()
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
        with self._fork:
            if self._on_exit is not None and not self._fork.pipe.closed:
                self.send(Command.GO)
                self._fork.pipe.poll(EXIT_TIMEOUT_S)

    def _run(self, actor: Actor, pipe: Connection) -> None:
        forget_scheduler()
        actor.run(self._function)
        _PipeLink(pipe).recv()
        if self._on_exit is not None:
            self._on_exit()


class _PipeLink:
    def __init__(self, pipe: Connection) -> None:
        self._pipe = pipe

    def send(self, stop: Stop, /) -> None:
        if isinstance(stop, Finished):
            stop = replace(stop, outcome=_picklable(stop.outcome))
        self._pipe.send(stop)

    def recv(self) -> Command:
        try:
            command: Command = self._pipe.recv()
        except (EOFError, OSError):  # the scheduler is gone
            os._exit(0)
        return command


def _picklable(outcome: Outcome) -> Outcome:
    try:
        pickle.loads(pickle.dumps(outcome))  # noqa: S301 - pickled just now
    except Exception as error:  # noqa: BLE001 - pickling runs arbitrary code
        cause = outcome.error or error
        return Outcome(error=RuntimeError(f"{type(cause).__name__}: {cause}"))
    return outcome
