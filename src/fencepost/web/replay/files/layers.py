"""Partial copies of the file system, which grow as they are used.

All paths here are absolute, and lead through no symbolic link. Several processes use a layer in turn, so all of its
state is on disk. This uses ``posix``, because tests replace the functions of ``os``.
"""

import contextlib
import hashlib
import os
import posix
import stat
from abc import ABC, abstractmethod
from collections.abc import Iterator

from fencepost.sandbox.tripwires import MAX_COPIED_BYTES
from fencepost.web.replay.files.births import is_newer_than_request

ROOT = "/"
_CHUNK_BYTES = 2**20


class Layer(ABC):
    """Once a path is fetched, this layer alone decides what is there, even if that is nothing."""

    def __init__(self, directory: str) -> None:
        self._directory = directory
        self.tree = f"{directory}/tree"
        """Stands for the root of the file system."""

    def create(self) -> None:
        """Make the directories of this layer, unless another process has."""
        for directory in (self._directory, self.tree):
            with contextlib.suppress(FileExistsError):
                posix.mkdir(directory)

    def has(self, path: str) -> bool:
        return status_of(self.tree + path) is not None or status_of(self._marker(path)) is not None

    def fetch(self, path: str) -> str:
        """Return the path of this layer's copy. For what cannot be copied, such as a device, return the real one."""
        copy = self.tree + path
        if path == ROOT or status_of(self._marker(path)) is not None:
            return copy
        parent = self.fetch(os.path.dirname(path))
        if status_of(copy) is None and is_directory(parent):
            source = self._source_of(path)
            if source is not None and not _copy_entry(source, copy):
                return path
        _write(self._marker(path), b"")
        return copy

    @abstractmethod
    def _source_of(self, path: str) -> str | None:
        """Return what to copy, if anything."""

    def _marker(self, key: str) -> str:
        return f"{self._directory}/{hashlib.sha256(os.fsencode(key)).hexdigest()}"


class Originals(Layer):
    """The real files as the replays of one checkpoint have first seen them."""

    def __init__(self, directory: str) -> None:
        super().__init__(directory)
        self._located: dict[str, str] = {}

    def locate(self, path: str) -> str:
        """Return the path from which to read."""
        if path not in self._located:
            self._located[path] = self.fetch(path)
        return self._located[path]

    def names_in(self, path: str) -> list[str]:
        listing = self._marker(f"names in {path}")
        if status_of(listing) is None:
            _write(listing, os.fsencode("/".join(self._real_names_in(path))))
        return [name for name in os.fsdecode(b"".join(_chunks_of(listing))).split("/") if name]

    def _real_names_in(self, path: str) -> list[str]:
        if not is_directory(self.locate(path)):
            return []
        try:
            return [name for name in posix.listdir(path) if self._source_of(os.path.join(path, name))]
        except (FileNotFoundError, NotADirectoryError):  # the test has removed it
            return []

    def _source_of(self, path: str) -> str | None:
        if self._directory.startswith(f"{path}/"):  # it leads to the temporary files of replays
            return path
        return None if status_of(path) is None or is_newer_than_request(path) else path


class Changes(Layer):
    """What the replays of one execution have written."""

    def __init__(self, directory: str, originals: Originals) -> None:
        super().__init__(directory)
        self._originals = originals

    def locate(self, path: str) -> str:
        """Return the path from which to read."""
        return self.tree + path if self.has(path) else self._originals.locate(path)

    def names_in(self, path: str) -> list[str]:
        names = {name for name in self._originals.names_in(path) if not self.has(os.path.join(path, name))}
        if is_directory(self.tree + path):
            names.update(posix.listdir(self.tree + path))
        return sorted(names)

    def fetch_tree(self, path: str) -> str:
        """Like ``fetch``, with all that is below a directory. The kernel must see that to move or remove it."""
        copy = self.fetch(path)
        if is_directory(copy):
            for name in self.names_in(path):
                self.fetch_tree(os.path.join(path, name))
        return copy

    def prepare_creation(self, path: str) -> None:
        self._restore_directory(os.path.dirname(path))
        if not self.was_created(path):
            _write(self._marker(f"created {path}"), b"")

    def was_created(self, path: str) -> bool:
        return status_of(self._marker(f"created {path}")) is not None

    def _restore_directory(self, path: str) -> None:
        """Assume that a missing directory was there during the request, unless a replay has removed it.

        A test often deletes its directories when it ends. That the request needs this one shows that it was there.
        """
        if path != ROOT and not self.was_created(path) and status_of(self._originals.locate(path)) is None:
            self.prepare_creation(path)
            with contextlib.suppress(OSError):  # the caller then gets the right error from the kernel
                posix.mkdir(self.fetch(path))

    def _source_of(self, path: str) -> str | None:
        return self._originals.locate(path)


def status_of(path: str) -> os.stat_result | None:
    """Return None if there is nothing. A symbolic link is not followed."""
    try:
        return posix.lstat(path)
    except (FileNotFoundError, NotADirectoryError):
        return None


def is_directory(path: str) -> bool:
    status = status_of(path)
    return status is not None and stat.S_ISDIR(status.st_mode)


def _copy_entry(source: str, copy: str) -> bool:
    """Copy a file, a link, or a directory without its content. Return False if there is something else."""
    try:
        status = posix.lstat(source)
        if stat.S_ISLNK(status.st_mode):
            posix.symlink(posix.readlink(source), copy)
            return True
        if stat.S_ISDIR(status.st_mode):
            posix.mkdir(copy)
            posix.chmod(copy, stat.S_IMODE(status.st_mode) | stat.S_IRWXU)  # its content is still to be fetched
        elif stat.S_ISREG(status.st_mode) and status.st_size <= MAX_COPIED_BYTES:
            _write(copy, *_chunks_of(source))
            posix.chmod(copy, stat.S_IMODE(status.st_mode))
        else:
            return False
    except (FileNotFoundError, NotADirectoryError):  # a test may remove it at any moment
        return True
    except PermissionError:
        return False
    posix.utime(copy, ns=(status.st_atime_ns, status.st_mtime_ns))
    return True


def _chunks_of(path: str) -> Iterator[bytes]:
    descriptor = posix.open(path, os.O_RDONLY)
    try:
        while chunk := posix.read(descriptor, _CHUNK_BYTES):
            yield chunk
    finally:
        posix.close(descriptor)


def _write(path: str, *chunks: bytes) -> None:
    descriptor = posix.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    try:
        for chunk in chunks:
            written = 0
            while written < len(chunk):
                written += posix.write(descriptor, chunk[written:])
    finally:
        posix.close(descriptor)
