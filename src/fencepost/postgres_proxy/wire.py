"""The messages of PostgreSQL's protocol, and a parser that finds them in a stream of bytes.

See https://www.postgresql.org/docs/current/protocol-message-formats.html.
"""

import enum
import struct
from collections.abc import Iterable, Mapping
from typing import NamedTuple

# These are the limits of the server itself.
MAX_STARTUP_BYTES = 10_000
MAX_CONTROL_BYTES = 65_535
MAX_DATA_BYTES = 2**30 - 1

LENGTH_FIELD = struct.Struct("!i")
LENGTH_BYTES = LENGTH_FIELD.size
HEADER_BYTES = 1 + LENGTH_BYTES

# The first four bytes of a startup packet are one of these codes, or else the version of the protocol.
CANCEL_REQUEST = struct.pack("!HH", 1234, 5678)
TLS_REQUEST = struct.pack("!HH", 1234, 5679)
GSS_REQUEST = struct.pack("!HH", 1234, 5680)


class FromClient(bytes, enum.Enum):
    """The kinds of messages that a client sends."""

    BIND = b"B"
    CLOSE = b"C"
    COPY_DATA = b"d"
    COPY_DONE = b"c"
    COPY_FAIL = b"f"
    DESCRIBE = b"D"
    EXECUTE = b"E"
    FLUSH = b"H"
    FUNCTION_CALL = b"F"
    PARSE = b"P"
    PASSWORD = b"p"
    QUERY = b"Q"
    SYNC = b"S"
    TERMINATE = b"X"


class FromServer(bytes, enum.Enum):
    """The kinds of messages from a server that the proxy looks at. It relays any other kind unread."""

    AUTHENTICATION = b"R"
    BACKEND_KEY = b"K"
    BIND_COMPLETE = b"2"
    CLOSE_COMPLETE = b"3"
    COMMAND_COMPLETE = b"C"
    COPY_BOTH = b"W"
    COPY_IN = b"G"
    DATA_ROW = b"D"
    EMPTY_QUERY = b"I"
    ERROR = b"E"
    NO_DATA = b"n"
    NOTIFICATION = b"A"
    PARAMETER_DESCRIPTION = b"t"
    PARAMETER_STATUS = b"S"
    PARSE_COMPLETE = b"1"
    PORTAL_SUSPENDED = b"s"
    READY = b"Z"
    ROW_DESCRIPTION = b"T"


CLIENT_DATA_KINDS = (
    FromClient.BIND,
    FromClient.COPY_DATA,
    FromClient.FUNCTION_CALL,
    FromClient.PARSE,
    FromClient.QUERY,
)
CLIENT_LIMITS: Mapping[bytes, int] = {
    kind: MAX_DATA_BYTES if kind in CLIENT_DATA_KINDS else MAX_CONTROL_BYTES for kind in FromClient
}
SERVER_LIMITS: Mapping[bytes, int] = {bytes([kind]): 2**31 - 1 for kind in range(ord("1"), ord("z") + 1)}


class ProtocolViolation(Exception):
    """The bytes are not a valid message."""


class WireMessage(NamedTuple):
    kind: bytes  # empty for a startup packet
    body: bytes = b""

    def encode(self) -> bytes:
        return self.kind + (LENGTH_BYTES + len(self.body)).to_bytes(LENGTH_BYTES) + self.body


class RowBatch(NamedTuple):
    """Consecutive DataRow messages. Large results are relayed many times faster if their rows are not taken apart."""

    data: bytes
    row_count: int

    @property
    def kind(self) -> bytes:
        return FromServer.DATA_ROW

    def encode(self) -> bytes:
        return self.data


FLUSH_MESSAGE = WireMessage(FromClient.FLUSH)
SYNC_MESSAGE = WireMessage(FromClient.SYNC)


