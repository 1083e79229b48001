"""TRANSITIONAL: the old names, for the old engine and for tests that have not been migrated."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

from fencepost.guard.addresses import ServerKind
from fencepost.storage.own_server import given
from fencepost.storage.redis import Redis
from fencepost.storage.redis.own_server import OwnRedisServer
from fencepost.storage.resources import Resources


class Server:
    def __init__(self, folder: Path) -> None:
        resources = Resources()
        server = OwnRedisServer(folder, resources)
        self.url, self.port, self.die = server.url, server.url.port, resources.close
        self.con = SimpleNamespace(ask=server.admin.pipeline)


def old_storage() -> Any:
    from fencepost.transitional import OldStorageNames, forever, instruments, resources  # noqa: PLC0415

    class OldRedis(OldStorageNames, Redis):
        pass

    storage = OldRedis(instruments, resources, given(ServerKind.REDIS))
    for interceptor in storage.interceptors():
        forever.enter_context(interceptor.installed())
    return storage
