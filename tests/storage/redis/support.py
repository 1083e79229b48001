"""Starts a Redis storage, and connects to its server."""

import socket
from pathlib import Path

import redis

from fencepost.drivers.resp import encode_commands
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.interception.instruments import Instruments
from fencepost.storage.redis.storage import Redis
from fencepost.storage.resources import Resources


def start_storage(instruments: Instruments, resources: Resources, directory: Path) -> tuple[Redis, redis.Redis]:
    """Return an empty storage and an intercepted client of it, with Python's clock frozen."""
    storage = Redis(instruments, resources, None)
    for interceptor in storage.interceptors():
        resources.enter_context(interceptor.installed())
    resources.enter_context(instruments.clock.frozen())
    storage.restore(directory, None)
    return storage, resources.enter_context(redis.Redis.from_url(storage.address(directory)))


def connect(storage: Redis, directory: Path) -> socket.socket:
    """Return a plain connection that has logged in. Only a test that fails reaches its timeout."""
    url = ServerURL.parse(storage.address(directory))
    connection = socket.create_connection((url.host, url.port), timeout=30)
    connection.sendall(encode_commands(["AUTH", url.password]))
    assert connection.recv(99) == b"+OK\r\n"
    return connection
