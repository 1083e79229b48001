"""Executes the Redis commands of a replay as steps, with the scheduler's backend for Redis.

The keys are not compared between executions. Like the entries of a cache, they matter through what the requests then
do to the database. They also follow the same rules:

- A request finds the keys of its test, except for those that a replay has changed.
- A key expires only after a crash of the request that has changed it.
"""

import functools
import socket
from collections.abc import Iterable
from dataclasses import dataclass, field

from fencepost.program.resp import RedisCommand, data_commands, encode_commands, split_commands
from fencepost.schedules.actor import Actor
from fencepost.schedules.footprints import Access, Region, Space
from fencepost.storage.redis.backend import RedisBackend
from fencepost.storage.redis.footprints import KEY
from fencepost.storage.redis.responses import MAX_PEEK_BYTES, split_responses
from fencepost.storage.redis.snapshots import NEVER, Key
from fencepost.web.data.obstacles import Aborted, NotExamined
from fencepost.web.data.redis_keys import InitialKeys, RedisKey
from fencepost.web.execution.call_sites import is_in_library
from fencepost.web.execution.redis_server import ReplayRedis, replay_redis
from fencepost.web.replay.messages import RedisPacket

REDIS_REGION = "(redis)"
_EXPIRE = (b"EXPIRE", b"PEXPIRE")


@dataclass
class SharedKeys:
    """What is known about the keys during one execution."""

    is_in_use: bool = False
    """Until it is, the server has the keys of an earlier execution."""
    current: dict[RedisKey, Key] = field(default_factory=dict)
    initial: InitialKeys = field(default_factory=dict)
    """Those of the request that has taken the last step."""
    changed: set[RedisKey] = field(default_factory=set)


@dataclass(frozen=True)
class RedisResult:
    responses: bytes
    has_changed: bool
    has_written_for_good: bool
    """Whether it has changed a key that never expires."""


class RedisRelay:
    """Serves one replay. Call ``close`` last."""

    def __init__(self, actor: Actor, shared: SharedKeys, initial: InitialKeys) -> None:
        self._actor = actor
        self._shared = shared
        self._connections: dict[object, socket.socket] = {}
        self._initial = initial
        self._changed: set[RedisKey] = set()

    def close(self) -> None:
        for connection in self._connections.values():
            connection.close()

    def execute(self, packet: RedisPacket) -> RedisResult:
        server = replay_redis()
        if not self._shared.is_in_use:
            self._shared.is_in_use = True
            server.reset()
        if packet.connection not in self._connections:
            self._connections[packet.connection] = server.connect()
        connection = self._connections[packet.connection]
        self._initial = {**self._initial, **packet.initial_keys}
        commands = [server.with_own_credentials(command) for command in split_commands(packet.data)[0]]

        self._actor.remote_stack = packet.stack
        if not _backend(server).send(connection, encode_commands(*commands), self._load_initial_keys):
            raise Aborted("uses Redis after its schedule has been abandoned")
        responses = _receive(connection, commands)
        if not data_commands(packet.data):
            return RedisResult(responses, has_changed=False, has_written_for_good=False)
        changed = self._note_changes(commands)
        current = self._shared.current
        is_for_good = any(key in current and current[key].expires_at_ms == NEVER for key in changed)
        return RedisResult(responses, has_changed=bool(changed), has_written_for_good=is_for_good)

    def expire_keys(self) -> None:
        """Delete those that this replay has changed, and that have a timeout."""
        current = self._shared.current
        self._delete([key for key in self._changed if key in current and current[key].expires_at_ms != NEVER])

    def _load_initial_keys(self) -> None:
        """Two different requests of a test may have found different keys."""
        shared = self._shared
        unchanged = (shared.initial.keys() | self._initial.keys()) - shared.changed
        differing = [key for key in unchanged if shared.initial.get(key) != self._initial.get(key)]
        shared.initial = self._initial
        if differing:
            replay_redis().replace({key: self._initial.get(key, []) for key in differing})
            shared.current = replay_redis().keys()

    def _note_changes(self, commands: list[RedisCommand]) -> set[RedisKey]:
        """Comparing all keys also covers a script. There are few, since the server has only those of one test."""
        shared = self._shared
        before = shared.current
        shared.current = replay_redis().keys()
        changed = {key for key in before.keys() | shared.current.keys() if before.get(key) != shared.current.get(key)}
        ended = {command[1] for command in commands if _expires_at_once(command)}
        self._delete([key for key in changed if key.name in ended])  # the server lets no key expire by itself
        shared.changed |= changed
        self._changed |= changed
        return changed

    def _delete(self, keys: list[RedisKey]) -> None:
        if keys:
            replay_redis().delete(keys)
            self._shared.current = replay_redis().keys()


def is_timeout_set_by_library(packet: RedisPacket) -> bool:
    """Return whether a library completes its last command, as cachelib's ``add`` does with ``EXPIRE`` after ``SETNX``.

    A crash between the two would leave a lock for good. But the application could do nothing about that.
    """
    names = {command[0].upper() for command in data_commands(packet.data)}
    return names <= set(_EXPIRE) and bool(packet.stack) and is_in_library(packet.stack[0])


def _expires_at_once(command: RedisCommand) -> bool:
    return command[0].upper() in _EXPIRE and len(command) > 2 and command[2].startswith((b"0", b"-"))


def _receive(connection: socket.socket, commands: list[RedisCommand]) -> bytes:
    data = b""
    while len(responses := split_responses(data)) < len(commands):
        chunk = connection.recv(MAX_PEEK_BYTES)
        if not chunk:
            raise Aborted("has lost its connection to the temporary Redis server")
        data += chunk
    for command, response in zip(commands, responses, strict=True):
        if response.startswith(b"-NOPERM"):
            raise NotExamined(f"uses the Redis command {command[0].decode(errors='replace')}, which a replay must not")
    return data


class _NoClock:
    """No key expires, so the time of the server does not matter."""

    def sync(self) -> None:
        pass

    def freeze(self) -> None:
        pass


class _ReplayBackend(RedisBackend):
    def describe(self, commands: list[RedisCommand]) -> str:
        """Leave out the values. They may be pickles, tokens or sessions."""
        texts = []
        for command in commands:
            keys = [repr(key.decode(errors="replace")) for key in self.table.keys(command)]
            texts.append(" ".join([command[0].decode(errors="replace").upper(), *keys]))
        return f"Redis {'; '.join(texts)}"

    def touch(self, actor: Actor, accesses: Iterable[Access]) -> None:
        """Even a script cannot reach the database. In the space of data, the executor would read all tables."""
        for access in accesses:
            where = access.region.where if access.region.name == KEY else frozenset()
            actor.touch([Access(Space.LOCK, Region(REDIS_REGION, where), access.writes)])


@functools.cache
def _backend(server: ReplayRedis) -> RedisBackend:
    return _ReplayBackend(server.url, _NoClock())
