"""Ends a reproducer together with its processes. A standalone one embeds this module, so it does without psutil."""

import contextlib
import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import NoReturn

from fencepost.base.host.system import IS_LINUX

TERMINATION_SIGNALS = (signal.SIGTERM, signal.SIGHUP)


def exit_on_termination() -> None:
    """Turn SIGTERM and SIGHUP into an exception, so that the program can kill the processes that it has started."""

    def exit_once(number: int, _frame: object) -> NoReturn:
        for each in TERMINATION_SIGNALS:  # `timeout` sends its signal twice, which must not interrupt the cleanup
            signal.signal(each, lambda *_: None)
        sys.exit(128 + number)

    for number in TERMINATION_SIGNALS:
        if signal.getsignal(number) is not signal.SIG_IGN:  # as under `nohup`
            signal.signal(number, exit_once)


def kill_with_descendants(pid: int) -> None:
    """Kill a child that has not been reaped."""
    # A killed process has no descendants, and a running one may fork. So stop them all before any is killed.
    stopped: set[int] = set()
    found = {pid}
    while found:
        _signal_each(found, signal.SIGSTOP)
        stopped |= found
        found = {child for child, parent in parents_by_process().items() if parent in stopped} - stopped
    _signal_each(stopped, signal.SIGKILL)


def _signal_each(pids: set[int], number: signal.Signals) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def parents_by_process() -> dict[int, int]:
    """Return the parent of each process."""
    if not IS_LINUX:
        rows = subprocess.check_output(["/bin/ps", "-A", "-o", "pid=,ppid="]).splitlines()
        return {int(pid): int(parent) for pid, parent in map(bytes.split, rows)}
    parents = {}
    for pid in filter(str.isdecimal, os.listdir("/proc")):
        with contextlib.suppress(OSError):  # the process has ended
            _state, parent, *_ = Path("/proc", pid, "stat").read_bytes().rpartition(b")")[2].split()
            parents[int(pid)] = int(parent)
    return parents
