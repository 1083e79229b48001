"""A proxy between any PostgreSQL driver and its server, which lets an observer see and control each statement.

It runs as threads in the process of the code under test: one accepts connections, and one relays each of them.
Only clients of the same user are admitted, since the server may trust whoever connects from this process.
"""

import contextlib
import functools
import os
import select
import shutil
import socket
import sys
import tempfile
import threading
import weakref
from typing import Any, Self

from fencepost.base.patching.attributes import set_in_c_class
from fencepost.base.patching.sockets import UnpatchedSocket
from fencepost.postgres_proxy.address import ServerAddress
from fencepost.postgres_proxy.channel import poll_socket
from fencepost.postgres_proxy.relay import ConnectionRelay, ProxyObserver
from fencepost.postgres_proxy.session import ProxySession
from fencepost.postgres_proxy.sockets import PROXY_SOCKETS

PROXY_THREAD_NAME = "fencepost proxy"
MAX_SOCKET_DIRECTORY_BYTES = 69  # the whole path of a Unix socket must fit into 103 on macOS
CANCELLING_CLASSES = (("psycopg", "BaseConnection"), ("psycopg2.extensions", "connection"))
OPEN_PROXIES: weakref.WeakSet[PostgresProxy] = weakref.WeakSet()


class PostgresProxy:
    """Relays connections from ``address`` to ``upstream`` until it is closed.

    It listens on a Unix socket in a new private directory below ``directory``, or with ``tcp`` on the loopback
    interface. In a fork, it has no sessions and closing it does nothing: a fork starts a proxy of its own.
    """

    def __init__(
        self,
        upstream: ServerAddress,
        observer: ProxyObserver | None = None,
        *,
        tcp: bool = False,
        directory: str | os.PathLike[str] | None = None,
    ) -> None:
        self.upstream = upstream
        self.observer = observer or ProxyObserver()
        """It may be replaced at any time. An exchange that has begun stays with the previous one."""
        self._pid = os.getpid()
        self._relays: list[ConnectionRelay] = []
        self._errors: list[BaseException] = []
        self._is_closed = False

        with contextlib.ExitStack() as cleanup:
            self._listener = cleanup.enter_context(PROXY_SOCKETS.open(socket.AF_INET if tcp else socket.AF_UNIX))
            if tcp:
                self._listener.bind(("127.0.0.1", 0))
                host, port = self._listener.getsockname()
                self.address = ServerAddress(host, port, sslmode="disable")
            else:
                self.address = ServerAddress(private_socket_directory(directory), upstream.port, sslmode="disable")
                cleanup.callback(shutil.rmtree, self.address.host, ignore_errors=True)
                self._listener.bind(str(self.address))
            self._listener.listen(socket.SOMAXCONN)
            self._listener.setblocking(False)  # noqa: FBT003 - it takes no keyword
            # On macOS, shutting down the listener would not wake the thread that waits for it.
            self._stop_sender, self._stop_receiver = map(cleanup.enter_context, PROXY_SOCKETS.open_pair())
            self._acceptor = threading.Thread(target=self._accept_all, name=PROXY_THREAD_NAME, daemon=True)
            self._acceptor.start()
            self._cleanup = cleanup.pop_all()
        OPEN_PROXIES.add(self)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def sessions(self) -> list[ProxySession]:
        """The sessions that have not been closed, oldest first. They include those that are still logging in."""
        return [relay.session for relay in self._own_relays() if not relay.session.is_closed]

    def is_busy(self) -> bool:
        """Return whether a connection is being accepted, or the relay of any session is busy."""
        is_accepting = poll_socket(self._listener, select.POLLIN) == select.POLLIN
        return is_accepting or any(relay.session.is_busy() for relay in self._own_relays())

    def record_error(self, error: BaseException) -> None:
        """Keep an exception from one of the proxy's threads for ``raise_observer_error``."""
        self._errors.append(error)

    def raise_observer_error(self) -> None:
        """Raise the first exception that the observer, or the proxy itself, has raised since the last call."""
        if self._errors:
            error = self._errors[0]
            self._errors.clear()
            raise error

    def close(self) -> None:
        """Stop listening, break all connections, and call ``raise_observer_error``."""
        if self._is_closed or os.getpid() != self._pid:
            return
        self._is_closed = True
        with self._cleanup:
            self._stop_sender.shutdown(socket.SHUT_WR)
            self._acceptor.join()
            for session in self.sessions:
                session.close()
        self.raise_observer_error()

    def _own_relays(self) -> list[ConnectionRelay]:
        if os.getpid() != self._pid:
            return []
        with PROXY_SOCKETS.no_fork():  # this also waits for a connection that is being accepted
            return list(self._relays)

    def _accept_all(self) -> None:
        poller = select.poll()
        poller.register(self._listener, select.POLLIN)
        poller.register(self._stop_receiver, select.POLLIN)
        try:
            while poller.poll() == [(self._listener.fileno(), select.POLLIN)]:
                with contextlib.suppress(BlockingIOError, ConnectionError):  # the client has given up
                    self._accept()
        except (OSError, RuntimeError) as error:  # out of descriptors or threads
            if not self._is_closed:
                self.record_error(error)
        finally:
            self._listener.close()  # otherwise clients would wait forever

    def _accept(self) -> None:
        replace_blocking_cancel()  # by now, the client's driver has been imported
        with PROXY_SOCKETS.no_fork():
            accepted, _ = self._listener.accept()
            client = UnpatchedSocket(fileno=accepted.detach())
            PROXY_SOCKETS.add(client)
            relay = ConnectionRelay(self, client, self._forget)
            self._relays.append(relay)
        try:
            threading.Thread(target=relay.run, name=PROXY_THREAD_NAME, daemon=True).start()
        except RuntimeError:
            relay.session.end_relay()
            relay.session.close()
            raise

    def _forget(self, relay: ConnectionRelay) -> None:
        with contextlib.suppress(ValueError):  # a session may be closed twice
            self._relays.remove(relay)


