"""The faults that can be injected into a connection to Redis."""

import socket
from collections.abc import Callable
from functools import partial

from fencepost.sandbox.endpoints import Endpoint
from fencepost.storage.base import ConnectionFault, ConnectionFaultKind
from fencepost.storage.redis.interceptor import RedisInterceptor

Disconnect = Callable[[Endpoint], bool]
"""Lets the server close the connection of the client at an address, and returns whether it has."""


def connection_faults(interceptor: RedisInterceptor, disconnect: Disconnect) -> list[ConnectionFault]:
    """Return the faults, each of which affects the connection that the interceptor saw last."""
    return [
        ConnectionFault(ConnectionFaultKind.REQUEST_LOST, "the command is lost", partial(_lose_request, interceptor)),
        ConnectionFault(
            ConnectionFaultKind.RESPONSE_LOST, "the response is lost", partial(_lose_response, interceptor)
        ),
        ConnectionFault(
            ConnectionFaultKind.SESSION_ENDED,
            "the server closes the connection",
            partial(_end_session, interceptor, disconnect),
        ),
    ]


def _lose_request(interceptor: RedisInterceptor) -> bool:
    connection = interceptor.last_connection
    if connection is None:
        return False
    try:
        connection.shutdown(socket.SHUT_RDWR)
    except OSError:
        return False
    return True


def _lose_response(interceptor: RedisInterceptor) -> bool:
    interceptor.discard_next_result()
    return True


def _end_session(interceptor: RedisInterceptor, disconnect: Disconnect) -> bool:
    connection = interceptor.last_connection
    if connection is None:
        return False
    try:
        host, port, *_ = connection.getsockname()
        return disconnect(Endpoint(host, port))
    except OSError:
        return False
