"""Each fork has a frozen clock of its own, so processes that take turns pass the time on in shared memory."""

import mmap

from fencepost.storage.time.clock import VirtualClock

_TIME = 0
_STORAGE_LAG = 1


class SharedClock:
    """The latest time of day that this process or one of its later forks has published."""

    def __init__(self, clock: VirtualClock) -> None:
        self._clock = clock
        self._values = memoryview(mmap.mmap(-1, 16)).cast("d")
        self.publish()

    def publish(self) -> None:
        """Call this before another process runs."""
        self._values[_TIME] = max(self._values[_TIME], self._clock.now())
        self._values[_STORAGE_LAG] = max(self._values[_STORAGE_LAG], self._clock.storage_lag_s)

    def catch_up(self) -> None:
        """Call this after another process has run."""
        if self._values[_TIME] > self._clock.now():
            self._clock.move_to(self._values[_TIME])
        self._clock.storage_lag_s = self._values[_STORAGE_LAG]
