"""Lets time pass when a call continues after another one has run.

The clock is frozen, and moves at the start of each call. Without more, a call that has waited for a lock would read the
same time as the call that has released it, and two files that are named after that time would collide.
"""

from fencepost.gate.engine.calling import TIME_BETWEEN_CALLS_S
from fencepost.storage.time.clock import VirtualClock


class Handover:
    """The pauses of one actor or task, which takes turns with others."""

    def __init__(self, clock: VirtualClock) -> None:
        self._clock = clock
        self._paused_at: float | None = None

    def pause(self) -> None:
        self._paused_at = self._clock.now()

    def resume(self) -> None:
        """Advance the clock if another call has run. That has moved it, too, as it started or resumed."""
        if self._paused_at not in (None, self._clock.now()):
            self._clock.advance(TIME_BETWEEN_CALLS_S)
        self.pause()  # a wait for a lock begins without notice
