"""The sockets of the PostgreSQL proxy: how they are opened, and what happens to them in a fork."""

import _socket
import contextlib
import os
import socket
import ssl
import threading
import weakref
from collections.abc import Iterator

from fencepost.base.patching.sockets import UnpatchedSocket
from fencepost.postgres_proxy.address import ServerAddress
from fencepost.postgres_proxy.wire import TLS_REQUEST, WireMessage

CONNECT_TIMEOUT_S = 30
OPTIONAL_TLS_MODES = ("allow", "prefer")
VERIFYING_TLS_MODES = ("verify-ca", "verify-full")


class ProxySockets:
    """Closes the sockets of all proxies in a fork. Otherwise, their peers would not notice when the parent dies."""

    def __init__(self) -> None:
        self._sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()
        self._lock = threading.RLock()
        self._watches_forks = False

    @contextlib.contextmanager
    def no_fork(self) -> Iterator[None]:
        """Delay forks within the context. Open a socket and ``add`` it there, without blocking."""
        with self._lock:
            if not self._watches_forks:
                self._watches_forks = True
                os.register_at_fork(before=self._before_fork, after_in_parent=self._unlock, after_in_child=self._reset)
            yield

    def add(self, connection: socket.socket) -> None:
        self._sockets.add(connection)

    def open(self, family: int) -> socket.socket:
        with self.no_fork():
            connection = UnpatchedSocket(family)
            self.add(connection)
        return connection

    def open_pair(self) -> list[socket.socket]:
        with self.no_fork():
            ends: list[socket.socket] = [UnpatchedSocket(fileno=end.detach()) for end in _socket.socketpair()]
            self._sockets.update(ends)
        return ends

    def _before_fork(self) -> None:
        self._lock.acquire()

    def _unlock(self) -> None:
        self._lock.release()

    def _reset(self) -> None:
        self._lock = threading.RLock()
        for connection in list(self._sockets):
            connection.close()  # unlike ``shutdown``, this does not affect the parent


PROXY_SOCKETS = ProxySockets()


def connect_to_server(address: ServerAddress) -> socket.socket:
    """Connect, with TLS as ``sslmode`` says. Raise ``OSError`` if the server cannot be reached in that way."""
    if address.socket_path:  # as in libpq, a Unix socket never uses TLS
        return connect_socket(socket.AF_UNIX, address.socket_path)
    *others, last = socket.getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM)
    for family, *_, location in others:
        try:
            connection = connect_socket(family, location)
        except OSError:
            continue
        return negotiate_tls(connection, address)
    return negotiate_tls(connect_socket(last[0], last[-1]), address)


def connect_socket(family: int, location: str | tuple[object, ...]) -> socket.socket:
    connection = PROXY_SOCKETS.open(family)
    with contextlib.ExitStack() as on_error:
        on_error.callback(connection.close)
        connection.settimeout(CONNECT_TIMEOUT_S)
        connection.connect(location)
        on_error.pop_all()
    return connection


def negotiate_tls(connection: socket.socket, address: ServerAddress) -> socket.socket:
    """Return a socket that is encrypted unless ``sslmode`` permits otherwise. Close it on an error."""
    if address.sslmode == "disable":
        return connection
    with contextlib.ExitStack() as on_error:
        on_error.callback(connection.close)
        connection.sendall(WireMessage(b"", TLS_REQUEST).encode())
        if connection.recv(1) == b"S":
            context = tls_context(address)
            with PROXY_SOCKETS.no_fork():
                connection = context.wrap_socket(
                    connection, server_hostname=address.host, do_handshake_on_connect=False
                )
                PROXY_SOCKETS.add(connection)
            on_error.callback(connection.close)
            connection.do_handshake()
        elif address.sslmode not in OPTIONAL_TLS_MODES:
            raise ConnectionError(f"the server does not offer TLS, but sslmode is {address.sslmode}")
        on_error.pop_all()
    return connection


def tls_context(address: ServerAddress) -> ssl.SSLContext:
    """Verify the server, and identify the client, as libpq would."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    root_file = address.sslrootcert or os.path.expanduser("~/.postgresql/root.crt")
    context.check_hostname = address.sslmode == "verify-full" or root_file == "system"
    if root_file == "system":
        context.load_default_certs()
    elif os.path.exists(root_file):
        context.load_verify_locations(root_file)
    elif address.sslmode in VERIFYING_TLS_MODES:
        raise FileNotFoundError(f"sslmode is {address.sslmode}, but the root certificate {root_file} does not exist")
    else:
        context.verify_mode = ssl.CERT_NONE

    certificate = address.sslcert or os.path.expanduser("~/.postgresql/postgresql.crt")
    if os.path.exists(certificate):
        key = address.sslkey or os.path.expanduser("~/.postgresql/postgresql.key")
        context.load_cert_chain(certificate, key, password="")  # without a password, OpenSSL might prompt for one
    return context
