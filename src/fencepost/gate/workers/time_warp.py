"""The time warp: when all threads of all workers are waiting, their clocks *jump* toward the end of the earliest wait.

A waiting thread announces in shared memory when its wait will end, and the deployment moves the clocks. Only the waits
that ``warped_waits`` patches are announced. A thread in any other wait counts as busy, and time passes as usual.

Short jumps suffice for most checks. To get through a long job or a lease, the deployment *fast-forwards* instead: it
makes long jumps, and in return looks more closely at whether everything is idle.
"""

import contextlib
import ctypes
import math
import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from fencepost.base.host.processes import process_tree
from fencepost.base.host.threads import ThreadStatus, current_syscall
from fencepost.deployment.protocol import map_shared_file
from fencepost.schedules.hosts import Sleep
from fencepost.schedules.sleeping import lock_sleep

FAST_POLL_S = 0.005  # while the clock is jumping; also how long a thread waits before it counts as idle
FAST_FORWARD_POLL_S = 0.001
SLOW_POLL_S = 0.05  # at other times, to save CPU time
FAST_POLLING_NS = 100_000_000  # how long after a jump the next one is expected
MAX_JUMP_NS = 100_000_000  # a server's timers cannot be announced, so a jump must not overshoot them by much
SERVER_REACTION_NS = 15_000_000  # the time that a server needs to notice a jump
STALL_NS = 200_000_000  # a thread that wakes up this late shows that the machine is overloaded
FOREVER_S = 1e9  # a wait without a timeout, in a form that fits into 64 bits of nanoseconds
THREAD_ID_LIMIT = 2**22  # PID_MAX_LIMIT of Linux; the file is sparse, so unused ids cost nothing
BUSY = 0
"""Stands in for the end of a wait if the thread may be working. This time is in the past, so it forbids any jump."""
GREENLET_LIBRARIES = ("gevent", "eventlet")

_UNTIMED_WAITS = ("wait4", "waitid", "rt_sigsuspend", "pause")


class WakeSource(NamedTuple):
    """What can end a wait, apart from its timeout."""

    is_silent: Callable[[], bool]
    """Returns whether nothing is on its way from outside of the workers, so that the waiting thread counts as idle."""
    is_redis: bool = False
    """Redis has timers of its own, such as the timeout of BLPOP."""


WORKER = WakeSource(lambda: True)
"""Another thread or process of the worker."""


class _SharedTimes(ctypes.Structure):
    _fields_ = (  # type: ignore[mutable-override]  # ctypes reads it only once
        ("skipped_ns", ctypes.c_int64),
        ("leaps", ctypes.c_int64),
        ("last_jump_ns", ctypes.c_int64),
        ("last_work_ns", ctypes.c_int64),
        ("last_stall_ns", ctypes.c_int64),
        ("is_fast_forwarding", ctypes.c_bool),
        ("is_waiting", ctypes.c_bool * THREAD_ID_LIMIT),
        ("idle_at_ns", ctypes.c_int64 * THREAD_ID_LIMIT),
        ("waits_for_redis", ctypes.c_bool * THREAD_ID_LIMIT),
        ("wait_ends_ns", ctypes.c_int64 * THREAD_ID_LIMIT),
        ("is_exempt", ctypes.c_bool * THREAD_ID_LIMIT),
    )
    skipped_ns: int  # the sum of all jumps
    leaps: int
    last_jump_ns: int  # by the real clock
    last_work_ns: int  # when any thread last began to wait, by the real clock
    last_stall_ns: int  # by the warped clock
    is_fast_forwarding: bool
    # The rest is indexed by thread id.
    is_waiting: ctypes.Array[ctypes.c_bool]
    idle_at_ns: ctypes.Array[ctypes.c_int64]  # when it last found that it had nothing to do, by the real clock
    waits_for_redis: ctypes.Array[ctypes.c_bool]
    wait_ends_ns: ctypes.Array[ctypes.c_int64]  # how far the next jump may go, on the warped clock
    is_exempt: ctypes.Array[ctypes.c_bool]


