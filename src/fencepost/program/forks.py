"""Run a call in a forked child process, which inherits the open connections of its parent."""

import os
import signal
import sys
import traceback
import warnings
from collections.abc import Callable

from fencepost.program.threads import at_once, in_two_threads

FORK_TIMEOUT_S = 100
"""A child is killed after this time: it may wait forever for a lock that it inherited without the owning thread."""


def in_a_copy(call: Callable[[], object]) -> None:
    """Run ``call`` in a fork of this process, and wait until the child has exited."""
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
    os.waitpid(pid, 0)


def beside_a_copy(call: Callable[[], object], other: Callable[[], object]) -> None:
    """Run ``call`` while a fork of this process runs ``other``."""
    at_once(call, lambda: in_a_copy(other))


def copied_within(call: Callable[[], object], number: int, other: Callable[[], object], function: str) -> None:
    """Run ``call``; when the named C function has returned ``number`` times, a second thread forks.

    The child process runs ``other``.
    """
    in_two_threads(call, number, lambda: in_a_copy(other), function)
