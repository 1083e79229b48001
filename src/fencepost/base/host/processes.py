"""Observes threads and processes."""

import contextlib
import os
import sys
from collections.abc import Iterator, Sequence
from enum import Enum, auto
from pathlib import Path

import psutil

from fencepost.base.host.process_trees import is_alive
from fencepost.base.host.system import IS_LINUX
from fencepost.base.host.thread_states import (
    darwin_children,
    darwin_is_busy,
    darwin_thread,
    darwin_threads,
    scheduler_state,
)


class RunState(Enum):
    ENDED = auto()
    ASLEEP = auto()
    BUSY = auto()
    """It is running, or waits for a CPU or for the disk."""


_RUN_STATES = {"R": RunState.BUSY, "D": RunState.BUSY, "Z": RunState.ENDED, "X": RunState.ENDED}  # see proc_pid_stat(5)


def thread_state(pid: int, thread_id: int) -> RunState:
    """Return the state of the thread with this ``threading.get_native_id()``."""
    if IS_LINUX:
        try:
            return _RUN_STATES.get(scheduler_state(f"/proc/{pid}/task/{thread_id}"), RunState.ASLEEP)
        except OSError, IndexError:  # the file is missing or empty
            return RunState.ENDED
    thread = darwin_thread(pid, thread_id)
    if thread is None:
        return RunState.ENDED
    return RunState.ASLEEP if thread.is_asleep else RunState.BUSY


def process_state(pid: int) -> RunState:
    """Return the state of another process: on Linux that of its main thread, and on macOS that of its busiest."""
    if IS_LINUX:
        return thread_state(pid, pid)
    if darwin_is_busy(pid):
        return RunState.BUSY
    return RunState.ASLEEP if darwin_threads(pid) else RunState.ENDED


def thread_count() -> int:
    """Return how many threads this process has. macOS starts some of its own, so there only Python's count."""
    if IS_LINUX:
        return len(os.listdir("/proc/self/task"))
    return len(sys._current_frames())  # noqa: SLF001 - documented


def own_children() -> list[int]:
    """Return the processes that the calling thread has started. macOS does not tell the threads apart."""
    if not IS_LINUX:
        return darwin_children(os.getpid())
    path = "/proc/thread-self/children"
    if not os.access(path, os.R_OK):  # not every kernel has this file
        return []
    with open(path, "rb") as file:
        return [int(pid) for pid in file.read().split()]


def process_tree(pid: int) -> Iterator[int]:
    """Yield a process and all its descendants. psutil would read every process of the machine for that."""
    yield pid
    if not IS_LINUX:
        for child in darwin_children(pid):
            yield from process_tree(child)
        return
    with contextlib.suppress(OSError):  # the process has just exited
        for thread in Path(f"/proc/{pid}/task").iterdir():
            for name in (thread / "children").read_text().split():
                yield from process_tree(int(name))


def is_live_child(pid: int) -> bool:
    """Return whether this is a child that has not exited. Do not reap it."""
    with contextlib.suppress(ChildProcessError):
        return os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is None
    return False


def has_live_children() -> bool:
    """Return whether any child has not exited. Reap none."""
    if not IS_LINUX:
        return any(map(is_live_child, own_children()))
    with contextlib.suppress(ChildProcessError):
        os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)  # raises if there is none; psutil is much slower
        return any(map(is_alive, psutil.Process().children()))
    return False


class CpuWaits:
    """Measures how long processes could have run, but had no CPU."""

    def __init__(self) -> None:
        self._totals_s: dict[int, float] = {}  # by process, at the last reading

    def since_last_reading(self, pids: Sequence[int], interval_s: float) -> float:
        """Return the sum of their waits. The last reading was ``interval_s`` ago."""
        read_total = _run_queue_seconds if IS_LINUX else _darwin_cpu_seconds
        totals_s = {pid: read_total(pid) for pid in pids}
        growth_s = {pid: max(0, total_s - self._totals_s.get(pid, 0)) for pid, total_s in totals_s.items()}
        self._totals_s = totals_s
        if IS_LINUX:
            return sum(growth_s.values())
        # macOS is only sampled. A process that is busy now is taken to have waited whenever it did not run.
        return sum(max(0, interval_s - ran_s) for pid, ran_s in growth_s.items() if darwin_is_busy(pid))


def _run_queue_seconds(pid: int) -> float:
    """Return how long a process has been runnable without a CPU, or 0 if the kernel does not say."""
    try:
        _on_cpu_ns, waiting_ns, *_ = Path(f"/proc/{pid}/schedstat").read_text().split()
    except OSError:
        return 0.0
    return int(waiting_ns) / 1e9


def _darwin_cpu_seconds(pid: int) -> float:
    return sum(thread.cpu_time_ns for thread in darwin_threads(pid) if thread) / 1e9
