"""Decides how long a sleep of the code under test lasts, on the virtual clock and in reality.

A call that sleeps again on the same line is *waiting*, usually for a lock. If nobody is left who could release that
lock, time passes at once, so that the call reaches its timeout or takes the lock for stale. But while the holder may
be alive, and merely paused by Fencepost, time must hardly pass: in production, the holder would long have finished.
"""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field

from fencepost.drivers.running_calls import Peers
from fencepost.program.call_sites import CallStack

SHORT_SLEEP_S = 0.01  # the most that a sleep lasts while its call waits for somebody else
MAX_SHORT_SLEEPS = 100  # if the others are still idle after these, they are probably waiting for this call
MAX_EXACT_SLEEPS = 1000
"""Later sleeps last too long, as any sleep may. Otherwise, polling for minutes would look like a hang."""
STRETCH = 0.05  # of the time that the call has slept so far
MAX_STRETCHED_S = 86_400
ENDLESS_SLEEPS = 10_000
"""A call waits forever if it is alone, and has slept this often, and for ``MAX_STRETCHED_S``."""
MAX_REAL_SLEEPS = 10  # enough for a server to notice that the holder of a lock was killed
LONGEST_PAUSE_FOR_THREADS_S = 1.0


@dataclass(frozen=True, kw_only=True)
class Sleep:
    """What one sleep does."""

    virtual_s: float
    real_s: float
    is_waiting: bool
    """Whether the call has slept on this line before."""
    moves_monotonic_clocks: bool


@dataclass(kw_only=True)
class Sleeper:
    """The sleeps of one call."""

    longest_s: float
    """How long a sleep may really take, for the benefit of other threads and processes."""
    is_outside_operation: bool = False
    """Whether this is ``open`` or ``close``, which may sleep once to let a thread of their own start or finish."""
    on_endless_wait: Callable[[], object] | None = None
    _sleeps_by_line: Counter[CallStack] = field(default_factory=Counter)
    _short_sleeps: int = 0
    _slept_s: float = 0

    def plan(self, seconds: float, line: CallStack, peers: Peers, *, takes_turns: bool) -> Sleep:
        """Decide on the next sleep. With ``takes_turns``, the peers cannot run while this call really sleeps."""
        self._sleeps_by_line[line] += 1
        count = self._sleeps_by_line[line]
        is_waiting = count > 1
        has_peers = peers is not Peers.NONE and self._short_sleeps < MAX_SHORT_SLEEPS
        if is_waiting and has_peers:
            if takes_turns or peers is Peers.IDLE:  # a busy machine must not use up the patience
                self._short_sleeps += 1
            short_s = min(seconds, SHORT_SLEEP_S)
            real_s = 0 if takes_turns else max(short_s, min(seconds, self.longest_s))
            return Sleep(virtual_s=short_s, real_s=real_s, is_waiting=True, moves_monotonic_clocks=False)

        virtual_s = seconds
        if count > MAX_EXACT_SLEEPS and seconds > 0 and self._slept_s < MAX_STRETCHED_S:
            virtual_s = max(seconds, STRETCH * self._slept_s)
        self._slept_s += virtual_s
        is_endless = count > ENDLESS_SLEEPS and self._slept_s >= MAX_STRETCHED_S and peers is Peers.NONE
        if is_endless and self.on_endless_wait:
            self.on_endless_wait()
        real_s = min(seconds, self._longest_real_s(count, has_peers=has_peers and not takes_turns))
        return Sleep(virtual_s=virtual_s, real_s=real_s, is_waiting=is_waiting, moves_monotonic_clocks=not has_peers)

    def _longest_real_s(self, count: int, *, has_peers: bool) -> float:
        if has_peers and self.is_outside_operation:
            return LONGEST_PAUSE_FOR_THREADS_S
        return self.longest_s if count <= MAX_REAL_SLEEPS else 0
