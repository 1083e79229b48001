"""A PostgreSQL server, and a proxy in front of it."""

from collections.abc import Iterator
from dataclasses import replace

import pytest

from fencepost.postgres_proxy.address import server_address, url_with_address
from fencepost.postgres_proxy.proxy import PostgresProxy
from fencepost.storage.postgres.own_server import OwnPostgresServer
from fencepost.storage.postgres.snapshots import AdminConnection
from fencepost.storage.resources import Resources
from tests.postgres_proxy.observers import Recorder


@pytest.fixture(scope="package")
def server() -> Iterator[OwnPostgresServer]:
    with Resources() as resources:
        yield OwnPostgresServer(resources)


@pytest.fixture
def admin(server: OwnPostgresServer) -> Iterator[AdminConnection]:
    """A direct connection to a database with the empty table ``item``."""
    with server.connect() as connection:
        connection.execute("DROP TABLE IF EXISTS item")
        connection.execute("CREATE TABLE item (id int PRIMARY KEY DEFERRABLE INITIALLY DEFERRED, name text)")
        yield connection


@pytest.fixture
def direct_url(server: OwnPostgresServer, admin: AdminConnection) -> str:
    return replace(server.url, database=admin.info.dbname).text


@pytest.fixture
def recorder() -> Recorder:
    return Recorder()


@pytest.fixture
def proxy(direct_url: str, recorder: Recorder) -> Iterator[PostgresProxy]:
    with PostgresProxy(server_address(direct_url), recorder, tcp=True) as proxy:
        yield proxy


@pytest.fixture
def url(direct_url: str, proxy: PostgresProxy) -> str:
    return url_with_address(direct_url, proxy.address)
