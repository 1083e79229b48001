"""Who gets in through the proxy, and how it logs in to the server."""

import os
import select
import socket
import socketserver
import ssl
import stat
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path

import psycopg
import pytest
import trustme

from fencepost.base.host.peers import owner_by_netlink, owner_in_tcp_table
from fencepost.postgres_proxy.address import ServerAddress, server_address, url_with_address
from fencepost.postgres_proxy.proxy import PostgresProxy
from fencepost.postgres_proxy.wire import FromServer, WireMessage
from tests.postgres_proxy.observers import DRIVERS, TIMEOUT_S, fetch

pytestmark = pytest.mark.essential

NOBODY = 65534
STARTUP = b"\0\0\0\x17\0\x03\0\0user\0postgres\0\0"
AUTHENTICATION_OK = b"R\0\0\0\x08\0\0\0\0"
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as another user")


def setting(admin, name):
    return admin.execute("SELECT current_setting(%s)", [name]).fetchone()[0]


def reload(server, admin):
    """Reload the configuration, and wait until it applies to new connections."""
    before = admin.execute("SELECT pg_conf_load_time()").fetchone()
    admin.execute("SELECT pg_reload_conf()")
    while admin.execute("SELECT pg_conf_load_time()").fetchone() == before:
        os.sched_yield()
    server.connect().close()


@pytest.fixture
def trusting_server(server, admin):
    """The server's Unix socket, which asks for no password."""
    return ServerAddress(setting(admin, "unix_socket_directories"), server.url.port)


def first_response(address, user_id):
    """Return what a client of this user gets for its startup packet, or the name of its error."""
    reader, writer = os.pipe()
    pid = os.fork()
    if pid == 0:
        try:
            os.setuid(user_id)
            client = socket.socket(socket.AF_UNIX if address.socket_path else socket.AF_INET)
            client.settimeout(TIMEOUT_S)
            client.connect(address.socket_path or (address.host, address.port))
            client.send(STARTUP)
            os.write(writer, client.recv(1000))
        except OSError as error:
            os.write(writer, type(error).__name__.encode())
        finally:
            os._exit(0)
    os.close(writer)
    os.waitpid(pid, 0)
    with open(reader, "rb") as pipe:
        return pipe.read()


@needs_root
@pytest.mark.parametrize(("tcp", "refusal"), [(True, b"only the user who started it"), (False, b"PermissionError")])
def test_another_user_does_not_get_in(tcp, refusal, trusting_server):
    with PostgresProxy(trusting_server, tcp=tcp) as proxy:
        assert first_response(proxy.address, os.geteuid()).startswith(AUTHENTICATION_OK)
        assert refusal in first_response(proxy.address, NOBODY)


def test_the_socket_is_in_a_private_directory_even_below_a_long_path(trusting_server, tmp_path):
    parent = tmp_path / ("long" * 30)
    parent.mkdir()
    with PostgresProxy(trusting_server, directory=parent) as proxy:
        assert stat.S_IMODE(os.stat(proxy.address.host).st_mode) == 0o700
        psycopg.connect(url_with_address("postgresql://postgres@/postgres", proxy.address)).close()


@pytest.mark.parametrize("owner", [owner_by_netlink, owner_in_tcp_table])
def test_a_closed_socket_has_no_owner(owner):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        with socket.create_connection(listener.getsockname()) as client:
            ends = client.getsockname(), client.getpeername()
            assert owner(*ends) == os.geteuid()
        assert owner(*ends) is None


@pytest.fixture
def demand(server, admin):
    """A function that makes the server demand a login method of the user ``ann``, and returns her URL."""
    rules = Path(setting(admin, "hba_file"))
    original = rules.read_text()

    def set_rule(method):
        admin.execute(f"SET password_encryption = '{'md5' if method == 'md5' else 'scram-sha-256'}'")
        admin.execute("SET scram_iterations = 4096")
        admin.execute("CREATE USER ann PASSWORD 'secret'")
        rules.write_text(f"host all ann 127.0.0.1/32 {method}\n{original}")
        reload(server, admin)
        return f"postgresql://ann:secret@127.0.0.1:{server.url.port}/postgres"

    yield set_rule
    rules.write_text(original)
    admin.execute("DROP USER ann")
    reload(server, admin)


@pytest.mark.slow
@pytest.mark.parametrize("method", ["password", "md5", "scram-sha-256"])
def test_logins(method, demand, proxy):
    url = url_with_address(demand(method), proxy.address)
    for connect in DRIVERS.values():
        with closing(connect(url)) as connection:
            assert fetch(connection, "SELECT current_user") == [("ann",)]
    with pytest.raises(psycopg.OperationalError, match="password authentication failed"):
        psycopg.connect(url.replace("secret", "guess"))


def test_no_password_is_sent_if_tls_is_demanded_and_not_offered():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        url = f"postgresql://ann:secret@127.0.0.1:{listener.getsockname()[1]}/shop?sslmode=require"
        with PostgresProxy(server_address(url)) as proxy, ThreadPoolExecutor(1) as pool:
            attempt = pool.submit(psycopg.connect, url_with_address(url, proxy.address))
            with listener.accept()[0] as plain:
                assert len(plain.recv(1000)) == 8  # the request for TLS
                plain.send(b"N")
                assert plain.recv(1000) == b""
            assert "does not offer TLS, but sslmode is require" in str(attempt.exception(TIMEOUT_S))


def sasl_offer(*mechanisms):
    return WireMessage(FromServer.AUTHENTICATION, (10).to_bytes(4) + b"\0".join(mechanisms) + b"\0\0").encode()


@pytest.fixture
def tls_address(server, tmp_path):
    """The embedded server has no TLS, so this is a front end that adds it, and offers channel binding."""
    authority = trustme.CA()
    authority.cert_pem.write_to_path(tmp_path / "root.crt")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    authority.issue_cert("localhost").configure_cert(context)

    def relay(plain, *_):
        plain.recv(8)
        plain.send(b"S")
        with (
            suppress(OSError),
            context.wrap_socket(plain, server_side=True) as client,
            socket.create_connection((server.url.host, server.url.port)) as backend,
        ):
            while data := (source := select.select([client, backend], [], [])[0][0]).recv(2**16):
                if data == sasl_offer(b"SCRAM-SHA-256"):
                    data = sasl_offer(b"SCRAM-SHA-256-PLUS", b"SCRAM-SHA-256")
                (backend if source is client else client).sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), relay) as front_end:
        threading.Thread(target=front_end.serve_forever, args=[0.01]).start()
        yield ServerAddress("localhost", front_end.server_address[1], "verify-full", str(tmp_path / "root.crt"))
        front_end.shutdown()


@pytest.mark.parametrize("sslmode", ["prefer", "require", "verify-full"])
def test_tls_to_the_server(sslmode, tls_address, demand):
    url = demand("scram-sha-256")
    text = "x" * 10**6
    with (
        PostgresProxy(tls_address._replace(sslmode=sslmode)) as proxy,
        psycopg.connect(url_with_address(url, proxy.address)) as connection,
    ):
        assert fetch(connection, "SELECT %s::text", text) == [(text,)]


@pytest.mark.parametrize(
    ("change", "error"), [({"host": "127.0.0.1"}, "mismatch"), ({"sslrootcert": "/missing.crt"}, "does not exist")]
)
def test_a_server_that_cannot_be_verified_is_refused(change, error, tls_address, direct_url):
    with PostgresProxy(tls_address._replace(**change)) as proxy, pytest.raises(psycopg.OperationalError, match=error):
        psycopg.connect(url_with_address(direct_url, proxy.address))
