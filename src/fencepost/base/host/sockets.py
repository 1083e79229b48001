"""Asks the kernel about a connection, and has it end a process when a connection ends."""

import ctypes
import fcntl
import os
import signal
import socket
import termios

from fencepost.base.host.descriptors import real_fcntl
from fencepost.base.host.system import IS_LINUX

_DARWIN_SO_NWRITE = 0x1024
_C_LIBRARY = ctypes.CDLL(None)

LOSES_SOCKETS_IN_TRANSIT = not IS_LINUX
"""macOS shuts a socket down as garbage if it was sent to another process, and closed before it arrived."""


def unacknowledged_bytes(connection: socket.socket) -> int:
    """Return how much of what was sent over a TCP connection is still on its way."""
    if IS_LINUX:
        return int(memoryview(fcntl.ioctl(connection, termios.TIOCOUTQ, bytes(4))).cast("i")[0])
    return connection.getsockopt(socket.SOL_SOCKET, _DARWIN_SO_NWRITE)


def end_on_activity(descriptor: int, owner: int) -> None:
    """Have the kernel end ``owner`` as soon as anything happens to a socket. That also ends a hang in C.

    ``owner`` is this process, or the negated id of a group that consists of it and its later forks.
    """
    real_fcntl(descriptor, fcntl.F_SETOWN, owner)
    if IS_LINUX:
        real_fcntl(descriptor, fcntl.F_SETSIG, signal.SIGKILL)
    else:  # the signal is always SIGIO, which is ignored by default, and a handler in Python might never run
        _C_LIBRARY.signal(signal.SIGIO, _C_LIBRARY._exit)  # noqa: SLF001 - a function of the C library
    real_fcntl(descriptor, fcntl.F_SETFL, os.O_ASYNC)
