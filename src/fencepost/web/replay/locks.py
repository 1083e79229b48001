"""Makes a step of each use of a lock that is neither in the database, nor in a cache, nor in Redis."""

import errno
import functools
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from fencepost.base.patching.attributes import patch_permanently
from fencepost.web.adapters.stacks import request_stack
from fencepost.web.replay.link import ExaminerLink
from fencepost.web.replay.messages import FILE_LOCKS, CacheAccess, CacheChange, CacheEntry, CacheKey, Probing

_FREE = CacheEntry(None)
_HELD = CacheEntry(b"", expires_at=0)
"""A lock that is held. It expires, since Huey's consumer can flush the locks of a dead worker when it starts."""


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


def share_huey_locks(link: ExaminerLink) -> None:
    """Share Huey's locks between replays.

    In a test, Huey has its locks in memory, of which each replay has a private copy.
    """
    link.on_import("huey.api", functools.partial(_share_huey_locks, link))


def _share_huey_locks(link: ExaminerLink, module: Any) -> None:
    def look(operation: str, lock: Any) -> tuple[CacheKey, bool]:
        key = CacheKey("(huey)", lock._key)  # noqa: SLF001 - its name is not public
        entries = link.ask(CacheAccess(operation, key.location, (key.name,), request_stack(), owner="lock")) or {}
        return key, entries.get(key, _FREE) != _FREE

    def acquire(lock: Any) -> bool:
        key, is_held = look("acquire", lock)
        if is_held:
            raise module.TaskLockedException(f"unable to acquire lock {key.name}")
        link.ask(CacheChange({key: _HELD}))
        return True

    def release(lock: Any, *_: object) -> None:
        key, _is_held = look("release", lock)
        link.ask(CacheChange({key: _FREE}))

    def enter(lock: Any) -> Any:
        acquire(lock)
        return lock

    def is_locked(lock: Any) -> bool:
        return look("is_locked", lock)[1]

    patch_permanently(module.TaskLock, "__enter__", enter)
    patch_permanently(module.TaskLock, "__exit__", release)
    others = {"acquire": acquire, "clear": release, "release": release, "is_locked": is_locked, "locked": is_locked}
    for name, method in others.items():
        patch_permanently(module.TaskLock, name, method, create=True)  # older releases lack it
