"""Tells which keys a call of a cache or a command of Redis uses, and how. In doubt, it writes all of them."""

from collections.abc import Hashable, Iterator, Mapping, Sequence
from typing import Any

from fencepost.drivers.resp import RedisCommand, data_commands
from fencepost.races.sharing import ALL_KEYS, Use

CACHE_WRITES = ("add", "set", "set_many", "delete", "delete_many", "clear", "touch", "incr", "inc", "dec")
CACHE_READS = ("get", "get_many", "has", "has_key")

# The server could tell, as it does for the gate. But this one belongs to the test, and may be a fake.
_WITHOUT_STATE = b"MULTI EXEC DISCARD WATCH UNWATCH SCRIPT ECHO TIME QUIT PUBLISH"
_ON_FIRST_KEY = {
    Use.READ: b"""GET GETRANGE GETBIT STRLEN TYPE TTL PTTL HGET HMGET HGETALL HEXISTS HKEYS HVALS HLEN HSCAN LINDEX LLEN
        LRANGE SCARD SISMEMBER SMISMEMBER SMEMBERS SSCAN ZCARD ZCOUNT ZRANGE ZRANGEBYSCORE ZREVRANGE ZRANK ZREVRANK
        ZSCORE ZSCAN XLEN XRANGE XREVRANGE""",
    Use.APPEND: b"LPUSH RPUSH XADD",
    Use.WRITE: b"""SET SETEX PSETEX SETNX SETBIT GETSET GETDEL GETEX APPEND INCR INCRBY INCRBYFLOAT DECR DECRBY EXPIRE
        PEXPIRE EXPIREAT PERSIST HSET HSETNX HMSET HDEL HINCRBY LPOP RPOP LREM LSET LTRIM SADD SREM SPOP ZADD ZREM
        ZINCRBY ZPOPMIN ZPOPMAX ZREMRANGEBYSCORE PFADD""",
}
_ON_EACH_KEY = {Use.READ: b"MGET EXISTS", Use.WRITE: b"DEL UNLINK"}
_READING_ANY_KEY = b"KEYS SCAN DBSIZE SINTER SUNION SDIFF XREAD PFCOUNT"

KeyUse = tuple[Hashable, Use]


def uses_of_cache(method: str, arguments: Sequence[Any], options: Mapping[str, Any]) -> Iterator[KeyUse]:
    use = Use.READ if method in CACHE_READS else Use.WRITE
    keys = [*arguments[:1]] or [options.get("key")]
    if method.endswith("_many"):  # Django takes one collection, and cachelib may take several arguments
        keys = [*keys[0]] if isinstance(keys[0], list | tuple | set | dict) else [*arguments] or [None]
    for key in keys:
        yield (str(key) if isinstance(key, str | int) else ALL_KEYS), use


def uses_of_redis(_method: str, arguments: Sequence[Any], options: Mapping[str, Any]) -> Iterator[KeyUse]:
    packet = arguments[0] if arguments else options.get("command")
    if not isinstance(packet, bytes | list | tuple):  # an iterator would be used up
        yield ALL_KEYS, Use.WRITE
        return
    for command in data_commands(packet if isinstance(packet, bytes) else b"".join(packet)):
        yield from _uses_of_command(command)


def _uses_of_command(command: RedisCommand) -> list[KeyUse]:
    name = command[0].upper()
    if name in _WITHOUT_STATE.split():
        return []
    for table, keys in ((_ON_FIRST_KEY, command[1:2]), (_ON_EACH_KEY, command[1:])):
        for use, names in table.items():
            if name in names.split():
                return [(key, use) for key in keys]
    return [(ALL_KEYS, Use.READ if name in _READING_ANY_KEY.split() else Use.WRITE)]
