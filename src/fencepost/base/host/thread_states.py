"""Asks the kernel whether threads can run: Linux through /proc, and macOS through libproc.

psutil cannot tell. It has no state for a thread, and on macOS it reports a sleeping process as running.
"""

import ctypes
import functools
import os
import struct
import threading
from glob import glob
from pathlib import Path
from typing import NamedTuple

from fencepost.base.host.system import IS_LINUX

IDLE_STATES = ("S", "Z")
"""Sleeping and zombie; see proc_pid_stat(5)."""

# See <sys/proc_info.h> and <mach/thread_info.h> of macOS.
PROC_PIDTHREADINFO = 5
PROC_PIDLISTTHREADS = 6
PROC_PIDTHREADID64INFO = 15
PROC_THREADINFO = struct.Struct("=QQ8xi84x")  # the user time, the system time and the state
TH_STATE_WAITING = 3
MAX_LISTED = 1024  # threads or children of one process


def others_are_idle() -> bool:
    """Whether, apart from the calling thread, no thread or child of this process is running or reading the disk."""
    if not IS_LINUX:
        return not any(map(darwin_is_busy, [os.getpid(), *darwin_children(os.getpid())]))
    own_suffix = f"/{threading.get_native_id()}"
    try:
        states = [scheduler_state(entry) for entry in proc_entries() if not entry.endswith(own_suffix)]
    except OSError:  # one of them has just exited, so it was running
        return False
    return all(state in IDLE_STATES for state in states)


# Linux


def proc_entries() -> list[str]:
    """Return the directories in /proc for each thread of this process, and for each child process."""
    thread_entries = glob("/proc/self/task/*")
    child_entries = []
    for entry in thread_entries:
        children = Path(entry, "children")
        if os.access(children, os.R_OK):  # not every kernel has this file
            child_entries += [f"/proc/{pid}" for pid in children.read_text().split()]
    return thread_entries + child_entries


def scheduler_state(entry: str) -> str:
    """Return the letter for the state of the thread or process with this directory in /proc."""
    # The format is "pid (name) state ...", and the name may itself contain spaces and parentheses.
    after_name = Path(entry, "stat").read_text().rpartition(")")[2]
    return after_name.split()[0]


# macOS


class DarwinThread(NamedTuple):
    is_asleep: bool
    cpu_time_ns: int


@functools.cache
def darwin_library() -> ctypes.CDLL:
    """Return the system library, which includes libproc."""
    return ctypes.CDLL(None)


def darwin_is_busy(pid: int) -> bool:
    """Return whether a thread of the process, other than the calling one, is running or reading the disk."""
    threads = darwin_threads(pid)
    awake = sum(thread is None or not thread.is_asleep for thread in threads)  # one that has just exited was running
    return awake > (1 if pid == os.getpid() else 0)


def darwin_threads(pid: int) -> list[DarwinThread | None]:
    """Return the threads of a process; none if it has exited."""
    handles = (ctypes.c_uint64 * MAX_LISTED)()
    size = darwin_library().proc_pidinfo(pid, PROC_PIDLISTTHREADS, ctypes.c_uint64(0), handles, ctypes.sizeof(handles))
    count = size // ctypes.sizeof(ctypes.c_uint64)
    return [darwin_thread(pid, handle, PROC_PIDTHREADINFO) for handle in handles[:count]]


def darwin_thread(pid: int, thread_id: int, flavor: int = PROC_PIDTHREADID64INFO) -> DarwinThread | None:
    """Return None if the thread has exited. With the default flavor, the id is its ``threading.get_native_id()``."""
    info = ctypes.create_string_buffer(PROC_THREADINFO.size)
    if darwin_library().proc_pidinfo(pid, flavor, ctypes.c_uint64(thread_id), info, len(info)) != len(info):
        return None
    user_ns, system_ns, state = PROC_THREADINFO.unpack(info.raw)
    return DarwinThread(state == TH_STATE_WAITING, user_ns + system_ns)


def darwin_children(pid: int) -> list[int]:
    """Return the children of a process. psutil would read every process of the machine for that."""
    pids = (ctypes.c_int * MAX_LISTED)()
    count = darwin_library().proc_listchildpids(pid, pids, ctypes.sizeof(pids))
    return pids[: max(count, 0)]
