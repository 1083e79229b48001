"""The Redis server on which the replays of this process run. It starts when the first one connects."""

import atexit
import functools
import re
import secrets
import socket
import threading
from collections.abc import Iterable
from concurrent.futures import Future
from contextlib import closing
from dataclasses import replace

from fencepost.base.errors import ConfigError
from fencepost.program.resp import RedisCommand
from fencepost.storage.redis.connection import AdminConnection
from fencepost.storage.redis.own_server import OwnRedisServer, is_server_installed
from fencepost.storage.redis.snapshots import MAIN_DATABASE, Key, read_snapshot
from fencepost.storage.resources import Resources
from fencepost.storage.scratch import scratch_directory
from fencepost.web.data.channel import Channel
from fencepost.web.data.obstacles import Aborted, NotExamined
from fencepost.web.data.redis_keys import InitialKeys, RedisKey

_USER = "replay"
# The first two could reach other servers or files. After the others, responses would no longer match the commands.
_REFUSED = ("@admin", "migrate", "subscribe", "psubscribe", "ssubscribe", "client|reply", "client|tracking")
# In import mode, no key expires for a client that says this. The load of the machine must not end a short lock.
_IGNORE_EXPIRY = ("CLIENT", "IMPORT-SOURCE", "ON")
_DATABASE_IN_USE = re.compile(rb"^db(\d+):", re.MULTILINE)


class RedisMissing(NotExamined):
    remedy = "run pip install 'fencepost[redis]'"


class ReplayRedis:
    """Only one execution may use it at a time."""

    def __init__(self, resources: Resources) -> None:
        with scratch_directory() as directory:
            server = OwnRedisServer(directory, resources)
            server.admin.execute("CONFIG", "SET", "appendonly", "no", "import-mode", "yes")  # it needs no files now
        self.url = replace(server.url, password=secrets.token_hex())
        self._admin = server.admin
        password = f">{self.url.password}"
        self._admin.pipeline(
            _IGNORE_EXPIRY,
            ("ACL", "SETUSER", "default", "resetpass", password),
            ("ACL", "SETUSER", _USER, "on", password, "~*", "&*", "+@all", *(f"-{name}" for name in _REFUSED)),
        )

    def connect(self) -> socket.socket:
        """Return a connection for the commands of a replay."""
        with AdminConnection(self.url) as connection:
            connection.pipeline(_IGNORE_EXPIRY, ("AUTH", _USER, self.url.password))
            return connection.duplicate_socket()

    def with_own_credentials(self, command: RedisCommand) -> RedisCommand:
        """The application's password is for another server."""
        name = command[0].upper()
        if name == b"AUTH":
            return [name, _USER.encode(), self.url.password.encode()]
        return command[:2] if name == b"HELLO" else command

    def reset(self) -> None:
        """A script that stayed would spare the next execution the steps that load it."""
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
        """The server would end with the thread that starts it, such as that of an actor."""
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
