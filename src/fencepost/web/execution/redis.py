"""Executes the Redis commands of a replay as steps, with the scheduler's backend for Redis.

The keys are not compared between executions. Like the entries of a cache, they matter through what the requests then
do to the database. They also follow the same rules:

- A request finds the keys of its test, except for those that a replay has changed.
- A key expires only after a crash of the request that has changed it.
"""

import atexit
import functools
import re
import socket
import threading
from collections.abc import Iterable
from concurrent.futures import Future
from contextlib import AbstractContextManager, closing, nullcontext
from dataclasses import dataclass, field

from fencepost.base.errors import ConfigError
from fencepost.drivers.resp import RedisCommand, data_commands, encode_commands, split_commands
from fencepost.schedules.actor import Actor
from fencepost.schedules.footprints import Access, Region, Space
from fencepost.storage.redis.backend import RedisBackend
from fencepost.storage.redis.connection import AdminConnection
from fencepost.storage.redis.footprints import KEY
from fencepost.storage.redis.own_server import OwnRedisServer, is_server_installed
from fencepost.storage.redis.responses import MAX_PEEK_BYTES, split_responses
from fencepost.storage.redis.snapshots import MAIN_DATABASE, NEVER, Key, read_snapshot
from fencepost.storage.resources import Resources
from fencepost.storage.scratch import scratch_directory
from fencepost.web.data.channel import Channel
from fencepost.web.data.obstacles import Aborted, NotExamined
from fencepost.web.data.recordings import InitialKeys, RedisKey
from fencepost.web.execution.call_sites import is_in_library
from fencepost.web.replay.messages import RedisPacket

_USER = "replay"
# The first two could reach other servers or files. After the others, responses would no longer match the commands.
_REFUSED = ("@admin", "migrate", "subscribe", "psubscribe", "ssubscribe", "client|reply", "client|tracking")
# In import mode, no key expires for a client that says this. The load of the machine must not end a short lock.
_IGNORE_EXPIRY = ("CLIENT", "IMPORT-SOURCE", "ON")
_DATABASE_IN_USE = re.compile(rb"^db(\d+):", re.MULTILINE)

REDIS_REGION = "(redis)"
_EXPIRE = (b"EXPIRE", b"PEXPIRE")


class RedisMissing(NotExamined):
    remedy = "run pip install 'fencepost[redis]'"


class ReplayRedis:
    """The Redis server on which the replays of this process run. Only one execution may use it at a time."""

    def __init__(self, resources: Resources) -> None:
        with scratch_directory() as directory:
            server = OwnRedisServer(directory, resources)
            server.admin.execute("CONFIG", "SET", "appendonly", "no", "import-mode", "yes")  # it needs no files now
        self.url = server.url
        self._admin = server.admin
        password = f">{self.url.password}"
        self._admin.pipeline(
            _IGNORE_EXPIRY,
            ("ACL", "SETUSER", _USER, "on", password, "~*", "&*", "+@all", *(f"-{name}" for name in _REFUSED)),
        )

    def connect(self) -> socket.socket:
        """Return a connection for the commands of a replay."""
        with AdminConnection(self.url) as connection:
            connection.pipeline(_IGNORE_EXPIRY, ("AUTH", _USER, self.url.password))
            return connection.duplicate_socket()

    def with_own_credentials(self, command: RedisCommand) -> RedisCommand:
        """Return a command with the credentials of this server. The application's password is for another server."""
        name = command[0].upper()
        if name == b"AUTH":
            return [name, _USER.encode(), self.url.password.encode()]
        return command[:2] if name == b"HELLO" else command

    def reset(self) -> None:
        """Delete all keys and scripts. A script that stayed would spare the next execution the steps that load it."""
        self._admin.pipeline(["FLUSHALL"], ["SCRIPT", "FLUSH"], ["FUNCTION", "FLUSH"])

    def keys(self) -> dict[RedisKey, Key]:
        numbers = {int(number) for number in _DATABASE_IN_USE.findall(self._admin.execute("INFO", "keyspace"))}
        snapshot = read_snapshot(self._admin, MAIN_DATABASE, sorted(numbers - {MAIN_DATABASE}))
        return {RedisKey(number, key.name): key for number, keys in snapshot.items() for key in keys}

    def delete(self, keys: Iterable[RedisKey]) -> None:
        self.replace({key: [] for key in keys})

    def replace(self, keys: InitialKeys) -> None:
        for key, commands in keys.items():
            self._admin.pipeline(["SELECT", key.database], ["DEL", key.name], *commands)


