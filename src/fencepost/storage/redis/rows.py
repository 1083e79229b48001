"""Reads the keys of a Redis database as rows."""

from collections.abc import Iterator, Sequence
from typing import Any

from fencepost.storage.redis.connection import AdminConnection
from fencepost.storage.rows import Rows, StoredRow, value_of

_Cells = list[tuple[bytes, bytes]]

# This is a script so that all keys are read at one moment. The key of a module has only its dump.
# XPENDING requires a count, so it gets one that no check reaches.
_READ_KEYS = """local commands = {
    string = {'MGET'}, list = {'LRANGE', 0, -1}, set = {'SMEMBERS'}, hash = {'HGETALL'},
    zset = {'ZRANGE', 0, -1, 'WITHSCORES'}, stream = {'XRANGE', '-', '+'},
}
local found = {}
for _, key in ipairs(redis.call('KEYS', '*')) do
    local kind = redis.call('TYPE', key).ok
    local command = commands[kind]
    local items = command and redis.call(command[1], key, unpack(command, 2)) or {}
    for _, group in ipairs(kind == 'stream' and redis.call('XINFO', 'GROUPS', key) or {}) do
        for _, entry in ipairs(redis.call('XPENDING', key, group[2], '-', '+', 1000000)) do
            items[#items + 1] = {entry[1], {group[2], 'pending', 'consumer', entry[2]}}
        end
    end
    found[#found + 1] = {key, kind, redis.call('PTTL', key), redis.call('DUMP', key), items}
end
return found"""


def read_rows(connection: AdminConnection, database: int) -> Rows:
    """Return the rows of all keys. An entry of a stream has another row while it is pending in a consumer group."""
    rows = Rows()
    _, keys = connection.pipeline(["SELECT", database], ["EVAL", _READ_KEYS, 0])
    for name, kind, ttl_ms, dump, items in keys:
        empty = StoredRow(name.decode("latin1"), cells=(), is_key=True, expires=ttl_ms >= 0)
        rows[empty._replace(dump=dump)] += 1
        for cells in _cells_of_rows(kind, items):
            rows[empty._replace(cells=tuple((field.decode("latin1"), value_of(data)) for field, data in cells))] += 1
    return rows


def _cells_of_rows(kind: bytes, items: list[Any]) -> Iterator[_Cells]:
    match kind:
        case b"hash":
            yield sorted(_pairs(items))
        case b"zset":
            yield from ([(b"member", member), (b"score", score)] for member, score in _pairs(items))
        case b"stream":
            yield from ([(b"id", entry_id), *_pairs(fields)] for entry_id, fields in items)
        case _:
            yield from ([(b"value", item)] for item in items)


def _pairs(words: Sequence[bytes]) -> _Cells:
    return list(zip(words[::2], words[1::2], strict=True))
