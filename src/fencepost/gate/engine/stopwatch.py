"""Measures how long a process has been able to run, so that a busy machine is not mistaken for a hang."""

import time

from fencepost.base.host.processes import CpuWaits, process_tree

MAX_WAITING_SHARE = 0.9  # the stopwatch never stops entirely, so that a hang is found on any machine
MIN_INTERVAL_S = 0.1  # asking the kernel more often would slow down the processes that are measured


class Stopwatch:
    """Counts wall-clock time, less the time that a process and its descendants have waited for a CPU."""

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self._elapsed_s = 0.0
        self._last_reading = time.monotonic()
        self._waits = CpuWaits()

    def elapsed(self) -> float:
        """Return the seconds since the stopwatch was created. The value is up to ``MIN_INTERVAL_S`` old."""
        interval_s = time.monotonic() - self._last_reading
        if interval_s <= MIN_INTERVAL_S:
            return self._elapsed_s

        waited_s = self._waits.since_last_reading(list(process_tree(self._pid)), interval_s)
        self._last_reading += interval_s
        self._elapsed_s += interval_s - min(waited_s, MAX_WAITING_SHARE * interval_s)
        return self._elapsed_s
