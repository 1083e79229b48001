"""Sends the commands of redis-py and valkey-py to the examiner, which executes them on a server of its own.

Only the transport of a connection is replaced. So the client's own code runs for its locks, scripts and pipelines, and
no socket is opened, whichever server it is configured for. The sandbox stops any client that is not covered here.
"""

import functools
import itertools
import posix
import sys
import time
import uuid
from collections.abc import Callable, Iterable
from types import BuiltinFunctionType
from typing import Any

from fencepost.base.patching.attributes import patch_permanently, patched
from fencepost.base.private import Library
from fencepost.web.adapters.stacks import request_stack
from fencepost.web.data.recordings import CLIENT_PACKAGES, InitialKeys, RedisKey, commands_for
from fencepost.web.replay.link import ExaminerLink
from fencepost.web.replay.messages import RedisPacket

_TRANSPORT_METHODS = ("_connect", "connect", "disconnect", "can_read", "read_response")

# ruff: noqa: SLF001 - the clients have no public way to replace the transport of an existing connection

_CONNECTION_CLASSES = ("Connection", "SSLConnection", "UnixDomainSocketConnection")
_FIRST_USES = frozenset({"connect", "disconnect", "send_packed_command"})
_TRANSPORTS = ("_sock", "_reader", "_writer")
_ADDRESS = ("127.0.0.1", 0)  # what a client is told about both ends
_NODE = 1 << 40  # with the multicast bit, which no hardware address has

_numbers = itertools.count()
_used: dict[int, object] = {}
"""The connections that were used, by id, each with its old transport, which a finalizer would close."""


class FakeServers:
    """Makes the clients of fakeredis behave like real ones, and reads the keys that their test has set.

    Each replay would otherwise have a private copy of the fake server, on which a lock excludes nobody.
    """

    def __init__(self, request_time: float) -> None:
        self._request_time = request_time
        self._fakeredis: Any = None
        self._own_connection: type | None = None
        self._read: list[object] = []

    def bypass(self, fakeredis: Any) -> None:
        """Skip the methods with which its connections talk to a fake server. One class of ours keeps them."""
        self._fakeredis = fakeredis
        connection = fakeredis.FakeRedis(server=fakeredis.FakeServer()).connection_pool.connection_class
        methods = {name: getattr(connection, name) for name in _TRANSPORT_METHODS}
        for each in _connection_classes():
            for name in _TRANSPORT_METHODS:
                if name in vars(each):
                    patch_permanently(each, name, _inherited(each, name))
        self._own_connection = type(connection.__name__, (connection,), methods)

    def new_keys_of(self, connection: Any) -> InitialKeys:
        """Return the keys of a connection's fake server, unless it has none or this process has read them before."""
        server = getattr(connection, "_server", None)
        if self._fakeredis is None or not isinstance(server, self._fakeredis.FakeServer) or server in self._read:
            return {}
        self._read.append(server)
        keys: dict[RedisKey, list[list[object]]] = {}
        # None of them has expired at the time of the request, or by a clock that the test has set.
        is_real_clock = isinstance(time.time, BuiltinFunctionType)
        with patched(time, "time", (lambda: self._request_time) if is_real_clock else time.time):
            for database in list(server.dbs):
                client = self._fakeredis.FakeRedis(server=server, db=database)
                client.connection_pool.connection_class = self._own_connection
                keys |= {RedisKey(database, name): commands_for(client, name) for name in client.keys()}  # noqa: SIM118 - not a dict
        # The application may have loaded scripts at its start. Older releases keep them in a connection.
        for digest, script in getattr(server, "script_cache", {}).items():
            keys[RedisKey(0, b"script " + digest)] = [["SCRIPT", "LOAD", script]]
        return keys


def _inherited(owner: Any, name: str) -> Callable[..., Any]:
    """Return a method that only calls the one which it overrides."""

    def inherited(connection: Any, /, *arguments: Any, **options: Any) -> Any:
        return getattr(super(owner, connection), name)(*arguments, **options)

    return inherited


def _connection_classes() -> set[type]:
    """Return those of fakeredis, with their mixins."""
    modules = [module for name, module in sys.modules.items() if name.partition(".")[0] == "fakeredis"]
    classes = [each for module in modules for each in vars(module).values() if isinstance(each, type)]
    connections = [each for each in classes if hasattr(each, "send_packed_command")]
    return {base for each in connections for base in each.__mro__ if base.__module__.startswith("fakeredis")}


def relay_redis(link: ExaminerLink, request_time: float) -> None:
    """Install the hooks for the rest of this process."""
    # The locks of older releases use `uuid1`, which may run `ip` to find the node.
    patch_permanently(uuid, "getnode", lambda: _NODE)
    fake_servers = FakeServers(request_time)
    link.on_import("fakeredis", fake_servers.bypass)

    def connect(connection: Any) -> _Socket:
        return _Socket(link, fake_servers, connection)

    async def connect_streams(connection: Any) -> None:
        connection._reader = sys.modules["asyncio"].StreamReader()
        connection._writer = _Writer(connect(connection), connection._reader)
        connection.socket_timeout = None  # the replay may be paused for any time

    for package in CLIENT_PACKAGES:
        link.on_import(f"{package}.connection", functools.partial(_replace_transport, connect))
        link.on_import(f"{package}.asyncio.connection", functools.partial(_replace_transport, connect_streams))
        link.on_import(f"{package}.lock", _count_only_sleeps)


