"""Asks Linux whether a thread waits, without a timeout, for another thread or process of its worker."""

import os
import signal

from fencepost.base.host.threads import ThreadStatus, current_syscall
from fencepost.schedules.hosts import Sleep
from fencepost.schedules.sleeping import lock_sleep

_UNTIMED_WAITS = ("wait4", "waitid", "rt_sigsuspend", "pause")


def untimed_sleep(pid: int, thread_id: int) -> int | None:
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


def is_running(thread_id: int) -> bool:
    """Return whether a thread or process works, or waits for a CPU or a disk. Raise ``OSError`` if it is gone."""
    return ThreadStatus(thread_id, thread_id).is_busy
