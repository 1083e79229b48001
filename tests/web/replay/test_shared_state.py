"""Requests that use files, Flask-Caching or Redis besides their database."""

import secrets
import socket
from dataclasses import replace
from unittest import mock

import pytest
import redis

from fencepost.drivers.resp import encode_commands
from fencepost.storage.redis.connection import AdminConnection, RedisError
from fencepost.storage.redis.own_server import OwnRedisServer
from fencepost.storage.resources import Resources
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.execution import redis as redis_server
from fencepost.web.recording import redis as recording_redis
from fencepost.web.recording.traces import RequestTrace
from tests.web.replays import is_untouched


@pytest.fixture
def server(tmp_path, monkeypatch):
    """The Redis of the project's tests."""
    with Resources() as resources:
        server = OwnRedisServer(tmp_path / "redis", resources)
        url = replace(server.url, password=secrets.token_hex(), database="1")
        server.admin.execute("CONFIG", "SET", "requirepass", url.password)
        monkeypatch.setenv("LIBRARY_REDIS", url.text)
        yield server


@pytest.mark.slow
def test_only_the_wrong_locks_are_reported(project, server):
    library = project("shared_state")
    outcome = library.run()
    assert "15 passed" in outcome.output
    assert outcome.symptoms() == {
        "POST /redis/get-then-set": {"lost-update"},
        "POST /redis/no-timeout": {"broken-from-then-on"},
    }
    assert outcome.symptoms(harmful=False) == {"POST /redis/voucher": {"half-done"}}  # a crash spends it for nothing
    assert list(outcome.report["partly_examined"].values()) == [["POST /upload/staged"]]
    assert outcome.obstacles("POST /upload/staged")[0].startswith("collides with another request in ")
    assert outcome.obstacles("POST /upload/attach")[0].endswith("/earlier, which its test has removed or replaced")
    assert outcome.report["endpoints"].keys() - outcome.examined == {"POST /redis/configure", "POST /upload/attach"}
    assert outcome.obstacles("POST /redis/configure") == ["uses the Redis command CONFIG, which a replay must not"]
    assert server.admin.pipeline(["SELECT", 1], ["GET", "requests"])[-1] == b"1"

    library.keep_regression_tests(outcome)
    failures, passes = library.run_regression_tests()
    assert (len(failures), passes) == (2, 0)


def test_the_temporary_server_is_private_and_reaches_nothing_else(listener):
    host, port = listener.getsockname()
    refused = [("REPLICAOF", host, port), ("MIGRATE", host, port, "key", 0, 1), ("SAVE",), ("SUBSCRIBE", "news")]
    with Resources() as resources:
        server = redis_server.ReplayRedis(resources)
        with pytest.raises(RedisError, match="NOAUTH"):
            AdminConnection(replace(server.url, password=""))
        with AdminConnection(server.url) as admin:
            settings = [admin.execute("CONFIG", "GET", name)[1] for name in ("bind", "save", "appendonly")]
        assert settings == [b"127.0.0.1", b"", b"no"]
        with server.connect() as connection, connection.makefile("rb") as responses:
            for command in refused:
                connection.sendall(encode_commands(command))
                assert responses.readline().startswith(b"-NOPERM"), command


def test_a_missing_server_names_the_extra(monkeypatch):
    monkeypatch.setattr(redis_server, "is_server_installed", lambda: False)
    with pytest.raises(NotExamined, match=r"uses Redis.*pip install 'fencepost\[redis\]'"):
        redis_server.replay_redis.__wrapped__()


def test_no_key_is_read_from_a_server_that_the_test_does_not_contact(listener):
    connection = redis.Connection(host="127.0.0.1", port=listener.getsockname()[1])
    connection._sock = mock.Mock(spec=socket.socket)
    trace = RequestTrace()
    with recording_redis.hook(lambda: trace, redis.connection):
        connection.send_command("GET", "stock")
    assert is_untouched(listener)
