from contextlib import ExitStack

import pytest
import redis

from fencepost.storage.interception.instruments import Instruments
from fencepost.storage.redis.storage import Redis
from fencepost.storage.resources import Resources
from tests.storage.brute_force import Subject

READERS = {
    "string": ["GET"],
    "list": ["LRANGE", 0, -1],
    "zset": ["ZRANGE", 0, -1],
    "set": ["SCARD"],
    "hash": ["HLEN"],
    "stream": ["XLEN"],
}


class Keys(Subject):
    """A server and three clients. The commands in ``seed`` are executed before each execution."""

    def __init__(self, storage, directory, backends, clients):
        super().__init__(backends)
        self.url = storage.address(directory)
        self.clients = clients
        self.seed = []
        self._storage = storage
        self._directory = directory

    def reset(self):
        self._storage.restore(self._directory, None)
        for command in self.seed:
            self.clients[0].execute_command(*command.split())

    def observe(self):
        return tuple((key, self._value(key)) for key in sorted(self.clients[0].keys()))

    def _value(self, key):
        name, *arguments = READERS[self.clients[0].type(key)]
        return str(self.clients[0].execute_command(name, key, *arguments))


@pytest.fixture(scope="module")
def instruments():
    return Instruments()


@pytest.fixture(scope="module")
def storage(instruments):
    with Resources() as resources:
        yield Redis(instruments, resources, None)


@pytest.fixture(scope="module")
def directory(tmp_path_factory):
    return tmp_path_factory.mktemp("redis") / "storage"


@pytest.fixture
def keys(instruments, storage, directory, monkeypatch):
    monkeypatch.chdir(directory.parent)
    with ExitStack() as stack:
        for interceptor in storage.interceptors():
            stack.enter_context(interceptor.installed())
        stack.enter_context(instruments.clock.frozen())
        backends = stack.enter_context(storage.backends(directory))
        url = storage.address(directory)
        clients = [stack.enter_context(redis.Redis.from_url(url, decode_responses=True)) for _ in range(3)]
        yield Keys(storage, directory, backends, clients)
