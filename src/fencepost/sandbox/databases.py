"""Lets the code read an SQLite database outside of the run, and refuses the first statement that would change it.

``sqlite3.connect`` opens a file for writing unless it is told otherwise, so the call itself says nothing. It is
diverted to a read-only connection. An authorizer names each write, as the code might swallow SQLite's own error.
"""

import _sqlite3
import contextlib
import os
import sqlite3
from collections.abc import Iterator
from functools import partial
from typing import Any
from urllib.parse import parse_qs, quote, urlsplit

from fencepost.base.patching.attributes import patched
from fencepost.base.patching.builtins import audit_hook
from fencepost.sandbox.audit import Sandbox, database_path, real_path
from fencepost.sandbox.diversion import Function, divert, diverter

_DIVERTED = "#diverted"  # SQLite ignores the fragment of a URI
_URI_POSITION = 7  # among the parameters of `sqlite3.connect`
_ROW_CHANGES = (sqlite3.SQLITE_INSERT, sqlite3.SQLITE_UPDATE, sqlite3.SQLITE_DELETE)
_CREATIONS = (sqlite3.SQLITE_CREATE_TABLE, sqlite3.SQLITE_CREATE_INDEX, sqlite3.SQLITE_CREATE_VIEW)
_OTHER_CHANGES = (sqlite3.SQLITE_ALTER_TABLE, sqlite3.SQLITE_DROP_INDEX, sqlite3.SQLITE_DROP_TRIGGER)
_SCHEMA_TABLE = "sqlite_master"


def is_read_only(name: str) -> bool:
    """Return whether SQLite opens the database with this name only for reading."""
    options = parse_qs(urlsplit(name).query) if name.startswith("file:") else {}
    return options.get("mode") == ["ro"] or options.get("immutable") == ["1"]


@contextlib.contextmanager
def reading_other_databases(sandbox: Sandbox) -> Iterator[None]:
    """Enter this before ``sandbox.watching``, so that its hook comes first."""

    def on_connect(_event: str, arguments: tuple[Any, ...]) -> None:
        name = os.fsdecode(arguments[0])
        file = database_path(name)
        if not file or not sandbox.applies() or sandbox.is_surely_own(file):
            return
        path = real_path(file)
        if not sandbox.may_change(path) and os.path.isfile(path) and not name.endswith(_DIVERTED):
            divert("connect", partial(_connect_to_read, sandbox, path))

    connect = diverter(sqlite3.connect)
    with (
        patched(sqlite3, "connect", connect),
        patched(sqlite3.dbapi2, "connect", connect),
        audit_hook(on_connect, ["sqlite3.connect"]),
    ):
        yield


def _connect_to_read(sandbox: Sandbox, path: str, connect: Function, *arguments: Any, **options: Any) -> Any:
    # In WAL mode, even a reader creates two files, unless a writer has them open or the database is immutable.
    is_in_use = any(os.path.exists(path + suffix) for suffix in ("-wal", "-journal"))
    uri = f"file:{quote(os.fsencode(path))}?mode=ro&immutable={int(not is_in_use)}{_DIVERTED}"
    options.pop("database", None)
    connection = connect(uri, *arguments[1:_URI_POSITION], **options | {"uri": True})
    existing = {name for (name,) in _names_in(uri)}

    def authorize(action: int, name: str | None, _detail: object, schema: str | None, _trigger: object) -> int:
        if action == sqlite3.SQLITE_ATTACH and name:  # also for `VACUUM INTO`; `mode=ro` does not extend to that file
            sandbox.check_database(name)
        changes_rows = action in _ROW_CHANGES and name != _SCHEMA_TABLE
        creates = action in _CREATIONS and name not in existing  # or it is a harmless `CREATE ... IF NOT EXISTS`
        if schema != "temp" and (changes_rows or creates or action in _OTHER_CHANGES):
            sandbox.check_file(path, "changes the SQLite database in")
        return sqlite3.SQLITE_OK

    connection.set_authorizer(authorize)
    return connection


def _names_in(uri: str) -> list[tuple[str]]:
    """Use a connection that no patch sees, so that the query is not taken for one of the code."""
    with contextlib.closing(_sqlite3.connect(uri, uri=True)) as connection:
        return connection.execute(f"SELECT name FROM {_SCHEMA_TABLE}").fetchall()  # noqa: S608 - a constant
