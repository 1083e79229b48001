"""Keeps a race from the real files and SQLite databases that its process has open already.

A write to an open file has no audit event, and may stay in a buffer for long. So during the race, the descriptor leads
to a private copy. If that has changed in the end, the race is refused, unless the file is a log. Nothing tells which
thread has written, so this is the one rule that also holds for threads that do not work for the actors.

SQLite would write its journal beside the real file, and a race may read real databases. So their connections get an
authorizer instead.
"""

import _sqlite3
import contextlib
import functools
import io
import os
import posix  # tests may replace the functions of `os`
import sqlite3
import stat
import sys
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Any

from fencepost.base.heap import instances_of
from fencepost.base.host.descriptors import open_descriptors
from fencepost.base.host.files import is_known_to_hold_posix_lock, reopen_for_reading
from fencepost.base.patching.attributes import set_in_c_class
from fencepost.sandbox.audit import SQLITE_SUFFIXES, Sandbox
from fencepost.sandbox.databases import Authorizer
from fencepost.sandbox.descriptors import Inherited, describe
from fencepost.sandbox.permit import Breach
from fencepost.sandbox.policy import Resource
from fencepost.sandbox.tripwires import MAX_COPIED_BYTES, FileTripwire, is_sqlite_file
from fencepost.storage.sqlite.connections import query_unseen

_DATABASES = "PRAGMA database_list"
_STATEMENT_METHODS = ("execute", "executemany", "executescript")


@contextlib.contextmanager
def guarding_open_files(sandbox: Sandbox, output: Collection[int], note: Callable[[Breach], None]) -> Iterator[None]:
    """At the end of the context, ``note`` each file that was written. Those of the ``output`` are left alone."""
    files = list(_real_open_files(sandbox, output))
    databases = [file.name for file in files if file.is_readable and is_sqlite_file(file.number)]
    of_sqlite = {name + suffix for name in databases for suffix in SQLITE_SUFFIXES}
    others = [file for file in files if file.name not in of_sqlite and not is_known_to_hold_posix_lock(file.number)]
    with contextlib.ExitStack() as stack:
        if databases:  # each search of the heap is slow
            stack.enter_context(_authorizing_open_connections(sandbox))
        if others:
            _flush(others)
            for file in others:
                stack.enter_context(_standing_in(file, note))
            stack.callback(_flush, others)
        yield


def _real_open_files(sandbox: Sandbox, output: Collection[int]) -> Iterator[Inherited]:
    statuses = {}
    for descriptor in open_descriptors():
        with contextlib.suppress(OSError):  # it has been closed meanwhile
            statuses[descriptor] = posix.fstat(descriptor)
    of_output = [statuses[descriptor] for descriptor in output if descriptor in statuses]
    for descriptor, status in statuses.items():
        if stat.S_ISREG(status.st_mode) and not any(os.path.samestat(status, each) for each in of_output):
            file = describe(descriptor, status)
            if file and not file.is_deleted and not sandbox.may_change(file.name):
                yield file


def _flush(files: Iterable[Inherited]) -> None:
    """Empty Python's buffers, so that what was written before and during the race each goes to its own file."""
    descriptors = {file.number for file in files}
    for stream in instances_of(io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom):
        with contextlib.suppress(OSError, ValueError):  # it is closed, or has no descriptor
            if stream.fileno() in descriptors:
                stream.flush()


@contextlib.contextmanager
def _standing_in(file: Inherited, note: Callable[[Breach], None]) -> Iterator[None]:
    is_inheritable = posix.get_inheritable(file.number)
    original = posix.dup(file.number)
    tripwire = None
    if file.is_readable and posix.fstat(original).st_size > MAX_COPIED_BYTES:
        stand_in = reopen_for_reading(original)
        posix.lseek(stand_in, posix.lseek(original, 0, os.SEEK_CUR), os.SEEK_SET)
        posix.dup2(stand_in, file.number)
    else:
        tripwire = FileTripwire(file)
        stand_in = tripwire.copy
    try:
        yield
    finally:
        action = tripwire.breach() if tripwire else None
        if action is None:  # the actors may have read, and Python remembers the position
            posix.lseek(original, posix.lseek(stand_in, 0, os.SEEK_CUR), os.SEEK_SET)
        elif not file.is_log:
            note(Breach(action, Resource.PATH, [file.name]))
        with contextlib.suppress(OSError):  # an actor may have closed it, and then the number may have another file
            if os.path.sameopenfile(file.number, stand_in):
                posix.dup2(original, file.number, inheritable=is_inheritable)
        posix.close(stand_in)
        posix.close(original)


@contextlib.contextmanager
def _authorizing_open_connections(sandbox: Sandbox) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        of_other_threads = []
        for connection in instances_of(_sqlite3.Connection):
            try:
                _authorize(sandbox, connection, query_unseen(connection, _DATABASES), stack)
            except sqlite3.Error:  # it is closed, or only its own thread can use it, as with aiosqlite
                of_other_threads.append(connection)
        if of_other_threads:
            stack.enter_context(_authorizing_at_first_use(sandbox, of_other_threads))
        if apsw := sys.modules.get("apsw"):
            for connection in apsw.connections():
                with contextlib.suppress(apsw.Error):  # it is closed, or busy in another thread
                    _authorize(sandbox, connection, connection.execute(_DATABASES).fetchall(), stack)
        yield


def _authorize(sandbox: Sandbox, connection: Any, databases: Iterable[Any], cleanup: contextlib.ExitStack) -> None:
    files = {os.fsdecode(schema).lower(): os.fsdecode(path) for _, schema, path in databases}
    if real := {schema: path for schema, path in files.items() if path and not sandbox.may_change(path)}:
        connection.set_authorizer(Authorizer(sandbox, real))
        cleanup.callback(_remove_authorizer, connection)


def _remove_authorizer(connection: Any) -> None:
    with contextlib.suppress(Exception):  # it is closed, or of another thread; after the race, it allows everything
        connection.set_authorizer(None)


@contextlib.contextmanager
def _authorizing_at_first_use(sandbox: Sandbox, connections: list[sqlite3.Connection]) -> Iterator[None]:
    def authorizing(method: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(method)
        def call(instance: Any, /, *arguments: Any, **options: Any) -> Any:
            connection = instance.connection if isinstance(instance, _sqlite3.Cursor) else instance
            if sandbox.applies() and connection in connections:
                connections.remove(connection)
                _authorize(sandbox, connection, query_unseen(connection, _DATABASES), stack)
            return method(instance, *arguments, **options)

        return call

    with contextlib.ExitStack() as stack:
        for owner in (_sqlite3.Connection, _sqlite3.Cursor):
            for name in _STATEMENT_METHODS:
                original = getattr(owner, name)
                set_in_c_class(owner, name, authorizing(original))
                stack.callback(set_in_c_class, owner, name, original)
        yield
