"""Reads each key of a real Redis server just before a request first uses it, so that its replays find the same.

The server may be the developer's own. So this only reads, only the keys that a command names, and through a connection
of its own, which is not within the application's transaction.
"""

import contextlib
import functools
import importlib
import inspect
from asyncio import StreamWriter
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from socket import SocketType
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.drivers.resp import data_commands
from fencepost.web.data.recordings import CLIENT_PACKAGES, RedisKey, commands_for
from fencepost.web.recording.traces import RequestTrace

MODULES = tuple(f"{package}{kind}.connection" for package in CLIENT_PACKAGES for kind in ("", ".asyncio"))
TIMEOUT_S = 1
"""How long reading a key may take. The test waits meanwhile."""

_is_reading = ContextVar("is_reading", default=False)


@contextlib.contextmanager
def hook(current_trace: Callable[[], RequestTrace | None], module: Any) -> Iterator[None]:
    connections = getattr(module, "AbstractConnection", module.Connection)  # older releases have only the latter
    send = connections.send_packed_command
    package = module.__name__.partition(".")[0]

    def note_keys(connection: Any, packet: object) -> None:
        trace = current_trace()
        is_plain = type(connection) in (module.Connection, module.UnixDomainSocketConnection)  # no fake, and no TLS
        is_real = is_plain and _is_connected(connection)
        # An iterator would be used up.
        if trace is not None and is_real and isinstance(packet, bytes | list) and not _is_reading.get():
            _read_keys(package, connection, packet if isinstance(packet, bytes) else b"".join(packet), trace)

    @functools.wraps(send)
    def recording(connection: Any, command: object, *arguments: Any, **options: Any) -> Any:
        note_keys(connection, command)
        return send(connection, command, *arguments, **options)

    @functools.wraps(send)
    async def recording_async(connection: Any, command: object, *arguments: Any, **options: Any) -> Any:
        note_keys(connection, command)
        return await send(connection, command, *arguments, **options)

    with patched(
        connections, "send_packed_command", recording_async if inspect.iscoroutinefunction(send) else recording
    ):
        yield


def _is_connected(connection: Any) -> bool:
    """Return whether a connection has a real socket.

    A test may have replaced the transport. Its settings may then name a server that nobody must contact.

    No public attribute has the transport. If these two are renamed, no key is read.
    """
    transport = getattr(connection, "_sock", None) or getattr(connection, "_writer", None)
    return issubclass(type(transport), SocketType | StreamWriter)  # a mock can fool `isinstance`


def _read_keys(package: str, connection: Any, packet: bytes, trace: RequestTrace) -> None:
    """Add the keys that a packet names to a trace.

    A key that cannot be read is missing in the replays. If that matters, the request is not examined.
    """
    token = _is_reading.set(True)
    try:
        with contextlib.suppress(Exception), _client_like(package, connection) as client:
            for command in data_commands(packet):
                for name in _names_in(client, command):
                    key = RedisKey(int(connection.db), name)
                    for each in trace.with_outer:
                        if key not in each.redis_keys:
                            each.redis_keys[key] = commands_for(client, name)
    finally:
        _is_reading.reset(token)


def _client_like(package: str, connection: Any) -> Any:
    """Return a new client for the server of a connection. It connects only when it is used."""
    if hasattr(connection, "path"):
        address = {"unix_socket_path": connection.path}
    else:
        address = {"host": connection.host, "port": connection.port}
    credentials = {"username": connection.username, "password": connection.password}
    client = importlib.import_module(package).Redis(
        db=connection.db, socket_timeout=TIMEOUT_S, **address, **credentials
    )
    client.response_callbacks.pop("COMMAND", None)  # it is meant for the command without arguments
    return contextlib.closing(client)


def _names_in(client: Any, command: list[bytes]) -> list[bytes]:
    with contextlib.suppress(Exception):  # the server refuses to answer for a command without keys
        return list(client.execute_command("COMMAND", "GETKEYS", *command))
    return []
