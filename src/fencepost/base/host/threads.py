"""Reads from Linux's /proc what a thread is doing. Each function raises ``OSError`` if the thread has exited."""

import os
import platform
import re
from typing import NamedTuple

# The system calls in which a thread may wait for another thread or process.
_SYSCALL_NAMES = {
    "x86_64": {
        0: "read",
        34: "pause",
        61: "wait4",
        72: "fcntl",
        73: "flock",
        130: "rt_sigsuspend",
        202: "futex",
        247: "waitid",
    },
    "aarch64": {25: "fcntl", 32: "flock", 63: "read", 95: "waitid", 98: "futex", 133: "rt_sigsuspend", 260: "wait4"},
}.get(platform.machine())
_STATE = re.compile(r"^State:\s*(\w)", re.MULTILINE)
_CAUGHT_SIGNALS = re.compile(r"^SigCgt:\s*(\w+)", re.MULTILINE)
_CONTEXT_SWITCHES = re.compile(r"ctxt_switches:\s*(\d+)")


class Syscall(NamedTuple):
    name: str | None
    """None for a call that is not in the table above."""
    arguments: list[int]


class ThreadStatus:
    """The status of a thread when this object is created; see proc_pid_status(5)."""

    def __init__(self, pid: int, thread_id: int) -> None:
        self._text = _read(pid, thread_id, "status")
        state = _STATE.search(self._text)
        self._state = state[1] if state else None

    @property
    def is_asleep(self) -> bool:
        """A thread that is being woken still shows its system call, but no longer counts as asleep."""
        return self._state == "S"

    @property
    def is_busy(self) -> bool:
        """Whether it is running, or waits for a CPU or for the disk."""
        return self._state in ("R", "D")

    @property
    def context_switches(self) -> int:
        """If a thread that is asleep has the same number twice, it has not run in between."""
        return sum(map(int, _CONTEXT_SWITCHES.findall(self._text)))

    def may_catch(self, signal_number: int) -> bool:
        """Return whether the process has a handler for a signal, or else the kernel does not say."""
        caught = _CAUGHT_SIGNALS.search(self._text)
        return caught is None or bool(int(caught[1], 16) >> (signal_number - 1) & 1)


def current_syscall(pid: int, thread_id: int) -> Syscall | None:
    """Return the system call in which a thread is blocked. None if there is none, or the architecture is unknown."""
    number, *arguments = _read(pid, thread_id, "syscall").split() or [""]
    if _SYSCALL_NAMES is None or not number.isdigit():
        return None
    return Syscall(_SYSCALL_NAMES.get(int(number)), [int(argument, 16) for argument in arguments])


def thread_ids(pid: int) -> set[int]:
    return {int(name) for name in os.listdir(f"/proc/{pid}/task")}


def _read(pid: int, thread_id: int, name: str) -> str:
    # Text mode would import a codec. If another thread forked just then, its child would inherit the import's lock.
    with open(f"/proc/{pid}/task/{thread_id}/{name}", "rb") as file:
        return file.read().decode("ascii", errors="replace")
