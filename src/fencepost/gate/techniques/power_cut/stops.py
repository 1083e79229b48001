"""Pause a traced process after each system call that may change a file."""

import os
import signal
from collections.abc import Generator, Iterable, Mapping
from glob import glob

from fencepost.gate.building_blocks.strace import syscall_set
from fencepost.gate.building_blocks.syscall_table import KIND_OF_SYSCALL, SyscallKind

KINDS_WITHOUT_STOP = (
    SyscallKind.READ,  # changes nothing
    # These restart when a signal is pending, so with a stop they would never finish. The next stop shows their changes.
    SyscallKind.COPY,
    SyscallKind.SPLICE,
    SyscallKind.FALLOCATE,
)

STOPPING_SYSCALLS = (
    *(name for name, kind in KIND_OF_SYSCALL.items() if kind not in KINDS_WITHOUT_STOP),
    "sync",
    "msync",
    "io_uring_enter",
)

STOP_OPTIONS = (
    "-o/dev/stdout",
    "-y",  # show the path of each file descriptor
    "-s0",  # leave out the data that is written
    f"-einject={syscall_set(STOPPING_SYSCALLS)}:signal=SIGSTOP",
    "-esignal=SIGSTOP",  # report no other signal
)
"""The options with which strace stops a process after each of these system calls, and prints what ``stops`` reads."""

ThreadId = int


def stops(lines: Iterable[str]) -> Generator[Mapping[ThreadId, str]]:
    """Yield whenever all threads of a process have stopped, and resume that process afterwards.

    Each item maps every thread of the process to the text that strace printed for its latest system call. The text is
    empty if the thread made none since the previous stop.
    """
    syscalls: dict[ThreadId, str] = {}
    stopped: set[ThreadId] = set()
    exited: set[ThreadId] = set()
    for line in lines:
        prefix, text = line.split(maxsplit=1)
        thread = int(prefix)
        if text.startswith("--- stopped"):
            stopped.add(thread)
        elif text.startswith("+++"):
            exited.add(thread)
        elif not text.startswith("---"):
            # strace prints a system call in two parts if another thread comes in between.
            first_part = syscalls.get(thread, "") if " resumed>" in text else ""
            syscalls[thread] = first_part + text
            continue

        # A signal to one thread stops its whole process, but each thread reports that separately.
        for candidate in list(stopped):
            threads = _threads_in_process_of(candidate)
            if candidate in stopped and threads and threads <= stopped | exited:
                stopped -= threads
                try:
                    yield {member: syscalls.pop(member, "") for member in threads}
                finally:
                    os.kill(candidate, signal.SIGCONT)


def _threads_in_process_of(thread: ThreadId) -> set[ThreadId]:
    """Return all threads of the process that this thread belongs to; none if the thread has exited."""
    return {int(name) for name in glob("*", root_dir=f"/proc/{thread}/task")}
