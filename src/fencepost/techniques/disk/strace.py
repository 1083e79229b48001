"""Shows the system calls of a process under test, and can make them fail."""

import contextlib
import ctypes
import select
import shutil
import subprocess
from collections.abc import Collection, Iterator
from multiprocessing.connection import Connection
from typing import IO

import psutil

from fencepost.engine.context import Work
from fencepost.engine.process import Process
from fencepost.errors import Unsupported
from fencepost.program import tools
from fencepost.reproducer.render import Cancelled
from fencepost.storage.files import Files

PR_SET_PTRACER, ANYBODY = 0x59616D61, ctypes.c_ulong(-1)

FAILS = {
    "open": ("EMFILE", "open openat openat2 creat"),
    "mkdir": ("ENOSPC", "mkdir mkdirat"),
    "symlink": ("ENOSPC", "symlink symlinkat"),
    "link": ("ENOSPC", "link linkat"),
    "rename": ("EIO", "rename renameat renameat2"),
    "unlink": ("EIO", "unlink unlinkat rmdir"),
    "chmod": ("EIO", "chmod fchmod fchmodat fchmodat2"),
    "utime": ("EIO", "utimensat"),
    "truncate": ("EIO", "truncate ftruncate"),
    "fallocate": ("ENOSPC", "fallocate"),
    "write": ("ENOSPC", "write writev pwrite64 pwritev pwritev2"),
    "copy": ("ENOSPC", "copy_file_range sendfile"),
    "splice": ("ENOSPC", "splice"),
    "sync": ("EIO", "fsync fdatasync"),
    "syncfs": ("EIO", "syncfs"),
    "read": ("EIO", "read readv"),
    "pread": ("EIO", "pread64 preadv preadv2"),
}
"""What can be done to files, how that may fail, and the system calls that do it. x86_64 has all of them; arm64 has only
the newer ones of a kind, such as ``renameat``.
"""
KINDS = {name: kind for kind, (_, names) in FAILS.items() for name in names.split()}


def check(work: Work) -> None:
    """Unsupported where strace is missing, or where it would not see the disk."""
    if not isinstance(work.explored.system.storage, Files):
        raise Unsupported("its storage is a server")
    if not shutil.which("strace"):
        raise Unsupported("needs strace")


def wait_for_strace(pipe: Connection) -> None:
    """In the process: allow that it is traced, as on some systems only a parent may do so, and wait for a message."""
    ctypes.CDLL(None).prctl(PR_SET_PTRACER, ANYBODY, 0, 0, 0)
    # A cancelled task gets a fixed time to clean up: we cannot watch its threads, as strace may make reads fail.
    vars(tools)["until_quiet"] = lambda: range(3 + round(500 * Cancelled.patience_s))
    pipe.send("ready")
    pipe.recv()


@contextlib.contextmanager
def traced(process: Process, calls: Collection[str], *options: str) -> Iterator[IO[str]]:
    """Within the context, strace watches the process, which gets a message before and after. It tells of these system
    calls in the lines that the context gives, if no option says where else to. Unsupported if it may not.
    """
    process.hear()
    command = ["strace", "-f", "-p", str(process.pid)]
    command += ["-e", "trace=" + ",".join(f"?{name}" for name in calls), *options]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdout=pipe, stderr=pipe, text=True) as strace:  # noqa: S603 - our own command
        assert strace.stdout and strace.stderr  # noqa: S101, PT018 - for mypy
        try:
            if "attached" not in (said := strace.stderr.readline()):
                raise Unsupported(f"strace cannot trace: {said}")
            process.pipe.send("go")
            yield strace.stdout
        finally:
            strace.terminate()
            (end := select.poll()).register(strace.stderr, select.POLLHUP)
            for _ in range(50):  # until it has ended, or the process has
                if end.poll(20) or psutil.Process(process.pid).status() == "zombie":
                    break
            strace.kill()  # it may wait for ever for a process that has several threads and has been killed
    with contextlib.suppress(BrokenPipeError):
        process.pipe.send("nobody watches any more")
