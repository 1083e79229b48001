"""Measures how long a process has been able to run, so that a busy machine is not mistaken for a hang."""

import time
from collections.abc import Iterator
from pathlib import Path

MAX_WAITING_SHARE = 0.9  # the stopwatch never stops entirely, so that a hang is found on any machine
MIN_INTERVAL_S = 0.1  # reading /proc more often would slow down the processes that are measured


class Stopwatch:
    """Counts wall-clock time, less the time that a process and its descendants have waited for a CPU."""

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self._elapsed_s = 0.0
        self._last_reading = time.monotonic()
        self._waited_s: dict[int, float] = {}  # by process, at the last reading

    def elapsed(self) -> float:
        """Return the seconds since the stopwatch was created. The value is up to ``MIN_INTERVAL_S`` old."""
        interval_s = time.monotonic() - self._last_reading
        if interval_s <= MIN_INTERVAL_S:
            return self._elapsed_s

        totals = {pid: _run_queue_seconds(pid) for pid in process_tree(self._pid)}
        waited_s = sum(max(0, total - self._waited_s.get(pid, 0)) for pid, total in totals.items())
        self._waited_s = totals
        self._last_reading += interval_s
        self._elapsed_s += interval_s - min(waited_s, MAX_WAITING_SHARE * interval_s)
        return self._elapsed_s


def process_tree(pid: int) -> Iterator[int]:
    """Yield a process and all its descendants. psutil would read every process of the machine for that."""
    yield pid
    try:
        for thread in Path(f"/proc/{pid}/task").iterdir():
            for child in (thread / "children").read_text().split():
                yield from process_tree(int(child))
    except OSError:  # the process has just exited
        return


def _run_queue_seconds(pid: int) -> float:
    """Return how long a process has been runnable without a CPU, or 0 if the kernel does not say."""
    try:
        _on_cpu_ns, waiting_ns, *_ = Path(f"/proc/{pid}/schedstat").read_text().split()
    except OSError:
        return 0.0
    return int(waiting_ns) / 1e9
