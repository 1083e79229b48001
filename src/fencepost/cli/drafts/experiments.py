"""Runs an experiment on a queue's draft in the sandbox and on a new storage, and gives up on a call within seconds."""

import contextlib
import time
import uuid
from collections.abc import Callable, Collection, Iterator
from dataclasses import replace
from functools import partial
from multiprocessing.connection import Connection
from pathlib import Path
from typing import TypeVar, cast

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Inbox, Topic
from fencepost.base.text import one_line, shorten
from fencepost.gate.engine.calling import MESSAGE_WIDTH
from fencepost.gate.engine.clients import OpenErrors
from fencepost.gate.engine.draft_sandbox import SandboxedCalls, take_stops
from fencepost.gate.engine.fork import Fork, confine_to
from fencepost.gate.engine.session import Session
from fencepost.gate.runner.loading import loaded_target
from fencepost.gate.target.environment import STORAGE_DIRECTORY
from fencepost.gate.target.target import Target
from fencepost.model.queues.habits import Habits
from fencepost.model.queues.judge import QueueJudge
from fencepost.model.queues.options import QueueGuarantees
from fencepost.model.queues.roles import Role
from fencepost.model.queues.terms import Terms
from fencepost.storage.scratch import scratch_directory
from fencepost.storage.sqlite.interceptor import SqliteInterceptor

CALL_LIMIT_S = 3
OPEN_LIMIT_S = 10  # it may create the tables
POLL_S = 0.1

T = TypeVar("T")


class OutOfTime(ConfigError):
    """The deadline of all experiments has passed, which says nothing about the call that was tried."""


class _AnnouncedCalls(SandboxedCalls):
    """Sends the name of each function before it is called, so that the parent can tell which one hangs."""

    def __init__(self, pipe: Connection, sqlite: SqliteInterceptor) -> None:
        super().__init__("open", pipe, sqlite)
        self._pipe = pipe

    @contextlib.contextmanager
    def running(self, call: str, *, on_reused_handle: bool = False) -> Iterator[None]:
        self._pipe.send((call.partition("(")[0], None))
        with super().running(call, on_reused_handle=on_reused_handle):
            yield


class Experiments:
    """Runs experiments on a loaded draft, until ``deadline``, which is by ``time.monotonic``."""

    def __init__(self, target: Target, inbox: Inbox, deadline: float) -> None:
        self._target = target
        self._inbox = inbox
        self._deadline = deadline
        self._stops: dict[str, str] = {}

    def run(self, source: str, roles: Collection[Role], experiment: Callable[[Session], T]) -> T:
        """Return the result of an experiment, or raise ``ConfigError``. The source defines the roles, in a fork."""
        habits = Habits(roles=tuple(role.name for role in roles))
        target = replace(self._target, model=QueueJudge(Terms(QueueGuarantees(), habits)))
        with scratch_directory() as scratch, Fork(partial(_run_in_fork, target, source, experiment, scratch)) as fork:
            return cast(T, self._result_of(fork))

    def _result_of(self, fork: Fork) -> object:
        function = "open"
        limit_s = OPEN_LIMIT_S
        while self._responds_within(fork, limit_s):
            if time.monotonic() > self._deadline:
                raise OutOfTime("the time for trying calls has run out")
            message = fork.receive()
            if message is None:
                action = self._stops.popitem()[1] if self._stops else "exits the process"
                raise ConfigError(f"{function}() was stopped, because it {action}")
            if message[0] is None:
                return message[1]
            function = message[0]
            limit_s = OPEN_LIMIT_S if function == "open" else CALL_LIMIT_S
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


def _run_in_fork(
    target: Target, source: str, experiment: Callable[[Session], object], scratch: Path, pipe: Connection
) -> None:
    """Send a pair for each call, which begins with its name, and then None and the result."""
    confine_to(scratch)
    exec(source, vars(target.module))  # noqa: S102 - imports and definitions that Fencepost has generated
    target.storage.restore(scratch / STORAGE_DIRECTORY, None)  # this may start a server, which the sandbox would forbid
    try:
        with Session(target, scratch, _AnnouncedCalls(pipe, target.instruments.sqlite)) as session:
            session.clients.report_open_errors_as(OpenErrors.CONFIG_ERRORS)  # no faults are injected here
            result = experiment(session)
    except ConfigError as error:
        if error.function:  # its line and its remedy are about a file that the user has written
            raise ConfigError(f"{error.function}() {error.reason}") from None
        raise
    except Exception as error:  # noqa: BLE001 - the engine passes on whatever the handle's close() raises
        description = f"{type(error).__name__}: {shorten(one_line(str(error)), MESSAGE_WIDTH)}"
        raise ConfigError(f"the experiment raised {description}") from None
    pipe.send((None, result))


@contextlib.contextmanager
def experiments_on(path: Path, inbox: Inbox, deadline: float) -> Iterator[Experiments]:
    """Start the storage of a draft, import it, and run its setup."""
    uuid.getnode()  # forks inherit the result; otherwise uuid1() may start a program, which the sandbox forbids
    with loaded_target(path) as target:
        yield Experiments(target, inbox, deadline)
