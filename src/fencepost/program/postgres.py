"""What happens to a call on PostgreSQL, with psycopg or asyncpg. A program that shows it brings this along."""

import contextlib
import ctypes
import functools
import gc
import itertools
import os
import socket
import struct
import sys
import time
from collections.abc import Callable
from typing import Any

import psycopg

from fencepost.program import tools

URL = "postgresql:///queue"
SO_ATTACH_FILTER = 26  # see socket(7)
BPF_RETURN = 6  # the instruction that says how many bytes of a packet to keep
ASYNCPG = "prepare", "query", "bind", "bind_execute", "bind_execute_many", "execute"
"""The methods by which it sends a statement."""


def counts(con: Any, method: str, *, early: bool) -> bool:
    """A statement counts once: as it is run, or ``early``, as it is prepared, which takes its locks already."""
    prepared, con.prepares = getattr(con, "prepares", False), method == "prepare"
    return not (prepared if early else con.prepares)


def at_statement(call: Callable[[], object], number: int, action: Any, *, early: bool = False) -> None:
    """Make the call; before its statement of this number, the action gets the connection."""
    numbers, asyncpg = itertools.count(1), sys.modules.get("asyncpg.protocol")
    methods = [(asyncpg.Protocol, name) for name in ASYNCPG if asyncpg]

    def asks(con: Any, name: str, really: Any, /, *arguments: Any, **options: Any) -> Any:
        if counts(con, name, early=early) and next(numbers) == number:
            action(con)
        return really(con, *arguments, **options)

    with contextlib.ExitStack() as stack:
        for kind, name in (*methods, (psycopg.Connection, "wait"), (psycopg.AsyncConnection, "wait")):
            stack.callback(setattr, kind, name, getattr(kind, name))
            setattr(kind, name, functools.partialmethod(asks, name, getattr(kind, name)))
        stack.callback(time.sleep, 0.2)  # the server may still be at work
        call()


def before_statement(call: Callable[[], object], number: int, other: Callable[[], object]) -> None:
    """Make the call; before its statement of this number, make the other one."""
    at_statement(call, number, lambda _con: other(), early=True)


killed, both_halfway = tools.using(before_statement)


def disconnected(call: Callable[[], object], number: int) -> None:
    """Make the call; before its statement of this number, the connection breaks."""
    at_statement(call, number, shut)


def unanswered(call: Callable[[], object], number: int) -> None:
    """Make the call; the server gets its statement of this number, but the connection breaks before the answer."""
    at_statement(call, number, deafen)


def shut(con: Any) -> None:
    with socket.socket(fileno=os.dup(socket_of(con).fileno())) as line:
        line.shutdown(socket.SHUT_RDWR)


def deafen(con: Any) -> None:
    """The connection can still send, but receives nothing more."""
    with socket.socket(fileno=os.dup(socket_of(con).fileno())) as line:
        if line.family != socket.AF_UNIX:  # TCP still delivers what arrives after the shutdown, so a filter drops it
            drop_all = ctypes.create_string_buffer(struct.pack("HBBI", BPF_RETURN, 0, 0, 0))
            line.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(drop_all)))
        line.shutdown(socket.SHUT_RD)


def socket_of(con: Any) -> Any:
    """Something with a ``fileno``. asyncpg has no name for its transport."""
    transports = (each for each in gc.get_referents(con) if hasattr(each, "get_extra_info"))
    return next((each.get_extra_info("socket") for each in transports), con)


def while_read(mode: str = "ACCESS SHARE") -> psycopg.Connection[Any]:
    """Somebody else has this lock on all tables, until the end of the context that is returned."""
    lock(con := psycopg.connect(URL), f"{mode} MODE")
    return con


def while_written(call: Callable[[], object], number: int) -> None:
    """Make the call; from its statement of this number on, somebody else has locked all tables."""
    with contextlib.ExitStack() as stack:
        before_statement(call, number, lambda: stack.enter_context(while_read("EXCLUSIVE")))


def relations(con: psycopg.Connection[Any], kind: str) -> list[str]:
    """The quoted names of all tables (``r``), sequences (``S``) or materialized views (``m``)."""
    found = con.execute(
        """SELECT format('%%I.%%I', nspname, relname) FROM pg_class JOIN pg_namespace ON relnamespace = pg_namespace.oid
        WHERE pg_class.oid >= 16384 AND relkind = %s AND relpersistence <> 't' AND relispopulated ORDER BY 1""",
        [kind],
    )
    return [name for (name,) in found]


def lock(con: psycopg.Connection[Any], mode: str) -> None:
    """Lock all tables until the transaction ends."""
    if tables := relations(con, "r"):
        con.execute(f"LOCK {', '.join(tables)} IN {mode}")
