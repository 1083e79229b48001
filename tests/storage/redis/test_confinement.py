"""On the user's server, the code under test cannot leave the database that Fencepost has borrowed."""

import pytest
import redis

from fencepost.base.errors import ConfigError
from fencepost.storage.interception.instruments import Instruments
from fencepost.storage.redis.storage import Redis

OTHER_DATABASE = 9


@pytest.fixture
def client(server, resources, tmp_path):
    """An intercepted client of a borrowed database, which is number 1, and holds the key ``job``."""
    storage = Redis(Instruments(), resources, server.url)
    for interceptor in storage.interceptors():
        resources.enter_context(interceptor.installed())
    storage.restore(tmp_path, None)
    client = resources.enter_context(redis.Redis.from_url(storage.address(tmp_path)))
    client.set("job", "a")
    return client


def test_selecting_another_database_is_refused(client):
    with pytest.raises(ConfigError, match="refused a connection to database 9") as refusal:
        client.execute_command("SELECT", OTHER_DATABASE)
    assert "--allow-host" not in str(refusal.value)  # it would not help


@pytest.mark.parametrize(
    "command",
    [
        ["SWAPDB", 1, OTHER_DATABASE],
        ["FLUSHALL"],
        ["MOVE", "job", OTHER_DATABASE],
        ["MIGRATE", "127.0.0.1", "1", "job", OTHER_DATABASE, "100"],
        ["RESET"],
        ["COPY", "job", "copy", "DB", OTHER_DATABASE],
        ["copy", "job", "copy", "replace", "db", OTHER_DATABASE],
        ["COPY", "job", "copy", "DB", 1, "DB", OTHER_DATABASE],
        ["EVAL", "redis.call('select', 9) redis.call('set', 'job', 'a')", 0],
        ["EVAL", 'server.pcall( "SELECT", 9) redis.call("set", "job", "a")', 0],
        ["EVAL", "redis.call('move', 'job', 9)", 0],
        ["SCRIPT", "LOAD", "redis.call('select', 9)"],
        ["FUNCTION", "LOAD", "#!lua name=a\nredis.register_function('f', function() redis.call('select', 9) end)"],
    ],
    ids=str,
)
def test_a_command_that_reaches_another_database_is_refused(command, client, server):
    with pytest.raises(ConfigError, match="that Fencepost does not own") as refusal:
        client.execute_command(*command)
    assert "--allow-host" not in str(refusal.value)
    assert "without --database" in str(refusal.value)
    assert server.admin.pipeline(["SELECT", OTHER_DATABASE], ["DBSIZE"]) == [b"OK", 0]
    assert client.get("job") == b"a"


@pytest.mark.parametrize(
    "command",
    [
        ["COPY", "job", "db"],
        ["COPY", "job", "db", "REPLACE"],
        ["COPY", "job", "db", "DB", 1],
        ["EVAL", "redis.call('set', 'db', ARGV[1])", 0, "redis.call('select', 9)"],
        ["EVAL", "redis.call('set', 'db', 'select')", 0],
    ],
    ids=str,
)
def test_a_command_that_stays_in_the_database_is_executed(command, client):
    client.execute_command(*command)
    assert client.exists("db")