class TimeWarp:
    """The warped monotonic clock that all processes of the deployment in ``directory`` share."""

    def __init__(self, directory: Path, real_clock_ns: Callable[[], int] = time.monotonic_ns) -> None:
        memory = map_shared_file(str(directory / "time warp"), ctypes.sizeof(_SharedTimes))
        self._shared = _SharedTimes.from_buffer(memory)
        self._real_clock_ns = real_clock_ns
        self._previous_sleeps: dict[int, int | None] = {}
        self._last_change_ns = 0

    @property
    def skipped_s(self) -> float:
        """The sum of all jumps so far."""
        return self._shared.skipped_ns / 1e9

    @property
    def leaps(self) -> int:
        """How often ``leap`` has been called."""
        return self._shared.leaps

    def monotonic_ns(self) -> int:
        """Return the warped time in nanoseconds."""
        return self._real_clock_ns() + self._shared.skipped_ns

    def monotonic(self) -> float:
        """Return the warped time in seconds."""
        return self.monotonic_ns() / 1e9

    @property
    def is_fast_forwarding(self) -> bool:
        """Whether ``fast_forward`` is in use instead of ``jump``. Threads then announce more kinds of waits."""
        return self._shared.is_fast_forwarding

    @is_fast_forwarding.setter
    def is_fast_forwarding(self, value: bool) -> None:
        self._shared.is_fast_forwarding = value

    def poll_interval_s(self) -> float:
        """Return how long to wait, in real time, before reading the clock again."""
        since_jump_ns = self._since_last_jump_ns()
        if since_jump_ns < FAST_POLLING_NS:
            return self._shortest_poll_s()
        return FAST_POLL_S if self.is_fast_forwarding else SLOW_POLL_S

    def jump(self, worker_pids: Iterable[int], server_pids: Iterable[int]) -> int:
        """Advance the clock a little if all workers and servers are idle. Return the nanoseconds that were skipped."""
        try:
            threads = [thread for _, thread in _threads_of(worker_pids) if not self._shared.is_exempt[thread]]
            first_end_ns = min((self._shared.wait_ends_ns[thread] for thread in threads), default=BUSY)
            distance_ns = min(MAX_JUMP_NS, first_end_ns - self.monotonic_ns())
            if distance_ns <= 0 or not all(self._has_server_reacted() and not _is_running(pid) for pid in server_pids):
                return 0
        except OSError:  # a process has just exited, or its threads cannot be listed
            return 0
        return self._skip(distance_ns, threads)

    def fast_forward(
        self,
        worker_pids: Iterable[int],
        server_pids: Iterable[int],
        max_s: float,
        oversleeping_pids: Iterable[int] = (),
    ) -> int:
        """Like ``jump``, but by up to ``max_s``. The waits of ``oversleeping_pids``, which are workers, may end late.

        A long jump would do harm while a thread has been woken but has not run yet. So each thread must have found
        that it has nothing to do *after* the last one stopped working.
        """
        shared = self._shared
        try:
            threads = _threads_of(worker_pids)
            oversleeping = {thread for _, thread in _threads_of(oversleeping_pids)}
            waiting = self._confirmed_waits(threads)
            if waiting is None:
                return 0
            punctual = [thread for thread in waiting if thread not in oversleeping]
            distance_ns = max(MAX_JUMP_NS, round(max_s * 1e9))
            for thread in punctual:
                distance_ns = min(distance_ns, shared.wait_ends_ns[thread] - self.monotonic_ns())
            if any(shared.waits_for_redis[thread] for thread in punctual):
                distance_ns = min(distance_ns, MAX_JUMP_NS) if self._has_server_reacted() else 0
            helpers = [thread for _, thread in threads if shared.is_exempt[thread]]
            helpers += [pid for server in server_pids for pid in process_tree(server)]
            if distance_ns <= 0 or any(_is_running(helper) for helper in helpers):
                return 0
        except OSError:  # as in ``jump``
            return 0
        return self._skip(distance_ns, waiting)

    def leap(self, distance_ns: int) -> None:
        """Advance the clock, whatever the threads are doing."""
        self._shared.leaps += 1
        self._skip(distance_ns, ())

    def announce_wait(self, thread_id: int, end_ns: int) -> None:
        """Permit jumps up to this time, as far as this thread is concerned."""
        self._shared.wait_ends_ns[thread_id] = end_ns

    def has_stalled_since(self, moment: float) -> bool:
        """Return whether a thread has had to wait long for a CPU after this time of the warped clock."""
        return self._shared.last_stall_ns > moment * 1e9

    @contextlib.contextmanager
    def exempting_this_thread(self) -> Iterator[None]:
        """Let the clock jump whatever the calling thread does within the context."""
        thread_id = threading.get_native_id()
        self._shared.is_exempt[thread_id] = not _has_greenlets()  # with them, the thread is shared
        try:
            yield
        finally:
            self._shared.is_exempt[thread_id] = False

    def wait[ResultT](
        self, poll: Callable[[float], ResultT], timeout_s: float | None, source: WakeSource = WORKER
    ) -> ResultT:
        """Call ``poll(seconds)`` in short steps, until it returns a true value or the warped timeout expires."""
        shared = self._shared
        thread_id = threading.get_native_id()
        timeout_s = FOREVER_S if timeout_s is None else min(timeout_s, FOREVER_S)
        deadline = self.monotonic() + timeout_s
        alarm = _Alarm(self)
        shared.last_work_ns = self._real_clock_ns()
        try:
            result = poll(min(self._shortest_poll_s(), timeout_s))
            while not result:
                step_s = min(self.poll_interval_s(), deadline - self.monotonic())
                if step_s <= 0:
                    break
                # A signal handler may have waited in the meantime, so write these at each step.
                shared.is_waiting[thread_id] = True
                shared.waits_for_redis[thread_id] = source.is_redis
                alarm.follow_jumps()
                is_idle = source.is_silent() and not _has_greenlets()
                # Jumps stop one step before the deadline, so that the thread does not wake up too late.
                end_ns = round((min(deadline, alarm.latest_jump_end()) - self._shortest_poll_s()) * 1e9)
                self.announce_wait(thread_id, max(BUSY, end_ns) if is_idle else BUSY)
                step_end_ns = self._real_clock_ns() + round(step_s * 1e9)
                result = poll(step_s)
                if is_idle and not result:
                    shared.idle_at_ns[thread_id] = step_end_ns
                if self._real_clock_ns() - step_end_ns > STALL_NS:
                    shared.last_stall_ns = self.monotonic_ns()
        finally:
            self.announce_wait(thread_id, BUSY)
            shared.is_waiting[thread_id] = False
            alarm.follow_jumps()
        return result

    def _confirmed_waits(self, threads: list[tuple[int, int]]) -> list[int] | None:
        """Return the threads that have announced a wait, or None unless all threads are known to be idle."""
        shared = self._shared
        sleeps: dict[int, int | None] = {}  # None for a thread that has announced its wait
        for pid, thread in threads:
            if shared.is_exempt[thread]:
                continue
            if shared.is_waiting[thread]:
                sleeps[thread] = None
            elif (sleep := _untimed_sleep(pid, thread)) is not None:
                sleeps[thread] = sleep
            else:
                return None
        if sleeps != self._previous_sleeps:  # a thread has run, started or exited without announcing it
            self._previous_sleeps = sleeps
            self._last_change_ns = self._real_clock_ns()
            return None
        waiting = [thread for thread, sleep in sleeps.items() if sleep is None]
        last_event_ns = max(shared.last_work_ns, shared.last_jump_ns, self._last_change_ns)
        is_confirmed = all(
            shared.wait_ends_ns[thread] != BUSY and shared.idle_at_ns[thread] > last_event_ns for thread in waiting
        )
        return waiting if sleeps and is_confirmed else None

    def _skip(self, distance_ns: int, threads: Iterable[int]) -> int:
        for thread in threads:  # a thread may have woken up in the meantime, so each must announce its wait again
            self.announce_wait(thread, BUSY)
        self._shared.skipped_ns += distance_ns
        self._shared.last_jump_ns = self._real_clock_ns()
        return distance_ns

    def _shortest_poll_s(self) -> float:
        return FAST_FORWARD_POLL_S if self.is_fast_forwarding else FAST_POLL_S

    def _since_last_jump_ns(self) -> int:
        return self._real_clock_ns() - self._shared.last_jump_ns

    def _has_server_reacted(self) -> bool:
        return self._since_last_jump_ns() > SERVER_REACTION_NS


