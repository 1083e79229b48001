"""Keeps the clock of a Redis server in step with Python's, so that keys expire when the code under test expects it.

Before each packet, the server's clock restarts from Python's frozen time. It has to run, or no blocking command would
time out. So it also steps back, by the real time since the last packet, and code that reads it with ``TIME`` must not
see that. Such a packet gets a millisecond of its own, in which the clock stands still. Later packets come after it.
"""

import contextlib
import functools
import mmap
import re
import select
import socket
import time
from collections.abc import Callable, Iterator, Sequence

from fencepost.base.errors import ConfigError
from fencepost.drivers.resp import RedisCommand
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.redis.connection import AdminConnection
from fencepost.storage.redis.timeouts import timeout_index
from fencepost.storage.time.clock import START, VirtualClock
from fencepost.storage.time.server_clock import ServerClock

JUMP_S = 2  # more than the real time between two commands
STEP_S = 0.5  # a shorter step of Python's clock is not worth waiting for
CATCH_UP_TIMEOUT_S = 10
EXTRAPOLATION_S = 0.0011
"""For up to a millisecond after it has read the time, the server adds that of a monotonic clock."""
RESPONSE_TIMEOUT_S = 0.1  # a paused server does not respond; the clock then runs again without the response

_TIME_IN_SCRIPT = re.compile(rb"""call\s*\(\s*['"]time['"]""", re.IGNORECASE)  # as in redis.call('TIME')
_MEASURES_TIME = re.compile(rb"""(^|call\s*\(\s*['"])(time|xautoclaim|xclaim|xpending)\b""", re.IGNORECASE)
_CLOCK_CANNOT_BE_SET = (
    "because the clock of the Redis server cannot be set;"
    " run without --database, and install 'fencepost[redis]' on x86-64 Linux to get libfaketime"
)
_SCRIPTS_BY_NAME = (b"EVALSHA", b"EVALSHA_RO", b"FCALL", b"FCALL_RO")


