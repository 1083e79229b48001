"""Asks the kernel about the open files of this process. This uses ``posix``, because tests replace parts of ``os``."""

import contextlib
import fcntl
import functools
import os
import posix
from collections.abc import Callable
from typing import Any

from fencepost.base.host.system import IS_LINUX

DELETED = " (deleted)"  # Linux appends this to the path of an open file

# The commands of ``fcntl`` for locks that belong to an open file. Python has no name for those of macOS.
F_OFD_GETLK = 36 if IS_LINUX else 92
F_OFD_SETLK = 37 if IS_LINUX else 90
F_OFD_SETLKW = 38 if IS_LINUX else 91

DARWIN_F_GETPATH = 50
DARWIN_MAX_PATH_BYTES = 1024

real_fcntl: Callable[..., Any] = functools.partial(fcntl.fcntl)
"""pyfakefs and the file patch replace the function in every module, but do not look into a ``partial``."""

KERNEL_DIRECTORIES = ("/proc/", "/sys/", "/dev/fd/")
"""Their files are views of the running system, so a copy of one means nothing."""


def open_descriptors() -> list[int]:
    """Return the file descriptors of this process. One of them was only open for this listing."""
    return [int(name) for name in posix.listdir("/proc/self/fd" if IS_LINUX else "/dev/fd")]


def path_of_descriptor(descriptor: int) -> str:
    """Return the kernel's name for an open file, or an empty string if it has none or the descriptor is not open."""
    try:
        return posix.readlink(f"/proc/self/fd/{descriptor}") if IS_LINUX else darwin_path_of(descriptor)
    except OSError, ValueError:  # the latter for a negative number
        return ""


def darwin_path_of(descriptor: int) -> str:
    """Mark a path that no longer leads to the file, as Linux does."""
    path, _, _ = real_fcntl(descriptor, DARWIN_F_GETPATH, bytes(DARWIN_MAX_PATH_BYTES)).partition(b"\0")
    with contextlib.suppress(OSError):
        if os.path.samestat(posix.lstat(path), posix.fstat(descriptor)):
            return os.fsdecode(path)
    return os.fsdecode(path) + DELETED