class _Alarm:
    """The timer behind SIGALRM, during one wait. The kernel does not follow a jump, so the main thread resets it."""

    def __init__(self, warp: TimeWarp) -> None:
        self._warp = warp
        self._skipped_s = warp.skipped_s

    def follow_jumps(self) -> None:
        """Bring the alarm forward by the time that was skipped since the last call."""
        distance_s = self._warp.skipped_s - self._skipped_s
        self._skipped_s += distance_s
        if distance_s and threading.get_native_id() == os.getpid():
            remaining_s, interval_s = signal.getitimer(signal.ITIMER_REAL)
            if remaining_s:
                signal.setitimer(signal.ITIMER_REAL, max(remaining_s - distance_s, FAST_FORWARD_POLL_S), interval_s)

    def latest_jump_end(self) -> float:
        """Return the time on the warped clock beyond which no jump may go."""
        remaining_s, _interval = signal.getitimer(signal.ITIMER_REAL)
        if not remaining_s:
            return math.inf
        return self._warp.monotonic() + remaining_s if self._warp.is_fast_forwarding else BUSY


def _threads_of(pids: Iterable[int]) -> list[tuple[int, int]]:
    """Return the pid and id of each thread of these processes and their descendants, or else raise ``OSError``."""
    os.stat("/proc/thread-self/children")  # without CONFIG_PROC_CHILDREN, descendants would be overlooked
    threads: list[tuple[int, int]] = []
    for root in pids:
        for pid in process_tree(root):
            threads.extend((pid, int(name)) for name in os.listdir(f"/proc/{pid}/task"))
    return threads


