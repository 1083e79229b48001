"""Calls the functions of a draft in the sandbox, on a new storage each time, and gives up on a call within seconds."""

import contextlib
import time
import uuid
from collections.abc import Callable, Iterator
from functools import partial
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any, TypeVar, cast

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Inbox, Topic
from fencepost.base.text import one_line, shorten
from fencepost.gate.engine.calling import MESSAGE_WIDTH, TIME_BETWEEN_CALLS_S
from fencepost.gate.engine.draft_sandbox import SandboxedCalls, take_stops
from fencepost.gate.engine.fork import Fork, confine_to
from fencepost.gate.engine.loops import EventLoops
from fencepost.gate.runner.loading import read_source
from fencepost.gate.target.environment import prepared_environment
from fencepost.gate.target.loader import load_target
from fencepost.gate.target.setup import declared_setup
from fencepost.gate.target.target import Target
from fencepost.storage.scratch import scratch_directory

CALL_LIMIT_S = 3
OPEN_LIMIT_S = 10  # it may create the tables
POLL_S = 0.1
REAL_SLEEP_S = 0.001

T = TypeVar("T")


class CallFailed(ConfigError):
    """A function of the draft has raised an exception, which is the ``__cause__``."""


class Client:
    """One handle on the storage. It exists only in the fork of an experiment, which it puts into the sandbox."""

    def __init__(self, target: Target, address: str, pipe: Connection) -> None:
        self._target = target
        self._address = address
        self._pipe = pipe
        self._clock = target.instruments.clock
        self._activity = SandboxedCalls("open", pipe, target.instruments.sqlite)
        self._loops = EventLoops(self._clock, self._activity, has_connections=lambda: False)
        if setup := declared_setup(target.module):
            self._call(setup.name, OPEN_LIMIT_S, address)
        self._handle = self._call("open", OPEN_LIMIT_S, address)

    def call(self, function: str, *arguments: object) -> Any:
        """Call a function of the draft with the handle, or raise ``CallFailed``."""
        return self._call(function, CALL_LIMIT_S, self._handle, *arguments)

    def reopen(self) -> None:
        """Get a new handle, as a worker does that starts later."""
        self._handle = self._call("open", OPEN_LIMIT_S, self._address)

    def wait(self, seconds: float) -> None:
        """Let simulated time pass."""
        self._clock.advance(seconds)

    def _call(self, function: str, limit_s: float, *arguments: object) -> Any:
        self._pipe.send((function, limit_s))
        self.wait(TIME_BETWEEN_CALLS_S)
        try:
            with self._clock.skipping_sleeps(REAL_SLEEP_S), self._activity.running(f"{function}()"):
                return self._loops.resolve(getattr(self._target.module, function)(*arguments))
        except (Exception, SystemExit) as error:
            description = f"{type(error).__name__}: {shorten(one_line(str(error)), MESSAGE_WIDTH)}"
            raise CallFailed(f"{function}() raised {description}") from error


class Experiments:
    """Runs experiments on an imported draft. None begins after ``deadline``, which is by ``time.monotonic``."""

    def __init__(self, target: Target, directory: Path, inbox: Inbox, deadline: float) -> None:
        self._target = target
        self._directory = directory
        self._inbox = inbox
        self._deadline = deadline
        self._stops: dict[str, str] = {}

    def run(self, source: str, experiment: Callable[[Client], T]) -> T:
        """Add ``source`` to the draft in a fork, and return the result of the experiment, or raise ``ConfigError``."""
        if time.monotonic() > self._deadline:
            raise ConfigError("the time for trying calls has run out")
        with self._target.instruments.clock.frozen(), scratch_directory() as scratch:
            self._target.storage.restore(self._directory, None)
            with Fork(partial(self._run_in_fork, source, experiment, scratch)) as fork:
                return cast(T, self._result_of(fork))

    def _run_in_fork(self, source: str, experiment: Callable[[Client], T], scratch: Path, pipe: Connection) -> None:
        """Send the name and the time limit of each call, and then None and the result."""
        confine_to(scratch)
        exec(source, vars(self._target.module))  # noqa: S102 - imports and definitions that Fencepost has generated
        with self._target.instruments.watching(lock_timeout_ms=None, sql_follows_clock=True):
            client = Client(self._target, self._target.storage.address(self._directory), pipe)
            pipe.send((None, experiment(client)))

    def _result_of(self, fork: Fork) -> object:
        function = "open"
        limit_s = OPEN_LIMIT_S
        while self._responds_within(fork, limit_s):
            message = fork.receive()
            if message is None:
                action = self._stops.popitem()[1] if self._stops else "exits the process"
                raise ConfigError(f"{function}() was stopped, because it {action}")
            if message[0] is None:
                return message[1]
            function, limit_s = message
        raise ConfigError(f"{function}() does not return within {limit_s} s")

    def _responds_within(self, fork: Fork, limit_s: float) -> bool:
        """Wait for a message or an exit. Raise ``ConfigError`` at once if the guard refuses a connection."""
        for _ in range(round(limit_s / POLL_S)):
            has_responded = fork.pipe.poll(POLL_S)
            self._stops |= take_stops(self._inbox)
            if refused_connections := self._inbox.texts(Topic.REFUSED):  # a pool would keep trying
                raise ConfigError(refused_connections[0])
            if has_responded:
                return True
        return False


@contextlib.contextmanager
def experiments_on(path: Path, inbox: Inbox, deadline: float) -> Iterator[Experiments]:
    """Start the storage of a draft, and import it. It needs no more than ``open``."""
    uuid.getnode()  # forks inherit the result; otherwise uuid1() may start a program, which the sandbox forbids
    source = read_source(path)
    with prepared_environment(source, database="", undo_patches=True) as environment:
        yield Experiments(load_target(source, environment), environment.import_directory, inbox, deadline)
