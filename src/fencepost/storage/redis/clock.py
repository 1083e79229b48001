"""Keeps the clock of a Redis server in step with Python's, so that keys expire when the code under test expects it.

While Python's clock is frozen, the server's stands still at the same time, rounded to a millisecond. So no real time
counts, however long the server or a client is kept from running. These rules keep it that way:

- The clock is set before a packet, and only if Python's has moved. For a millisecond after each reading of its clock,
  the server instead adds the progress of a monotonic one, so the packet is held back for that long.
- That addition stays within the rounded millisecond, but goes back and forth in it. So a packet that reads the time
  with ``TIME`` is the last in its millisecond, and Python's clock moves on before the next.
- Before a jump, the server executes what it has received, because a client may have left without its response.
- The server cannot time out a blocking command. The sender of such a command waits for it, and ends it.

Python's clock ticks by a millisecond between any two calls, and to wait for each tick would double the time of a check.
So an ordinary packet may find the server a few ticks behind: never by more than ``MAX_STEP_NS``, and never after a
longer wait. A packet that reads the time is exact, and so is a step of a schedule, which must be repeatable.

The clock runs only in three cases: Python's clock runs too; no client has been seen, so there may be one that bypasses
the interceptor and needs its timeouts; or one packet has waits with and without a timeout, since the server does not
tell which of them is blocked.
"""

import contextlib
import mmap
import re
import socket
import time
from collections.abc import Callable, Iterator, Sequence

from fencepost.base.errors import ConfigError
from fencepost.drivers.resp import RedisCommand
from fencepost.schedules.actor import current_actor
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.redis.connection import AdminPool
from fencepost.storage.redis.responses import pause, timing_out
from fencepost.storage.redis.timeouts import NO_TIMEOUT, timeouts_in
from fencepost.storage.time.clock import START, VirtualClock
from fencepost.storage.time.server_clock import ServerClock

JUMP_S = 2  # more than the real time between two commands
EXTRAPOLATION_S = 0.0011
"""For up to a millisecond after it has read the time, the server adds that of a monotonic clock."""
TICK_NS = 10**6
MAX_STEP_NS = 50 * TICK_NS  # a longer step is a jump; most trials have fewer calls, and need none
MAX_STALE_READINGS = 5000  # a count, because a stall could use up any timeout
MAX_PACKETS_PER_MS = 1000
"""A key lives through the millisecond in which its ``PTTL`` is 0. A loop that sleeps for that long must end, too."""

_TIME_IN_SCRIPT = re.compile(rb"""call\s*\(\s*['"]time['"]""", re.IGNORECASE)  # as in redis.call('TIME')
_MEASURES_TIME = re.compile(rb"""(^|call\s*\(\s*['"])(time|xautoclaim|xclaim|xpending)\b""", re.IGNORECASE)
_CLOCK_CANNOT_BE_SET = (
    "because the clock of the Redis server cannot be set;"
    " run without --database, and install 'fencepost[redis]' on x86-64 Linux to get libfaketime"
)
_SCRIPTS_BY_NAME = (b"EVALSHA", b"EVALSHA_RO", b"FCALL", b"FCALL_RO")


