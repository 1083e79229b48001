"""Scratch directories, which are cleaned up even if the process that uses them is killed.

A process holds a lock on each of its directories. The lock ends with the process, so ``sweep`` may delete any scratch
directory that it can lock.
"""

import contextlib
import fcntl
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

from fencepost.base.host.files import is_noexec, preferred_scratch_parent
from fencepost.drivers.files.data_files import SCRATCH_PREFIX, UNLOCKED_PREFIX
from fencepost.sandbox.permit import inherited_permit
from fencepost.storage.files.directory import remove_tree

LAST_RESORT = Path("/var/tmp")  # noqa: S108 - only as the parent for `mkdtemp`
# Enough for a PostgreSQL cluster and the storages of parallel checks. Docker's default is only 64 MiB.
MIN_FREE_BYTES = 512 * 2**20
WORLD_READABLE = 0o755  # for what a server needs, since it may run as another user


@contextlib.contextmanager
def scratch_directory(*, executable: bool = False) -> Iterator[Path]:
    """Create a private directory for the duration of the context, in memory if there is room. Yield its real path.

    With ``executable``, prefer a file system from which programs and shared libraries can be loaded.
    """
    parent = _choose_parent(executable=executable)
    sweep(parent)
    unlocked = Path(tempfile.mkdtemp(prefix=UNLOCKED_PREFIX, dir=parent))
    directory = unlocked.with_name(SCRATCH_PREFIX + unlocked.name.removeprefix(UNLOCKED_PREFIX))
    owner = os.getpid()
    try:
        with _locked(unlocked):
            unlocked.rename(directory)
            yield directory
    finally:
        if os.getpid() == owner:  # a fork that calls sys.exit gets here, too
            remove_tree(directory)


def sweep(parent: Path | None = None) -> None:
    """Delete the scratch directories that killed processes left in ``parent``, or in the default locations."""
    parents = {parent} if parent else {_choose_parent(executable=False), _choose_parent(executable=True)}
    for directory in [each for parent in parents for each in parent.glob(f"{SCRATCH_PREFIX}*")]:
        with contextlib.suppress(OSError), _locked(directory):  # the directory is in use, or already gone
            remove_tree(directory)


def _choose_parent(*, executable: bool) -> Path:
    permit = inherited_permit()
    candidates = [Path(tempfile.gettempdir()), Path(permit.directory) if permit else LAST_RESORT]
    if preferred := preferred_scratch_parent(MIN_FREE_BYTES):
        candidates.insert(0, preferred)
    for candidate in candidates:
        if os.access(candidate, os.W_OK) and not (executable and is_noexec(candidate)):
            return candidate.resolve()  # the kernel and SQLite report real paths, and on macOS /tmp is a link
    return candidates[0]


@contextlib.contextmanager
def _locked(directory: Path) -> Iterator[None]:
    """Hold the lock of a directory within the context. Raise ``OSError`` if it is held already."""
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    finally:
        os.close(descriptor)
