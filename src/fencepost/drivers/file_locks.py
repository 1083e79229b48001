"""Intercepts ``flock`` and ``lockf``, so that a call that waits for a file lock lets the holder run."""

import contextlib
import fcntl
import time
from collections.abc import Callable, Iterator

from fencepost.drivers.base import Interceptor
from fencepost.patching import like_builtin, patched
from fencepost.traces import FileAction, FileOperation
from fencepost.tracing import record

RETRY_INTERVAL_S = 0.001  # the same order as the retries of SQLite's busy handler
LOCKED_FILE = "a file"  # for the trace; a lock has only a file descriptor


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
        while True:
            try:
                result = real_lock(file, operation | fcntl.LOCK_NB, *region)
            except (BlockingIOError, PermissionError):  # POSIX allows either EAGAIN or EACCES for a held lock
                record(FileOperation(FileAction.TRY_LOCK, LOCKED_FILE))
                if operation & fcntl.LOCK_NB:
                    raise
                time.sleep(RETRY_INTERVAL_S)
            else:
                record(FileOperation(FileAction.UNLOCK if operation & fcntl.LOCK_UN else FileAction.LOCK, LOCKED_FILE))
                return result

    return like_builtin(lock)
