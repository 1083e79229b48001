"""Starts the processes of a fleet, restarts each that dies, and kills them all at the end.

The *supervisor* is a process of its own, and leads their process group. It waits on a pipe from the runner, so it also
cleans up if the runner gets SIGKILL. It never opens the database, whose locks a fork would get wrong.
"""

import multiprocessing
import os
import signal
import threading
import time
import traceback
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from multiprocessing.connection import Connection, wait
from multiprocessing.process import BaseProcess
from pathlib import Path

import psutil

from chaos.fleet.history import HistoryWriter
from chaos.fleet.member import LEASE_MS, Member, Shared, Slot
from chaos.targets import Target

FORK = multiprocessing.get_context("fork")
POLL_S = 0.02


@dataclass(frozen=True)
class Role:
    """What a member does. If the function returns, the member has finished."""

    run: Callable[[Member], None]
    pauses: Sequence[str] = ()
    """The points at which it may get SIGSTOP. The surroundings, such as the service, have none, and get no faults."""
    hooks: Sequence[str] = ()
    """The points at which it may get SIGKILL."""
    is_source: bool = False
    """Whether it hands in new work, and so finishes when the faults end."""


@dataclass(eq=False)
class Fleet:
    """The running system, as a fault sees it."""

    target: Target
    database: Path
    roles: Mapping[str, Role]
    history: HistoryWriter
    lease_s = LEASE_MS / 1000
    shared: Shared = field(default_factory=lambda: FORK.RawValue(Shared))
    faults_end: threading.Event = field(default_factory=threading.Event)

    def __post_init__(self) -> None:
        self.slots: dict[str, Slot] = {name: FORK.RawValue(Slot) for name in self.roles}
        self.trap_locks = {name: threading.Lock() for name in self.roles}
        """A member has one trap, but each fault runs in a thread of its own."""
        self._group = 0

    @property
    def members(self) -> list[str]:
        """The names of the processes that run the code under test."""
        return [name for name, role in self.roles.items() if role.pauses]

    def process(self, name: str) -> psutil.Process:
        """Return the process that has this name now. Raise ``psutil.NoSuchProcess`` if it is being restarted."""
        pid = self.slots[name].pid
        if not pid or (process := psutil.Process(pid)).ppid() != self._group:  # its pid may have been used again
            raise psutil.NoSuchProcess(pid)
        return process

    def require_a_supervisor(self) -> None:
        if psutil.Process(self._group).status() == psutil.STATUS_ZOMBIE:
            raise OSError("the process that supervises the fleet has died")

    def sleep(self, seconds: float) -> None:
        """Wait, but only until the faults end."""
        self.faults_end.wait(seconds)

    @contextmanager
    def running(self) -> Iterator[None]:
        """Run the members until the block ends. Start no thread before this, since it forks."""
        runner_end, supervisor_end = FORK.Pipe()
        supervisor = FORK.Process(target=self._supervise, args=(supervisor_end, runner_end))
        with supervisor_end:
            supervisor.start()
        assert supervisor.pid is not None
        self._group = supervisor.pid
        try:
            with runner_end:
                runner_end.recv()
                yield
        finally:
            wait([supervisor.sentinel], timeout=10)  # it needs milliseconds, unless somebody has stopped it
            with suppress(ProcessLookupError, PermissionError):  # in case somebody has killed the supervisor
                os.killpg(self._group, signal.SIGKILL)
            supervisor.join()

    # In the supervisor

    def _supervise(self, runner: Connection, runner_end: Connection) -> None:
        runner_end.close()
        os.setpgid(0, 0)  # so Ctrl-C reaches only the runner
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.SIG_DFL)
        try:
            children = {name: self._start(name, runner) for name in self.roles}
            runner.send("started")
            while runner not in wait([runner, *(child.sentinel for child in children.values())]):
                for name in [name for name, child in children.items() if not child.is_alive()]:
                    if self._reap(name, children.pop(name)) == -signal.SIGKILL:
                        children[name] = self._start(name, runner)
                time.sleep(POLL_S)  # a sentinel is ready a moment before its process can be reaped
            for child in children.values():
                child.kill()
            for name, child in children.items():
                self._reap(name, child)
        finally:
            os.killpg(0, signal.SIGKILL)  # also whatever the code under test has started

    def _start(self, name: str, runner: Connection) -> BaseProcess:
        child = FORK.Process(target=self._serve, args=(name, runner))
        child.start()
        self.slots[name].pid = child.pid
        return child

    def _reap(self, name: str, child: BaseProcess) -> int | None:
        child.join()
        status = child.exitcode
        child.close()
        self.slots[name].pid = 0
        self.history.log("exit", name, status=status)
        return status

    def _serve(self, name: str, runner: Connection) -> None:
        runner.close()
        member = Member(
            name=name,
            target=self.target,
            database=self.database,
            history=self.history,
            shared=self.shared,
            slots=self.slots,
        )
        try:
            self.roles[name].run(member)
        except BaseException:  # noqa: BLE001 - the judge reports it, even if it is a SystemExit
            member.log("crash", traceback=traceback.format_exc())
        else:
            member.log("finished")
