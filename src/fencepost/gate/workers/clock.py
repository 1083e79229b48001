"""The clock of one run: it skips the time in which workers are idle, and can hold their time of day.

A check that keeps a worker from its job must not use up that worker's lease, or a correct rival claims the job. Ending
the delay in time is no remedy: a lease may be shorter than any delay, and on a busy machine each delay takes longer.
So the check *holds* the time of day, by which leases expire. The monotonic clock runs on, and with it all timers.
"""

import contextlib
import math
import os
import time
from collections.abc import Iterator

import psutil

from fencepost.deployment.controller import DeploymentClock
from fencepost.deployment.launcher import Launcher
from fencepost.deployment.protocol import HELD_CLOCK_SLOWDOWN
from fencepost.gate.engine.stopwatch import Stopwatch
from fencepost.gate.workers.target import WorkerTarget
from fencepost.gate.workers.time_warp import FAST_POLL_S, TimeWarp

JUMP_SHARE = 0.1  # a long jump adds at most this share to a wait, so that the first seconds pass in small steps


class WarpedClock(DeploymentClock):
    """A clock that skips the time in which workers are idle, and moves the clock of the storage along with it.

    It measures the time that was available to the workers: skipped time counts, but waiting for a CPU does not.
    """

    def __init__(self, target: WorkerTarget, launcher: Launcher) -> None:
        super().__init__(launcher.directory)
        self.warp = TimeWarp(launcher.directory)
        # Setting the shift to zero undoes the shifts of an earlier run, and tells whether the clock can be set at all.
        self.moves_storage = target.shift_clock(0)
        self._target = target
        self._launcher = launcher
        self.stopwatch = Stopwatch(os.getpid())
        self._oversleeping_pids: list[int] = []
        self._release_at = math.inf

    def poll(self) -> float:
        now = self.stopwatch.elapsed() + self.warp.skipped_s
        if self.board.clock_limit_ns:
            self.advance(0)  # a server knows nothing of the limit, so its clock is set back again and again
            if now >= self._release_at:
                self.board.clock_limit_ns = 0
        return now

    def hold(self, after_s: float = 0) -> None:
        """Let the time of day advance by no more than this until ``release``, whatever moves the clock."""
        now_ns = self.board.time_of_day_ns(time.time_ns)
        self.board.clock_limit_ns = now_ns + round(after_s * 1e9) - time.time_ns() // HELD_CLOCK_SLOWDOWN
        self._release_at = math.inf

    def release(self, after_s: float = 0) -> None:
        """Let the time of day run on from where it is held, once the workers have had this much more time."""
        self._release_at = self.poll() + after_s
        self.poll()

    def skip_idle_time(self, waited_s: float, remaining_s: float) -> None:
        """Jump ahead if everything is idle."""
        if not self.moves_storage:
            return
        servers = self._target.resources.services
        running = self._running_pids()
        if self.warp.is_fast_forwarding:
            oversleeping = [pid for pid in running if pid in self._oversleeping_pids]
            skipped_ns = self.warp.fast_forward(running, servers, min(waited_s * JUMP_SHARE, remaining_s), oversleeping)
        else:
            skipped_ns = self.warp.jump(running, servers)
        if skipped_ns:
            self.advance(skipped_ns / 1e9)

    def leap(self, seconds: float) -> None:
        """Advance the monotonic clock along with the time of day, even if the workers are busy."""
        self.advance(seconds)
        self.warp.leap(round(seconds * 1e9))

    @contextlib.contextmanager
    def fast_forwarding(self) -> Iterator[None]:
        """Make long jumps within the context."""
        previous = self.warp.is_fast_forwarding
        self.warp.is_fast_forwarding = True
        try:
            yield
        finally:
            self.warp.is_fast_forwarding = previous

    @contextlib.contextmanager
    def letting_oversleep(self, worker: psutil.Popen) -> Iterator[None]:
        """Let long jumps pass the ends of this worker's waits within the context."""
        self._oversleeping_pids.append(worker.pid)
        try:
            yield
        finally:
            self._oversleeping_pids.remove(worker.pid)

    def poll_interval_s(self) -> float:
        interval_s = self.warp.poll_interval_s()
        # Between two polls, the clock of a server runs past the limit.
        return min(interval_s, FAST_POLL_S) if self.board.clock_limit_ns and self._target.servers else interval_s

    def advance(self, seconds: float) -> None:
        if self.board.clock_limit_ns:
            real_ns = time.time_ns()
            latest_ns = self.board.clock_limit_ns + real_ns // HELD_CLOCK_SLOWDOWN
            room_s = (latest_ns - real_ns - self.board.clock_offset_ns) / 1e9  # negative once the limit is reached
            seconds = min(room_s, seconds + min(room_s, 0))
        self._target.shift_clock(self.board.clock_offset_ns / 1e9 + seconds)
        super().advance(seconds)

    def _running_pids(self) -> list[int]:
        """Return the processes that must be idle before a jump. Those that are suspended or on standby are left out."""
        alive = [process for process in self._launcher.processes if process.poll() is None]
        return [process.pid for process in alive if process.status() != psutil.STATUS_STOPPED]
