"""Tells the processes of a reproducer when a debugger has stopped one of them.

A reproducer takes a process that does not move for one that waits for a lock, and lets another go on. At a breakpoint,
that would change the schedule.
"""

import contextlib
import functools
import math
import mmap
import signal
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.base.patching.imports import when_imported

_WAITS_FOR_USER = (("pdb", "Pdb", "interaction"), ("pydevd", "PyDB", "do_wait_suspend"))
"""The module, the class and the method. ipdb and pdb++ build on the first, and debugpy and PyCharm on the second."""

_stopped_until = memoryview(mmap.mmap(-1, 8)).cast("d")  # in memory that all forks share
_stopped_until[0] = -math.inf


def end_of_last_stop() -> float:
    """Return the time of ``time.monotonic`` at which the user has last continued, or infinity until they do."""
    return _stopped_until[0]


def is_stopped() -> bool:
    return end_of_last_stop() == math.inf


def wait_beyond_stops(wait: Callable[[float], object], timeout_s: float) -> bool:
    """Call ``wait(timeout_s)`` until it succeeds, or until that much time has passed without a stop."""
    while not wait(timeout_s):
        if time.monotonic() - end_of_last_stop() >= timeout_s:
            return False
    return True


@contextlib.contextmanager
def noticing_stops() -> Iterator[None]:
    """Enter this before the first fork."""
    with contextlib.ExitStack() as stack:
        for module, class_name, method in _WAITS_FOR_USER:
            stack.enter_context(when_imported(module, functools.partial(_noticing, class_name, method)))
        yield


def _noticing(class_name: str, method: str, module: Any) -> patched:
    debugger = getattr(module, class_name)
    wait_for_user = getattr(debugger, method)

    @functools.wraps(wait_for_user)
    def stop(*arguments: Any, **options: Any) -> Any:
        alarm_s = signal.alarm(0)  # it would end a fork that seems to hang
        _stopped_until[0] = math.inf
        try:
            return wait_for_user(*arguments, **options)
        finally:
            _stopped_until[0] = time.monotonic()
            signal.alarm(alarm_s)

    return patched(debugger, method, stop)


def address_of_debugger() -> tuple[str, int] | None:
    """Return where debugpy or PyCharm listens, if one is attached. Each fork connects to it anew."""
    holder = getattr(sys.modules.get("pydevd"), "SetupHolder", None)
    setup = getattr(holder, "setup", None)
    return (setup["client"] or "127.0.0.1", int(setup["port"])) if setup else None