def is_client(value: object) -> bool:
    return any(base.__module__ == f"{package}.client" for base in type(value).__mro__ for package in CLIENT_PACKAGES)


def _replace_transport(connect: object, module: Any) -> None:
    package = module.__name__.partition(".")[0]
    library = Library(f"{package}-py", package)
    classes = [library.get(module, name) for name in _CONNECTION_CLASSES]
    for connection_class in classes:
        library.require(connection_class, "_connect")
        patch_permanently(connection_class, "_connect", connect)
    bases = {base for each in classes for base in each.__mro__ if base.__module__ == module.__name__}
    for base in bases:
        for name in vars(base).keys() & _FIRST_USES:
            patch_permanently(base, name, _disconnecting_first(getattr(base, name)))


def _disconnecting_first(method: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a method, so that the first use of a connection drops its old transport.

    A connection that the test has opened must connect again. To find all of them would mean to read the heap.
    """

    @functools.wraps(method)
    def disconnecting_first(connection: Any, /, *arguments: Any, **options: Any) -> Any:
        if id(connection) not in _used:
            transports = {name: getattr(connection, name) for name in _TRANSPORTS if hasattr(connection, name)}
            _used[id(connection)] = (connection, transports)
            for name in transports:
                setattr(connection, name, None)
        return method(connection, *arguments, **options)

    return disconnecting_first


class _SleptTime:
    """Stands for the module ``time``. Its clock advances only with sleeps."""

    def __init__(self) -> None:
        self._slept_s = 0.0

    def monotonic(self) -> float:
        return self._slept_s

    def sleep(self, seconds: float) -> None:
        self._slept_s += seconds
        sys.modules["time"].sleep(seconds)


def _count_only_sleeps(lock_module: Any) -> None:
    """Give the locks a clock that advances only with sleeps.

    Whether a lock's ``blocking_timeout`` expires must depend on the schedule, and not on the machine's load.
    """
    patch_permanently(lock_module, "mod_time", _SleptTime())


class _Socket:
    """Stands for the socket of a Redis connection.

    It sends what it has collected once the client wants a response. A pipeline is thus one packet.
    """

    def __init__(self, link: ExaminerLink, fake_servers: FakeServers, connection: Any) -> None:
        self._link = link
        self._number = (posix.getpid(), next(_numbers))
        self._initial_keys = fake_servers.new_keys_of(connection)
        self._unsent = bytearray()
        self._unread = bytearray()
        self._pipe: tuple[int, ...] = ()

    def sendall(self, data: bytes) -> None:
        self._unsent += data

    def exchange(self) -> bytes:
        """Send the collected commands, and return their responses."""
        if not self._unsent:
            return b""
        packet = RedisPacket(self._number, bytes(self._unsent), request_stack(), self._initial_keys)
        self._unsent.clear()
        self._initial_keys = {}
        responses: bytes | None = self._link.ask(packet)
        if responses is None:  # this is a checkpoint, which leaves the import of that module to its replays
            self._link.give_up("uses Redis while a module is imported")
        return responses

    def recv(self, size: int) -> bytes:
        self._unread += self.exchange()
        if not self._unread:
            raise TimeoutError  # the client only checks that nothing is left over
        data = bytes(self._unread[:size])
        del self._unread[:size]
        return data

    def recv_into(self, buffer: Any) -> int:
        data = self.recv(len(buffer))
        buffer[: len(data)] = data
        return len(data)

    def fileno(self) -> int:
        """Return a descriptor that is never readable. The parser for hiredis polls it."""
        self._pipe = self._pipe or posix.pipe()
        return self._pipe[0]

    def getpeername(self) -> tuple[str, int]:
        return _ADDRESS

    getsockname = getpeername

    def gettimeout(self) -> None:
        return None

    def settimeout(self, _timeout: float | None) -> None:
        pass

    def shutdown(self, _how: int) -> None:
        pass

    def close(self) -> None:
        for descriptor in self._pipe:
            posix.close(descriptor)
        self._pipe = ()


class _Writer:
    """Stands for an ``asyncio.StreamWriter`` and its transport."""

    def __init__(self, socket: _Socket, reader: Any) -> None:
        self.transport = self
        self._socket = socket
        self._reader = reader

    def writelines(self, chunks: Iterable[bytes]) -> None:
        for chunk in chunks:
            self._socket.sendall(chunk)

    async def drain(self) -> None:
        self._reader.feed_data(self._socket.exchange())

    def get_extra_info(self, name: str, default: object = None) -> object:
        return _ADDRESS if name in ("peername", "sockname") else default

    def is_closing(self) -> bool:
        return False

    def close(self) -> None:
        pass

    async def wait_closed(self) -> None:
        pass
