"""Makes the clients of fakeredis behave as those that they extend, and reads the keys that their test has set.

Each replay would otherwise have a private copy of the fake server, on which a lock excludes nobody.
"""

import sys
import time
from types import BuiltinFunctionType
from typing import Any

from fencepost.base.patching import patched
from fencepost.web.data.redis_keys import InitialKeys, RedisKey, commands_for

_TRANSPORT_METHODS = ("_connect", "connect", "disconnect", "can_read", "read_response")


class FakeServers:
    def __init__(self, request_time: float) -> None:
        self._request_time = request_time
        self._fakeredis: Any = None
        self._own_connection: type | None = None
        self._read: list[object] = []

    def bypass(self, fakeredis: Any) -> None:
        """Remove the methods with which its connections talk to a fake server. One class of ours keeps them."""
        self._fakeredis = fakeredis
        connection = fakeredis.FakeRedis(server=fakeredis.FakeServer()).connection_pool.connection_class
        methods = {name: getattr(connection, name) for name in _TRANSPORT_METHODS}
        for each in _connection_classes():
            for name in _TRANSPORT_METHODS:
                if name in vars(each):
                    delattr(each, name)
        self._own_connection = type(connection.__name__, (connection,), methods)

    def new_keys_of(self, connection: Any) -> InitialKeys:
        """Return the keys of a connection's fake server, unless it has none or this process has read them before."""
        server = getattr(connection, "_server", None)
        if self._fakeredis is None or not isinstance(server, self._fakeredis.FakeServer) or server in self._read:
            return {}
        self._read.append(server)
        keys: dict[RedisKey, list[list[object]]] = {}
        # None of them has expired at the time of the request, or by a clock that the test has set.
        is_real_clock = isinstance(time.time, BuiltinFunctionType)
        with patched(time, "time", (lambda: self._request_time) if is_real_clock else time.time):
            for database in list(server.dbs):
                client = self._fakeredis.FakeRedis(server=server, db=database)
                client.connection_pool.connection_class = self._own_connection
                keys |= {RedisKey(database, name): commands_for(client, name) for name in client.keys()}  # noqa: SIM118 - not a dict
        # The application may have loaded scripts at its start. Older releases keep them in a connection.
        for digest, script in getattr(server, "script_cache", {}).items():
            keys[RedisKey(0, b"script " + digest)] = [["SCRIPT", "LOAD", script]]
        return keys


def _connection_classes() -> set[type]:
    """Return those of fakeredis, with their mixins."""
    modules = [module for name, module in sys.modules.items() if name.partition(".")[0] == "fakeredis"]
    classes = [each for module in modules for each in vars(module).values() if isinstance(each, type)]
    connections = [each for each in classes if hasattr(each, "send_packed_command")]
    return {base for each in connections for base in each.__mro__ if base.__module__.startswith("fakeredis")}
