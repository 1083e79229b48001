"""The class of each intercepted SQLite connection, and how to look into one without the code under test noticing."""

import _sqlite3
import contextlib
import functools
import os
import re
import sqlite3
from dataclasses import dataclass
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.storage.sqlite.library import database_pointer, has_busy_timeout

_SHARES_MEMORY = re.compile(r"[?&](cache=shared|vfs=memdb)")


@dataclass(slots=True)
class Watch:
    """What a watched connection shares with its trace callback."""

    has_own_timeout: bool
    """Whether the code under test has asked for a busy timeout, which Fencepost has then replaced."""
    is_muted: bool = False


class RoutedConnection(_sqlite3.Connection):
    """The base of every intercepted connection.

    It overrides methods only within ``sqlite_calls.routed_to``. Elsewhere, a profiler must see the same calls of C
    functions as in a reproducer.
    """

    # The prefix keeps these apart from the attributes of the user's subclasses.
    fencepost_watch: Watch | None = None
    fencepost_shares_memory = False
    """Whether it shares its cache, or its database in memory, with other connections."""
    fencepost_session: Any = None
    """For the handler's own use."""

    def __init__(self, database: Any, *args: Any, **kwargs: Any) -> None:
        self.fencepost_shares_memory = _SHARES_MEMORY.search(str(database)) is not None
        super().__init__(database, *args, **kwargs)


def extended(factory: Any, base: Any) -> Any:
    """Return a subclass of a factory in which ``super()`` leads to ``base``. Leave a function as it is."""
    return _subclass_of(factory, base) if issubclass(type(factory), type) else factory


@functools.lru_cache
def _subclass_of(factory: Any, base: Any) -> Any:
    if issubclass(factory, base):
        return factory
    if issubclass(base, factory):
        return base
    return type(factory)(factory.__name__, (factory, base), {"__module__": factory.__module__})


def files_of(connection: sqlite3.Connection) -> list[str]:
    """Return the path of each database of a connection. It is empty for one that is temporary or in memory."""
    return [os.fsdecode(path) for _, _, path in query_unseen(connection, "PRAGMA database_list")]


def is_open(connection: sqlite3.Connection) -> bool:
    return database_pointer(connection).value is not None


def waits_for_locks(connection: RoutedConnection) -> bool:
    """Return whether the busy timeout that the code under test has chosen for a connection is not 0."""
    if connection.fencepost_watch is not None:
        return connection.fencepost_watch.has_own_timeout
    return has_busy_timeout(database_pointer(connection))


def begins_implicitly(connection: sqlite3.Connection) -> bool:
    """Return whether ``sqlite3`` begins a transaction before a statement that changes rows."""
    return connection.autocommit == sqlite3.LEGACY_TRANSACTION_CONTROL and connection.isolation_level is not None


def query_unseen(connection: sqlite3.Connection, sql: str) -> list[Any]:
    """Run a query of Fencepost's own on a connection of the code under test. Return text as bytes."""
    watch = getattr(connection, "fencepost_watch", None)
    muted = patched(watch, "is_muted", value=True) if watch else contextlib.nullcontext()
    with muted, patched(connection, "text_factory", bytes):
        return _sqlite3.Cursor(connection).execute(sql).fetchall()


def reset(cursor: sqlite3.Cursor) -> None:
    """End the statement of a cursor. Unlike a closed cursor, it can be used again."""
    _sqlite3.Cursor.execute(cursor, "")
