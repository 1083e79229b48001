"""What the interceptors of psycopg and asyncpg share: announcing statements, and keeping the server's clock in step.

The clock of Fencepost's own server is frozen at Python's time. But PostgreSQL also uses it to measure waits, for a lock
or in ``pg_sleep``. So it runs during such a wait, and Python's clock then catches up. It also runs while several
processes send statements, since no two of them may act at the same instant.
"""

import contextlib
import os
import re
import select
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Protocol

import psutil

from fencepost.drivers.clock import VirtualClock
from fencepost.drivers.server_clock import ServerClock
from fencepost.errors import ConfigError
from fencepost.failpoints import Failpoint, FailpointKind, announce
from fencepost.traces import Statement
from fencepost.tracing import record

# The time between a statement and whatever comes before and after it: PostgreSQL's resolution.
TICK_NS = 1000

_NOW = r"(\b(now|(clock|statement|transaction)_timestamp)\s*\(\s*\)|\b(current_|local)(timestamp|time|date)\b)"
# Merely storing the time is harmless. Comparing it, or computing a deadline from it, needs a clock that can be set.
_COMPUTES_WITH_TIME = re.compile(rf"[-+<>]\s*=?\s*{_NOW}|{_NOW}\s*[-+<>]", re.IGNORECASE)


class HasFileno(Protocol):
    """A socket, or a connection of psycopg."""

    def fileno(self) -> int:
        """Return the file descriptor."""


@dataclass(frozen=True, slots=True)
class Session:
    """Both ends of a connection of the code under test."""

    socket: HasFileno | None
    """None if the driver has already dropped its socket."""
    backend_pid: int

    def is_blocked(self) -> bool:
        """Return whether the backend waits for a lock or a timer: it sleeps, but has not sent a result."""
        if self.socket is None:
            return False
        try:
            if psutil.Process(self.backend_pid).status() != psutil.STATUS_SLEEPING:
                return False
        except (psutil.NoSuchProcess, ProcessLookupError):  # the latter if the backend exits during the read
            return False
        readable, _, _ = select.select([self.socket], [], [], 0)
        return not readable


class StatementMonitor:
    """Follows the statements that the code under test sends to PostgreSQL, with whichever driver."""

    def __init__(self, python_clock: VirtualClock, server_clock: ServerClock | None) -> None:
        self.last_session: Session | None = None
        """The session that is about to send a statement, or that sent the last one. Connection faults apply to it."""
        self._python_clock = python_clock
        self._server_clock = server_clock
        self._check_pid: int | None = None  # the process that runs the check; any other is one of its forks

    def announce(self, session: Session, statement: str | None, *, begins_transaction: bool = False) -> None:
        """Announce the failpoint before a statement. Raise ``ConfigError`` if it needs a clock that cannot be set.

        ``statement`` is None for a request without SQL. ``begins_transaction`` says that the driver sends an implicit
        BEGIN along with the statement.
        """
        self.last_session = session
        announce(Failpoint(FailpointKind.REQUEST, statement or "a request without SQL"))
        if statement is None:
            return
        if begins_transaction:
            record(Statement("BEGIN"))
        record(Statement(statement))
        if self._server_clock is None and self._python_clock.is_frozen and _COMPUTES_WITH_TIME.search(statement):
            raise ConfigError(
                "a statement computes with the server's current time, but Fencepost cannot control the clock of this "
                "server; run without --database, on x86-64 Linux with the 'postgres' extra installed"
            )

    @contextlib.contextmanager
    def running(self, session: Session) -> Iterator[Callable[[], None]]:
        """Keep both clocks in step while a statement runs. Yield a function to poll until the result arrives."""
        python_clock = self._python_clock
        server_clock = self._server_clock
        if server_clock is None or not python_clock.is_frozen:
            yield lambda: None
            return

        python_clock.advance(TICK_NS / 1e9)
        if os.getpid() == self._check_pid:
            server_clock.freeze()
        elif not server_clock.lead_ns():  # otherwise another fork already started the clock
            server_clock.run_since(python_clock.real_ns())
        started_ns = python_clock.real_ns()

        def run_clock_if_blocked() -> None:
            if session.is_blocked():
                server_clock.run_since(started_ns)

        try:
            yield run_clock_if_blocked
        finally:
            if python_clock.is_frozen:  # an abandoned statement gets here only when it is garbage collected
                python_clock.advance((server_clock.lead_ns() + TICK_NS) / 1e9)

    def freeze_clock(self) -> None:
        """Freeze the server's clock again. Only the process of the check calls this, once its forks are idle."""
        self._check_pid = os.getpid()
        if self._server_clock is not None and self._python_clock.is_frozen:
            self._python_clock.advance(self._server_clock.lead_ns() / 1e9)
            self._server_clock.freeze()
