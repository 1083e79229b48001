"""Snapshots of a directory tree, with its files, links, permissions and modification times."""

import contextlib
import os
import shutil
import stat
from collections import deque
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from fencepost.storage.base import require_small

# Pipes and sockets are left out: they mean nothing without the process behind them.
_SAVED_TYPES = (stat.S_IFREG, stat.S_IFDIR, stat.S_IFLNK)
# The shared memory of SQLite and LMDB is left out, too: the first process to open the database recreates it.
_SHARED_MEMORY_SUFFIXES = ("-shm", "lock.mdb")


class Entry(NamedTuple):
    """A file, a directory or a symbolic link. Its owner, extended attributes and access time are not kept."""

    mode: int
    """The type and the permissions, as in ``st_mode``."""
    content: bytes
    """The data of a file, or the target of a link."""
    mtime_ns: int
    """Kept because some libraries read a file or a directory again only if it has become newer."""
    inode: int
    """Equal for all hard links to one file."""


DirectorySnapshot = Mapping[str, Entry]
"""The entries of a tree by relative path. Each directory precedes its content."""


def snapshot_directory(directory: Path) -> DirectorySnapshot:
    """Read a directory tree. Raise ``ConfigError`` if it is too large."""
    snapshot: dict[str, Entry] = {}
    total_size = 0
    prefixes = deque([""])
    while prefixes:
        prefix = prefixes.popleft()
        with os.scandir(directory / prefix) as children:
            for child in children:
                name = prefix + child.name
                status = child.stat(follow_symlinks=False)
                if stat.S_IFMT(status.st_mode) not in _SAVED_TYPES or name.endswith(_SHARED_MEMORY_SUFFIXES):
                    continue
                total_size += status.st_size
                require_small(total_size)
                content = _read_content(child.path, status.st_mode)
                snapshot[name] = Entry(status.st_mode, content, status.st_mtime_ns, status.st_ino)
                if stat.S_ISDIR(status.st_mode):
                    prefixes.append(f"{name}/")
    return snapshot


def restore_directory(directory: Path, snapshot: DirectorySnapshot) -> None:
    """Replace a directory with a new one that holds the snapshot and nothing else."""
    _recreate_empty(directory)
    path_by_inode: dict[int, str] = {}
    for name, entry in snapshot.items():
        path = f"{directory}/{name}"
        if entry.inode in path_by_inode:
            os.link(path_by_inode[entry.inode], path)
        else:
            _create(path, entry)
            path_by_inode[entry.inode] = path

    # Metadata comes last, and children first: creating a child changes the parent's time, and needs its permissions.
    for name, entry in reversed(list(snapshot.items())):
        path = f"{directory}/{name}"
        if not stat.S_ISLNK(entry.mode):
            os.chmod(path, stat.S_IMODE(entry.mode))
        os.utime(path, ns=(entry.mtime_ns, entry.mtime_ns), follow_symlinks=False)


def remove_tree(directory: Path) -> None:
    """Delete a directory tree if it exists, even if the code under test made parts of it read-only."""
    shutil.rmtree(directory, ignore_errors=True)
    for parent, subdirectories, _ in os.walk(directory):
        for name in subdirectories:
            path = f"{parent}/{name}"
            if not os.path.islink(path):  # `chmod` would follow the link, perhaps out of the tree
                os.chmod(path, stat.S_IRWXU)
    shutil.rmtree(directory, ignore_errors=True)


def _read_content(path: str, mode: int) -> bytes:
    if stat.S_ISLNK(mode):
        return os.fsencode(os.readlink(path))
    if stat.S_ISDIR(mode):
        return b""
    with contextlib.ExitStack() as stack:
        if not mode & stat.S_IRUSR:
            os.chmod(path, mode | stat.S_IRUSR)
            stack.callback(os.chmod, path, mode)
        return Path(path).read_bytes()


def _create(path: str, entry: Entry) -> None:
    if stat.S_ISDIR(entry.mode):
        os.mkdir(path)
    elif stat.S_ISLNK(entry.mode):
        os.symlink(entry.content, path)
    else:
        Path(path).write_bytes(entry.content)


def _recreate_empty(directory: Path) -> None:
    try:
        # This runs before every trial, and most storages hold only a few plain files, so avoid the slower `rmtree`.
        for name in os.listdir(directory):
            os.unlink(f"{directory}/{name}")
        directory.rmdir()
    except OSError:
        remove_tree(directory)
    directory.mkdir()
