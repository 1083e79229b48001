"""The statements of a watched SQLite connection are failpoints, and its timeout and its clock are Fencepost's."""

import sqlite3
import threading
from contextlib import closing

import pytest

from fencepost.storage.interception.failpoints import Failpoint, FailpointKind, on_failpoint
from fencepost.storage.sqlite.interceptor import connect_unwatched

LOCK_TIMEOUT_MS = 7


@pytest.fixture
def watching(instruments):
    with instruments.watching(lock_timeout_ms=LOCK_TIMEOUT_MS, sql_follows_clock=True), instruments.clock.frozen():
        yield


def failpoints_of(connection):
    failpoints = []
    with on_failpoint(failpoints.append):
        connection.execute("SELECT 1")
    return failpoints


def value_of(connection, statement):
    return connection.execute(statement).fetchone()[0]


@pytest.mark.usefixtures("watching")
@pytest.mark.parametrize("module", [sqlite3, sqlite3.dbapi2])
@pytest.mark.parametrize("constructor", ["connect", "Connection"])
def test_each_statement_is_a_failpoint(module, constructor):
    with closing(getattr(module, constructor)(":memory:")) as connection:
        assert failpoints_of(connection) == [Failpoint(FailpointKind.STATEMENT, "SELECT 1")]


@pytest.mark.usefixtures("instruments")
def test_a_connection_is_not_traced_unless_it_is_opened_while_watching():
    with closing(sqlite3.connect(":memory:")) as connection:
        assert failpoints_of(connection) == []


@pytest.mark.usefixtures("watching")
def test_fenceposts_own_connections_are_not_traced():
    with closing(connect_unwatched(":memory:")) as connection:
        assert failpoints_of(connection) == []


@pytest.mark.usefixtures("watching")
def test_the_lock_timeout_overrides_that_of_the_library():
    with closing(sqlite3.connect(":memory:", timeout=30)) as connection:
        assert value_of(connection, "PRAGMA busy_timeout") == LOCK_TIMEOUT_MS


@pytest.mark.usefixtures("watching")
def test_shared_connections_are_untraced_once_a_thread_starts():
    with closing(sqlite3.connect(":memory:", check_same_thread=False)) as connection:
        assert failpoints_of(connection)
        thread = threading.Thread()
        thread.start()
        thread.join()
        assert failpoints_of(connection) == []


@pytest.mark.usefixtures("watching")
@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        ("CURRENT_TIMESTAMP", "2030-01-01 00:01:30"),
        ("time()", "00:01:30"),
        ("date('NOW', '+1 day')", "2030-01-02"),
        ("strftime('%M:%f')", "01:30.250"),
        ("date('2001-02-03')", "2001-02-03"),
    ],
)
def test_sql_reads_the_virtual_clock_minus_the_lag_of_the_storage(instruments, expression, expected):
    instruments.clock.advance(100.25)
    instruments.clock.storage_lag_s = 10
    with closing(sqlite3.connect(":memory:")) as connection:
        assert value_of(connection, f"SELECT {expression}") == expected
