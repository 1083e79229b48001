"""Tells which calls of a driver write to the test's database without the ORM. No replay can stand for those.

Any PostgreSQL database counts. An SQLite database counts only if an ORM uses it, too: caches, queues and exports keep
files of their own, which are not what the plugin examines.
"""

import contextlib
import os
import re
import threading
from collections.abc import Hashable
from typing import Any

from fencepost.sandbox.audit import database_path
from fencepost.storage.sql.dialects import POSTGRES, SQLITE
from fencepost.storage.sql.summary import TableAccess, Verb, summarize, writing_functions
from fencepost.storage.sqlite.connections import files_of
from fencepost.web.adapters.direct.drivers import DriverCall
from fencepost.web.adapters.orms.base import is_orm_executing
from fencepost.web.adapters.stacks import calling_frames
from fencepost.web.data.recordings import SESSION_TABLES
from fencepost.web.recording.snapshots import read_functions

CONNECT_EVENTS = ("sqlite3.connect", "sqlite3.connect/handle")

_COPY_FROM = re.compile(r"\s*COPY\s+([^\s(]+)\s*(\([^)]*\))?\s*FROM\b", re.IGNORECASE)
_ORM_CONNECTORS = ("django.db.backends.", "sqlalchemy.pool.")


class Bypasses:
    def __init__(self) -> None:
        self._opening = threading.local()
        self._databases: dict[int, Hashable] = {}
        """The database of each SQLite connection, by its id. Those have no weak references, so a new one overwrites."""
        self._of_orms: set[Hashable] = set()

    def note_connect(self, event: str, arguments: tuple[Any, ...]) -> None:
        """Receive ``CONNECT_EVENTS``. The first has the name of the database, and the second the connection."""
        if event == CONNECT_EVENTS[0]:
            self._opening.name = arguments[0]
            return
        with contextlib.suppress(Exception):  # a test may have mocked `os`, and must not see this
            self._databases.pop(id(arguments[0]), None)
            database = self._databases[id(arguments[0])] = _database_named(os.fsdecode(self._opening.name))
            if any(str(frame.f_globals.get("__name__")).startswith(_ORM_CONNECTORS) for frame in calling_frames()):
                self._of_orms.add(database)

    def is_bypass(self, call: DriverCall) -> bool:
        """Return whether a call reaches the test's database, and is not the ORM's. It learns from every call."""
        if not call.is_sqlite:
            return not is_orm_executing.get()
        database = self._database_of(call.connection)
        if is_orm_executing.get():
            self._of_orms.add(database)
            return False
        return database in self._of_orms

    def _database_of(self, connection: Any) -> Hashable:
        if id(connection) not in self._databases:  # it is older than the recorder
            self._databases[id(connection)] = object()  # for good if it is in memory, and now for the next query
            if file := files_of(connection)[0]:
                self._databases[id(connection)] = _database_named(file)
        return self._databases[id(connection)]


def writes_of(call: DriverCall, writers: dict[Hashable, set[str]] | None) -> set[TableAccess]:
    """Return what a call may write, apart from sessions.

    ``writers`` keeps the SQL functions that may write, by connection. Without it, the database is not asked for them.
    """
    copy = _COPY_FROM.match(call.sql)
    summary = summarize(f"INSERT INTO {copy[1]}" if copy else call.sql, SQLITE if call.is_sqlite else POSTGRES)
    writes = {each for each in summary.accesses if each.verb is not Verb.SELECT and each.name not in SESSION_TABLES}
    if summary.may_write or writers is None or not (summary.calls and call.can_be_queried):
        return writes
    key = id(call.connection)
    if key not in writers:
        writers[key] = set()
        # If the transaction has failed, the statement is about to fail, too.
        with contextlib.suppress(Exception), is_orm_executing.set(True):
            writers[key] = writing_functions(read_functions(call.connection))
    return {TableAccess(Verb.UNKNOWN, name) for name in summary.calls & writers[key]}


def _database_named(name: str) -> Hashable:
    """Return what is equal for two connections to the same SQLite database."""
    if path := database_path(name):
        return os.path.realpath(path)
    is_shared = "cache=shared" in name or "vfs=memdb" in name
    return name.partition("?")[0] if is_shared else object()
