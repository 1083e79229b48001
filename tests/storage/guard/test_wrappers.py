"""The guard's wrappers, in this process. Each test connects only to a socket that it opens itself."""

import asyncio
import socket
import sys

import pytest

from fencepost.base.errors import ConfigError
from fencepost.base.patching.imports import when_imported
from fencepost.storage.guard import installed, sockets
from fencepost.storage.guard.addresses import ServerKind
from fencepost.storage.guard.policy import Policy
from tests.storage.guard.support import REDIS_DELETE

pytestmark = pytest.mark.unit

ANY_LOOPBACK_PORT = ("127.0.0.1", 0)


@pytest.fixture
def other_server():
    """A server that starts before the guard does, and so does not belong to the code under test."""
    with socket.create_server(ANY_LOOPBACK_PORT) as server:
        yield server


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
    with installed(Policy()), socket.socket() as client, pytest.raises(ConfigError, match="connection to MySQL"):
        client.connect((host, port))


def test_a_client_with_a_source_address_is_checked(other_server):
    with (
        installed(Policy()),
        socket.create_connection(other_server.getsockname(), source_address=ANY_LOOPBACK_PORT) as client,
        pytest.raises(ConfigError, match="refused a connection to Redis"),
    ):
        client.sendall(REDIS_DELETE)
    assert received_by(other_server) == b""


def test_a_stream_with_a_local_address_is_checked(other_server):
    with installed(Policy()), pytest.raises(ConfigError, match="refused a connection to Redis"):
        asyncio.run(write_lines(other_server, [REDIS_DELETE], local_addr=ANY_LOOPBACK_PORT))
    assert received_by(other_server) == b""


def test_a_server_of_the_code_under_test_may_send_a_response_that_looks_like_a_command():
    with (
        installed(Policy(block_network=True)),
        socket.create_server(ANY_LOOPBACK_PORT) as server,
        socket.create_connection(server.getsockname()) as client,
    ):
        connection, _ = server.accept()
        with connection:
            connection.sendall(REDIS_DELETE)
        assert client.recv(100) == REDIS_DELETE


def test_a_free_port_that_the_code_under_test_has_found_belongs_to_it():
    with installed(Policy(block_network=True)), socket.socket() as probe:
        probe.bind(ANY_LOOPBACK_PORT)  # it stays bound, so that no other server can take the port
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(probe.getsockname())


def test_a_datagram_server_of_the_code_under_test_is_not_blocked():
    with (
        installed(Policy(block_network=True)),
        socket.socket(type=socket.SOCK_DGRAM) as server,
        socket.socket(type=socket.SOCK_DGRAM) as client,
    ):
        server.bind(ANY_LOOPBACK_PORT)
        client.sendto(b"hello", server.getsockname())
        assert server.recv(100) == b"hello"


def test_writelines_accepts_its_argument_by_keyword(other_server):
    with installed(Policy()):
        asyncio.run(write_lines(other_server, iter([b"hel", b"lo"])))
    assert received_by(other_server) == b"hello"


def test_the_import_hook_accepts_the_keywords_of_a_finder():
    with when_imported("late_driver", pytest.fail):
        assert sys.meta_path[0].find_spec(fullname="another_module", path=None, target=None) is None
