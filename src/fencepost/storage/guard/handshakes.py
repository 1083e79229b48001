"""Recognize a database client by the first bytes that it sends, whatever the library and the port."""

import re
from typing import NamedTuple

from fencepost.storage.guard.addresses import ServerKind

ENOUGH_BYTES = 1024
"""How much of a packet is searched. A PostgreSQL startup message names its user and database well within this."""

_REDIS_COMMAND = re.compile(rb"\*\d+\r\n\$\d+\r\n[A-Za-z]")
# https://www.postgresql.org/docs/current/protocol-message-formats.html: a length, then a version or a request code.
_POSTGRES_STARTUP = re.compile(rb"\0\0..\0\x03\0.(?P<pairs>(?:[^\0]+\0[^\0]*\0)+)", re.DOTALL)
_POSTGRES_ENCRYPTION_REQUEST = re.compile(rb"\0\0\0\x08\x04\xd2\x16[\x2f\x30]")
# HandshakeResponse41 or SSLRequest: a length, sequence number 1, capabilities, packet size, character set, filler.
_MYSQL_RESPONSE = re.compile(rb"(?P<length>..)\0\x01.{9}\0{19}", re.DOTALL)
_MYSQL_HEADER_BYTES = 4


class Handshake(NamedTuple):
    """The protocol that a client speaks, and the database that it asks for if the packet names one."""

    kind: ServerKind
    database: str | None = None


def recognize(start: bytes, total_bytes: int) -> Handshake | None:
    """Identify a packet by its first ``ENOUGH_BYTES`` and its size."""
    if _REDIS_COMMAND.match(start):
        return Handshake(ServerKind.REDIS)
    if _POSTGRES_ENCRYPTION_REQUEST.fullmatch(start):
        return Handshake(ServerKind.POSTGRES)
    if startup := _POSTGRES_STARTUP.match(start):
        words = startup["pairs"].decode(errors="replace").split("\0")
        names = words[::2]
        values = words[1::2]
        parameters = dict(zip(names, values, strict=False))
        if "user" in parameters:
            return Handshake(ServerKind.POSTGRES, parameters.get("database", parameters["user"]))
    response = _MYSQL_RESPONSE.match(start)
    if response and int.from_bytes(response["length"], "little") + _MYSQL_HEADER_BYTES == total_bytes:
        return Handshake(ServerKind.MYSQL)
    return None
