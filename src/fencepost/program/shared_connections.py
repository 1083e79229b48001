"""Find out whether forked processes use an inherited connection at the same time.

If they do, each may read the other's response. Whether that happens in one run is a matter of microseconds. So each
child gets a stand-in for the connection, which accepts a request and never responds.
"""

import contextlib
import os
import select
import signal
import socket
import time
import warnings
from collections.abc import Callable, Iterable

from fencepost.base.host.descriptors import open_descriptors
from fencepost.base.host.idle import IDLE_POLL_S, poll_until_idle, real_sleep

REQUEST_TIMEOUT_S = 2
"""A child that sends nothing for this long is waiting for its turn, as with a lock that the processes share."""


def inherited_connections(is_relevant: Callable[[socket.socket], bool] = bool) -> list[int]:
    """Return the file descriptors of this process's connections to a server."""
    descriptors = []
    for descriptor in open_descriptors():
        with contextlib.suppress(OSError):  # it is no socket, or not connected
            is_blocking = os.get_blocking(descriptor)
            connection = socket.socket(fileno=descriptor)
            try:
                if connection.type == socket.SOCK_STREAM and connection.getpeername() and is_relevant(connection):
                    descriptors.append(descriptor)
            finally:
                connection.detach()
                os.set_blocking(descriptor, is_blocking)  # ``socket`` applies any default timeout
    return descriptors


def forks_share_connection(
    call: Callable[[], object], descriptors: Iterable[int] | None = None, clock: Callable[[], float] = time.monotonic
) -> bool:
    """Run ``call`` in two forks. Return whether both send a request on one connection before either has a response."""
    descriptors = inherited_connections() if descriptors is None else list(descriptors)
    with contextlib.ExitStack() as stack:
        first = UnansweredChild(call, descriptors, clock)
        stack.callback(first.end)
        if not first.pending_requests():
            return False
        second = UnansweredChild(call, descriptors, clock)
        stack.callback(second.end)
        stack.callback(first.disconnect)  # the second child may be waiting for the first one
        return bool(second.pending_requests() & first.pending_requests())


class UnansweredChild:
    """A fork that runs ``call``, and gets no response on the connections with these file descriptors."""

    def __init__(self, call: Callable[[], object], descriptors: Iterable[int], clock: Callable[[], float]) -> None:
        self._clock = clock
        self._has_exited = False
        pairs = {descriptor: socket.socketpair() for descriptor in descriptors}
        inodes = {descriptor: os.fstat(descriptor).st_ino for descriptor in pairs}
        self._servers = {descriptor: server for descriptor, (_, server) in pairs.items()}
        warnings.filterwarnings("ignore", "This process .* is multi-threaded", DeprecationWarning)
        self._pid = os.fork()
        if self._pid == 0:
            try:
                for descriptor, (client, server) in pairs.items():
                    replace_connection(descriptor, inodes[descriptor], client)
                    server.close()
                call()
            finally:
                os._exit(0)  # an error is expected, since no request gets a response
        for client, _ in pairs.values():
            client.close()

    def pending_requests(self) -> set[int]:
        """Wait until the child sends a request or exits. Return the descriptors on which it awaits a response."""
        deadline = self._clock() + REQUEST_TIMEOUT_S
        while self._is_running() and self._clock() < deadline:
            if self._unanswered():
                # It may only be saying goodbye. Then it closes the connection before it waits for anything.
                for _ in zip(poll_until_idle(), range(round(REQUEST_TIMEOUT_S / IDLE_POLL_S)), strict=False):
                    real_sleep(IDLE_POLL_S)
                if unanswered := self._unanswered():
                    return unanswered
            real_sleep(IDLE_POLL_S)
        return set()

    def disconnect(self) -> None:
        """Break the child's connections."""
        for server in self._servers.values():
            server.shutdown(socket.SHUT_RDWR)  # closing would not do, since a later fork has inherited the socket

    def end(self) -> None:
        """Let the call fail, so that it releases its locks. Kill the child only if it does not exit then."""
        self.disconnect()
        deadline = self._clock() + REQUEST_TIMEOUT_S
        while self._is_running() and self._clock() < deadline:
            real_sleep(IDLE_POLL_S)
        if self._is_running():
            os.kill(self._pid, signal.SIGKILL)
            os.waitpid(self._pid, 0)
        for server in self._servers.values():
            server.close()

    def _is_running(self) -> bool:
        if not self._has_exited:
            self._has_exited = os.waitpid(self._pid, os.WNOHANG) != (0, 0)
        return not self._has_exited

    def _unanswered(self) -> set[int]:
        """Return the descriptors on which the child has sent something, and which it has not closed."""
        poller = select.poll()
        for server in self._servers.values():
            poller.register(server, select.POLLIN)
        events = dict(poller.poll(0))
        return {each for each, server in self._servers.items() if events.get(server.fileno()) == select.POLLIN}


def replace_connection(descriptor: int, inode: int, stand_in: socket.socket) -> None:
    """Put the stand-in in place of a connection, unless a handler of ``os.register_at_fork`` has closed that."""
    with stand_in, contextlib.suppress(OSError):
        if os.fstat(descriptor).st_ino == inode:
            stand_in.setblocking(os.get_blocking(descriptor))
            os.dup2(stand_in.fileno(), descriptor)
