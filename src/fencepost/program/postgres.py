"""Reproducer tools that inject faults into a call on PostgreSQL, with psycopg or asyncpg.

Statements are numbered from 1.
"""

import contextlib
import ctypes
import itertools
import os
import socket
import struct
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

import psycopg
from psycopg import sql

from fencepost.program.asyncpg_patch import AsyncpgRequest, asyncpg_socket, intercept_asyncpg
from fencepost.program.psycopg_patch import PsycopgRequest, intercept_psycopg
from fencepost.program.statements import kill_before_statement, pause_both_calls

POSTGRES_URL = "postgresql:///queue"  # only for reproducers from earlier releases, which pass no address
LOCK_TIMEOUT_MS = 1000
SERVER_FINISHES_S = 0.2  # the server may still be running a statement whose client has gone
SO_ATTACH_FILTER = 26  # see socket(7); Python does not define it
BPF_RETURN = 6  # the instruction of a socket filter that says how many bytes of a packet to keep

EXPECT_ONE_ROW = "UPDATE pg_class SET reltuples = 1, relpages = 1 WHERE reltuples < 0 AND oid >= 16384"
"""Sets the planner's statistics as ANALYZE would if each of the user's tables had one row.

Object ids below 16384 belong to PostgreSQL itself.
"""


def at_statement(
    call: Callable[[], object], number: int, action: Callable[[Any], object], *, early: bool = False
) -> None:
    """Run ``call``, and run ``action(connection)`` before its statement with this number.

    The connection is anything with a ``fileno()``. With ``early``, the action runs before asyncpg prepares the
    statement, not just before it runs it.
    """
    numbers = itertools.count(1)

    @contextlib.contextmanager
    def psycopg_hook(request: PsycopgRequest) -> Iterator[None]:
        if next(numbers) == number:
            action(request.connection)
        yield

    @contextlib.contextmanager
    def asyncpg_hook(request: AsyncpgRequest) -> Iterator[None]:
        if request.is_statement(at_prepare=early) and next(numbers) == number:
            action(asyncpg_socket(request.protocol))
        yield

    with contextlib.ExitStack() as stack:
        stack.enter_context(intercept_psycopg(psycopg_hook))
        if "asyncpg.protocol" in sys.modules:
            stack.enter_context(intercept_asyncpg(asyncpg_hook))
        stack.callback(time.sleep, SERVER_FINISHES_S)
        call()


def before_statement(call: Callable[[], object], number: int, other: Callable[[], object]) -> None:
    """Run ``call``, and run ``other`` before its statement with this number."""
    at_statement(call, number, lambda _connection: other(), early=True)


def killed(call: Callable[[], object], number: int = 0) -> None:
    """Run ``call`` in a child process that is killed before its statement with this number, or with 0 afterwards."""
    kill_before_statement(before_statement, call, number)


def both_halfway(call: Callable[[], object], number: int, other: Callable[[], object], other_number: int) -> None:
    """Run ``call`` up to its statement ``number``, then ``other`` up to ``other_number``, then the rest of each."""
    pause_both_calls(before_statement, call, number, other, other_number)


def disconnected(call: Callable[[], object], number: int) -> None:
    """Run ``call``, and break the connection before its statement with this number."""
    at_statement(call, number, break_connection)


def unanswered(call: Callable[[], object], number: int) -> None:
    """Run ``call``. The server runs its statement with this number, but the result never arrives."""
    at_statement(call, number, stop_receiving)


def break_connection(connection: Any) -> None:
    """Shut down the socket below a connection, without telling its driver."""
    with socket.socket(fileno=os.dup(connection.fileno())) as duplicate:
        duplicate.shutdown(socket.SHUT_RDWR)


def stop_receiving(connection: Any) -> None:
    """Make the socket below a connection receive nothing more. It can still send."""
    with socket.socket(fileno=os.dup(connection.fileno())) as duplicate:
        if duplicate.family != socket.AF_UNIX:
            # TCP still delivers what arrives after the shutdown, so a filter of one instruction drops every packet.
            keep_nothing = ctypes.create_string_buffer(struct.pack("HBBI", BPF_RETURN, 0, 0, 0))  # struct sock_filter
            filter_program = struct.pack("HP", 1, ctypes.addressof(keep_nothing))  # struct sock_fprog
            duplicate.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, filter_program)
        duplicate.shutdown(socket.SHUT_RD)


def while_read(mode: str = "ACCESS SHARE", address: str = POSTGRES_URL) -> psycopg.Connection[Any]:
    """Lock all tables in this mode from another connection. Use the result as a context, which releases the locks."""
    connection = psycopg.connect(address)
    lock_all_tables(connection, f"{mode} MODE")
    return connection


def while_written(call: Callable[[], object], number: int, address: str = POSTGRES_URL) -> None:
    """Run ``call``. From its statement with this number on, another client holds a write lock on all tables."""
    with contextlib.ExitStack() as stack:
        before_statement(call, number, lambda: stack.enter_context(while_read("EXCLUSIVE", address)))


def limit_lock_waits(address: str) -> None:
    """Make new connections to this database give up on a lock after a second. By default, they wait forever."""
    with psycopg.connect(address, autocommit=True) as connection:
        name = sql.Identifier(connection.info.dbname)
        connection.execute(sql.SQL("ALTER DATABASE {} SET lock_timeout = {}").format(name, LOCK_TIMEOUT_MS))


def plan_for_small_tables(address: str) -> None:
    """Make the query planner expect one row in each table, as it does after ANALYZE of nearly empty tables."""
    with psycopg.connect(address, autocommit=True) as connection:
        connection.execute(EXPECT_ONE_ROW)


def other_sessions(address: str) -> list[tuple[str, str]]:
    """Return the state and the last statement of each session in this database."""
    with psycopg.connect(address) as connection:
        return connection.execute(
            "SELECT state, query FROM pg_stat_activity"
            " WHERE datname = current_database() AND pid <> pg_backend_pid() AND backend_type = 'client backend'"
        ).fetchall()


def relation_names(connection: psycopg.Connection[Any], relkind: str) -> list[str]:
    """Return the quoted names of the user's tables (``r``), sequences (``S``) or materialized views (``m``)."""
    rows = connection.execute(  # PostgreSQL's own objects have OIDs below 16384
        """SELECT format('%%I.%%I', nspname, relname) FROM pg_class JOIN pg_namespace ON relnamespace = pg_namespace.oid
        WHERE pg_class.oid >= 16384 AND relkind = %s AND relpersistence <> 't' AND relispopulated ORDER BY 1""",
        [relkind],
    )
    return [name for (name,) in rows]


def lock_all_tables(connection: psycopg.Connection[Any], mode: str) -> None:
    """Lock all tables until the transaction ends. ``mode`` is the SQL after ``IN``, such as "EXCLUSIVE MODE NOWAIT"."""
    if tables := relation_names(connection, "r"):
        connection.execute(f"LOCK {', '.join(tables)} IN {mode}")
