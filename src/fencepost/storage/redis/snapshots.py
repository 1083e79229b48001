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


def restore_commands(snapshot: RedisSnapshot, main_database: int) -> list[Sequence[object]]:
    """Return the commands that write a snapshot into empty databases."""
    commands: list[Sequence[object]] = []
    for number, keys in snapshot.items():
        commands.append(["SELECT", main_database if number == MAIN_DATABASE else number])
        commands.extend(["RESTORE", key.name, key.expires_at_ms, key.dump, "ABSTTL"] for key in keys)
    return commands
