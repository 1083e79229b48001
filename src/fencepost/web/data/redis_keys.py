"""The keys that a request has found in Redis, in a form that any server can load."""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

CLIENT_PACKAGES = ("redis", "valkey")


class RedisKey(NamedTuple):
    database: int
    name: bytes


InitialKeys = Mapping[RedisKey, Sequence[Sequence[object]]]
"""Each with the commands that create it."""


def commands_for(client: Any, name: bytes) -> list[list[object]]:
    """Return the commands that create a key. The format of ``DUMP`` differs between servers."""
    command: list[object]
    match client.type(name):
        case b"string":
            command = ["SET", name, client.get(name)]
        case b"hash":
            command = ["HSET", name, *(word for pair in client.hgetall(name).items() for word in pair)]
        case b"list":
            command = ["RPUSH", name, *client.lrange(name, 0, -1)]
        case b"set":
            command = ["SADD", name, *sorted(client.smembers(name))]
        case b"zset":
            members = client.zrange(name, 0, -1, withscores=True)
            command = ["ZADD", name, *(word for member, score in members for word in (score, member))]
        case _:  # a replay that needs it responds differently than in its test, and is not examined
            return []
    remaining_ms = client.pttl(name)
    return [command, ["PEXPIRE", name, remaining_ms]] if remaining_ms > 0 else [command]
