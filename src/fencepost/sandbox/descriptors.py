"""Cuts a fork off from the files and the connections that it shares with its parent.

This uses ``posix`` and ``_socket``, because tests replace the functions of ``os`` and ``socket``.
"""

import _socket
import contextlib
import os
import posix
import stat
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from fcntl import F_GETFL

from fencepost.base.host.descriptors import open_descriptors, path_of_descriptor, real_fcntl
from fencepost.base.host.files import reopen_for_reading
from fencepost.sandbox.logs import is_log

_NULL_DEVICE = posix.stat(os.devnull).st_rdev
_STANDARD_STREAMS = (0, 1, 2)


@dataclass(frozen=True)
class Inherited:
    """A descriptor through which the parent can change something."""

    number: int
    name: str
    """The path of a file, or the other end of a connection."""
    is_file: bool
    is_readable: bool = True
    is_deleted: bool = False
    is_log: bool = False


def file_positions() -> dict[int, int]:
    """Call this before a fork. Both processes share each position, and the parent may soon read an upload."""
    positions = {}
    for descriptor in open_descriptors():
        with contextlib.suppress(OSError):
            positions[descriptor] = posix.lseek(descriptor, 0, os.SEEK_CUR)
    return positions


def detach_descriptors(keep: Collection[int], positions: Mapping[int, int]) -> list[Inherited]:
    """Give each open file a private, read-only descriptor under the same number, and disconnect everything else.

    Otherwise a fork could write to its parent's database or talk to its servers. It would also move the position in
    each file that it reads, and keep its parent's locks and ports in use. The numbers stay taken, so none is reused.
    """
    inherited = []
    for descriptor in open_descriptors():
        try:
            status = posix.fstat(descriptor)
        except OSError:  # it was that of the directory
            continue
        if descriptor in keep or (status.st_rdev == _NULL_DEVICE and descriptor not in _STANDARD_STREAMS):
            continue
        if descriptor in _STANDARD_STREAMS:
            _replace_descriptor(descriptor, posix.open(os.devnull, os.O_RDWR))
            continue
        if described := describe(descriptor, status):
            inherited.append(described)
        _replace_descriptor(descriptor, _harmless_copy(descriptor, status, positions.get(descriptor, 0)))
    return inherited


def _replace_descriptor(descriptor: int, replacement: int) -> None:
    """Move ``replacement`` to the number of ``descriptor``."""
    posix.dup2(replacement, descriptor)
    posix.close(replacement)


def _harmless_copy(descriptor: int, status: os.stat_result, position: int) -> int:
    is_file = stat.S_ISREG(status.st_mode) or stat.S_ISDIR(status.st_mode)
    if is_file or path_of_descriptor(descriptor).endswith("random"):
        with contextlib.suppress(OSError):
            private = reopen_for_reading(descriptor)
            posix.lseek(private, position, os.SEEK_SET)
            return private
    return posix.open(os.devnull, os.O_RDWR)


def describe(descriptor: int, status: os.stat_result) -> Inherited | None:
    """Return None for a descriptor through which nothing can be changed."""
    if stat.S_ISSOCK(status.st_mode):
        return Inherited(descriptor, address_text(_peer_of(descriptor)) or "a socket", is_file=False)
    flags = real_fcntl(descriptor, F_GETFL)
    access = flags & os.O_ACCMODE
    if access == os.O_RDONLY:
        return None
    if stat.S_ISFIFO(status.st_mode):
        return Inherited(descriptor, "a pipe", is_file=False)
    if stat.S_ISREG(status.st_mode):
        name = path_of_descriptor(descriptor)
        is_readable = access == os.O_RDWR
        return Inherited(
            descriptor,
            name,
            is_file=True,
            is_readable=is_readable,
            is_deleted=not status.st_nlink,
            is_log=is_log(name) and (not is_readable or bool(flags & os.O_APPEND)),
        )
    return None


def _peer_of(descriptor: int) -> object:
    """Return the address to which a socket is connected, or an empty string."""
    # With a default timeout, the new object would make the socket nonblocking, also for the parent.
    timeout = _socket.getdefaulttimeout()
    _socket.setdefaulttimeout(None)
    connection = _socket.socket(fileno=descriptor)
    _socket.setdefaulttimeout(timeout)
    try:
        return connection.getpeername()
    except OSError:
        return ""
    finally:
        connection.detach()


def address_text(address: object) -> str:
    """Write the address of a socket, or a host and a port."""
    if isinstance(address, tuple):
        return ":".join(address_text(part) for part in address[:2] if part)
    return address.decode(errors="replace") if isinstance(address, bytes) else str(address)
