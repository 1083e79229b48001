"""Decides how long a sleep of the code under test lasts, on the virtual clock and in reality.

A call that sleeps in a loop is *waiting*, usually for a lock. If nobody is left who could release that lock, time
passes at once, so that the call reaches its timeout or takes the lock for stale. But while the holder may be alive,
and merely paused by Fencepost, time must hardly pass: in production, the holder would long have finished.

A loop that waits for the clock without sleeping (``program.clock_loops``) follows the same rules, as if it slept for a
moment before each reading.
"""

import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from fencepost.base.call_sites import CallStack
from fencepost.program.clock_loops import CREEP_S, MAX_STRETCHED_S, OVERSLEEP_S, ClockReadings, creep_s, is_in_loop
from fencepost.storage.time.running_calls import Peers

SHORT_SLEEP_S = 0.01  # the most that a sleep lasts while its call waits for somebody else
MAX_SHORT_SLEEPS = 100  # if the others are still idle after these, they are probably waiting for this call
HELPER_PATIENCE_S = 2.0
"""How long the threads and tasks of the code under test get to end a wait, before the monotonic clocks skip it."""
MAX_REAL_SLEEPS = 10  # enough for a server to notice that the holder of a lock was killed

MAX_EXACT_SLEEPS = 1000
"""Later sleeps last too long, as any sleep may. Otherwise, polling for minutes would look like a hang."""
STRETCH = 0.05  # of the time that the call has slept so far
ENDLESS_SLEEPS = 5000
"""A call waits forever if it is alone, and has slept this often, and for ``MAX_STRETCHED_S``."""


@dataclass(frozen=True, kw_only=True)
class Others:
    """Who could end the wait of a call."""

    rivals: Peers
    """The calls of other clients."""
    helpers: Peers
    """The threads, tasks and subprocesses of the code under test."""
    takes_turns: bool
    """Whether the rivals cannot run while this call really sleeps."""


@dataclass(frozen=True, kw_only=True)
class SleepPlan:
    """What one sleep does."""

    virtual_s: float
    real_s: float
    is_waiting: bool
    moves_monotonic_clocks: bool
    has_running_rivals: bool = False
    """Whether other processes are in calls meanwhile. Their deadlines must not come sooner because of this sleep."""


@dataclass(kw_only=True)
class Sleeper:
    """The sleeps of one call."""

    longest_s: float
    """How long a sleep may really take, for the benefit of other processes."""
    is_operation: bool = True
    """False for ``open`` and ``close``, which may sleep to let their helpers start or finish."""
    on_endless_wait: Callable[[], object] | None = None
    readings: ClockReadings = field(default_factory=ClockReadings)
    _sleeps_by_line: Counter[CallStack] = field(default_factory=Counter)
    _short_sleeps: int = 0
    _skipped_s: float = 0
    _first_sleep_at: float | None = None

    def plan(self, seconds: float, line: CallStack, others: Others) -> SleepPlan:
        """Decide on the next sleep."""
        if seconds > 0:  # this moves the clock, so it need not creep
            self.readings = ClockReadings()
            seconds += OVERSLEEP_S
        sleep = self._plan(seconds, line, others)
        if sleep.is_waiting or is_in_loop(line):
            return sleep
        # A single sleep does not poll for the others, so it lasts its whole time on every clock.
        has_running_rivals = others.rivals is not Peers.NONE and not others.takes_turns
        return replace(sleep, moves_monotonic_clocks=True, has_running_rivals=has_running_rivals)

    def plan_creep(self, line: CallStack, others: Others) -> SleepPlan:
        """Decide on the sleep that stands in for a round of a loop that waits for the clock."""
        if self._has_rivals(others):
            return self._wait_for_rivals(CREEP_S, others)
        if self._awaits_helpers(others.helpers):  # they work in real time, so the deadline must not come sooner
            return replace(self._plan(CREEP_S, line, others), real_s=CREEP_S)
        return replace(self._plan(creep_s(self._skipped_s), line, others), real_s=0)

    def _has_rivals(self, others: Others) -> bool:
        return others.rivals is not Peers.NONE and self._short_sleeps < MAX_SHORT_SLEEPS

    def _plan(self, seconds: float, line: CallStack, others: Others) -> SleepPlan:
        self._sleeps_by_line[line] += 1
        count = self._sleeps_by_line[line]
        has_rivals = self._has_rivals(others)
        if has_rivals and (count > 1 or is_in_loop(line)):
            return self._wait_for_rivals(seconds, others)

        awaits_helpers = self._awaits_helpers(others.helpers)
        if awaits_helpers and not self.is_operation:
            real_s = min(seconds, HELPER_PATIENCE_S)
        else:
            real_s = min(seconds, self.longest_s) if count <= MAX_REAL_SLEEPS else 0
        is_alone = not has_rivals and not awaits_helpers
        virtual_s = self._skip(seconds, count, others) if is_alone else seconds
        return SleepPlan(virtual_s=virtual_s, real_s=real_s, is_waiting=count > 1, moves_monotonic_clocks=is_alone)

    def _wait_for_rivals(self, seconds: float, others: Others) -> SleepPlan:
        are_idle = others.takes_turns or others.rivals is Peers.IDLE  # a busy machine must not use up the patience
        if are_idle and seconds > 0:
            self._short_sleeps += 1
        short_s = min(seconds, SHORT_SLEEP_S)
        real_s = 0 if others.takes_turns else max(short_s, min(seconds, self.longest_s))
        return SleepPlan(virtual_s=short_s, real_s=real_s, is_waiting=True, moves_monotonic_clocks=False)

    def _awaits_helpers(self, helpers: Peers) -> bool:
        now = time.monotonic()
        if self._first_sleep_at is None:
            self._first_sleep_at = now
        return helpers is Peers.BUSY or (helpers is Peers.IDLE and now - self._first_sleep_at < HELPER_PATIENCE_S)

    def _skip(self, seconds: float, count: int, others: Others) -> float:
        """Return how long a sleep lasts that nobody can cut short."""
        if count > MAX_EXACT_SLEEPS and seconds > 0 and self._skipped_s < MAX_STRETCHED_S:
            seconds = max(seconds, STRETCH * self._skipped_s)
        self._skipped_s += seconds
        is_endless = count > ENDLESS_SLEEPS and self._skipped_s >= MAX_STRETCHED_S
        if is_endless and others.rivals is others.helpers is Peers.NONE and self.on_endless_wait:
            self.on_endless_wait()
        return seconds
