"""The guard's wrappers, in this process. Each test connects only to a socket that it opens itself."""

import asyncio
import socket
import sys

import pytest

from fencepost.base.errors import ConfigError
from fencepost.base.patching.imports import when_imported
from fencepost.storage.guard import sockets
from fencepost.storage.guard.addresses import ServerKind, ServerURL
from fencepost.storage.guard.rules import guard
from tests.storage.guard.support import REDIS_DELETE, guarded

ANY_LOOPBACK_PORT = ("127.0.0.1", 0)
LOGIN_TO_SHOP = b"\0\0\0\x1f\0\x03\0\0user\0me\0database\0shop\0\0"


@pytest.fixture
def other_server():
    """A server that starts before the guard does, and so does not belong to the code under test."""
    with socket.create_server(ANY_LOOPBACK_PORT) as server:
        yield server


def use_as_storage(server):
    host, port = server.getsockname()
    guard.use(ServerURL.parse(f"postgresql://me@{host}:{port}/fencepost_1"), owns_server=False)


def received_by(server):
    connection, _ = server.accept()
    with connection, connection.makefile("rb") as stream:
        return stream.read()


async def write_lines(server, lines, **options):
    _, writer = await asyncio.open_connection(*server.getsockname(), **options)
    try:
        writer.writelines(data=lines)
    finally:
        writer.close()
        await writer.wait_closed()


def test_any_client_is_refused_at_the_default_port_of_a_database(other_server, monkeypatch):
    host, port = other_server.getsockname()
    monkeypatch.setitem(sockets._KINDS_BY_PORT, port, ServerKind.MYSQL)  # a real server may be at the real one
    with guarded(), socket.socket() as client, pytest.raises(ConfigError, match="connection to MySQL"):
        client.connect((host, port))


@pytest.mark.parametrize("source_address", [None, ANY_LOOPBACK_PORT])
def test_a_client_of_another_database_on_the_server_of_the_storage_is_refused(other_server, source_address):
    with guarded():
        use_as_storage(other_server)
        with (
            socket.create_connection(other_server.getsockname(), source_address=source_address) as client,
            pytest.raises(ConfigError, match="refused a connection to database shop"),
        ):
            client.sendall(LOGIN_TO_SHOP)
    assert received_by(other_server) == b""


def test_a_stream_with_a_local_address_is_checked(other_server):
    with guarded():
        use_as_storage(other_server)
        with pytest.raises(ConfigError, match="refused a connection to database shop"):
            asyncio.run(write_lines(other_server, [LOGIN_TO_SHOP], local_addr=ANY_LOOPBACK_PORT))
    assert received_by(other_server) == b""


def test_a_server_of_the_code_under_test_may_send_a_response_that_looks_like_a_command():
    with (
        guarded(),
        socket.create_server(ANY_LOOPBACK_PORT) as server,
        socket.create_connection(server.getsockname()) as client,
    ):
        connection, _ = server.accept()
        with connection:
            connection.sendall(REDIS_DELETE)
        assert client.recv(100) == REDIS_DELETE


def test_writelines_accepts_its_argument_by_keyword(other_server):
    with guarded("127.0.0.1"):
        asyncio.run(write_lines(other_server, iter([b"hel", b"lo"])))
    assert received_by(other_server) == b"hello"


def test_the_import_hook_accepts_the_keywords_of_a_finder():
    with when_imported("late_driver", pytest.fail):
        assert sys.meta_path[0].find_spec(fullname="another_module", path=None, target=None) is None
