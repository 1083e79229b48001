"""Asks Linux whether a thread waits, without a timeout, for another thread or process of its worker."""

import os
import platform
import re
import signal
from pathlib import Path
from typing import NamedTuple

from fencepost.schedules.hosts import Sleep
from fencepost.schedules.sleeping import lock_sleep


class _SyscallNumbers(NamedTuple):
    read: int
    waits: tuple[int, ...]  # wait4, waitid, rt_sigsuspend, and pause where it exists


_NUMBERS = {
    "x86_64": _SyscallNumbers(0, (61, 247, 130, 34)),
    "aarch64": _SyscallNumbers(63, (260, 95, 133)),
}.get(platform.machine())
_CAUGHT_SIGNALS = re.compile(r"^SigCgt:\s*(\w+)", re.MULTILINE)
_CONTEXT_SWITCHES = re.compile(r"ctxt_switches:\s*(\d+)")


def untimed_sleep(pid: int, thread_id: int) -> int | None:
    """Return None unless the thread sleeps until a child exits, a lock is released, or a pipe has data.

    Otherwise return its number of context switches: if two calls agree, the thread has not run between them.
    Raise ``OSError`` if it has exited.
    """
    directory = Path(f"/proc/{pid}/task/{thread_id}")
    status = (directory / "status").read_text(errors="replace")
    if "State:\tS" not in status or _NUMBERS is None:
        return None
    if thread_id == pid and _handles_alarms(status):  # an alarm may be its timeout, as in RQ
        return None
    number, *arguments = (directory / "syscall").read_text().split()
    if number == str(_NUMBERS.read):
        is_untimed = os.readlink(f"/proc/{pid}/fd/{int(arguments[0], 16)}").startswith("pipe:")
    else:
        is_untimed = number in map(str, _NUMBERS.waits) or lock_sleep(pid, thread_id) is Sleep.FOREVER
    return sum(map(int, _CONTEXT_SWITCHES.findall(status))) if is_untimed else None


def is_running(thread_id: int) -> bool:
    """Return whether a thread or process works, or waits for a CPU or a disk. Raise ``OSError`` if it is gone."""
    state = Path(f"/proc/{thread_id}/task/{thread_id}/stat").read_text(errors="replace").rpartition(")")[2].split()[0]
    return state in ("R", "D")


def _handles_alarms(status: str) -> bool:
    caught = _CAUGHT_SIGNALS.search(status)
    return caught is None or bool(int(caught[1], 16) >> (signal.SIGALRM - 1) & 1)
