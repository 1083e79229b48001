"""Attach strace to a forked process.

The fork calls ``wait_for_strace`` where tracing should start, while its parent enters ``traced``.
"""

import contextlib
import ctypes
import enum
import os
import select
import shutil
import socket
import subprocess
from collections.abc import Iterable, Iterator
from multiprocessing.connection import Connection
from typing import IO

import psutil

from fencepost.base.errors import NotApplicable, Unsupported
from fencepost.base.host.system import IS_LINUX
from fencepost.gate.engine.fork import Fork
from fencepost.storage.files.storage import FileStorage

PR_SET_PTRACER = 0x59616D61
"""The option of prctl(2) that names who may trace this process."""

PR_SET_PTRACER_ANY = ctypes.c_ulong(-1)

EXIT_POLL_MS = 20
EXIT_POLLS = 50
"""Together, these give strace one second to detach and flush its output."""

GO_ON = b"."
"""What the parent sends once strace has attached, and again once it is gone."""


class Message(enum.Enum):
    """What a traced fork sends to its parent."""

    READY = enum.auto()
    """strace may attach."""
    CALL_RETURNED = enum.auto()
    """From a fork that is being recorded: a call of the code under test has returned."""
    FINISHED = enum.auto()
    """From a fork that is being recorded: it will change no more files."""


def require_strace(storage: object) -> None:
    """Raise ``Unsupported`` if strace is missing, or would not see the disk of this storage."""
    if not isinstance(storage, FileStorage):
        raise NotApplicable("the storage is a server")
    if not IS_LINUX:
        raise Unsupported("strace needs Linux")
    if not shutil.which("strace"):
        raise Unsupported("strace is not installed")


def wait_for_strace(pipe: Connection) -> None:
    """In the fork: block until the parent has attached strace.

    From then on, any read may fail or stop the process, so the fork must not poll its threads in /proc: pass
    ``watch_threads=False`` to the tools that cancel a task.
    """
    # strace is a sibling of this process, and with the Yama security module only an ancestor may trace it by default.
    ctypes.CDLL(None).prctl(PR_SET_PTRACER, PR_SET_PTRACER_ANY, 0, 0, 0)
    pipe.send(Message.READY)
    _wait_for_parent(pipe)


def wait_for_detach(pipe: Connection) -> None:
    """In the fork: block until the parent has left ``traced``."""
    _wait_for_parent(pipe)


def _wait_for_parent(pipe: Connection) -> None:
    """Receive ``GO_ON`` with recv(2), which never gets a fault.

    ``Connection.recv`` uses read(2). strace counts in each thread separately, so a fault that is meant for the first
    read of another thread would hit that one, too.
    """
    with socket.socket(fileno=os.dup(pipe.fileno())) as connection:
        connection.setblocking(True)  # noqa: FBT003 - it has no keyword; the code under test may set a default timeout
        if connection.recv(len(GO_ON)) != GO_ON:
            raise EOFError("the parent has exited")


def syscall_set(names: Iterable[str]) -> str:
    """Format system calls for an option of strace, so that it ignores those that this architecture lacks."""
    return ",".join(f"?{name}" for name in names)


def decode_path(printed: str) -> str:
    """Return the path that strace has printed as this text, with the escapes of C."""
    return os.fsdecode(printed.encode().decode("unicode_escape").encode("latin-1"))


@contextlib.contextmanager
def traced(process: Fork, syscalls: Iterable[str], *options: str) -> Iterator[IO[str]]:
    """Trace these system calls in all threads and children of a fork, and yield the standard output of strace.

    The fork must call ``wait_for_strace``. Raise ``Unsupported`` if strace is not allowed to attach.

    strace prints each byte of a path as an escape, so that no name can look like a flag, a descriptor or a result.
    """
    process.receive()  # Message.READY
    command = ["strace", "-f", "-xx", "-p", str(process.pid), "-e", f"trace={syscall_set(syscalls)}", *options]
    with subprocess.Popen(  # noqa: S603 - our own command
        command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as strace:
        assert strace.stdout is not None  # for mypy
        assert strace.stderr is not None  # for mypy
        try:
            first_line = strace.stderr.readline()
            if "attached" not in first_line:
                raise Unsupported(f"strace cannot attach: {first_line}")
            os.write(process.pipe.fileno(), GO_ON)
            yield strace.stdout
        finally:
            strace.terminate()
            _wait_for_exit(strace.stderr, process.pid)
            strace.kill()  # strace can wait forever for a killed process that had several threads
    with contextlib.suppress(BrokenPipeError):  # the fork may have been killed
        os.write(process.pipe.fileno(), GO_ON)


def _wait_for_exit(strace_stderr: IO[str], traced_pid: int) -> None:
    """Wait briefly until strace or the traced process has exited."""
    # ``Popen.wait`` would measure its timeout with the clock that a check replaces, so watch the pipe instead.
    hangup = select.poll()
    hangup.register(strace_stderr, select.POLLHUP)
    for _ in range(EXIT_POLLS):
        if hangup.poll(EXIT_POLL_MS) or psutil.Process(traced_pid).status() == psutil.STATUS_ZOMBIE:
            return
