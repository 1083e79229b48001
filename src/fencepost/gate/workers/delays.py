"""Lets the delay of the jobs pass, in such a way that a failpoint has the same name in each run.

A scheduler polls, so which of its reads finds the jobs depends on timing. A run with a fault therefore has two phases::

    put()          the worker starts                 the worker is suspended
      |---- skipped ----|------- the lead -------|---- skipped ----|--------------
                          no job is due yet                          all jobs are due
                          "SELECT #3"                                "SELECT #1 after the delay"

Nearly all of a long delay passes before the worker starts, because a leap of minutes would make a live worker look
dead. If the delay is shorter than the lead, the clock is set back instead.
"""

import contextlib
import time
from collections.abc import Iterator

from fencepost.deployment.controller import DelayPhases
from fencepost.gate.workers import gaps
from fencepost.gate.workers.clock import WarpedClock
from fencepost.gate.workers.gaps import Unchecked
from fencepost.gate.workers.recording import RecordingDeployment
from fencepost.gate.workers.records import CameDue

ROUNDING_S = 1  # a queue may store the time at which a job is due in whole seconds
MAX_REAL_DELAY_S = 10  # a delay that cannot be skipped is waited for in each run


class Delay:
    """The delay of the jobs of one run. If it is 0, no method does anything."""

    def __init__(self, seconds: float, clock: WarpedClock, deployment: RecordingDeployment) -> None:
        if seconds > MAX_REAL_DELAY_S and not clock.moves_storage:
            raise Unchecked(gaps.DELAY_CANNOT_BE_SKIPPED)
        self._seconds = seconds
        self._clock = clock
        self._deployment = deployment
        self._none_due_until = self._all_due_at = 0.0  # by the workers' time of day

    @property
    def remaining_s(self) -> float:
        """The time until all jobs are due."""
        return max(0, self._all_due_at - self._now()) if self._all_due_at else 0

    @contextlib.contextmanager
    def enqueuing(self) -> Iterator[None]:
        """Note that jobs are enqueued at some moment within the context."""
        started = self._now()
        yield
        if self._seconds:
            self._none_due_until = started + self._seconds - ROUNDING_S
            self._all_due_at = self._now() + self._seconds + ROUNDING_S

    def shorten_to(self, lead_s: float) -> None:
        """Let the first job come due in this time, or let all be due if that is 0. No worker may be running."""
        if lead_s:
            self._clock.advance(self._none_due_until - lead_s - self._now())
        else:
            self.skip()

    @contextlib.contextmanager
    def phases(self, lead_s: float) -> Iterator[DelayPhases | None]:
        """Yield the phases for the first worker. The clock is held before a job is due, in case the machine is busy."""
        if not lead_s:
            yield None
            return
        self._clock.hold(after_s=self._none_due_until - self._now())
        try:
            yield DelayPhases(lead_s, self._skip_rest)
        finally:
            self._clock.release()

    def skip(self) -> None:
        """Make all jobs due, while any workers keep running."""
        if not self.remaining_s:
            return
        if self._clock.moves_storage:
            self._clock.leap(self.remaining_s)
        else:
            self._deployment.wait(self.remaining_s)
        self._deployment.history.append(CameDue(worker=0))

    def _skip_rest(self) -> None:
        self._clock.release()
        self.skip()

    def _now(self) -> float:
        return self._clock.board.time_of_day_ns(time.time_ns) / 1e9
