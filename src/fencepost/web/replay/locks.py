"""Makes a step of each use of a file lock, and of each probe for the holder of a PID file."""

import errno
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from fencepost.base.patching.attributes import patch_permanently
from fencepost.web.adapters.stacks import request_stack
from fencepost.web.replay.link import ExaminerLink
from fencepost.web.replay.messages import FILE_LOCKS, CacheAccess, CacheChange, CacheEntry, CacheKey, Probing

_FREE = CacheEntry(None)


@contextmanager
def using_file_lock(link: ExaminerLink, operation: str, path: str) -> Iterator[None]:
    """Make a step of an operation on a file lock.

    The kernel has the lock. The scheduler must only know that this step conflicts with others on the same file.
    """
    key = CacheKey(FILE_LOCKS, path)
    link.ask(CacheAccess(operation, key.location, (key.name,), request_stack(), owner="fcntl"))
    yield
    link.ask(CacheChange({key: _FREE}))


def answer_probes(link: ExaminerLink) -> None:
    """Let ``os.kill(pid, 0)`` tell whether the holder of a PID file is alive.

    The sandbox may deny that for a replay which is running, and one that has ended exists until it is reaped.
    """
    kill = os.kill

    def probing(pid: int, signal: int, /) -> None:
        if signal:
            kill(pid, signal)
        elif link.ask(Probing(pid)):
            raise ProcessLookupError(errno.ESRCH, os.strerror(errno.ESRCH))
        else:
            with suppress(PermissionError):
                kill(pid, 0)

    patch_permanently(os, "kill", probing)
