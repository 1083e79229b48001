"""The sockets of the PostgreSQL proxy: how they are opened, who may connect, and what happens to them in a fork.

The proxy shares its process with code that patches ``socket.socket``, so it calls the methods of the base class,
``SocketType``, which cannot be patched.
"""

import contextlib
import os
import socket
import ssl
import struct
import sys
import threading
import weakref
from collections.abc import Iterator
from socket import SocketType

from fencepost.program.postgres_address import ServerAddress
from fencepost.program.postgres_wire import TLS_REQUEST, WireMessage

CONNECT_TIMEOUT_S = 30
OPTIONAL_TLS_MODES = ("allow", "prefer")
VERIFYING_TLS_MODES = ("verify-ca", "verify-full")
TCP_TABLE_READS = 3  # the kernel may skip a line if the table changes while it is read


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
            connection = socket.socket(family)
            self.add(connection)
        return connection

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
        SocketType.connect(connection, location)
        on_error.pop_all()
    return connection


def negotiate_tls(connection: socket.socket, address: ServerAddress) -> socket.socket:
    """Return a socket that is encrypted unless ``sslmode`` permits otherwise. Close it on an error."""
    if address.sslmode == "disable":
        return connection
    with contextlib.ExitStack() as on_error:
        on_error.callback(connection.close)
        SocketType.sendall(connection, WireMessage(b"", TLS_REQUEST).encode())
        if SocketType.recv(connection, 1) == b"S":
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


def peer_user_id(connection: socket.socket) -> int | None:
    """Return the user who owns the other end of a local connection, or None if that cannot be shown."""
    if connection.family == socket.AF_UNIX:
        credentials = struct.Struct("iII")  # struct ucred
        _pid, uid, _gid = credentials.unpack(
            connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, credentials.size)
        )
        return int(uid)
    with contextlib.suppress(OSError):
        ends = [tcp_table_address(*connection.getpeername()), tcp_table_address(*connection.getsockname())]
        for _ in range(TCP_TABLE_READS):
            if (owner := tcp_socket_owner(ends)) is not None:
                return owner
    return None


def tcp_table_address(host: str, port: int) -> str:
    return f"{int.from_bytes(socket.inet_aton(host), sys.byteorder):08X}:{port:04X}"


def tcp_socket_owner(ends: list[str]) -> int | None:
    """Look up the socket with this local and remote address; see proc_net(5)."""
    with open("/proc/net/tcp", encoding="ascii") as table:
        for line in table:
            columns = line.split()
            # A socket that has been closed has no inode, and seems to belong to root.
            if columns[1:3] == ends and columns[9] != "0":
                return int(columns[7])
    return None
