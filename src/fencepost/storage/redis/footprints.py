"""Says which keys a command touches, by asking the server. Keys of the same name in two databases count as one.

An attempt that changes nothing, such as ``SET NX`` on an existing key, is a read. A transaction also uses its watched
keys, and ``KEYS`` or ``SCAN`` uses all. A script, ``SORT`` and any other command without keys conflict with every
step, and so does any command while the process has a subscription.
"""

from collections.abc import Callable

from fencepost.drivers.resp import HANDSHAKE_COMMANDS, RedisCommand
from fencepost.schedules.footprints import OPAQUE, Access, Region, Space
from fencepost.storage.redis.connection import AdminConnection, RedisError
from fencepost.storage.redis.responses import NULL

KEY = "key"
ALL_KEYS = Region(KEY)

_WITHOUT_EFFECT = (*HANDSHAKE_COMMANDS, b"ECHO", b"TIME", b"QUIT", b"READONLY", b"READWRITE")
_ON_ALL_KEYS = (b"KEYS", b"SCAN", b"DBSIZE", b"RANDOMKEY", b"FLUSHDB", b"FLUSHALL", b"SWAPDB")
# These can use keys that they do not declare. The other scripts are unknown, as they are neither reads nor writes.
_WITH_UNDECLARED_KEYS = (b"EVAL_RO", b"EVALSHA_RO", b"FCALL_RO", b"SORT", b"SORT_RO", b"MIGRATE")

_ZERO = b":0\r\n"
_UNCHANGED_IF_ZERO = (b"SETNX", b"MSETNX", b"HSETNX", b"DEL", b"UNLINK", b"HDEL", b"SADD", b"SREM", b"LREM", b"ZREM")
_UNCHANGED_IF_NULL = (b"EXEC", b"GETDEL", b"LPOP", b"RPOP", b"LMOVE", b"RPOPLPUSH", b"LMPOP", b"SPOP", b"ZMPOP")


class CommandTable:
    """The server's own description of its commands."""

    def __init__(self, admin: Callable[[], AdminConnection]) -> None:
        self._admin = admin
        self._flags: dict[bytes, list[bytes]] = {}

    def accesses(self, command: RedisCommand) -> set[Access]:
        """Return all that the command may touch."""
        name = command[0].upper()
        if name in _WITHOUT_EFFECT:
            return set()
        if name == b"PUBLISH":  # a pattern may receive the messages of several channels, in their order
            return {Access(Space.DATA, Region("channel"), writes=True)}
        if name == b"WATCH":
            return key_accesses(command[1:], writes=False)

        flags = self._flags_of(name)
        writes = b"write" in flags
        if name in _WITH_UNDECLARED_KEYS or b"module" in flags or not (writes or b"readonly" in flags):
            return {OPAQUE}
        if name in _ON_ALL_KEYS:
            return {Access(Space.DATA, ALL_KEYS, writes)}
        return key_accesses(self.keys(command), writes=writes) or {OPAQUE}

    def keys(self, command: RedisCommand) -> list[bytes]:
        """Return the keys among the arguments; none if the command is invalid."""
        try:
            keys: list[bytes] = self._admin().execute("COMMAND", "GETKEYS", *command)
        except RedisError:
            return []
        return keys

    def _flags_of(self, name: bytes) -> list[bytes]:
        if name not in self._flags:
            (info,) = self._admin().execute("COMMAND", "INFO", name)
            self._flags[name] = info[2] if info else []
        return self._flags[name]


def key_accesses(keys: list[bytes], *, writes: bool) -> set[Access]:
    return {Access(Space.DATA, Region.of(KEY, key=key.decode("latin1")), writes) for key in keys}


def has_changed_nothing(command: RedisCommand, response: bytes) -> bool:
    """Return whether the response shows that an attempt to write has failed, so that it was only a read."""
    name = command[0].upper()
    if name == b"SET":  # with GET, the response is the old value
        return response in NULL and b"GET" not in map(bytes.upper, command[3:])
    if name in _UNCHANGED_IF_NULL:
        return response in NULL
    return name in _UNCHANGED_IF_ZERO and response == _ZERO


def as_reads(accesses: set[Access]) -> set[Access]:
    return {access if access == OPAQUE else access._replace(writes=False) for access in accesses}
