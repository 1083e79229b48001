"""A run stays within the database that it has borrowed on the user's Redis. The tests start that server."""

import pytest

from fencepost.storage.redis.own_server import OwnRedisServer
from fencepost.storage.resources import Resources
from tests.storage.guard.support import EXIT_UNKNOWN, check

pytestmark = pytest.mark.essential

JOBS_IN_DATABASE_15 = """
import redis
def open(url): return redis.Redis("127.0.0.1", {port}, db=15)
def put(client): client.rpush("jobs", "a")
def left(client): return client.llen("jobs")
"""


@pytest.mark.slow
@pytest.mark.parametrize("is_host_allowed", [False, True])
def test_another_database_is_refused_without_suggesting_allow_host(is_host_allowed, tmp_path):
    directory = tmp_path / "server"
    directory.mkdir()
    with Resources() as resources:
        url = OwnRedisServer(directory, resources, password="").url
        options = ["--database", url.text]
        if is_host_allowed:
            options += ["--allow-host", str(url.endpoint)]
        run = check(tmp_path, JOBS_IN_DATABASE_15.format(port=url.port), "-k", "answers", *options)
    assert run.returncode == EXIT_UNKNOWN
    assert f"refused a connection to database 15 of Redis at {url.endpoint}" in run.stdout
    assert "connect to the URL that open() receives (also in $REDIS_URL)" in run.stdout
    assert "pass --allow-host" not in run.stdout
