"""The time warp: when all threads of all workers are waiting, their clocks *jump* toward the end of the earliest wait.

A waiting thread announces in shared memory when its wait will end, and the deployment moves the clocks. Only the waits
that ``warped_waits`` patches are announced. A thread in any other wait counts as busy, and time passes as usual.
"""

import contextlib
import ctypes
import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import TypeVar

from fencepost.engine.stopwatch import process_tree
from fencepost.program.worker_protocol import map_shared_file

ResultT = TypeVar("ResultT")

FAST_POLL_S = 0.005  # while the clock is jumping; also how long a thread waits before it counts as idle
SLOW_POLL_S = 0.05  # at other times, to save CPU time
FAST_POLLING_NS = 100_000_000  # how long after a jump the next one is expected
MAX_JUMP_NS = 100_000_000  # a server's timers cannot be announced, so a jump must not overshoot them by much
SERVER_REACTION_NS = 15_000_000  # the time that a server needs to notice a jump
FOREVER_S = 1e9  # a wait without a timeout, in a form that fits into 64 bits of nanoseconds
THREAD_ID_LIMIT = 2**22  # PID_MAX_LIMIT of Linux; the file is sparse, so unused ids cost nothing
BUSY = 0
"""Stands in for the end of a wait if the thread may be working. This time is in the past, so it forbids any jump."""
GREENLET_LIBRARIES = ("gevent", "eventlet")


class _SharedTimes(ctypes.Structure):
    _fields_ = (  # type: ignore[mutable-override]  # ctypes reads it only once
        ("skipped_ns", ctypes.c_int64),
        ("last_jump_ns", ctypes.c_int64),
        ("wait_ends_ns", ctypes.c_int64 * THREAD_ID_LIMIT),
        ("is_exempt", ctypes.c_bool * THREAD_ID_LIMIT),
    )
    skipped_ns: int  # the sum of all jumps
    last_jump_ns: int  # by the real clock
    wait_ends_ns: "ctypes.Array[ctypes.c_int64]"  # by thread id, on the warped clock
    is_exempt: "ctypes.Array[ctypes.c_bool]"  # by thread id


class TimeWarp:
    """The warped monotonic clock that all processes of the deployment in ``directory`` share."""

    def __init__(self, directory: Path, real_clock_ns: Callable[[], int] = time.monotonic_ns) -> None:
        memory = map_shared_file(str(directory / "time warp"), ctypes.sizeof(_SharedTimes))
        self._shared = _SharedTimes.from_buffer(memory)
        self._real_clock_ns = real_clock_ns

    @property
    def skipped_s(self) -> float:
        """The sum of all jumps so far."""
        return self._shared.skipped_ns / 1e9

    def monotonic_ns(self) -> int:
        """Return the warped time in nanoseconds."""
        return self._real_clock_ns() + self._shared.skipped_ns

    def monotonic(self) -> float:
        """Return the warped time in seconds."""
        return self.monotonic_ns() / 1e9

    def poll_interval_s(self) -> float:
        """Return how long to wait, in real time, before reading the clock again."""
        return FAST_POLL_S if self._since_last_jump_ns() < FAST_POLLING_NS else SLOW_POLL_S

    def jump(self, worker_pids: Iterable[int], server_pids: Iterable[int]) -> int:
        """Advance the clock if all workers and servers are idle. Return the nanoseconds that were skipped."""
        try:
            threads = [thread for thread in _threads_of(worker_pids) if not self._shared.is_exempt[thread]]
            first_end_ns = min((self._shared.wait_ends_ns[thread] for thread in threads), default=BUSY)
            distance_ns = min(MAX_JUMP_NS, first_end_ns - self.monotonic_ns())
            if distance_ns <= 0 or not all(self._is_server_idle(pid) for pid in server_pids):
                return 0
        except OSError:  # a process has just exited, or its threads cannot be listed
            return 0
        for thread in threads:  # a thread may have woken up in the meantime, so each must announce its wait again
            self.announce_wait(thread, BUSY)
        self._shared.skipped_ns += distance_ns
        self._shared.last_jump_ns = self._real_clock_ns()
        return distance_ns

    def announce_wait(self, thread_id: int, end_ns: int) -> None:
        """Permit jumps up to this time, as far as this thread is concerned."""
        self._shared.wait_ends_ns[thread_id] = end_ns

    @contextlib.contextmanager
    def exempting_this_thread(self) -> Iterator[None]:
        """Let the clock jump whatever the calling thread does within the context."""
        thread_id = threading.get_native_id()
        self._shared.is_exempt[thread_id] = not _has_greenlets()  # with them, the thread is shared
        try:
            yield
        finally:
            self._shared.is_exempt[thread_id] = False

    def wait(self, poll: Callable[[float], ResultT], timeout_s: float | None) -> ResultT:
        """Call ``poll(seconds)`` in short steps, until it returns a true value or the warped timeout expires."""
        timeout_s = FOREVER_S if timeout_s is None else min(timeout_s, FOREVER_S)
        deadline = self.monotonic() + timeout_s
        result = poll(min(FAST_POLL_S, timeout_s))
        while not result:
            step_s = min(self.poll_interval_s(), deadline - self.monotonic())
            if step_s <= 0:
                break
            # Jumps stop one step before the deadline, so that the thread does not wake up too late.
            end_ns = BUSY if _has_unwarped_timers() else round((deadline - FAST_POLL_S) * 1e9)
            self.announce_wait(threading.get_native_id(), end_ns)
            result = poll(step_s)
        return result

    def _since_last_jump_ns(self) -> int:
        return self._real_clock_ns() - self._shared.last_jump_ns

    def _is_server_idle(self, pid: int) -> bool:
        if self._since_last_jump_ns() <= SERVER_REACTION_NS:
            return False
        return ") S " in Path(f"/proc/{pid}/stat").read_text()  # the state "sleeping" follows the command's name


def _threads_of(pids: Iterable[int]) -> list[int]:
    """Return the threads of these processes and their descendants. Raise ``OSError`` rather than miss any."""
    os.stat("/proc/thread-self/children")  # without CONFIG_PROC_CHILDREN, descendants would be overlooked
    threads: list[int] = []
    for root in pids:
        for pid in process_tree(root):
            threads.extend(int(name) for name in os.listdir(f"/proc/{pid}/task"))
    return threads


def _has_unwarped_timers() -> bool:
    """Return whether this process may have a timer that would not follow a jump: an alarm, or a greenlet's timer."""
    seconds_until_alarm, _interval = signal.getitimer(signal.ITIMER_REAL)
    return seconds_until_alarm > 0 or _has_greenlets()


def _has_greenlets() -> bool:
    return any(library in sys.modules for library in GREENLET_LIBRARIES)
