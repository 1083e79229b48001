"""Runs each client in a process of its own, which keeps its handle open from one call to the next.

Threads cannot stand in for processes if a handle holds a lock: ``lockf`` and a file with a process id do not tell
threads apart, and only the death of a real process shows what the kernel or a server releases.
"""

import signal
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from multiprocessing.connection import Connection
from typing import Any, Self

from fencepost.base.host.orphans import end_with_parent
from fencepost.gate.engine.fork import Fork
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.shared_clock import SharedClock
from fencepost.model.base import WAIT
from fencepost.model.clients import KILL, ClientCall
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.storage.base import RestlessStorage

ClientAction = Callable[["Client"], object]
"""A function for a client's process to run. It and its result, which must not be None, are pickled."""


class Client:
    """What an action can use in the process of a client. There, its handle is the session's first one."""

    def __init__(self, session: Session, pipe: Connection, clock: SharedClock) -> None:
        self.session = session
        self.pipe = pipe
        self.clock = clock

    def serve(self) -> None:
        while True:
            action: ClientAction = self.pipe.recv()
            self.clock.catch_up()
            response = action(self)
            self.clock.publish()
            self.pipe.send(response)


class ClientProcesses:
    """The processes of one trial. Each starts when it is first needed, and all are killed at the end of the context.

    The session must have no open handle.
    """

    def __init__(self, session: Session) -> None:
        self.clock = SharedClock(session.clock)
        self._session = session
        self._forks: dict[int, Fork] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        while self._forks:
            self._forks.popitem()[1].kill()

    def fork_of(self, client: int) -> Fork:
        if client not in self._forks:
            self._forks[client] = self._session.fork(self._serve)
        return self._forks[client]

    def run(self, client: int, action: ClientAction) -> Any:
        """Return the result of an action, or None if the process exits."""
        fork = self.fork_of(client)
        fork.pipe.send(action)
        response = fork.receive()
        if fork.has_exited:
            self.kill(client)
        self.settle()
        return response

    def call(self, call: ClientCall) -> Operation:
        """Make a call, let time pass, or kill a client. The operation has no result if its process exits."""
        if call.function == KILL:
            self.kill(call.client)
            return Operation(call, None, call.client)
        if call.function == WAIT:
            self._session.invoker.call(call.plain)
            self._session.clock.advance_monotonic(*call.arguments)
            self.clock.publish()
            self.settle()
            return Operation(call, None, call.client)
        unfinished = Operation(call, INDETERMINATE, call.client)
        with self._session.call_log.during(unfinished):
            operation: Operation | None = self.run(call.client, partial(make_call, call))
        return operation or unfinished

    def kill(self, client: int) -> None:
        """Send SIGKILL, and wait until the locks of the process are released."""
        if fork := self._forks.pop(client, None):
            fork.kill()
            self._session.storage.wait_until_idle(self._session.directory)
            self.settle()

    def settle(self) -> None:
        """Take note of what the processes have just done."""
        self.clock.catch_up()
        storage = self._session.storage
        if isinstance(storage, RestlessStorage):
            storage.settle(self._session.directory)

    def _serve(self, pipe: Connection) -> None:
        end_with_parent(signal.SIGKILL)  # a call that hangs would never notice otherwise
        Client(self._session, pipe, self.clock).serve()


def make_call(call: ClientCall, client: Client) -> Operation:
    """In the client's process: make a call, and open the handle first if necessary."""
    return as_made_by(call, client.session.invoker.call(call.plain))


def as_made_by(call: ClientCall, operation: Operation) -> Operation:
    """Return an operation from the process of a client as the other processes see it."""
    return replace(operation, call=call, client=call.client)
