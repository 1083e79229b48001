"""A Redis server that the tests start for themselves."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from fencepost.storage.redis.own_server import OwnRedisServer
from fencepost.storage.resources import Resources


@pytest.fixture
def resources() -> Iterator[Resources]:
    """Resources that are released at the end of the test."""
    with Resources() as resources:
        yield resources


@pytest.fixture
def server(tmp_path: Path, resources: Resources) -> OwnRedisServer:
    """A new, empty server. It has no password, like one that a user starts for a reproducer."""
    return OwnRedisServer(tmp_path / "server", resources, password="")