def replace_blocking_cancel() -> None:
    """Keep ``connection.cancel()`` of psycopg and psycopg2, if they have been imported, from hanging this process.

    Both hold the GIL until the other side has closed the connection of the cancel request, which no Python thread can
    then do. So for a connection to a proxy in this process, the new method asks the server directly. The patch stays.
    """
    for module, name in CANCELLING_CLASSES:
        if connection_class := getattr(sys.modules.get(module), name, None):
            replace_cancel_method(connection_class)


@functools.cache
def replace_cancel_method(connection_class: Any) -> None:
    original = connection_class.cancel

    @functools.wraps(original)
    def cancel(connection: Any) -> None:
        if connection.closed or not cancel_behind_proxy(connection.info.port, connection.info.backend_pid):
            original(connection)

    set_in_c_class(connection_class, "cancel", cancel)  # as psycopg2's is


def cancel_behind_proxy(port: int, backend_pid: int) -> bool:
    """Cancel the statement of this connection, if it leads to a proxy of this process. Return whether it does."""
    for proxy in list(OPEN_PROXIES):
        for session in proxy.sessions:
            if proxy.address.port == port and session.backend_pid == backend_pid:
                with contextlib.suppress(OSError):  # a server that is down has nothing to cancel
                    session.cancel()
                return True
    return False


def private_socket_directory(parent: str | os.PathLike[str] | None) -> str:
    """Create a directory that only this user can enter, and whose path leaves room for the name of a socket."""
    parent = os.path.abspath(parent or tempfile.gettempdir())
    if len(os.fsencode(parent)) > MAX_SOCKET_DIRECTORY_BYTES:
        parent = "/tmp"  # noqa: S108 - the new directory is private
    return tempfile.mkdtemp(prefix="fencepost-", dir=parent)
