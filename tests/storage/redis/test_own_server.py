"""The Redis server that Fencepost starts, its clock, and Fencepost's own connection to it."""

import stat
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import psutil
import pytest
import redis

from fencepost.base.errors import ConfigError
from fencepost.base.text import redact
from fencepost.program.network import without_memory
from fencepost.storage import server_process
from fencepost.storage.interception.instruments import Instruments
from fencepost.storage.redis.connection import AdminConnection, AdminPool, RedisError
from fencepost.storage.redis.own_server import OwnRedisServer
from fencepost.storage.time.clock import START, VirtualClock
from fencepost.storage.time.faketime import Faketime, provide_libfaketime
from tests.storage.redis.support import start_storage


def test_the_server_listens_only_on_loopback(server):
    assert server.admin.execute("CONFIG", "GET", "bind") == [b"bind", b"127.0.0.1"]


@pytest.mark.essential
def test_the_server_needs_a_password_that_other_users_cannot_read(tmp_path, resources):
    server = OwnRedisServer(tmp_path, resources)
    server.restart()
    with pytest.raises(RedisError, match="NOAUTH"):
        AdminConnection(replace(server.url, password=""))
    password = server.url.password
    assert password not in str(psutil.Process(server.process.pid).cmdline())
    files = [path for path in tmp_path.rglob("*") if path.is_file() and password.encode() in path.read_bytes()]
    assert [stat.S_IMODE(path.stat().st_mode) for path in files] == [0o600]
    assert redact(f"AUTH {password}") == "AUTH ***"


@pytest.mark.parametrize("protocol", [2, 3])
def test_a_client_without_the_password_is_told_the_remedy(protocol, tmp_path, resources):
    _, client = start_storage(Instruments(), resources, tmp_path / "storage")
    port = client.connection_pool.connection_kwargs["port"]
    with (
        redis.Redis("127.0.0.1", port, protocol=protocol) as other,
        pytest.raises(ConfigError, match=r"did not send the password.*Redis.from_url\(url\)"),
    ):
        other.get("a")


def test_a_reproducer_can_fill_the_memory_of_a_server_with_a_password(tmp_path, resources):
    url = OwnRedisServer(tmp_path, resources).url.text
    with redis.Redis.from_url(url) as client, pytest.raises(redis.OutOfMemoryError):
        without_memory(lambda: client.set("a", 1), 1, url)


def test_acknowledged_writes_survive_a_kill(server):
    server.admin.pipeline(*(["RPUSH", "a", number] for number in range(1000)))
    server.restart()
    assert server.admin.execute("LLEN", "a") == 1000


def test_an_error_response_is_raised_and_leaves_the_connection_usable(server):
    server.admin.execute("SET", "a", "b")
    with pytest.raises(RedisError, match="WRONGTYPE"):
        server.admin.execute("LLEN", "a")
    assert server.admin.pipeline(["GET", "a"], ["GET", "b"]) == [b"b", None]


def test_another_port_is_tried_if_the_first_is_taken(server, tmp_path, resources, monkeypatch):
    free_port = server_process._free_port
    taken = [server.url.port]
    monkeypatch.setattr(server_process, "_free_port", lambda: taken.pop() if taken else free_port())
    second = OwnRedisServer(tmp_path / "second", resources)
    assert not taken
    assert second.url.port != server.url.port


def files_of_libfaketime(server):
    return list(Path("/dev/shm").glob(f"*faketime_*_{server.process.pid}"))  # noqa: S108 - libfaketime's choice


def test_a_killed_server_leaves_no_files_of_libfaketime(tmp_path, resources):
    faketime = Faketime(provide_libfaketime(resources), tmp_path, VirtualClock())
    server = OwnRedisServer(tmp_path, resources, faketime)
    server.process.stop()
    assert server.clock is not None
    assert files_of_libfaketime(server) == []


def test_an_interrupted_start_leaves_no_files_of_libfaketime(tmp_path, resources):
    started = []

    class Interrupted(OwnRedisServer):
        def _connect(self):
            super()._connect().close()
            assert files_of_libfaketime(self)
            started.append(self)
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        Interrupted(tmp_path, resources, Faketime(provide_libfaketime(resources), tmp_path, VirtualClock()))
    assert files_of_libfaketime(*started) == []


def test_an_expired_key_is_back_after_restoring_an_earlier_time(tmp_path, resources):
    instruments = Instruments()
    directory = tmp_path / "storage"
    storage, client = start_storage(instruments, resources, directory)
    client.set("book", "ann", ex=60)
    snapshot = storage.snapshot(directory)

    instruments.clock.advance(100)
    assert client.exists("book") == 0

    instruments.clock.move_to(START)
    storage.restore(directory, snapshot)
    assert client.exists("book") == 1


def test_without_libfaketime_an_expiring_key_cannot_be_checked(tmp_path, resources, monkeypatch):
    monkeypatch.setattr("fencepost.storage.redis.storage.provide_libfaketime", lambda _resources: None)
    instruments = Instruments()
    _, client = start_storage(instruments, resources, tmp_path / "storage")
    client.set("book", "ann", ex=60)
    instruments.clock.advance(100)
    with pytest.raises(ConfigError, match="the clock of the Redis server cannot be set"):
        client.exists("book")


def test_a_pool_reuses_its_connection_until_that_breaks(server):
    def client_id():
        with pool.borrow() as connection:
            return connection.execute("CLIENT", "ID")

    with closing(AdminPool(server.url)) as pool:
        first = client_id()
        assert client_id() == first
        with pool.borrow():
            assert client_id() != first
        server.admin.execute("CLIENT", "KILL", "TYPE", "normal")
        assert client_id() > first
