"""Run a call in a forked child process, which inherits the open connections of its parent."""

import atexit
import gc
import os
import signal
import sys
import threading
import traceback
import warnings
from collections.abc import Callable

from fencepost.base.debuggers import wait_beyond_stops
from fencepost.program.moments import at_moment, nth_return
from fencepost.program.threads import at_once, in_two_threads

FORK_TIMEOUT_S = 100
"""A child is killed after this time: it may wait forever for a lock that it inherited without the owning thread."""

MAX_PAUSE_S = 3
"""A paused call resumes after this time, since the other process may be waiting for it."""


def in_a_copy(call: Callable[[], object]) -> None:
    """Run ``call`` in a fork of this process, and wait until the child has exited."""
    os.waitpid(start_child(call), 0)


def start_child(call: Callable[[], object]) -> int:
    """Run ``call`` in a fork of this process, and return the id of the child."""
    # Forking while other threads run is intended. The filter is never removed, as catch_warnings is not thread-safe.
    warnings.filterwarnings("ignore", "This process .* is multi-threaded", DeprecationWarning)
    sys.stdout.flush()  # or the child would print the buffered output again
    pid = os.fork()
    if pid == 0:
        signal.alarm(FORK_TIMEOUT_S)  # the default action of SIGALRM terminates the process
        try:
            call()
        except Exception:  # noqa: BLE001 - it cannot propagate to the parent
            traceback.print_exc()
        finally:
            sys.stdout.flush()
            os._exit(0)  # neither return into the parent's code nor run its exit handlers
    return pid


def beside_a_copy(call: Callable[[], object], other: Callable[[], object]) -> None:
    """Run ``call`` while a fork of this process runs ``other``."""
    at_once(call, lambda: in_a_copy(other))


def copied_within(call: Callable[[], object], number: int, other: Callable[[], object], function: str) -> None:
    """Run ``call``; when the named C function has returned ``number`` times, a second thread forks.

    The child process runs ``other``.
    """
    in_two_threads(call, number, lambda: in_a_copy(other), function)


def run_exit_handlers() -> None:
    """Run the handlers of ``atexit``, and the finalizers of all unreachable objects, as an interpreter that exits."""
    atexit._run_exitfuncs()  # noqa: SLF001 - there is no public way, except to return into the parent's code
    gc.collect()


def forked_in_advance(call: Callable[[], object]) -> Callable[[], None]:
    """Fork now, before the child can inherit a handle. Return a function that lets it run ``call``."""
    reader, writer = os.pipe()

    def wait_and_call() -> None:
        os.close(writer)
        if os.read(reader, 1):
            call()

    def run() -> None:
        os.write(writer, b".")
        os.waitpid(pid, 0)

    pid = start_child(wait_and_call)
    return run


def child_ends_within(
    call: Callable[[], object],
    number: int,
    function: str,
    child: Callable[[], object],
    then: Callable[[], object] = lambda: None,
) -> None:
    """Run ``call``; when the named C function has returned ``number`` times, a second thread forks.

    The child process runs ``child`` and exits. After that, and with ``call`` still paused, the thread runs ``then``.
    """

    def fork_and_continue() -> None:
        try:
            in_a_copy(child)
            then()
        finally:
            is_done.set()

    def pause() -> None:
        thread.start()
        wait_beyond_stops(is_done.wait, MAX_PAUSE_S)

    is_done = threading.Event()
    thread = threading.Thread(target=fork_and_continue)
    if at_moment(call, nth_return(number, function), pause):
        thread.join()
