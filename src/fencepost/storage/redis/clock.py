"""Keeps the clock of a Redis server in step with Python's, so that keys expire when the code under test expects it."""

import functools
import re
import select
import time
from collections.abc import Callable

from fencepost.base.errors import ConfigError
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.redis.connection import AdminConnection
from fencepost.storage.time.clock import VirtualClock
from fencepost.storage.time.server_clock import ServerClock

JUMP_S = 2  # more than the real time between two commands
STEP_S = 0.5  # a shorter step of Python's clock is not worth waiting for
CATCH_UP_TIMEOUT_S = 10
EXTRAPOLATION_S = 0.0011
"""For up to a millisecond after it has read the time, the server adds that of a monotonic clock."""


class ClockSync:
    """Makes the server at ``url`` follow Python's clock. ``server_clock`` is None if its clock cannot be set."""

    def __init__(self, url: ServerURL, python_clock: VirtualClock, server_clock: ServerClock | None) -> None:
        self._url = url
        self._python_clock = python_clock
        self._server_clock = server_clock
        self._offset_s = 0.0  # Python's time minus the real time, when this process last compared them
        self._frozen_at = 0.0  # Python's time when this process last froze the server's clock

    def sync(self) -> None:
        """Let the server's clock run from Python's time. Raise ``ConfigError`` if it must jump, but cannot."""
        if self._server_clock is None:
            if self._detect_jump():
                self._require_no_expiring_keys()
        elif self._python_clock.is_frozen:
            server_clock = self._server_clock
            self._set(lambda: server_clock.run_since(self._python_clock.real_ns()))

    def freeze(self) -> None:
        """Stop the server's clock at Python's time until the next ``sync``, if it can be set."""
        if self._server_clock is not None and self._python_clock.is_frozen:
            set_clock = functools.partial(_freeze, self._server_clock)
            self._set(set_clock)
            # A short wait can end a short lease. ``sync`` cannot afford this, since a call may poll for minutes.
            if abs(self._python_clock.now() - self._frozen_at) > STEP_S:
                self._wait_until_caught_up(set_clock, STEP_S + self._python_clock.storage_lag_s)
            self._frozen_at = self._python_clock.now()
        else:
            self.sync()

    def _set(self, set_clock: Callable[[], None]) -> None:
        set_clock()
        if self._detect_jump():  # every process must wait, even if another one already set the clock
            self._wait_until_caught_up(set_clock, JUMP_S)

    def _detect_jump(self) -> bool:
        """Record the offset of Python's clock, and return whether it jumped since the last call in this process."""
        previous_s = self._offset_s
        self._offset_s = self._python_clock.now() - self._python_clock.real_ns() / 1e9
        return abs(self._offset_s - previous_s) > JUMP_S

    # The next two methods also run in forks and threads, which cannot share a connection, so they open a new one.

    def _require_no_expiring_keys(self) -> None:
        with AdminConnection(self._url) as connection:
            keyspace = connection.execute("INFO", "keyspace").decode()
        if re.search(rf"db{self._url.database}:keys=\d+,expires=[1-9]", keyspace):
            raise ConfigError(
                "cannot test keys that expire, because the clock of the Redis server cannot be set;"
                " run without --database, and install 'fencepost[redis]' on x86-64 Linux to get libfaketime"
            )

    def _wait_until_caught_up(self, set_clock: Callable[[], None], tolerance_s: float) -> None:
        """Wait until the server has refreshed the time that it caches."""
        deadline = time.monotonic() + CATCH_UP_TIMEOUT_S
        with AdminConnection(self._url) as connection:
            while True:
                seconds, microseconds = connection.execute("TIME")
                if abs(int(seconds) + int(microseconds) / 1e6 - self._python_clock.now()) <= tolerance_s:
                    return
                if time.monotonic() > deadline:
                    raise ConfigError(
                        f"the temporary Redis server did not adopt the simulated time within {CATCH_UP_TIMEOUT_S} s;"
                        " libfaketime is loaded but has no effect on this machine"
                    )
                set_clock()  # another process may have changed it since


def _freeze(server_clock: ServerClock) -> None:
    """Make the server see the same millisecond in each command from now on."""
    if server_clock.freeze_at_millisecond():
        select.select([], [], [], EXTRAPOLATION_S)  # `time.sleep` would advance Python's clock
