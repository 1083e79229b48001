"""Tells a call that hangs from one that is slow because the machine is busy."""

import time

import psutil

TICK_S = 0.1
WAITING_FOR_THE_MACHINE = (psutil.STATUS_RUNNING, psutil.STATUS_DISK_SLEEP) if psutil.LINUX else ()
"""On macOS, a process is "running" even while it sleeps."""


class HangTimer:
    """The time that is left for a call. Computing and sleeping use it up, and waiting for a CPU or a disk does not.

    The time is counted in ticks of the observer, so it also stands still while the whole machine is suspended.
    """

    def __init__(self, limit_s: float) -> None:
        self._left_s = limit_s
        self._last_tick = time.monotonic()
        self._cpu_s: float | None = None

    def has_run_out(self, pid: int | None) -> bool:
        """Return whether the call in this process hangs. Ask at least once per tick, for as long as the call runs."""
        if time.monotonic() - self._last_tick >= TICK_S:
            self._last_tick = time.monotonic()
            self._charge_tick(psutil.Process(pid))
        return self._left_s <= 0

    def _charge_tick(self, process: psutil.Process) -> None:
        times = process.cpu_times()
        cpu_s = times.user + times.system
        if process.status() not in WAITING_FOR_THE_MACHINE:
            self._left_s -= TICK_S
        elif self._cpu_s is not None:
            self._left_s -= cpu_s - self._cpu_s
        self._cpu_s = cpu_s
