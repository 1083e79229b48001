"""Intercepts ``flock`` and ``lockf``, so that a call that waits for a file lock lets the holder run."""

import contextlib
import fcntl
import os
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from fencepost.base.host.files import is_known_to_hold_flock
from fencepost.base.patching.attributes import patched
from fencepost.base.patching.builtins import like_builtin
from fencepost.findings.traces import FileAction, FileOperation
from fencepost.storage.interception.base import Interceptor
from fencepost.storage.interception.tracing import record

RETRY_INTERVAL_S = 0.001  # the same order as the retries of SQLite's busy handler
LOCKED_FILE = "a file"  # for the trace; a lock has only a file descriptor


class _ThreadState(threading.local):
    awaited_file: Any = None  # the file or descriptor for which this thread waits in a blocking ``flock``


_thread = _ThreadState()


class FileLockInterceptor(Interceptor):
    """Turns each blocking wait for a file lock into polling.

    The holder may be a client that is paused at a failpoint, and a wait in the kernel would never end. A sleep between
    two attempts reports the call as blocked; see ``VirtualClock.skipping_sleeps``.
    """

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        """Replace both functions within the context."""
        with patched(fcntl, "flock", _polling(fcntl.flock)), patched(fcntl, "lockf", _polling(fcntl.lockf)):
            yield


def _polling(real_lock: Callable[..., object]) -> Callable[..., object]:
    def lock(file: object, operation: int, *region: int) -> object:
        attempt = operation if operation == fcntl.LOCK_UN else operation | fcntl.LOCK_NB  # ``lockf`` rejects both
        while True:
            try:
                result = real_lock(file, attempt, *region)
            except BlockingIOError, PermissionError:  # POSIX allows either EAGAIN or EACCES for a held lock
                record(FileOperation(FileAction.TRY_LOCK, LOCKED_FILE))
                if operation & fcntl.LOCK_NB:
                    raise
                with patched(_thread, "awaited_file", file if real_lock.__name__ == "flock" else None):
                    time.sleep(RETRY_INTERVAL_S)
            else:
                record(FileOperation(FileAction.UNLOCK if operation & fcntl.LOCK_UN else FileAction.LOCK, LOCKED_FILE))
                return result

    return like_builtin(lock)


def awaits_inherited_flock() -> bool:
    """In a fork: return whether it waits without a timeout for a lock that it holds itself, and nobody can release.

    A ``flock`` lasts until all copies of its file descriptor are closed, including the one that a fork has inherited.
    """
    file = _thread.awaited_file
    if file is None or threading.active_count() > 1:
        return False
    inode = os.fstat(file if isinstance(file, int) else file.fileno()).st_ino
    return is_known_to_hold_flock(os.getpid(), inode) and not is_known_to_hold_flock(os.getppid(), inode)
