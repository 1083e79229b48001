"""Tells a call that sleeps whether somebody else could still end its wait."""

import mmap
import os
import sys
import threading
from enum import IntEnum

from fencepost.program.file_patch import ignoring_files
from fencepost.program.idle import scheduler_state
from fencepost.program.threads import other_threads
from fencepost.tracing import paused

SLOTS = 4096  # the threads of one check have nearby ids, so they do not share a slot
_AWAKE = b"\x01"
_NOT_AWAKE = b"\x00"
_ENDED_STATES = ("Z", "X", "")  # see proc_pid_stat(5); the last one stands for a thread that no longer exists
_BUSY_STATES = ("R", "D")


class Peers(IntEnum):
    """What the others are doing. A higher value is a better reason to wait for them."""

    NONE = 0
    IDLE = 1
    """One is paused or blocked, perhaps by the very call that asks."""
    BUSY = 2
    """One is running, or waits for a CPU."""


class RunningCalls:
    """The threads that are in a call and not waiting in a loop, in memory that is shared with all later forks."""

    def __init__(self) -> None:
        self._states = mmap.mmap(-1, SLOTS)
        self._thread_ids = memoryview(mmap.mmap(-1, 4 * SLOTS)).cast("i")

    def set_awake(self, *, is_awake: bool) -> None:
        """List the calling thread, or take it off the list."""
        thread_id = threading.get_native_id()
        slot = thread_id % SLOTS
        self._thread_ids[slot] = thread_id
        self._states[slot : slot + 1] = _AWAKE if is_awake else _NOT_AWAKE

    def others(self) -> Peers:
        """Return what the calls of other threads and processes are doing. A killed process does not count."""
        own_slot = threading.get_native_id() % SLOTS
        peers = Peers.NONE
        slot = self._states.find(_AWAKE, 0)
        while slot >= 0:
            if slot != own_slot:
                peers = max(peers, _peer(self._thread_ids[slot]))
            slot = self._states.find(_AWAKE, slot + 1)
        return peers


def helpers() -> Peers:
    """Return what the threads, tasks and subprocesses of the code under test are doing. A call may wait for those."""
    current = threading.current_thread()
    threads = [_peer(thread.native_id) for thread in other_threads() if thread is not current and thread.native_id]
    peers = max(threads, default=Peers.IDLE if has_other_tasks() else Peers.NONE)
    # An idle child may well be one of Fencepost's own.
    return Peers.BUSY if Peers.BUSY in map(_peer, _children()) else peers


def has_other_tasks() -> bool:
    """Return whether this thread runs an event loop that has more than one task."""
    asyncio = sys.modules.get("asyncio")  # it is slow to import, and loaded if a loop runs
    loop = asyncio and asyncio._get_running_loop()  # noqa: SLF001 - the public function raises without a loop
    return bool(asyncio and loop and len(asyncio.all_tasks(loop)) > 1)


def _peer(thread_id: int) -> Peers:
    try:
        with paused(), ignoring_files():
            state = scheduler_state(f"/proc/{thread_id}/task/{thread_id}")
    except (OSError, IndexError):  # the file is missing or empty
        state = ""
    if state in _ENDED_STATES:
        return Peers.NONE
    return Peers.BUSY if state in _BUSY_STATES else Peers.IDLE


def _children() -> list[int]:
    path = "/proc/thread-self/children"
    if not os.access(path, os.R_OK):  # not every kernel has this file
        return []
    with paused(), ignoring_files(), open(path, "rb") as file:
        return [int(pid) for pid in file.read().split()]
