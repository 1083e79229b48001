"""TRANSITIONAL: the old names, for the old engine."""

from typing import Any

from fencepost.guard.addresses import ServerKind
from fencepost.storage.own_server import given
from fencepost.storage.redis import Redis


def old_storage() -> Any:
    from fencepost.transitional import OldStorageNames, forever, instruments, resources  # noqa: PLC0415

    class OldRedis(OldStorageNames, Redis):
        pass

    storage = OldRedis(instruments, resources, given(ServerKind.REDIS))
    for interceptor in storage.interceptors():
        forever.enter_context(interceptor.installed())
    return storage
