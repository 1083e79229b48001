"""Parses and encodes the commands that a client sends to Redis, in the RESP protocol."""

import re
from collections.abc import Sequence

HANDSHAKE_COMMANDS = (b"AUTH", b"CLIENT", b"COMMAND", b"HELLO", b"INFO", b"PING", b"SELECT")
"""Clients send these on their own, and they change no data. They do not count as statements."""
ARRAY_HEADER = re.compile(rb"\*([1-9]\d*)\r\n")
BULK_HEADER = re.compile(rb"\$(\d+)\r\n")
PARTIAL_HEADER = re.compile(rb"([*$]\d*\r?)?")

RedisCommand = list[bytes]
"""The name of a command, followed by its arguments."""


def split_commands(packet: bytes) -> tuple[list[RedisCommand], bool]:
    """Return the commands of a packet, and whether an incomplete one follows. Data that is not RESP has no commands.

    Only the lengths say where a word ends: a value may contain line breaks, or look like a command.
    """
    found: list[RedisCommand] = []
    position = 0
    while position < len(packet):
        array = ARRAY_HEADER.match(packet, position)
        if not array:
            return _without_header_at(packet, position, found)
        words = []
        position = array.end()
        for _ in range(int(array[1])):
            bulk = BULK_HEADER.match(packet, position)
            if not bulk:
                return _without_header_at(packet, position, found)
            end = bulk.end() + int(bulk[1])
            words.append(packet[bulk.end() : end])
            position = end + len(b"\r\n")
            if position > len(packet):
                return found, True
        found.append(words)
    return found, False


def _without_header_at(packet: bytes, position: int, found: list[RedisCommand]) -> tuple[list[RedisCommand], bool]:
    """Finish ``split_commands`` where a header is missing: the packet is either cut off there, or not RESP at all."""
    if packet.startswith(b"*") and PARTIAL_HEADER.fullmatch(packet, position):
        return found, True
    return [], False


def data_commands(packet: bytes) -> list[RedisCommand]:
    """Return the commands of a packet, without those of the handshake."""
    found, _ = split_commands(packet)
    return [command for command in found if command[0].upper() not in HANDSHAKE_COMMANDS]


def encode_commands(*commands: Sequence[object]) -> bytes:
    """Encode commands as one packet. A word that is not ``bytes`` is converted with ``str``."""
    parts = []
    for command in commands:
        parts.append(b"*%d\r\n" % len(command))
        for word in command:
            encoded = word if isinstance(word, bytes) else str(word).encode()
            parts.append(b"$%d\r\n%s\r\n" % (len(encoded), encoded))
    return b"".join(parts)
