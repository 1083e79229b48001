"""Waits until all other threads and child processes are blocked."""

import threading
from collections.abc import Iterator

from fencepost.base.debuggers import is_stopped
from fencepost.base.host.thread_states import others_are_idle

IDLE_POLL_S = 0.001
"""How long callers of ``poll_until_idle`` wait between two polls."""

IDLE_POLLS_IN_A_ROW = 3
"""One poll is not enough: a thread that waits for the GIL, or hands work to another thread, looks idle, too."""


def poll_until_idle() -> Iterator[None]:
    """Yield until all other threads and child processes are idle. The caller should wait briefly at each step."""
    idle_polls = 0
    while idle_polls < IDLE_POLLS_IN_A_ROW:
        yield
        if others_are_idle() and not is_stopped():
            idle_polls += 1
        else:
            idle_polls = 0


def real_sleep(seconds: float) -> None:
    """Block this thread for real: during a check, ``time.sleep`` only advances a virtual clock."""
    threading.Event().wait(seconds)
