"""Keeps the clock of Fencepost's own PostgreSQL server in step with Python's.

The server's clock is frozen at Python's time. But PostgreSQL also uses it to measure waits, for a lock or in
``pg_sleep``. So it runs during such a wait, and Python's clock then catches up. It also runs while several processes
send statements at once, since no two of them may act at the same instant.
"""

import contextlib
import os
import re
from collections.abc import Callable, Iterator

from fencepost.base.errors import ConfigError
from fencepost.base.host.processes import RunState, process_state
from fencepost.postgres_proxy.exchange import Exchange
from fencepost.schedules.actor import current_actor
from fencepost.storage.time.clock import VirtualClock
from fencepost.storage.time.server_clock import ServerClock

# The time between a statement and whatever comes before and after it: PostgreSQL's resolution.
TICK_NS = 1000

_NOW = r"(\b(now|(clock|statement|transaction)_timestamp)\s*\(\s*\)|\b(current_|local)(timestamp|time|date)\b)"
# What is left of the current time after a cast, a conversion or a call, as in ``floor(extract(epoch from now()))``.
_DERIVED_FROM_NOW = re.compile(
    rf"\w*\([^()]*{_NOW}[^()]*\)|{_NOW}\s*(::\s*\w+|at time zone\s+'[^']*'|[*/]\s*[\d.]+)",
    re.IGNORECASE,
)
# Merely storing the time is harmless. Comparing it, or computing a deadline from it, needs a clock that can be set.
_COMPUTES_WITH_TIME = re.compile(rf"([-+<>]\s*=?|\bbetween)\s*{_NOW}|{_NOW}\s*([-+<>]|between\b)", re.IGNORECASE)
_DEFINITION = re.compile(
    r"\bcreate\s+(?:or\s+replace\s+)?(?:function|procedure|view)\s+(?:\S+?\.)?\W?(\w+)", re.IGNORECASE
)


class PostgresClock:
    """Both clocks. ``server_clock`` is None if the server's cannot be set."""

    def __init__(self, python_clock: VirtualClock, server_clock: ServerClock | None) -> None:
        self._python_clock = python_clock
        self._server_clock = server_clock
        self._check_pid: int | None = None  # the process that runs the check; any other is one of its forks
        self._routines_with_time: set[str] = set()  # the stored functions and views that compute with the time

    def require_control(self, sql: str) -> None:
        """Raise ``ConfigError`` if a statement needs a clock that cannot be set."""
        if self._server_clock is not None:
            return
        _, *definitions = _DEFINITION.split(sql)
        for name, body in zip(definitions[::2], definitions[1::2], strict=True):
            if self._needs_control(body):
                self._routines_with_time.add(name.lower())
        if self._python_clock.is_frozen and self._needs_control(sql):
            raise ConfigError(
                "a statement computes with the server's current time, but Fencepost cannot control the clock of this "
                "server; run without --database, on x86-64 Linux with the 'postgres' extra installed"
            )

    def _needs_control(self, sql: str) -> bool:
        return computes_with_time(sql) or not self._routines_with_time.isdisjoint(re.findall(r"\w+", sql.lower()))

    @contextlib.contextmanager
    def running(self, exchange: Exchange) -> Iterator[Callable[[], None]]:
        """Keep both clocks in step while a statement runs. Yield a function to poll until the result arrives."""
        python_clock = self._python_clock
        server_clock = self._server_clock
        if server_clock is None or not python_clock.is_frozen:
            yield lambda: None
            return

        python_clock.advance(TICK_NS / 1e9)
        if os.getpid() == self._check_pid or current_actor():  # actors take turns, even if they are forks
            server_clock.freeze()
        elif not server_clock.lead_ns():  # otherwise another fork already started the clock
            server_clock.run_since(python_clock.real_ns())
        started_ns = python_clock.real_ns()

        def run_clock_if_blocked() -> None:
            if _is_blocked(exchange):
                server_clock.run_since(started_ns)

        try:
            yield run_clock_if_blocked
        finally:
            if python_clock.is_frozen:  # the statement of a background thread may outlast the check
                python_clock.advance((server_clock.lead_ns() + TICK_NS) / 1e9)

    def freeze(self) -> None:
        """Freeze the server's clock again. Only the process of the check calls this, once its forks are idle."""
        self._check_pid = os.getpid()
        if self._server_clock is not None and self._python_clock.is_frozen:
            self._python_clock.advance(self._server_clock.lead_ns() / 1e9)
            self._server_clock.freeze()


def computes_with_time(sql: str) -> bool:
    """Return whether the SQL compares the current time or adds to it, even after converting it."""
    replaced = 1
    while replaced:
        if _COMPUTES_WITH_TIME.search(sql):
            return True
        sql, replaced = _DERIVED_FROM_NOW.subn(" current_time ", sql)
    return False


def _is_blocked(exchange: Exchange) -> bool:
    """Return whether the backend waits for a lock or a timer: it sleeps, but has not sent a result."""
    return process_state(exchange.session.backend_pid) is RunState.ASLEEP and not exchange.has_response()
