"""Tools that only saved reproducers for PostgreSQL import. Fencepost itself uses ``postgres_faults``.

Those reproducers number the requests of psycopg and asyncpg rather than statements, and break connections that are
already open. A proxy can do neither: on the wire, psycopg's implicit BEGIN looks like an explicit one.
"""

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

from fencepost.base.patching.attributes import patched
from fencepost.program import postgres_admin
from fencepost.program.statements import kill_before_statement, pause_both_calls

_URL = "postgresql:///queue"
_SERVER_FINISHES_S = 0.2  # the server may still be running a statement whose client has gone
_ASYNCPG_METHODS = ("prepare", "query", "bind", "bind_execute", "bind_execute_many", "execute")
_SO_ATTACH_FILTER = 26  # see socket(7); Python does not define it
_BPF_RETURN = 6  # the instruction of a socket filter that says how many bytes of a packet to keep


def before_statement(call: Callable[[], object], number: int, other: Callable[[], object]) -> None:
    """Run ``call``, and run ``other`` before its request with this number."""
    _at_request(call, number, lambda _connection: other(), at_prepare=True)


def killed(call: Callable[[], object], number: int = 0) -> None:
    """Run ``call`` in a child process that is killed before its request with this number, or with 0 afterwards."""
    kill_before_statement(before_statement, call, number)


def both_halfway(call: Callable[[], object], number: int, other: Callable[[], object], other_number: int) -> None:
    """Run ``call`` up to its request ``number``, then ``other`` up to ``other_number``, then the rest of each."""
    pause_both_calls(before_statement, call, number, other, other_number)


def disconnected(call: Callable[[], object], number: int) -> None:
    """Run ``call``, and break the connection before its request with this number."""
    _at_request(call, number, _break_connection, at_prepare=False)


def unanswered(call: Callable[[], object], number: int) -> None:
    """Run ``call``. The server runs its request with this number, but the result never arrives."""
    _at_request(call, number, _stop_receiving, at_prepare=False)


def while_read(mode: str = "ACCESS SHARE", address: str = _URL) -> psycopg.Connection[Any]:
    """Lock all tables in this mode from another connection. Use the result as a context, which releases the locks."""
    return postgres_admin.while_read(mode, address=address)


def while_written(call: Callable[[], object], number: int, address: str = _URL) -> None:
    """Run ``call``. From its request with this number on, another client holds a write lock on all tables."""
    with contextlib.ExitStack() as stack:
        before_statement(call, number, lambda: stack.enter_context(while_read("EXCLUSIVE", address)))


def _at_request(call: Callable[[], object], number: int, action: Callable[[Any], object], *, at_prepare: bool) -> None:
    """A statement that asyncpg prepares first counts once: when it is prepared, or else when it is executed."""
    numbers = itertools.count(1)
    last_methods: dict[object, str] = {}

    def send(connection: object, method: str, original: Any, /, *arguments: Any, **options: Any) -> Any:
        counts = last_methods.get(connection) != "prepare" if at_prepare else method != "prepare"
        last_methods[connection] = method
        if counts and next(numbers) == number:
            action(connection)
        return original(connection, *arguments, **options)

    methods: list[tuple[type, str]] = [(psycopg.Connection, "wait"), (psycopg.AsyncConnection, "wait")]
    if asyncpg_protocol := sys.modules.get("asyncpg.protocol"):
        methods += [(asyncpg_protocol.Protocol, method) for method in _ASYNCPG_METHODS]
    with contextlib.ExitStack() as stack:
        for owner, method in methods:
            replacement = functools.partialmethod(send, method, getattr(owner, method))
            stack.enter_context(patched(owner, method, replacement))
        stack.callback(time.sleep, _SERVER_FINISHES_S)
        call()


def _duplicate_socket(connection: Any) -> socket.socket:
    for referent in gc.get_referents(connection):  # asyncpg's transport is a C attribute, which Python cannot name
        if hasattr(referent, "get_extra_info"):
            return socket.socket(fileno=os.dup(referent.get_extra_info("socket").fileno()))
    return socket.socket(fileno=os.dup(connection.fileno()))


def _break_connection(connection: Any) -> None:
    with _duplicate_socket(connection) as duplicate:
        duplicate.shutdown(socket.SHUT_RDWR)


def _stop_receiving(connection: Any) -> None:
    with _duplicate_socket(connection) as duplicate:
        if duplicate.family != socket.AF_UNIX:
            # TCP still delivers what arrives after the shutdown, so a filter of one instruction drops every packet.
            keep_nothing = ctypes.create_string_buffer(struct.pack("HBBI", _BPF_RETURN, 0, 0, 0))  # struct sock_filter
            filter_program = struct.pack("HP", 1, ctypes.addressof(keep_nothing))  # struct sock_fprog
            duplicate.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, filter_program)
        duplicate.shutdown(socket.SHUT_RD)
