"""Defines the file operations before which an actor can pause. The scheduler and reproducers share this definition.

Each is one system call on a data file. So reading or writing a file object counts only when its buffer is filled or
flushed. A lock counts on any file.
"""

import fcntl
import os
import sys
from collections.abc import Callable, Iterable
from enum import Enum
from typing import Any, NamedTuple

from fencepost.base.host.descriptors import F_OFD_GETLK, F_OFD_SETLK, F_OFD_SETLKW, path_of_descriptor


class FileVerb(Enum):
    OPEN = "open"
    OPEN_UNSEEN = "access"
    """Gives access that bypasses the patch, as ``mmap`` and ``io.FileIO`` do."""
    CREATE_DATABASE = "connect to"
    """SQLite creates its file."""
    READ = "read"
    WRITE = "write"
    CLOSE = "close"
    STAT = "stat"
    SET_ATTRIBUTES = "change"
    LIST = "list"
    CREATE = "create"
    DELETE = "delete"
    RENAME = "rename"
    LINK = "link"
    FLOCK = "flock"
    """Takes, tests or releases a lock that belongs to an open file."""
    LOCKF = "lockf"
    """Takes, tests or releases a lock on a range of bytes."""


OS_FILE_FUNCTIONS = {
    "open": (FileVerb.OPEN, "path flags"),
    "read": (FileVerb.READ, "fd"),
    "readv": (FileVerb.READ, "fd"),
    "readinto": (FileVerb.READ, "fd"),
    "pread": (FileVerb.READ, "fd"),
    "preadv": (FileVerb.READ, "fd"),
    "lseek": (FileVerb.READ, "fd position whence"),
    "write": (FileVerb.WRITE, "fd"),
    "writev": (FileVerb.WRITE, "fd"),
    "pwrite": (FileVerb.WRITE, "fd"),
    "pwritev": (FileVerb.WRITE, "fd"),
    "sendfile": (FileVerb.WRITE, "out_fd in_fd"),
    "copy_file_range": (FileVerb.WRITE, "src dst"),
    "_fcopyfile": (FileVerb.WRITE, "in_fd out_fd"),  # `shutil` copies with this on macOS
    "truncate": (FileVerb.WRITE, "path"),
    "ftruncate": (FileVerb.WRITE, "fd"),
    "posix_fallocate": (FileVerb.WRITE, "fd"),
    "close": (FileVerb.CLOSE, "fd"),
    "stat": (FileVerb.STAT, "path"),
    "lstat": (FileVerb.STAT, "path"),
    "fstat": (FileVerb.STAT, "fd"),
    "access": (FileVerb.STAT, "path"),
    "readlink": (FileVerb.STAT, "path"),
    "getxattr": (FileVerb.STAT, "path"),
    "listxattr": (FileVerb.STAT, "path"),
    "setxattr": (FileVerb.SET_ATTRIBUTES, "path"),
    "removexattr": (FileVerb.SET_ATTRIBUTES, "path"),
    "chmod": (FileVerb.SET_ATTRIBUTES, "path"),
    "fchmod": (FileVerb.SET_ATTRIBUTES, "fd"),
    "utime": (FileVerb.SET_ATTRIBUTES, "path"),
    "listdir": (FileVerb.LIST, "path"),
    "scandir": (FileVerb.LIST, "path"),
    "mkdir": (FileVerb.CREATE, "path mode dir_fd"),
    "symlink": (FileVerb.CREATE, "target dst"),
    "remove": (FileVerb.DELETE, "path dir_fd"),
    "unlink": (FileVerb.DELETE, "path dir_fd"),
    "rmdir": (FileVerb.DELETE, "path dir_fd"),
    "rename": (FileVerb.RENAME, "src dst src_dir_fd dst_dir_fd"),
    "replace": (FileVerb.RENAME, "src dst src_dir_fd dst_dir_fd"),
    "link": (FileVerb.LINK, "src dst src_dir_fd dst_dir_fd"),
}
"""The verb of each function of ``os``, and the names of its first parameters, in the order of its audit event."""

FILE_PARAMETERS = ("path", "fd", "out_fd", "in_fd", "src", "dst")
FCNTL_LOCK_ATTEMPTS = {fcntl.F_SETLKW: fcntl.F_SETLK, F_OFD_SETLKW: F_OFD_SETLK}
FCNTL_LOCK_COMMANDS = (*FCNTL_LOCK_ATTEMPTS, *FCNTL_LOCK_ATTEMPTS.values(), fcntl.F_GETLK, F_OFD_GETLK)
LOCK_IS_HELD = (BlockingIOError, PermissionError)
"""What an attempt to take a lock raises. POSIX allows either EAGAIN or EACCES."""


