"""Reads and writes the commands that a client sends to Redis (RESP). A reproducer brings this along."""

import re
from collections.abc import Sequence

GREETINGS = (b"AUTH", b"CLIENT", b"COMMAND", b"HELLO", b"INFO", b"PING", b"SELECT")
"""What a client says by itself: nobody can tell whether it was said."""
ARRAY = re.compile(rb"\*([1-9]\d*)\r\n")
BULK = re.compile(rb"\$(\d+)\r\n")
PART_OF_A_HEADER = re.compile(rb"([*$]\d*\r?)?")


def split(packet: bytes) -> tuple[list[list[bytes]], bool]:
    """Return the commands of a packet, and whether it ends inside a further one. Anything but RESP holds no commands.

    Only the lengths say where a word ends: a value may hold line breaks, or look like a command.
    """
    found: list[list[bytes]] = []
    position = 0
    while position < len(packet):
        array = ARRAY.match(packet, position)
        if not array:
            return _stopped_at(packet, position, found)
        words = []
        position = array.end()
        for _ in range(int(array[1])):
            bulk = BULK.match(packet, position)
            if not bulk:
                return _stopped_at(packet, position, found)
            end = bulk.end() + int(bulk[1])
            words.append(packet[bulk.end() : end])
            position = end + len(b"\r\n")
            if position > len(packet):
                return found, True
        found.append(words)
    return found, False


def _stopped_at(packet: bytes, position: int, found: list[list[bytes]]) -> tuple[list[list[bytes]], bool]:
    if packet.startswith(b"*") and PART_OF_A_HEADER.fullmatch(packet, position):
        return found, True
    return [], False


def commands(packet: bytes) -> list[list[bytes]]:
    """Return the commands of a packet, without greetings."""
    return [words for words in split(packet)[0] if words[0].upper() not in GREETINGS]


def packed(command: Sequence[object]) -> bytes:
    """A command as it is sent."""
    words = [word if isinstance(word, bytes) else str(word).encode() for word in command]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)
