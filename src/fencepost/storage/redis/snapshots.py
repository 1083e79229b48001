"""Reads and writes the keys of a Redis server."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from fencepost.storage.base import require_small
from fencepost.storage.parts import Part, PartKind
from fencepost.storage.redis.connection import AdminConnection

NEVER = 0  # the expiry time that RESTORE takes for a key that does not expire
MAIN_DATABASE = 0

# This is a script so that no key expires between being listed and being read.
_DUMP_KEYS = """local found = {}
for _, key in ipairs(redis.call('KEYS', '*')) do
    found[#found + 1] = {key, math.max(redis.call('PEXPIRETIME', key), 0), redis.call('DUMP', key)}
end
return found"""

_READ_ITEMS = """local commands = {
    string = {'MGET'}, list = {'LRANGE', 0, -1}, set = {'SMEMBERS'},
    hash = {'HGETALL'}, zset = {'ZRANGE', 0, -1, 'WITHSCORES'},
}
local found = {}
for _, key in ipairs(redis.call('KEYS', '*')) do
    local kind = redis.call('TYPE', key).ok
    local command = commands[kind]
    if command and redis.call('PTTL', key) < 0 then
        local words = redis.call(command[1], key, unpack(command, 2))
        local width = (kind == 'hash' or kind == 'zset') and 2 or 1
        for first = 1, #words, width do
            found[#found + 1] = {key, table.concat(words, ' ', first, first + width - 1)}
        end
    end
end
return found"""


class Key(NamedTuple):
    """The arguments of ``RESTORE``."""

    name: bytes
    expires_at_ms: int
    dump: bytes


RedisSnapshot = Mapping[int, Sequence[Key]]
"""The keys of each database. ``MAIN_DATABASE`` stands for the one in the storage's URL, whatever its number is."""


def part_of(key: Key, database: int) -> Part:
    return Part(PartKind.KEY, key.name.decode(errors="backslashreplace"), str(database))


def read_snapshot(connection: AdminConnection, main_database: int, other_databases: Sequence[int]) -> RedisSnapshot:
    """Read the keys of these databases. Raise ``ConfigError`` if they are too large."""
    snapshot = {MAIN_DATABASE: _read_keys(connection, main_database)}
    for number in other_databases:
        snapshot[number] = _read_keys(connection, number)
    require_small(sum(len(key.name) + len(key.dump) for keys in snapshot.values() for key in keys))
    return snapshot


def _read_keys(connection: AdminConnection, database: int) -> list[Key]:
    _, keys = connection.pipeline(["SELECT", database], ["EVAL", _DUMP_KEYS, 0])
    return [Key(*key) for key in keys]


def read_lasting_items(connection: AdminConnection, database: int) -> list[tuple[bytes, bytes]]:
    """Return each item of the keys that never expire, such as ``(b"states", b"a done")`` for a field of a hash."""
    _, items = connection.pipeline(["SELECT", database], ["EVAL", _READ_ITEMS, 0])
    return [(key, item) for key, item in items]


def restore_commands(snapshot: RedisSnapshot, main_database: int) -> list[Sequence[object]]:
    """Return the commands that write a snapshot into empty databases."""
    commands: list[Sequence[object]] = []
    for number, keys in snapshot.items():
        commands.append(["SELECT", main_database if number == MAIN_DATABASE else number])
        commands.extend(["RESTORE", key.name, key.expires_at_ms, key.dump, "ABSTTL"] for key in keys)
    return commands
