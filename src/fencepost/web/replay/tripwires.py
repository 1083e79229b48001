"""Notices when a replay uses a file or a connection that was open before its request.

A detached descriptor can do no harm. But the application might swallow its error, and then seem to be correct.
"""

import _socket
import contextlib
import os
import posix
from collections.abc import Iterable
from typing import Protocol

from fencepost.base.host.files import copy_to_nameless_file, create_nameless_file
from fencepost.web.replay.descriptors import Inherited, replace_descriptor

MAX_COPIED_BYTES = 64 * 2**20
"""Each replay copies the files that are open for both reading and writing. A larger one stays read-only."""

_SQLITE_HEADER = b"SQLite format 3\0"


class Tripwire(Protocol):
    def breach(self) -> str | None:
        """Return the reason why the request is not examined, if the descriptor was used."""


def set_tripwires(descriptors: Iterable[Inherited]) -> list[Tripwire]:
    """Replace descriptors that are detached already."""
    tripwires: list[Tripwire] = []
    for descriptor in descriptors:
        with contextlib.suppress(OSError):  # it was closed meanwhile
            status = posix.fstat(descriptor.number)
            if not descriptor.is_file:
                tripwires.append(_ConnectionTripwire(descriptor))
            elif descriptor.is_readable and posix.pread(descriptor.number, len(_SQLITE_HEADER), 0) == _SQLITE_HEADER:
                # SQLite would write its journal next to the real file. The sandbox notices the use of a connection.
                replace_descriptor(descriptor.number, posix.open(os.devnull, os.O_RDONLY))
            elif not descriptor.is_readable or status.st_size <= MAX_COPIED_BYTES:
                tripwires.append(_FileTripwire(descriptor))
    return tripwires


class _FileTripwire:
    """A private copy of the file. To write a temporary file or a log is no breach."""

    def __init__(self, descriptor: Inherited) -> None:
        self._descriptor = descriptor
        self._copy = copy_to_nameless_file(descriptor.number) if descriptor.is_readable else create_nameless_file()
        posix.lseek(self._copy, posix.lseek(descriptor.number, 0, os.SEEK_CUR), os.SEEK_SET)
        posix.utime(self._copy, (0, 0))
        posix.dup2(self._copy, descriptor.number)

    def breach(self) -> str | None:
        name = self._descriptor.name
        if self._descriptor.is_deleted or name.endswith(".log") or not posix.fstat(self._copy).st_mtime:
            return None
        return f"writes the file {name}, which was open before the request"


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
        return f"uses a connection to {self._name}, which was open before the request"


def _has_data(end: _socket.socket) -> bool:
    try:
        return bool(end.recv(1, _socket.MSG_PEEK | _socket.MSG_DONTWAIT))
    except BlockingIOError:
        return False
