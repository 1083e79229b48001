"""Temporary files, open files and their locks. Some of this uses ``posix``, because tests replace parts of ``os``."""

import contextlib
import ctypes
import fcntl
import os
import posix
import re
import resource
import shutil
import struct
from io import FileIO
from pathlib import Path

from fencepost.base.host.descriptors import DELETED, F_OFD_SETLK, path_of_descriptor
from fencepost.base.host.system import IS_LINUX, SCRATCH_PARENT

# A `struct flock` of Linux for a write lock. The zeros in the rest of its 32 bytes select the whole file.
_WHOLE_FILE_WRITE_LOCK = struct.pack("hh28x", fcntl.F_WRLCK, os.SEEK_SET)
_COPY_CHUNK_BYTES = 2**20
_USUAL_OPEN_FILES = 1024
_C_LIBRARY = ctypes.CDLL(None)


def preferred_scratch_parent(min_free_bytes: int) -> Path | None:
    """Return ``SCRATCH_PARENT`` if it can be used."""
    if not IS_LINUX or (os.access(SCRATCH_PARENT, os.W_OK) and shutil.disk_usage(SCRATCH_PARENT).free > min_free_bytes):
        return Path(SCRATCH_PARENT)
    return None


def is_noexec(directory: Path) -> bool:
    """Return whether the file system is mounted ``noexec``, as some are by Docker and on hardened Linux hosts."""
    return IS_LINUX and bool(os.statvfs(directory).f_flag & os.ST_NOEXEC)


def create_nameless_file() -> int:
    """Return the descriptor of a new file, which is in memory on Linux."""
    if IS_LINUX:  # a Python that was built for an old C library, as conda's is, lacks ``os.memfd_create``
        descriptor: int = _C_LIBRARY.memfd_create(b"copy", 0)
        if descriptor < 0:
            raise OSError("cannot create a file in memory")
        return descriptor
    path = f"{os.environ.get('TMPDIR') or SCRATCH_PARENT}/fencepost-{posix.urandom(8).hex()}"
    descriptor = posix.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600)
    posix.unlink(path)
    return descriptor


def copy_to_nameless_file(descriptor: int) -> int:
    """Return the descriptor of a new file with the content of an open one. Neither position moves."""
    copy = create_nameless_file()
    offset = 0
    while chunk := posix.pread(descriptor, _COPY_CHUNK_BYTES, offset):
        offset += posix.pwrite(copy, chunk, offset)
    return copy


def reopen_for_reading(descriptor: int) -> int:
    """Return a descriptor that reads the same content, but has its own position and cannot change the file."""
    if IS_LINUX:
        return posix.open(f"/proc/self/fd/{descriptor}", os.O_RDONLY)
    path = path_of_descriptor(descriptor)  # on macOS, opening /dev/fd would only duplicate the descriptor
    if not path or path.endswith(DELETED):
        return copy_to_nameless_file(descriptor)
    return posix.open(path, os.O_RDONLY)


def open_locked(path: bytes) -> FileIO:
    """Open a file for reading and writing, with a lock that conflicts even with the POSIX locks of this process.

    Raise ``OSError`` if the file is locked, and always on macOS.
    """
    if not IS_LINUX:
        raise OSError("only Linux can tell whether this process has locked a file")
    with contextlib.ExitStack() as on_error:
        file = on_error.enter_context(FileIO(path, "r+"))
        fcntl.fcntl(file, F_OFD_SETLK, _WHOLE_FILE_WRITE_LOCK)
        on_error.pop_all()
    return file


def is_known_to_hold_flock(pid: int, inode: int) -> bool:
    """Return whether the process has a ``flock`` on the file. Only Linux says; see proc_pid_fdinfo(5)."""
    if not IS_LINUX:
        return False
    lock = re.compile(rf"^lock:.* FLOCK .*:{inode} ", re.MULTILINE)
    for info in Path(f"/proc/{pid}/fdinfo").glob("*"):
        with contextlib.suppress(OSError):  # it has been closed meanwhile
            if lock.search(info.read_text()):
                return True
    return False


def is_known_to_hold_posix_lock(descriptor: int) -> bool:
    """Return whether this process has a lock that closing any descriptor of the file would release."""
    return IS_LINUX and " POSIX " in Path(f"/proc/self/fdinfo/{descriptor}").read_text()


def allow_usual_open_files() -> None:
    """Let this process and its children open as many files as is usual on Linux. The default of macOS is 256."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if 0 <= soft < _USUAL_OPEN_FILES:
        with contextlib.suppress(ValueError):  # the hard limit is lower
            resource.setrlimit(resource.RLIMIT_NOFILE, (_USUAL_OPEN_FILES, hard))