class ClockSync:
    """Makes the server at ``url`` follow Python's clock. ``server_clock`` is None if its clock cannot be set."""

    def __init__(self, url: ServerURL, python_clock: VirtualClock, server_clock: ServerClock | None) -> None:
        self._url = url
        self._python_clock = python_clock
        self._server_clock = server_clock
        self._offset_s = 0.0  # Python's time minus the real time, when this process last compared them
        self._caught_up_at = 0.0  # Python's time when this process last waited for the server
        self._steps_back = python_clock.steps_back
        # All forks share these two. The first is the millisecond after the last reading, on Python's clock.
        self._earliest_ms = memoryview(mmap.mmap(-1, 8)).cast("q")
        self._has_script_with_time = mmap.mmap(-1, 1)

    def rewind(self, *, forgets_scripts: bool) -> None:
        """Like ``sync``, but a new trial begins, so the time may be earlier than one that the code has read."""
        self._earliest_ms[0] = 0
        self._steps_back = self._python_clock.steps_back
        if forgets_scripts:
            self._has_script_with_time[0] = False
        self.sync()

    def prepare(self, commands: Sequence[RedisCommand] = ()) -> None:
        """Move Python's clock past the last reading of the server's, and note whether these commands read it again."""
        if not self._python_clock.is_frozen:
            return
        if self._server_clock is None:
            self._require_no_readings(commands)
            return
        if any(map(_has_script_with_time, commands)):
            self._has_script_with_time[0] = True
        if self._is_running:
            return
        if self._steps_back != self._python_clock.steps_back:  # the server must follow a deliberate step back
            self._steps_back = self._python_clock.steps_back
            self._earliest_ms[0] = 0
        while _now_ms() < self._earliest_ms[0]:  # a tie in the rounding can take a second step
            self._python_clock.advance((self._earliest_ms[0] - _now_ms()) / 1000)
        if self._reads_time(commands):
            self._earliest_ms[0] = _now_ms() + 1

    @contextlib.contextmanager
    def sending(self, connection: socket.socket, commands: Sequence[RedisCommand]) -> Iterator[None]:
        """Set the server's clock for commands that are sent within the context. Call ``prepare`` first."""
        self.sync()
        if self._server_clock is None or not self._python_clock.is_frozen or not self._reads_time(commands):
            yield
        elif self._is_running or any(timeout_index(command) is not None for command in commands):
            _wait_for_new_reading()
            yield
        else:
            _freeze(self._server_clock)
            try:
                yield
                select.select([connection], [], [], RESPONSE_TIMEOUT_S)
            finally:
                self._server_clock.run()  # another thread may be waiting for a timeout

    def sync(self) -> None:
        """Let the server's clock run from Python's time. Raise ``ConfigError`` if it must jump, but cannot."""
        if self._server_clock is None:
            if self._detect_jump():
                self._require_no_expiring_keys()
        elif self._python_clock.is_frozen:
            self._set(self._server_clock.run)

    def freeze(self) -> None:
        """Stop the server's clock at Python's time until the next ``sync``, if it can be set."""
        if self._server_clock is not None and self._python_clock.is_frozen:
            self._set(functools.partial(_freeze, self._server_clock))
        else:
            self.sync()

    @property
    def _is_running(self) -> bool:
        """Whether Python's clock runs, as it does while several processes make calls at once."""
        return self._python_clock.running_offset_ns() is not None

    def _reads_time(self, commands: Sequence[RedisCommand]) -> bool:
        """Return whether the commands may read the time. Once one script does, any that is called by name may."""
        names = {command[0].upper() for command in commands}
        if self._has_script_with_time[0] and not names.isdisjoint(_SCRIPTS_BY_NAME):
            return True
        return b"TIME" in names or any(map(_has_script_with_time, commands))

    def _set(self, set_clock: Callable[[], None]) -> None:
        set_clock()
        now = self._python_clock.now()
        # Every process must wait, even if another one already set the clock. A short step can end a short lease.
        if self._detect_jump() or abs(now - self._caught_up_at) > STEP_S:
            self._wait_until_caught_up(set_clock, STEP_S + self._python_clock.storage_lag_s)
            self._caught_up_at = now

    def _detect_jump(self) -> bool:
        """Record the offset of Python's clock, and return whether it jumped since the last call in this process."""
        previous_s = self._offset_s
        self._offset_s = self._python_clock.now() - self._python_clock.real_ns() / 1e9
        return abs(self._offset_s - previous_s) > JUMP_S

    def _require_no_readings(self, commands: Sequence[RedisCommand]) -> None:
        """Raise ``ConfigError`` if time was skipped, and the commands may ask the server how much has passed."""
        if any(map(_may_measure_time, commands)):
            # Remember such a script, because EVALSHA can later run it without showing its source.
            self._has_script_with_time[0] |= any(map(_has_source, commands))
        elif not self._reads_time(commands):
            return
        if self._python_clock.now() - START > JUMP_S:
            raise ConfigError(f"cannot test TIME or the idle times of a stream, {_CLOCK_CANNOT_BE_SET}")

    # The next two methods also run in forks and threads, which cannot share a connection, so they open a new one.

    def _require_no_expiring_keys(self) -> None:
        with AdminConnection(self._url) as connection:
            keyspace = connection.execute("INFO", "keyspace").decode()
        if re.search(rf"db{self._url.database}:keys=\d+,expires=[1-9]", keyspace):
            raise ConfigError(f"cannot test keys that expire, {_CLOCK_CANNOT_BE_SET}")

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
        _wait_for_new_reading()


def _wait_for_new_reading() -> None:
    """Wait until the server no longer extrapolates a time that it has read before its clock was set."""
    select.select([], [], [], EXTRAPOLATION_S)  # `time.sleep` would advance Python's clock


def _now_ms() -> int:
    """Return Python's time, rounded as ``_freeze`` rounds it."""
    return round(time.time_ns(), -6) // 10**6


def _has_script_with_time(command: RedisCommand) -> bool:
    """Return whether a command contains the source of a script that calls ``TIME``."""
    return _has_source(command) and any(map(_TIME_IN_SCRIPT.search, command))


def _may_measure_time(command: RedisCommand) -> bool:
    return any(map(_MEASURES_TIME.search, command if _has_source(command) else command[:1]))


def _has_source(command: RedisCommand) -> bool:
    return command[0].upper() in (b"EVAL", b"EVAL_RO", b"SCRIPT", b"FUNCTION")
