"""Asks the kernel whether a thread sleeps in a lock. Nothing is patched, so this covers locks that existed before.

Linux names the system call in which a thread sleeps. macOS only says that it sleeps, so there its innermost frame
decides, and nothing is known of other processes. An actor whose wait is not recognized stalls the scheduler.
"""

import ctypes
import dis
import functools
import os
import threading
from collections.abc import Callable
from types import CodeType

from fencepost.base.call_sites import current_frames
from fencepost.base.host.system import IS_LINUX
from fencepost.base.host.thread_states import darwin_thread, darwin_threads
from fencepost.base.host.threads import Syscall, ThreadStatus, current_syscall, thread_ids
from fencepost.schedules.hosts import Sleep

_FILE_LOCKS = ("fcntl", "flock")
_FUTEX_COMMAND_MASK = 0x7F
_FUTEX_PRIVATE_FLAG = 0x80
_FUTEX_WAIT_BITSET = 9  # what semaphores use, and so all of Python's locks
_RUNTIME_SIZE = 1 << 17  # the GIL lies within this many bytes from the start of the interpreter's state

_LOOKUPS = ("LOAD_ATTR", "LOAD_SPECIAL")
_LOCK_METHODS = ("acquire", "__enter__")


def lock_sleep(pid: int, thread: int) -> Sleep | None:
    """Return how a thread sleeps in a lock, a condition, a queue, a future or a file lock. None if it does not."""
    if not IS_LINUX:
        state = darwin_thread(pid, thread) if pid == os.getpid() else None
        return _lock_call_of(thread) if state and state.is_asleep else None
    call = _sleeping_syscall(pid, thread)
    if call is None:
        return None
    if call.name in _FILE_LOCKS:
        return Sleep.FOREVER
    _, command, _, timeout, *_ = call.arguments
    if call.name != "futex" or command & _FUTEX_COMMAND_MASK != _FUTEX_WAIT_BITSET:
        return None
    return Sleep.WITH_TIMEOUT if timeout else Sleep.FOREVER


def watch_for_waking(thread: int) -> Callable[[], bool]:
    """Return a function that tells whether a thread of this process, which now sleeps in a lock, has been woken."""
    pid = os.getpid()
    if IS_LINUX:
        return lambda: not lock_sleep(pid, thread)
    # A thread that has got the lock and waits for the GIL sleeps in the same frame, but has used some CPU time.
    before = darwin_thread(pid, thread)
    return lambda: before is None or not before.is_asleep or darwin_thread(pid, thread) != before


def waits_for_other_process(pid: int) -> bool:
    """Return whether the main thread of a process sleeps in a file lock, or in a semaphore that processes share."""
    call = _sleeping_syscall(pid, pid)
    if call is None:
        return False
    is_shared_futex = call.name == "futex" and not call.arguments[1] & _FUTEX_PRIVATE_FLAG
    return is_shared_futex or call.name in _FILE_LOCKS


def is_deadlocked(pid: int) -> bool:
    """Return whether the only thread of a process sleeps without a timeout, in a lock that no other process has."""
    call = _sleeping_syscall(pid, pid)
    if call is None or call.name != "futex":
        return False
    _, command, _, timeout, *_ = call.arguments
    if timeout or not command & _FUTEX_PRIVATE_FLAG or command & _FUTEX_COMMAND_MASK != _FUTEX_WAIT_BITSET:
        return False
    # Look again, since another thread may have released the lock just before it exited.
    return _threads(pid, ignoring=None) == {pid} and _sleeping_syscall(pid, pid) == call


def all_asleep(pid: int) -> bool:
    """Return whether there was a moment during this call at which no other thread of the process could run."""
    if not IS_LINUX:
        return _all_asleep_on_darwin(pid)
    ignoring = threading.get_native_id()
    threads = _threads(pid, ignoring)
    switches_before = [_context_switches(pid, thread) for thread in threads]
    if not all(_sleeping_syscall(pid, thread) for thread in threads):
        return False
    switches_after = [_context_switches(pid, thread) for thread in threads]
    return switches_before == switches_after and _threads(pid, ignoring) == threads


def _all_asleep_on_darwin(pid: int) -> bool:
    """Each look releases the GIL, which wakes a thread that only waits for that. Its CPU time then changes."""
    before = darwin_threads(pid)
    after = darwin_threads(pid)
    sleepers = [
        first for first, second in zip(before, after, strict=False) if first and first.is_asleep and first == second
    ]
    callers = 1 if pid == os.getpid() else 0
    return len(sleepers) + callers == len(before) == len(after)


def _sleeping_syscall(pid: int, thread: int) -> Syscall | None:
    """Return the system call in which a thread sleeps. None if it can run, has exited, or only waits for the GIL."""
    if not IS_LINUX:
        return None
    try:
        call = current_syscall(pid, thread) if ThreadStatus(pid, thread).is_asleep else None
    except OSError:
        return None
    runtime = ctypes.addressof(ctypes.c_char.in_dll(ctypes.pythonapi, "_PyRuntime"))  # the same in a fork
    if call is not None and call.name == "futex" and 0 <= call.arguments[0] - runtime < _RUNTIME_SIZE:
        return None
    return call


def _context_switches(pid: int, thread: int) -> int | None:
    try:
        return ThreadStatus(pid, thread).context_switches
    except OSError:
        return None


def _threads(pid: int, ignoring: int | None) -> set[int]:
    try:
        return {thread for thread in thread_ids(pid) if thread != ignoring}
    except OSError:
        return set()


def _lock_call_of(native_id: int) -> Sleep | None:
    """Return how a thread of this process would sleep in the function that it is calling, if that takes a lock."""
    for thread in threading.enumerate():
        if thread.native_id == native_id and (frame := current_frames().get(thread.ident or 0)):
            return lock_call_at(frame.f_code, frame.f_lasti)
    return None


@functools.lru_cache
def lock_call_at(code: CodeType, offset: int) -> Sleep | None:
    """Return how a thread would sleep in the instruction at an offset, or None if the instruction takes no lock.

    This recognizes ``with lock:`` and ``lock.acquire()``, and so the conditions, events, queues and futures that are
    built on them. Functions that wait in C by another name, such as ``SimpleQueue.get``, are not recognized.
    """
    instructions = [instruction for instruction in dis.get_instructions(code) if instruction.offset <= offset]
    if not instructions:
        return None
    *earlier, current = instructions
    # A call begins at the same place in the source as the lookup of its method.
    lookups = [each for each in earlier if each.opname in _LOOKUPS and _start_of(each) == _start_of(current)]
    if "CALL" not in current.opname or not lookups or _name_of(lookups[-1]) not in _LOCK_METHODS:
        return None
    has_arguments = current.arg or current.opname == "CALL_FUNCTION_EX"
    return Sleep.WITH_TIMEOUT if has_arguments else Sleep.FOREVER  # any argument may be a timeout


def _name_of(lookup: dis.Instruction) -> object:
    return lookup.argrepr if lookup.opname == "LOAD_SPECIAL" else lookup.argval


def _start_of(instruction: dis.Instruction) -> object:
    return instruction.positions and (instruction.positions.lineno, instruction.positions.col_offset)