class MessageParser:
    """Finds messages in a stream, however it is cut into packets. ``limits`` has the greatest length of each kind.

    An unknown kind or an invalid length raises ``ProtocolViolation`` as soon as it is read, without waiting for a body.
    """

    def __init__(self, limits: Mapping[bytes, int]) -> None:
        self._limits = limits
        self._buffer = bytearray()

    def feed(self, data: bytes) -> None:
        self._buffer += data

    def next_message(self) -> WireMessage | None:
        """Remove and return the first message, or return None if it is incomplete."""
        if not self._buffer:
            return None
        kind = bytes(self._buffer[:1])
        if kind not in self._limits:
            raise ProtocolViolation(f"invalid message type {kind!r}")
        return self._take(kind, self._limits[kind])

    def next_startup_packet(self) -> WireMessage | None:
        """Like ``next_message``, for the first packets of a client, which have no kind."""
        return self._take(b"", MAX_STARTUP_BYTES)

    def next_rows(self) -> RowBatch | None:
        """Remove and return the complete DataRow messages at the start of a server's stream, if there are any."""
        buffer = self._buffer
        data_row = ord(FromServer.DATA_ROW)
        end = 0
        row_count = 0
        while end + HEADER_BYTES <= len(buffer) and buffer[end] == data_row:
            (length,) = LENGTH_FIELD.unpack_from(buffer, end + 1)
            if length < LENGTH_BYTES or end + 1 + length > len(buffer):
                break
            end += 1 + length
            row_count += 1
        if not row_count:
            return None
        rows = RowBatch(bytes(buffer[:end]), row_count)
        del buffer[:end]
        return rows

    def _take(self, kind: bytes, limit: int) -> WireMessage | None:
        start = len(kind) + LENGTH_BYTES
        if len(self._buffer) < start:
            return None
        length = int.from_bytes(self._buffer[len(kind) : start])
        if not LENGTH_BYTES <= length <= limit:
            raise ProtocolViolation(f"invalid message length {length}; the limit is {limit} bytes")
        end = len(kind) + length
        if len(self._buffer) < end:
            return None
        body = bytes(self._buffer[start:end])
        del self._buffer[:end]
        return WireMessage(kind, body)


class FieldReader:
    """Reads the fields of a message's body in order. Reading past its end raises ``ProtocolViolation``."""

    def __init__(self, body: bytes) -> None:
        self._body = body
        self._offset = 0

    def take(self, size: int) -> bytes:
        end = self._offset + size
        if size < 0 or end > len(self._body):
            raise ProtocolViolation("a message ends in the middle of a field")
        field = self._body[self._offset : end]
        self._offset = end
        return field

    def string(self) -> bytes:
        """Read up to a zero byte."""
        field = self.take(self._body.find(b"\0", self._offset) - self._offset)
        self._offset += 1
        return field

    def integer(self, size: int, *, signed: bool = False) -> int:
        return int.from_bytes(self.take(size), signed=signed)

    def integers(self, size: int) -> list[int]:
        """Read a count, and that many integers."""
        return [self.integer(size) for _ in range(self.integer(2))]

    def value(self) -> bytes | None:
        """Read a length, and that many bytes. Return None for NULL."""
        length = self.integer(4, signed=True)
        return None if length == -1 else self.take(length)

    def values(self) -> list[bytes | None]:
        """Read a count, and that many values."""
        return [self.value() for _ in range(self.integer(2))]


def encode_messages(messages: Iterable[WireMessage | RowBatch]) -> bytes:
    return b"".join(message.encode() for message in messages)


def query_message(sql: str) -> WireMessage:
    return WireMessage(FromClient.QUERY, sql.encode() + b"\0")


def error_message(severity: str, sqlstate: str, text: str) -> WireMessage:
    fields = (f"S{severity}", f"V{severity}", f"C{sqlstate}", "M" + text.replace("\0", " "))
    return WireMessage(FromServer.ERROR, "\0".join(fields).encode(errors="replace") + b"\0\0")


def parse_error(body: bytes, encoding: str) -> tuple[str, str]:
    """Return the SQLSTATE and the primary message of an ErrorResponse."""
    fields = {field[:1]: field[1:].decode(encoding, "replace") for field in body.split(b"\0")}
    return fields.get(b"C", ""), fields.get(b"M", "")


def parse_column_types(body: bytes) -> list[int]:
    """Return the type of each column of a RowDescription."""
    reader = FieldReader(body)
    types = []
    for _ in range(reader.integer(2)):
        reader.string()  # the name
        reader.take(6)  # the table, and the number of the column in it
        types.append(reader.integer(4))
        reader.take(8)  # the size and modifier of the type, and the format
    return types


def parse_startup_parameters(body: bytes) -> dict[str, str]:
    """Return the settings in a StartupMessage. They include ``user`` and ``database``."""
    reader = FieldReader(body)
    major_version = reader.integer(2)
    minor_version = reader.integer(2)
    if major_version != 3:
        raise ProtocolViolation(f"unsupported protocol version {major_version}.{minor_version}")
    parameters = {}
    while name := reader.string():
        parameters[name.decode(errors="replace")] = reader.string().decode(errors="replace")
    user = parameters.setdefault("user", "")
    parameters["database"] = parameters.get("database") or user
    return parameters
