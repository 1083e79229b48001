"""What an observer can do, and how the proxy behaves within the process of the code under test."""

import os
import select
import signal
import socket
import threading
import time
from contextlib import closing, suppress
from pathlib import Path

import psycopg
import pytest

from fencepost.drivers.redis import intercept_packets
from fencepost.postgres_proxy.address import server_address, url_with_address
from fencepost.postgres_proxy.exchange import Exchange
from fencepost.postgres_proxy.proxy import PostgresProxy
from fencepost.postgres_proxy.relay import ProxyObserver
from fencepost.postgres_proxy.session import ProxyQueryError, ProxySession, TransactionStatus
from tests.postgres_proxy.observers import DRIVERS, TIMEOUT_S, fetch

INSERT = "INSERT INTO item VALUES (%s::int) RETURNING id"


@pytest.fixture(params=DRIVERS)
def connection(request, url):
    """A connection of each driver, in autocommit mode."""
    connection = DRIVERS[request.param](url)
    connection.autocommit = True
    yield connection
    with suppress(Exception):  # some drivers cannot close a broken connection
        connection.close()


def ids(admin):
    return [row[0] for row in admin.execute("SELECT id FROM item")]


def hold_commit(exchange):
    exchange.send(hold_commit=True)


def test_a_statement_is_split_from_its_commit(connection, recorder, admin):
    visible_before_commit = []

    def split(exchange):
        if exchange.is_automatic_commit:
            visible_before_commit.append(ids(admin))
        hold_commit(exchange)

    recorder.at("T", split)
    assert fetch(connection, INSERT, 1) == [(1,)]
    assert (visible_before_commit, ids(admin)) == ([[]], [1])
    assert [each.result.in_transaction for each in recorder.exchanges if each.executes] == [True, False]


@pytest.mark.parametrize(
    ("statement", "error"), [(INSERT, "duplicate key"), ("INSERT INTO item SELECT %s / (id - 1) FROM item", "by zero")]
)
def test_a_split_statement_or_its_commit_fails(statement, error, connection, recorder, proxy, admin):
    admin.execute("INSERT INTO item VALUES (1)")
    recorder.at("INSERT", hold_commit)
    with pytest.raises(Exception, match=error):
        fetch(connection, statement, 1)
    assert not recorder.exchanges[-1].result.in_transaction
    assert fetch(connection, "SELECT count(*) FROM item") == [(1,)]
    assert proxy.sessions[0].status is TransactionStatus.IDLE


def test_a_split_does_not_commit_a_transaction_that_the_query_begins(url, recorder, admin):
    recorder.at("INSERT", hold_commit)
    with closing(psycopg.connect(url, autocommit=True)) as connection:
        connection.execute("BEGIN; INSERT INTO item VALUES (1)")
        assert ids(admin) == []


@pytest.mark.parametrize("is_sent", [False, True], ids=["request", "response"])
def test_losing(is_sent, connection, recorder, admin):
    def lose(exchange):
        if exchange.executes:
            if is_sent:
                exchange.wait()
            exchange.session.close()

    recorder.at("INSERT", lose)
    with pytest.raises(Exception, match=r"closed|network error"):
        fetch(connection, INSERT, 1)
    assert ids(admin) == ([1] if is_sent else [])


def test_a_blocked_statement_becomes_the_victim_of_a_deadlock(connection, recorder, admin):
    def cancel_when_blocked(exchange):
        while not admin.execute("SELECT pg_blocking_pids(%s)", [exchange.session.backend_pid]).fetchone()[0]:
            assert not exchange.wait(0.001)
        assert not exchange.has_response()
        exchange.cancel_as_deadlock()

    recorder.at("INSERT", cancel_when_blocked)
    with admin.transaction():
        admin.execute("LOCK item")
        with pytest.raises(Exception, match="deadlock detected"):
            fetch(connection, INSERT, 1)
    assert recorder.exchanges[-1].result.sqlstate == "40P01"
    assert fetch(connection, "SELECT 1") == [(1,)]


def test_the_client_does_not_notice_queries_of_the_observer(connection, recorder):
    seen = []
    recorder.at("SELECT", lambda exchange: seen.append(exchange.session.query("SELECT 'hidden', NULL")))
    assert fetch(connection, "SELECT %s::int", 1) == [(1,)]
    assert seen
    assert all(rows == [["hidden", None]] for rows in seen)


def test_another_thread_can_query_an_idle_session(url, proxy):
    with psycopg.connect(url) as connection:
        connection.execute("INSERT INTO item VALUES (1)")
        (session,) = proxy.sessions
        with pytest.raises(ProxyQueryError, match="division by zero"):
            session.query("SELECT 1 / 0")
        assert session.status is TransactionStatus.FAILED
        session.query("ROLLBACK AND CHAIN")
        assert fetch(connection, "SELECT count(*) FROM item") == [(0,)]


def test_locks_are_held_until_the_observer_closes_the_session(url, proxy, admin):
    has_disconnected = threading.Event()

    class KeepsSessions(ProxyObserver):
        def disconnected(self, _session):
            has_disconnected.set()

    connection = psycopg.connect(url)
    connection.execute("LOCK item")
    proxy.observer = KeepsSessions()
    (session,) = proxy.sessions
    assert not session.client_has_left()
    connection.close()
    assert session.client_has_left()
    assert has_disconnected.wait(TIMEOUT_S)

    locks = "SELECT FROM pg_locks WHERE pid = %s"
    assert admin.execute(locks, [session.backend_pid]).rowcount
    session.close()
    assert not admin.execute(locks, [session.backend_pid]).rowcount
    assert proxy.sessions == []


