"""Shortens the timeouts of blocking Redis commands. No other client can act while a call waits for one to expire."""

import re
from collections.abc import Sequence

from fencepost.drivers.resp import RedisCommand, encode_commands, split_commands

SHORT_TIMEOUT_MS = 10

_TIMEOUT_FIRST = (b"BLMPOP", b"BZMPOP")
_TIMEOUT_LAST = (b"BLPOP", b"BRPOP", b"BRPOPLPUSH", b"BLMOVE", b"BZPOPMIN", b"BZPOPMAX")
# These have an option `BLOCK <milliseconds>`. Each value is the index of the command's first option.
STREAM_READS = {
    b"XREAD": 1,
    b"XREADGROUP": 4,  # after GROUP <group> <consumer>, either of which may be called "block"
}
_WAITS_FOR_REPLICAS = (b"WAIT", b"WAITAOF")  # their last word is the timeout
NO_TIMEOUT = re.compile(rb"0*\.?0*")


def with_short_timeouts(packet: bytes) -> bytes:
    """Return the same commands with short timeouts. A timeout of 0, which means forever, is kept."""
    commands, _ = split_commands(packet)
    for command in commands:
        index = timeout_index(command)
        if index is None or NO_TIMEOUT.fullmatch(command[index]):
            continue
        is_in_milliseconds = command[0].upper() in STREAM_READS
        timeout = SHORT_TIMEOUT_MS if is_in_milliseconds else SHORT_TIMEOUT_MS / 1000
        command[index] = str(timeout).encode()
    return encode_commands(*commands)


def timeouts_in(commands: Sequence[RedisCommand]) -> list[bytes]:
    """Return the timeout of each command that may wait in the server, for a key or for replicas."""
    timeouts = []
    for command in commands:
        index = -1 if command[0].upper() in _WAITS_FOR_REPLICAS else timeout_index(command)
        if index is not None:
            timeouts.append(command[index])
    return timeouts


def timeout_s_of(command: RedisCommand) -> float:
    """Return the timeout of a blocking command, or 0 if there is none."""
    index = timeout_index(command)
    try:
        timeout = 0 if index is None else float(command[index])
    except ValueError:  # the server would reject it
        return 0
    return timeout / 1000 if command[0].upper() in STREAM_READS else timeout


def timeout_index(command: RedisCommand) -> int | None:
    """Return which word of a blocking command is its timeout, or None for any other command."""
    name = command[0].upper()
    if len(command) == 1:  # the server will reject it
        return None
    if name in _TIMEOUT_FIRST:
        return 1
    if name in _TIMEOUT_LAST:
        return len(command) - 1
    if name in STREAM_READS:
        for index in range(STREAM_READS[name], len(command) - 1):
            option = command[index].upper()
            if option == b"STREAMS":  # the rest are keys and ids
                break
            if option == b"BLOCK":
                return index + 1
    return None