@functools.cache
def replay_redis() -> ReplayRedis:
    """Return the server, which ends with this process."""
    if not is_server_installed():
        raise RedisMissing(f"uses Redis, and a replay needs a temporary server for that; {RedisMissing.remedy}")
    resources = Resources()
    atexit.register(resources.close)
    started: Future[ReplayRedis] = Future()
    ours, theirs = Channel.pair()

    def keep() -> None:
        """Start the server, and never return. It would end with the thread that starts it, such as an actor's."""
        with closing(theirs):
            try:
                started.set_result(ReplayRedis(resources))
            except Exception as error:  # noqa: BLE001 - the caller raises it
                started.set_exception(error)
        threading.Event().wait()

    threading.Thread(target=keep, name="fencepost redis", daemon=True).start()
    with closing(ours):
        while not ours.is_ready(1):  # the scheduler would take a wait for the future for one for another actor
            pass
    try:
        return started.result()
    except ConfigError as error:
        raise Aborted(f"uses Redis, and the temporary server does not start ({error})") from None


@dataclass
class SharedKeys:
    """What is known about the keys during one execution."""

    is_in_use: bool = False
    """Whether this execution has used the server. Until then, it has the keys of an earlier one."""
    current: dict[RedisKey, Key] = field(default_factory=dict)
    initial: InitialKeys = field(default_factory=dict)
    """The initial keys of the request that has taken the last step."""
    changed: set[RedisKey] = field(default_factory=set)


@dataclass(frozen=True)
class RedisResult:
    """The responses to one packet, and what it has done to the keys."""

    responses: bytes
    has_changed: bool
    has_written_for_good: bool
    """Whether it has changed a key that never expires."""


class RedisRelay:
    """Executes the Redis commands of one replay. Call ``close`` last."""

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
        """Delete the keys with a timeout that this replay has changed."""
        current = self._shared.current
        self._delete([key for key in self._changed if key in current and current[key].expires_at_ms != NEVER])

    def _load_initial_keys(self) -> None:
        """Load the keys that this request has found. Two different requests of a test may have found different keys."""
        shared = self._shared
        unchanged = (shared.initial.keys() | self._initial.keys()) - shared.changed
        differing = [key for key in unchanged if shared.initial.get(key) != self._initial.get(key)]
        shared.initial = self._initial
        if differing:
            replay_redis().replace({key: self._initial.get(key, []) for key in differing})
            shared.current = replay_redis().keys()

    def _note_changes(self, commands: list[RedisCommand]) -> set[RedisKey]:
        """Return the keys that these commands have changed, and remember them.

        Comparing all keys also covers a script. There are few, since the server has only those of one test.
        """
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
    """A server clock that does nothing. No key expires, so the time does not matter."""

    can_pass_timeout = False

    def sync(self) -> None:
        pass

    def sending(self, *_: object) -> AbstractContextManager[None]:
        return nullcontext()

    def pass_timeout(self, *_: object) -> None:
        pass


class _ReplayBackend(RedisBackend):
    """The scheduler's backend for Redis, which treats keys as locks and hides their values."""

    def describe(self, commands: list[RedisCommand]) -> str:
        """Leave out the values. They may be pickles, tokens or sessions."""
        texts = []
        for command in commands:
            keys = [repr(key.decode(errors="replace")) for key in self.table.keys(command)]
            texts.append(" ".join([command[0].decode(errors="replace").upper(), *keys]))
        return f"Redis {'; '.join(texts)}"

    def touch(self, actor: Actor, accesses: Iterable[Access]) -> None:
        """Record the accesses in the space of locks.

        Even a script cannot reach the database. In the space of data, the executor would read all tables.
        """
        for access in accesses:
            where = access.region.where if access.region.name == KEY else frozenset()
            actor.touch([Access(Space.LOCK, Region(REDIS_REGION, where), access.writes)])


@functools.cache
def _backend(server: ReplayRedis) -> RedisBackend:
    return _ReplayBackend(server.url, _NoClock())
