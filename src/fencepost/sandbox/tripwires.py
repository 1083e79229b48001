"""Notices when a fork uses a file or a connection that it has inherited.

A detached descriptor can do no harm. But the application might swallow its error, and then seem to be correct.
"""

import _socket
import contextlib
import os
import posix
from collections.abc import Iterable
from typing import Protocol

from fencepost.base.host.files import copy_to_nameless_file, create_nameless_file, reopen_for_reading
from fencepost.sandbox.descriptors import Inherited

MAX_COPIED_BYTES = 64 * 2**20
"""Each fork copies the files that are open for both reading and writing. A larger one stays read-only."""

_SQLITE_HEADER = b"SQLite format 3\0"


class Tripwire(Protocol):
    def breach(self) -> str | None:
        """Return what was done with the descriptor, if it was used."""


def set_tripwires(descriptors: Iterable[Inherited]) -> list[Tripwire]:
    """Replace descriptors that are detached already. To write a temporary file is no breach."""
    tripwires: list[Tripwire] = []
    for descriptor in descriptors:
        with contextlib.suppress(OSError):  # it was closed meanwhile
            status = posix.fstat(descriptor.number)
            if not descriptor.is_file:
                tripwires.append(_ConnectionTripwire(descriptor))
            elif descriptor.is_readable and is_sqlite_file(descriptor.number):
                tripwires.append(_DatabaseTripwire(descriptor))
            elif not descriptor.is_readable or status.st_size <= MAX_COPIED_BYTES:
                tripwire = FileTripwire(descriptor)
                if not descriptor.is_deleted and not descriptor.is_log:
                    tripwires.append(tripwire)
    return tripwires


def is_sqlite_file(descriptor: int) -> bool:
    """Do not open the file again to find out: closing it would release the locks of this process."""
    return posix.pread(descriptor, len(_SQLITE_HEADER), 0) == _SQLITE_HEADER


class FileTripwire:
    """A private copy of the file. It reports each write only once."""

    def __init__(self, descriptor: Inherited) -> None:
        self._descriptor = descriptor
        self.copy = copy_to_nameless_file(descriptor.number) if descriptor.is_readable else create_nameless_file()
        posix.lseek(self.copy, posix.lseek(descriptor.number, 0, os.SEEK_CUR), os.SEEK_SET)
        posix.utime(self.copy, (0, 0))
        posix.dup2(self.copy, descriptor.number)

    def breach(self) -> str | None:
        if not posix.fstat(self.copy).st_mtime:
            return None
        posix.utime(self.copy, (0, 0))
        return f"writes the file {self._descriptor.name}, which was already open"


class _DatabaseTripwire:
    """A read-only file that stands in for an SQLite database. Its access time shows whether SQLite has read it.

    With a copy, SQLite would write its journal next to the real file. With an empty file, it would delete the real
    write-ahead log. The authorizer of the sandbox sees most statements first, but none that has to load the schema.
    """

    def __init__(self, descriptor: Inherited) -> None:
        self._name = descriptor.name
        writable = create_nameless_file()
        posix.write(writable, b"not a database")
        self._decoy = reopen_for_reading(writable)
        posix.close(writable)
        posix.utime(self._decoy, (0, 1))  # with relatime, a read updates atime only if mtime is later
        posix.dup2(self._decoy, descriptor.number)

    def breach(self) -> str | None:
        if not posix.fstat(self._decoy).st_atime:
            return None
        return f"uses the SQLite database {self._name}, which was already open"


class _ConnectionTripwire:
    """A connection that accepts data, and has one byte to read before its end."""

    def __init__(self, descriptor: Inherited) -> None:
        self._name = descriptor.name
        self._near, self._far = _socket.socketpair()
        self._near.setblocking(False)  # noqa: FBT003 - it takes no keyword
        self._far.setblocking(False)  # noqa: FBT003 - as above
        self._far.send(b"\0")
        self._far.shutdown(_socket.SHUT_WR)
        posix.dup2(self._near.fileno(), descriptor.number)

    def breach(self) -> str | None:
        if _has_data(self._near) and not _has_data(self._far):
            return None
        return f"uses a connection to {self._name}, which was already open"


def _has_data(end: _socket.socket) -> bool:
    try:
        return bool(end.recv(1, _socket.MSG_PEEK | _socket.MSG_DONTWAIT))
    except BlockingIOError:
        return False