class ClockSync:
    """Makes the server at ``url`` follow Python's clock. ``server_clock`` is None if its clock cannot be set."""

    def __init__(
        self,
        url: ServerURL,
        python_clock: VirtualClock,
        server_clock: ServerClock | None,
        has_seen_client: Callable[[], bool] = lambda: True,
    ) -> None:
        self._url = url
        self._admins = AdminPool(url)
        self._python_clock = python_clock
        self._server_clock = server_clock
        self._has_seen_client = has_seen_client
        self._offset_s = 0.0  # Python's time minus the real time, when this process last compared them
        # The last frozen time and the last running setting for which this process has waited. The file does not tell
        # that, since whoever has written it may still be waiting.
        self._adopted_ns = 0
        self._adopted_setting = ""
        self._steps_back = python_clock.steps_back
        # All forks share these three. The first is the earliest millisecond of the next packet, on Python's clock.
        self._earliest_ms = memoryview(mmap.mmap(-1, 8)).cast("q")
        self._packets_in_ms = memoryview(mmap.mmap(-1, 8)).cast("q")
        self._has_script_with_time = mmap.mmap(-1, 1)

    def close(self) -> None:
        self._admins.close()

    def rewind(self, *, forgets_scripts: bool) -> None:
        """Like ``sync``, but a new trial begins, so the time may be earlier than one that the code has read."""
        self._earliest_ms[0] = 0
        self._packets_in_ms[0] = 0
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
        self._packets_in_ms[0] += 1
        if self._reads_time(commands) or self._packets_in_ms[0] >= MAX_PACKETS_PER_MS:
            self._earliest_ms[0] = _now_ms() + 1

    @contextlib.contextmanager
    def sending(self, connection: socket.socket, packet: bytes, commands: Sequence[RedisCommand]) -> Iterator[None]:
        """Set the server's clock for a packet that is sent within the context. Call ``prepare`` first."""
        reads_time = self._reads_time(commands)
        self.sync(is_exact=reads_time or current_actor() is not None)
        server_clock = self._server_clock
        # The server's clock stays frozen after a check, which a thread may outlast.
        if server_clock is None or not (self._python_clock.is_frozen or server_clock.frozen_ns()):
            yield
            return
        if self._is_running and reads_time:
            pause(EXTRAPOLATION_S)  # an extrapolated time may be ahead of the next reading

        is_endless = [bool(NO_TIMEOUT.fullmatch(timeout)) for timeout in timeouts_in(commands)]
        if all(is_endless):  # also if nothing waits
            yield
        elif any(is_endless):
            self._run(server_clock)
            yield
        else:
            with timing_out(connection, packet, self._admins, is_alone=self._python_clock.is_call_alone()):
                yield

    def sync(self, *, is_exact: bool = True) -> None:
        """Set the server's clock to Python's time. Raise ``ConfigError`` if it must jump, but cannot.

        Unless ``is_exact``, the server may take a moment to see a tick.
        """
        if self._server_clock is None:
            if self._detect_jump():
                self._require_no_expiring_keys()
        elif not self._python_clock.is_frozen:
            return
        elif self._is_running or not self._has_seen_client():
            self._run(self._server_clock)
        else:
            self._freeze(self._server_clock, is_exact=is_exact)

    @property
    def can_pass_timeout(self) -> bool:
        """Whether the server's clock can be set, and a call waits for the code that is running."""
        return self._server_clock is not None and self._python_clock.is_awaited_by_call

    def pass_timeout(self, timeout_s: float, passed_s: float = 0) -> None:
        """Let a blocking command's timeout pass. The server ends it only in the following millisecond."""
        self._python_clock.pass_timeout(timeout_s + TICK_NS / 1e9, passed_s)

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

    def _run(self, server_clock: ServerClock) -> None:
        """Let the server's clock run from Python's time."""
        previous = server_clock.setting()
        server_clock.run()
        setting = server_clock.setting()
        if setting != previous or setting != self._adopted_setting:
            pause(EXTRAPOLATION_S)
            self._adopted_setting = setting

    def _freeze(self, server_clock: ServerClock, *, is_exact: bool) -> None:
        """Stop the server's clock at Python's millisecond."""
        time_ns = _rounded_ns(server_clock)
        previous_ns = server_clock.frozen_ns()
        if time_ns != previous_ns:
            self._packets_in_ms[0] = 0
        elif time_ns == self._adopted_ns:
            return
        if previous_ns is None or max(abs(time_ns - previous_ns), abs(time_ns - self._adopted_ns)) > MAX_STEP_NS:
            self._jump(server_clock)
            return
        server_clock.freeze_at(time_ns)
        is_tick = self._adopted_ns <= previous_ns <= time_ns <= previous_ns + TICK_NS
        if is_exact or not is_tick:
            pause(EXTRAPOLATION_S)
            self._adopted_ns = time_ns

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

    def _require_no_expiring_keys(self) -> None:
        with self._admins.borrow() as connection:
            keyspace = connection.execute("INFO", "keyspace").decode()
        if re.search(rf"db{self._url.database}:keys=\d+,expires=[1-9]", keyspace):
            raise ConfigError(f"cannot test keys that expire, {_CLOCK_CANNOT_BE_SET}")

    def _jump(self, server_clock: ServerClock) -> None:
        """Stop the server's clock at Python's millisecond, and wait until the server reports that time."""
        with self._admins.borrow() as connection:
            # The second PING ends the round of the event loop that has read the earlier packets.
            connection.execute("PING")
            connection.execute("PING")
            for _ in range(MAX_STALE_READINGS):
                server_clock.freeze_at(_rounded_ns(server_clock))  # each time, since another process may change it
                seconds, microseconds = map(int, connection.execute("TIME"))
                milliseconds, extrapolated_us = divmod(seconds * 10**6 + microseconds, 1000)
                if milliseconds * 10**6 == _rounded_ns(server_clock):
                    self._adopted_ns = milliseconds * 10**6
                    return
                pause((1000 - extrapolated_us) / 1e6)
        raise ConfigError(
            "the temporary Redis server did not adopt the simulated time;"
            " libfaketime is loaded but has no effect on this machine"
        )


def _rounded_ns(server_clock: ServerClock) -> int:
    """Return the time that the server should have, rounded to a millisecond."""
    return round(server_clock.target_ns(), -6)


def _now_ms() -> int:
    """Return Python's time, rounded in the same way."""
    return round(time.time_ns(), -6) // 10**6


def _has_script_with_time(command: RedisCommand) -> bool:
    """Return whether a command contains the source of a script that calls ``TIME``."""
    return _has_source(command) and any(map(_TIME_IN_SCRIPT.search, command))


def _may_measure_time(command: RedisCommand) -> bool:
    return any(map(_MEASURES_TIME.search, command if _has_source(command) else command[:1]))


def _has_source(command: RedisCommand) -> bool:
    return command[0].upper() in (b"EVAL", b"EVAL_RO", b"SCRIPT", b"FUNCTION")