class FileArgument(NamedTuple):
    """A path or a descriptor, as the code under test has passed it."""

    file: str | int
    directory_descriptor: int | None = None

    def path(self) -> str:
        """Return the absolute path. That of a descriptor follows renames, and is empty if it is not open."""
        if isinstance(self.file, int):
            return path_of_descriptor(self.file)
        if self.file.startswith("/"):
            return self.file
        if self.directory_descriptor is None:
            return f"{os.getcwd()}/{self.file}"
        return f"{path_of_descriptor(self.directory_descriptor)}/{self.file}"


class FileCall(NamedTuple):
    """An operation that the code under test is about to execute."""

    verb: FileVerb
    files: tuple[FileArgument, ...]
    run: Callable[[], Any]
    flags: int = 0
    """Those of ``open``, or the operation of ``flock``."""
    attempt: Callable[[], Any] | None = None
    """If ``run`` would wait for a lock, the same call except that it raises ``LOCK_IS_HELD`` instead."""


def file_arguments(arguments: dict[str, Any]) -> tuple[FileArgument, ...]:
    """Return the files among the named arguments of a function. Leave out what the function itself will reject."""
    files = []
    for name in FILE_PARAMETERS:
        file = arguments.get(name)
        directory = arguments.get(f"{name}_dir_fd", arguments.get("dir_fd"))
        if isinstance(file, int):
            files.append(FileArgument(file))
        elif isinstance(file, str | bytes | os.PathLike):
            files.append(FileArgument(os.fsdecode(file), None if directory == -1 else directory))
    return tuple(files)


def os_file_call(name: str, args: tuple[Any, ...], kwargs: dict[str, Any], run: Callable[[], Any]) -> FileCall | None:
    """Describe a call of one of the ``OS_FILE_FUNCTIONS``. Return None if no other process can affect it."""
    verb, parameters = OS_FILE_FUNCTIONS[name]
    arguments = dict(zip(parameters.split(), args, strict=False)) | kwargs
    if name == "lseek" and arguments.get("whence") in (os.SEEK_SET, os.SEEK_CUR):
        return None
    if verb is FileVerb.LIST and arguments.get("path") is None:
        arguments["path"] = os.curdir
    return FileCall(verb, file_arguments(arguments), run, arguments.get("flags", 0))


def lock_file_call(name: str, function: Callable[..., Any], file: Any, command: int = 0, *rest: Any) -> FileCall | None:
    """Describe a call of a function that can lock a file. Return None if it does not, or if it will fail."""
    if not isinstance(file, int) and not hasattr(file, "fileno"):
        return None
    if name == "fcntl.fcntl":
        if command not in FCNTL_LOCK_COMMANDS:
            return None
        without_wait = FCNTL_LOCK_ATTEMPTS.get(command, command)
    elif name == "os.lockf":
        without_wait = os.F_TLOCK if command == os.F_LOCK else command
    else:
        without_wait = command if command & fcntl.LOCK_UN else command | fcntl.LOCK_NB

    def attempt() -> Any:
        return function(file, without_wait, *rest)

    return FileCall(
        FileVerb.FLOCK if name == "fcntl.flock" else FileVerb.LOCKF,
        (FileArgument(file if isinstance(file, int) else file.fileno()),),
        lambda: function(file, command, *rest),
        command,
        None if without_wait == command else attempt,
    )


class DataDirectories:
    """Tells the files in these directories from all others, and from code."""

    def __init__(self, directories: Iterable[str]) -> None:
        absolute = [os.path.abspath(directory) for directory in directories]
        self._prefixes = tuple(f"{directory}/" for directory in (*absolute, *map(os.path.realpath, absolute)))
        # Libraries may be installed in the temporary directory. They read their own files only when first used.
        libraries = [f"{os.path.abspath(entry)}/" for entry in sys.path]
        self._libraries = tuple(library for library in libraries if not self._has_directory_in(library))

    def are_used_by(self, call: FileCall) -> bool:
        """Return whether the call concerns a data file, or locks any file."""
        if call.verb in (FileVerb.FLOCK, FileVerb.LOCKF):
            return True
        return any(self._is_data(os.path.normpath(file.path()), call.verb) for file in call.files)

    def _is_data(self, path: str, verb: FileVerb) -> bool:
        prefix = f"{path}/"
        if (
            not prefix.startswith(self._prefixes)
            or prefix.startswith(self._libraries)
            or path.endswith((".py", ".pyc"))
        ):
            return False
        # The directories themselves always exist, at a depth that differs between a check and its reproducer.
        return verb not in (FileVerb.STAT, FileVerb.CREATE) or not self._has_directory_in(prefix)

    def _has_directory_in(self, prefix: str) -> bool:
        return any(directory.startswith(prefix) for directory in self._prefixes)
