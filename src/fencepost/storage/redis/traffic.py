"""Detects a client that reaches Redis without Python's sockets. No fault can be injected into such a client."""

import sys
from collections.abc import Sequence

from fencepost.base.errors import Unsupported
from fencepost.base.notices import Topic, post
from fencepost.drivers.resp import encode_commands
from fencepost.storage.redis.connection import AdminConnection
from fencepost.storage.redis.interceptor import RedisInterceptor

_STATISTICS = ("INFO", "stats")
_CLIENTS_BY_MODULE = {
    "glide": "valkey-glide",
    "glide_sync": "valkey-glide",
    "uvloop": "a Redis client on uvloop",
}


class TrafficMeter:
    """Compares the bytes that the server has received with what the interceptor has seen."""

    def __init__(self, interceptor: RedisInterceptor, *, is_own_server: bool) -> None:
        self._interceptor = interceptor
        self._is_own_server = is_own_server
        self._bytes_at_reset = 0

    def execute_and_reset(self, connection: AdminConnection, commands: Sequence[Sequence[object]]) -> None:
        """Execute Fencepost's last commands before a trial, and start measuring, in a single round trip."""
        self._interceptor.has_seen_traffic = False
        self._bytes_at_reset = _received_bytes(connection, commands)

    def invalidate(self) -> None:
        """Stop measuring until the next reset, because Fencepost sent commands of its own."""
        self._interceptor.has_seen_traffic = True

    def require_visible_client(self, connection: AdminConnection) -> None:
        """Raise ``Unsupported`` if the server received data since the reset and the interceptor saw nothing."""
        if self._interceptor.has_seen_traffic:
            return
        expected = self._bytes_at_reset + len(encode_commands(_STATISTICS))
        if _received_bytes(connection) <= expected:
            return
        if self._is_own_server:  # on the user's server, the data may come from another check
            post(Topic.UNSEEN_DRIVER, _likely_client())
        raise Unsupported("cannot inject faults: the Redis client bypasses Python's sockets")


def _received_bytes(connection: AdminConnection, commands_before: Sequence[Sequence[object]] = ()) -> int:
    statistics = connection.pipeline(*commands_before, _STATISTICS)[-1]
    _, _, rest = statistics.partition(b"total_net_input_bytes:")
    return int(rest.split()[0])


def _likely_client() -> str:
    for module, client in _CLIENTS_BY_MODULE.items():
        if module in sys.modules:
            return client
    return "this Redis client"
