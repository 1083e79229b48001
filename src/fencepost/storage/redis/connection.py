"""A minimal Redis client, so that Fencepost works with whichever client library the user has, or none."""

import contextlib
import io
import os
import select
import socket
from collections.abc import Iterator, Sequence
from typing import Any, Self

from fencepost.drivers.resp import encode_commands
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.guard.rules import guard
from fencepost.storage.redis.interceptor import send_unintercepted

CONNECT_TIMEOUT_S = 10
CRLF = b"\r\n"


class RedisError(Exception):
    """The server responded with an error."""


class _UnseenReader(io.RawIOBase):
    """Reads from a socket in the middle of a call, without being taken for the code under test.

    ``makefile`` calls ``recv_into``, which a profiler would attribute to that code. ``os.fdopen`` would be a failpoint.
    """

    def __init__(self, connection: socket.socket) -> None:
        self._connection = connection

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        return os.readv(self._connection.fileno(), [buffer])


class AdminConnection:
    """A connection of Fencepost's own, which starts in database 0. Its commands are not failpoints.

    A result is ``bytes``, an ``int``, None, or a list of those.
    """

    def __init__(self, url: ServerURL) -> None:
        with guard.trusted():
            self._socket = socket.create_connection((url.host, url.port), CONNECT_TIMEOUT_S)
        self._socket.settimeout(None)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._reader = io.BufferedReader(_UnseenReader(self._socket))
        try:
            if url.password:
                self.execute("AUTH", url.user or "default", url.password)
            self.execute("PING")  # fails while the server is still reading its log
        except OSError, RedisError:
            self.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the connection, if it is open."""
        self._reader.close()
        self._socket.close()

    def is_broken(self) -> bool:
        """Return whether the server has closed this connection. It sends nothing else unasked."""
        poll = select.poll()
        poll.register(self._socket, select.POLLIN)
        return bool(poll.poll(0))

    def duplicate_socket(self) -> socket.socket:
        """Return a socket that keeps this connection and its state after ``close``."""
        return self._socket.dup()

    def execute(self, *words: object) -> Any:
        """Send one command, and return its result."""
        (result,) = self.pipeline(words)
        return result

    def pipeline(self, *commands: Sequence[object]) -> list[Any]:
        """Send the commands in one packet, and return their results."""
        send_unintercepted(self._socket, encode_commands(*commands))
        return [self._read_result() for _ in commands]

    def _read_result(self) -> Any:
        line = self._reader.readline()
        value = line[1:].removesuffix(CRLF)
        match line[:1]:
            case b"":
                raise ConnectionResetError("the server closed the connection")
            case b"-":
                raise RedisError(value.decode())
            case b":":
                return int(value)
            case b"$":
                return self._read_string(int(value))
            case b"*":
                return [self._read_result() for _ in range(int(value))]
            case _:
                return value

    def _read_string(self, length: int) -> bytes | None:
        if length < 0:
            return None
        return self._reader.read(length + len(CRLF))[:length]


class AdminPool:
    """Connections for any thread of any fork, which cannot share one. Connecting takes longer than most uses."""

    def __init__(self, url: ServerURL) -> None:
        self._url = url
        self._idle: dict[int, list[AdminConnection]] = {}  # by process id

    def close(self) -> None:
        for connection in self._idle.pop(os.getpid(), []):
            connection.close()

    @contextlib.contextmanager
    def borrow(self) -> Iterator[AdminConnection]:
        """After an exception, the connection is closed, since it may have an unread response."""
        idle = self._idle.setdefault(os.getpid(), [])
        with contextlib.ExitStack() as on_error:
            connection = on_error.enter_context(self._take(idle))
            yield connection
            on_error.pop_all()
        idle.append(connection)

    def _take(self, idle: list[AdminConnection]) -> AdminConnection:
        while True:
            try:
                connection = idle.pop()  # atomic, unlike a test for emptiness followed by a pop
            except IndexError:
                return AdminConnection(self._url)
            if not connection.is_broken():  # as after a restart of the server
                return connection
            connection.close()
