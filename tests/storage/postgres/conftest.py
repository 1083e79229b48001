"""A PostgreSQL server that the tests start for themselves."""

from collections.abc import Iterator
from dataclasses import replace

import pytest

from fencepost.storage.postgres.own_server import OwnPostgresServer
from fencepost.storage.resources import Resources

DATABASE = "fencepost_test"


@pytest.fixture(scope="package")
def server() -> Iterator[OwnPostgresServer]:
    """One server for all tests that do not reconfigure it."""
    with Resources() as resources:
        yield OwnPostgresServer(resources)


@pytest.fixture
def url(server: OwnPostgresServer) -> Iterator[str]:
    """The URL of a new database."""
    with server.connect() as admin:
        admin.execute(f"CREATE DATABASE {DATABASE}")
        yield replace(server.url, database=DATABASE).text
        admin.execute(f"DROP DATABASE {DATABASE} WITH (FORCE)")
