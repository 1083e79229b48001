"""Two versions of a library on one storage: each handle belongs to a process of its own, which has one of them."""

import os
import pickle
import sys
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from multiprocessing.connection import Connection
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from fencepost.engine.instance import Instance
from fencepost.engine.process import Process
from fencepost.errors import ConfigError
from fencepost.guard import install
from fencepost.guard.addresses import ServerURL
from fencepost.guard.rules import guard
from fencepost.model.base import Call, Ticket
from fencepost.program.tools import packages
from fencepost.reproducer.render import with_versions
from fencepost.storage.own_server import given as given_server
from fencepost.target.loader import Target, load
from fencepost.transitional import forever, instruments, until_the_end


class Versions(Instance):
    """``tickets`` are pickled: what one version hands out, another one may not understand."""

    def __init__(self, system: Target, folder: Path, versions: Sequence[str]) -> None:
        super().__init__(system, folder)
        self.uses_threads, self.tells = False, partial(with_versions, versions)
        self.processes = [Process(partial(_become, system.subject.__file__, version)) for version in versions]

    def __exit__(self, *error: object) -> None:
        super().__exit__(*error)
        for process in self.processes:
            process.kill()

    def _handle(self, number: int) -> int:
        self._ask(number, "_handle", 0)
        return number

    def close(self) -> None:
        for number in range(len(self.processes)):
            self._ask(number, "close")

    def _made(self, call: Call, handle: int) -> object:
        return self._ask(handle, "_made", call, 0)

    def _ask(self, number: int, function: str, *arguments: object) -> Any:
        process = self.processes[number]
        path = "" if function == "close" else self.path  # before the first ``load``, Redis has no address yet
        process.pipe.send((function, arguments, self.tickets, self.clock.now(), path))
        if (heard := process.hear()) is None:
            raise ConfigError(f"the process with version {number + 1} has ended")
        reply, tickets = heard
        self.tickets |= tickets
        return reply


def _become(file: str, version: str, pipe: Connection) -> None:
    """In a new process: begin anew as a Python that has this version."""
    os.set_inheritable(pipe.fileno(), True)  # noqa: FBT003 - of a function in C
    command = [sys.executable, "-P", "-m", "fencepost.engine.versions", file, str(pipe.fileno())]
    where = packages(str(Path(file).parent / version) if version else "")
    os.execve(sys.executable, command, os.environ | where)  # noqa: S606 - our own module


def _serve(pipe: Connection, file: str) -> None:
    """Do what is asked, on one handle."""
    install()
    system, path = load(Path(file)), ""
    until_the_end.close()  # the storage of its import: this process will be killed, and cannot clean up then
    kind = system.storage.kind
    system.storage = SimpleNamespace(path=lambda _folder: path, kind=kind)  # that of the process that asks
    instance = Instance(system, Path())
    forever.enter_context(instruments.watching(0, sql_follows_clock=True))
    forever.enter_context(instance.clock.frozen())
    while True:
        function, arguments, given, now, path = pipe.recv()
        if kind and path:
            guard.use(ServerURL.parse(path), owns_server=not given_server(kind))
        instance.clock.move_to(now)
        for argument in arguments[0].arguments if function == "_made" else ():
            if isinstance(argument, Ticket) and argument not in instance.tickets:
                instance.tickets[argument] = pickle.loads(given[argument])  # noqa: S301 - our own
        reply = getattr(instance, function)(*arguments)
        new = {ticket: pickle.dumps(value) for ticket, value in instance.tickets.items() if ticket not in given}
        pipe.send((None if function == "_handle" else reply, new))
        if function == "close":
            instance.tickets = {}


if __name__ == "__main__":
    with Connection(int(sys.argv[2])) as pipe, suppress(BrokenPipeError):  # nobody asks any more
        try:
            _serve(pipe, sys.argv[1])
        except Exception as error:  # noqa: BLE001 - whatever it is, the process that asks raises it
            pipe.send(ConfigError(f"{type(error).__name__}: {error}"))
