"""How the supervisor tells a check that is slow from one that hangs. A check that keeps making calls is never stopped.

A single call that hangs shows in the ``ActivityMonitor``. The heartbeat is for a hang anywhere else, as in the user's
model.
"""

import contextlib
import faulthandler
import mmap
import signal
import threading
from collections.abc import Iterator
from typing import IO

HANG_SIGNAL = signal.SIGUSR1
"""The supervisor sends this when a call hangs: the check then reports the call and exits."""
STALL_SIGNAL = signal.SIGUSR2
"""The supervisor sends this when a check hangs elsewhere: it then writes down the stacks of its threads, and dies."""

# A runner runs one job at a time, so whatever its forks do is progress of that job. That includes the baseline of an
# inferred model. Only a change of the count matters, so it needs no lock.
_heartbeats = memoryview(mmap.mmap(-1, 8)).cast("Q")


def heartbeat() -> None:
    """Tell the supervisor that the current job is making progress."""
    _heartbeats[0] += 1


def heartbeat_count() -> int:
    """Return a number that changes with each heartbeat of this process or of one of its forks."""
    return _heartbeats[0]


def write_stacks_on_stall(file: IO[str]) -> None:
    """Handle ``STALL_SIGNAL``. Unlike a handler in Python, this also works if a thread hangs in C, or holds the GIL."""
    faulthandler.register(STALL_SIGNAL, file, all_threads=True, chain=True)


@contextlib.contextmanager
def hang_signal_delayed() -> Iterator[None]:
    """Handle ``HANG_SIGNAL`` only after the context.

    Blocking it is not enough: the kernel delivers it to another thread, and Python still runs the handler here.
    """
    if threading.current_thread() is not threading.main_thread():  # no handler runs in this thread
        yield
        return
    received: list[int] = []
    handler = signal.signal(HANG_SIGNAL, lambda number, _frame: received.append(number))
    try:
        yield
    finally:
        signal.signal(HANG_SIGNAL, handler)
        if received:
            signal.raise_signal(HANG_SIGNAL)