def test_the_proxy_is_busy_from_the_moment_that_a_request_is_sent(url, proxy, recorder):
    may_continue = threading.Event()
    recorder.at("SELECT", lambda _exchange: may_continue.wait(TIMEOUT_S))
    with closing(psycopg.connect(url, autocommit=True)) as connection:
        while proxy.is_busy():
            os.sched_yield()
        connection.pgconn.send_query(b"SELECT 1")
        assert all(proxy.is_busy() for _ in range(100))
        may_continue.set()


def test_a_connection_is_refused(url, proxy):
    proxy.observer.connecting = ProxySession.close
    with pytest.raises(psycopg.OperationalError, match="closed the connection"):
        psycopg.connect(url)


@pytest.mark.parametrize("method", ["connecting", "connected", "exchange"])
@pytest.mark.parametrize("error_type", [EOFError, ConnectionError, SystemExit])
def test_an_exception_of_the_observer_reaches_the_client_and_the_owner(method, error_type, url, proxy):
    def fail(_argument):
        raise error_type("a bug")

    setattr(proxy.observer, method, fail)
    with pytest.raises(psycopg.Error, match=f"{error_type.__name__}: a bug"), psycopg.connect(url) as connection:
        connection.execute("SELECT 1")
    with pytest.raises(error_type, match="a bug"):
        proxy.close()


def test_closing_breaks_a_blocked_statement_and_leaves_nothing_behind(direct_url, recorder, admin):
    threads_before = set(threading.enumerate())
    descriptors_before = set(os.listdir("/proc/self/fd"))
    proxy = PostgresProxy(server_address(direct_url), recorder)
    recorder.at("SELECT", Exchange.send)
    with admin.transaction(), closing(psycopg.connect(url_with_address(direct_url, proxy.address))) as connection:
        admin.execute("LOCK item")
        connection.pgconn.send_query(b"SELECT FROM item")
        assert recorder.has_acted.wait(TIMEOUT_S)
        threads = set(threading.enumerate()) - threads_before
        proxy.close()
        for thread in threads:
            thread.join(TIMEOUT_S)
    assert [(thread.name, thread.is_alive()) for thread in threads] == [("fencepost proxy", False)] * 2
    assert set(os.listdir("/proc/self/fd")) <= descriptors_before
    assert not Path(proxy.address.host).exists()


def test_patches_of_sockets_do_not_see_the_proxy(url):
    packets = []
    with intercept_packets(packets.append), psycopg.connect(url) as connection:
        connection.execute("SELECT 1")
    assert packets == []


def test_a_fork_has_no_sockets_of_the_proxy_and_can_start_its_own(direct_url, url, proxy):
    with psycopg.connect(url) as connection:
        (session,) = proxy.sessions
        pid = os.fork()
        if pid == 0:
            status = 1
            try:
                signal.alarm(TIMEOUT_S)
                assert (session.client.socket.fileno(), session.server.socket.fileno()) == (-1, -1)
                proxy.close()
                with PostgresProxy(proxy.upstream) as own:
                    assert fetch(psycopg.connect(url_with_address(direct_url, own.address)), "SELECT 1") == [(1,)]
                status = 0
            finally:
                os._exit(status)
        assert os.waitpid(pid, 0)[1] == 0
        assert fetch(connection, "SELECT 1") == [(1,)]
    psycopg.connect(url).close()


@pytest.mark.parametrize(
    "data",
    [b"Q\x7f\xff\xff\xff", b"?", b"B\0\0\0\x06\0\0S\0\0\0\x04", b"Q\0\0\0\x05x"],
    ids=["too long", "unknown kind", "truncated Bind", "unterminated string"],
)
def test_a_malformed_message_closes_the_connection(data, url):
    with closing(psycopg.connect(url)) as connection, socket.socket(fileno=os.dup(connection.fileno())) as raw:
        raw.send(data)
        select.select([raw], [], [], TIMEOUT_S)
        raw.settimeout(TIMEOUT_S)
        assert b"C08P01\0" in raw.recv(1000)
        assert raw.recv(1000) == b""


@pytest.mark.parametrize("data", [b"GET / HTTP/1.1\r\n", b"\0\0\0\x08\0\x02\0\0", b"\0\0\0\x04"])
def test_a_malformed_startup_packet_closes_the_connection(data, proxy):
    with socket.create_connection((proxy.address.host, proxy.address.port), TIMEOUT_S) as raw:
        raw.send(data)
        assert b"C08P01\0" in raw.recv(1000)
        assert raw.recv(1000) == b""


@pytest.mark.parametrize("sends_startup", [False, True])
def test_the_proxy_is_idle_while_a_client_does_not_continue_its_login(sends_startup, proxy, admin):
    body = b"\0\3\0\0" + f"user\0{admin.info.user}\0database\0{admin.info.dbname}\0\0".encode()
    with socket.create_connection((proxy.address.host, proxy.address.port), timeout=TIMEOUT_S) as client:
        if sends_startup:
            client.sendall((len(body) + 4).to_bytes(4) + body)
            assert client.recv(99).startswith(b"R")  # the request for the password
        deadline = time.monotonic() + TIMEOUT_S
        while proxy.is_busy():
            assert time.monotonic() < deadline
