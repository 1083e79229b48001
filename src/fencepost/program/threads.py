"""Run two calls concurrently, in two threads."""

import contextlib
import sys
import threading
from collections.abc import Callable, Iterator

from fencepost.base.host.idle import IDLE_POLL_S, poll_until_idle
from fencepost.program.moments import MomentMatcher, at_moment, no_moment, nth_return

FAST_SWITCH_INTERVAL_S = 1e-6
"""With Python's default of 5 ms, a short call is over before the other thread gets a turn."""

PREEMPTED_THREADS: set[int] = set()
"""The threads that are paused at a moment. A statement that reaches a proxy meanwhile is not theirs."""

BACKGROUND_THREADS = ("MainThread", "asyncio_", "AnyIO", "fencepost")
"""How the names of the main thread, the thread pools of event loops and the threads of a proxy begin."""


def in_two_threads(
    call: Callable[[], object],
    number: int,
    other: Callable[[], object],
    function: str,
    other_number: int = 0,
    other_function: str = "",
) -> None:
    """Run ``call``; when the named C function has returned ``number`` times, run ``other`` in a second thread.

    If ``other_number`` is given, the second thread pauses in the same way until the first call is over. If either
    thread has to wait for the other, both resume.
    """
    preempt_at_moment(call, nth_return(number, function), other, nth_return(other_number, other_function))


def preempt_at_moment(
    call: Callable[[], object],
    moment: MomentMatcher,
    other: Callable[[], object],
    other_moment: MomentMatcher = no_moment,
) -> None:
    """Run ``call``, and pause it at ``moment`` while a second thread runs ``other``.

    The call resumes when the second thread has finished, is blocked, or has paused at ``other_moment``. A paused second
    thread resumes when the call has finished or is blocked.
    """
    call_resumed = threading.Event()
    call_finished = threading.Event()

    @preempted()
    def pause_call() -> None:
        thread.start()
        for _ in poll_until_idle():
            if not thread.is_alive():
                break
            thread.join(IDLE_POLL_S)
        call_resumed.set()

    @preempted()
    def pause_other() -> None:
        call_resumed.wait()
        # If everything is idle before the call has finished, the call is waiting for this thread.
        for _ in poll_until_idle():
            if call_finished.wait(IDLE_POLL_S):
                break

    thread = threading.Thread(target=at_moment, args=(other, other_moment, pause_other))
    try:
        at_moment(call, moment, pause_call)
    finally:
        call_resumed.set()
        call_finished.set()
        if thread.ident is not None:  # it never starts if the call does not reach the moment
            thread.join()


@contextlib.contextmanager
def preempted() -> Iterator[None]:
    """List the calling thread in ``PREEMPTED_THREADS`` within the context."""
    PREEMPTED_THREADS.add(threading.get_ident())
    try:
        yield
    finally:
        PREEMPTED_THREADS.discard(threading.get_ident())


def other_threads() -> list[threading.Thread]:
    """Return the running threads, except for ``BACKGROUND_THREADS``."""
    return [each for each in threading.enumerate() if not each.name.startswith(BACKGROUND_THREADS)]


def at_once(call: Callable[[], object], other: Callable[[], object]) -> None:
    """Run both calls at full speed, each in its own thread. How they interleave is up to the scheduler."""
    both_ready = threading.Barrier(2)

    def make_other() -> None:
        both_ready.wait()
        other()

    original_interval = sys.getswitchinterval()
    thread = threading.Thread(target=make_other)
    thread.start()
    sys.setswitchinterval(FAST_SWITCH_INTERVAL_S)
    both_ready.wait()
    try:
        call()
    finally:
        thread.join()
        sys.setswitchinterval(original_interval)
