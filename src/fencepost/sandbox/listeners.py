"""Knows which servers on this machine belong to the run."""

import contextlib
import mmap
import socket
from collections.abc import Iterator

from fencepost.sandbox.endpoints import MAX_PORT, Endpoint

TABLE_BYTES = MAX_PORT + 1


class Listeners:
    """A port belongs to the run if its Python code has bound it, or if one of its processes listens there now.

    The first is recorded in ``table``, with a byte for each port, which the processes of a run share. It holds even
    after the socket is closed, since code often binds a port only to find a free one for a server in a subprocess.
    The second takes milliseconds to find out, so it is asked last. It covers the servers that C code has bound, and
    those that a test has started before its race.
    """

    def __init__(self, root_pid: int, table: mmap.mmap | bytearray) -> None:
        self._root_pid = root_pid
        self._table = table

    def add(self, port: int, kind: int) -> None:
        """Record a port for one kind of socket. ``SOCK_STREAM`` and ``SOCK_DGRAM`` are different bits."""
        self._table[port] |= kind

    def has_bound(self, endpoint: Endpoint, kind: int = socket.SOCK_STREAM) -> bool:
        port = endpoint.port or 0
        return port <= MAX_PORT and bool(self._table[port] & kind) and endpoint.is_on_this_machine

    def owns(self, endpoint: Endpoint, kind: int = socket.SOCK_STREAM) -> bool:
        if self.has_bound(endpoint, kind):
            return True
        listeners = list(self._listening_now(kind))
        if endpoint.port is None:
            return endpoint in listeners
        if any(listener.port == endpoint.port for listener in listeners):
            self.add(endpoint.port, kind)
        return self.has_bound(endpoint, kind)

    def _listening_now(self, kind: int) -> Iterator[Endpoint]:
        try:
            import psutil  # noqa: PLC0415 - slow to import
        except ImportError:  # a standalone reproducer may have to do without it
            return
        with contextlib.suppress(psutil.NoSuchProcess):  # a daemon may outlive the run
            root = psutil.Process(self._root_pid)
            for process in (root, *root.children(recursive=True)):
                with contextlib.suppress(psutil.Error, OSError):  # it has ended
                    for each in process.net_connections("all"):
                        is_server = each.type == kind and not each.raddr
                        if is_server and (endpoint := Endpoint.of_socket(each.laddr)):
                            yield endpoint
