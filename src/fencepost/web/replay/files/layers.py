"""Partial copies of the file system, which grow as they are used.

All paths here are absolute, and lead through no symbolic link. Several processes use a layer in turn, so all of its
state is on disk. This uses ``posix``, because tests replace the functions of ``os``.
"""

import contextlib
import ctypes
import hashlib
import os
import posix
import stat
import struct
from abc import ABC, abstractmethod
from collections.abc import Iterator

from fencepost.sandbox.tripwires import MAX_COPIED_BYTES

ROOT = "/"
_CHUNK_BYTES = 2**20

_libc = ctypes.CDLL(None)

_CLOCK_REALTIME = 0
_NS_PER_S = 10**9

# See statx(2).
_AT_FDCWD, _AT_SYMLINK_NOFOLLOW = -100, 0x100
_STATX_BTIME = 0x800
_STATX_BYTES = 256
_MASK_AND_BIRTH = struct.Struct("=I76xqI")


class Layer(ABC):
    """A partial copy of the file system.

    Once a path is fetched, this layer alone decides what is there, even if that is nothing.
    """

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
        except FileNotFoundError, NotADirectoryError:  # the test has removed it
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
    except FileNotFoundError, NotADirectoryError:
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
    except FileNotFoundError, NotADirectoryError:  # a test may remove it at any moment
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


class _LastFork:
    """When the test process has last forked. In a checkpoint, that is just before its request.

    The checkpoint cannot read the clock itself: the test may have finished the request before it gets to run.
    """

    def __init__(self) -> None:
        self.time_ns: int | None = None
        self._test_process = posix.getpid()
        os.register_at_fork(before=self._note)

    def _note(self) -> None:
        if posix.getpid() == self._test_process:
            now = (ctypes.c_long * 2)()
            _libc.clock_gettime(_CLOCK_REALTIME, now)  # the test may have frozen the clocks of `time`
            self.time_ns = now[0] * _NS_PER_S + now[1]


_last_fork = _LastFork()


def is_newer_than_request(path: str) -> bool:
    """Return whether a file was created after the request of this checkpoint began, and False if in doubt.

    A file system may not record creation times, and its clock may lag by a few milliseconds.
    """
    birth_ns = _birth_ns(path)
    return birth_ns is not None and _last_fork.time_ns is not None and birth_ns > _last_fork.time_ns


def _birth_ns(path: str) -> int | None:
    if not hasattr(_libc, "statx"):
        seconds = getattr(posix.lstat(path), "st_birthtime", None)  # macOS has it
        return None if seconds is None else int(seconds * _NS_PER_S)
    result = ctypes.create_string_buffer(_STATX_BYTES)
    _libc.statx(_AT_FDCWD, os.fsencode(path), _AT_SYMLINK_NOFOLLOW, _STATX_BTIME, result)
    mask, seconds, nanoseconds = _MASK_AND_BIRTH.unpack_from(result)  # after a failure, the mask is still empty
    return int(seconds * _NS_PER_S + nanoseconds) if mask & _STATX_BTIME else None
