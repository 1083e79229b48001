"""Fixtures for the tests of whole workers."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from fencepost.storage.redis.own_server import OwnRedisServer
from fencepost.storage.resources import Resources


@pytest.fixture
def other_redis(tmp_path: Path) -> Iterator[OwnRedisServer]:
    """A server that stands for one of the user's."""
    with Resources() as resources:
        yield OwnRedisServer(tmp_path / "server", resources, password="")