def _untimed_sleep(pid: int, thread_id: int) -> int | None:
    """Return None unless the thread sleeps until a child exits, a lock is released, or a pipe has data.

    Otherwise return its number of context switches: if two calls agree, the thread has not run between them.
    Raise ``OSError`` if it has exited.
    """
    status = ThreadStatus(pid, thread_id)
    if not status.is_asleep:
        return None
    if thread_id == pid and status.may_catch(signal.SIGALRM):  # an alarm may be its timeout, as in RQ
        return None
    call = current_syscall(pid, thread_id)
    if call is None:
        return None
    if call.name == "read":
        is_untimed = os.readlink(f"/proc/{pid}/fd/{call.arguments[0]}").startswith("pipe:")
    else:
        is_untimed = call.name in _UNTIMED_WAITS or lock_sleep(pid, thread_id) is Sleep.FOREVER
    return status.context_switches if is_untimed else None


def _is_running(thread_id: int) -> bool:
    """Return whether a thread or process works, or waits for a CPU or a disk. Raise ``OSError`` if it is gone."""
    return ThreadStatus(thread_id, thread_id).is_busy


def _has_greenlets() -> bool:
    """Return whether this process may have timers that would not follow a jump."""
    return any(library in sys.modules for library in GREENLET_LIBRARIES)
