"""Detects when all other threads and child processes are blocked. This reads /proc, so it needs Linux."""

import os
import threading
from collections.abc import Iterator
from glob import glob
from pathlib import Path

IDLE_POLL_S = 0.001
"""How long callers of ``poll_until_idle`` wait between two polls."""

IDLE_POLLS_IN_A_ROW = 3
"""One poll is not enough: a thread that waits for the GIL, or hands work to another thread, looks idle, too."""

IDLE_STATES = ("S", "Z")
"""Sleeping and zombie; see proc_pid_stat(5)."""


def poll_until_idle() -> Iterator[None]:
    """Yield until all other threads and child processes are idle. The caller should wait briefly at each step."""
    idle_polls = 0
    while idle_polls < IDLE_POLLS_IN_A_ROW:
        yield
        if others_are_idle():
            idle_polls += 1
        else:
            idle_polls = 0


def others_are_idle() -> bool:
    """Whether, apart from the calling thread, no thread or child of this process is running or reading the disk."""
    own_suffix = f"/{threading.get_native_id()}"
    try:
        states = [scheduler_state(entry) for entry in proc_entries() if not entry.endswith(own_suffix)]
    except OSError:  # one of them has just exited, so it was running
        return False
    return all(state in IDLE_STATES for state in states)


def proc_entries() -> list[str]:
    """Return the directories in /proc for each thread of this process, and for each child process."""
    thread_entries = glob("/proc/self/task/*")
    child_entries = []
    for entry in thread_entries:
        children = Path(entry, "children")
        if os.access(children, os.R_OK):  # not every kernel has this file
            child_entries += [f"/proc/{pid}" for pid in children.read_text().split()]
    return thread_entries + child_entries


def scheduler_state(entry: str) -> str:
    """Return the letter for the state of the thread or process with this directory in /proc."""
    # The format is "pid (name) state ...", and the name may itself contain spaces and parentheses.
    after_name = Path(entry, "stat").read_text().rpartition(")")[2]
    return after_name.split()[0]


def real_sleep(seconds: float) -> None:
    """Block this thread for real: during a check, ``time.sleep`` only advances a virtual clock."""
    threading.Event().wait(seconds)
