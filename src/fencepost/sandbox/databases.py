"""Lets the code read an SQLite database outside of the run, and refuses the first statement that would change it.

``sqlite3.connect`` opens a file for writing unless it is told otherwise, so the call itself says nothing. It is
diverted to a read-only connection. An authorizer names each write, as the code might swallow SQLite's own error.

``ATTACH`` and ``VACUUM INTO`` open a file without an audit event. An authorizer on every connection could see them, but
it can deadlock if threads share the connection. So whatever intercepts statements raises ``STATEMENT_EVENT``.
"""

import _sqlite3
import contextlib
import os
import re
import sqlite3
import sys
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from functools import partial, wraps
from types import ModuleType
from typing import Any
from urllib.parse import parse_qs, quote, urlsplit

from fencepost.base.patching.attributes import patched
from fencepost.base.patching.builtins import audit_hook, like_builtin
from fencepost.sandbox.audit import Sandbox, database_path, real_path
from fencepost.sandbox.diversion import Function, divert, diverter
from fencepost.sandbox.permit import Breach

STATEMENT_EVENT = "fencepost.sqlite.statement"
"""Has a connection, and a statement that matches ``OPENS_FILE``, with literals in place of its parameters."""
OPENS_FILE = re.compile(
    r"""(?:\s|--[^\n]*\n|/\*.*?\*/)*+
    (?:ATTACH\b(?:\s*DATABASE\b)?(?P<attached>.+)\bAS\b(?P<schema>.+)|VACUUM\b.*?\bINTO\b(?P<target>.+))""",
    re.IGNORECASE | re.DOTALL | re.VERBOSE,
)

_DIVERTED = "#diverted"  # SQLite ignores the fragment of a URI
_SCHEMA_TABLE = "sqlite_master"
_READING_ACTIONS = (
    *(sqlite3.SQLITE_SELECT, sqlite3.SQLITE_READ, sqlite3.SQLITE_FUNCTION, sqlite3.SQLITE_RECURSIVE),
    *(sqlite3.SQLITE_TRANSACTION, sqlite3.SQLITE_SAVEPOINT, sqlite3.SQLITE_ATTACH, sqlite3.SQLITE_DETACH),
)
_CREATIONS = (
    *(sqlite3.SQLITE_CREATE_TABLE, sqlite3.SQLITE_CREATE_INDEX, sqlite3.SQLITE_CREATE_VIEW),
    *(sqlite3.SQLITE_CREATE_TRIGGER, sqlite3.SQLITE_CREATE_VTABLE),
)
_STORED_PRAGMAS = ("application_id", "auto_vacuum", "journal_mode", "schema_version", "user_version")


@dataclass
class Authorizer:
    """For ``set_authorizer``. SQLite calls it as it compiles a statement, and takes an exception for a denial."""

    sandbox: Sandbox
    real_files: dict[str, str] = field(default_factory=dict)
    """The files that must not change, by the name of their schema, such as "main"."""
    existing: Collection[str] | None = None
    """The tables and the like of a read-only "main". To create them ``IF NOT EXISTS`` changes nothing."""

    def __call__(self, action: int, name: str | None, value: str | None, schema: str | None, _trigger: object) -> int:
        if not (self.real_files or action == sqlite3.SQLITE_ATTACH) or not self.sandbox.applies():
            return sqlite3.SQLITE_OK
        if action == sqlite3.SQLITE_ATTACH:  # `VACUUM INTO` attaches its file, too
            self._check_attachment(name)
        schema = (name if action == sqlite3.SQLITE_ALTER_TABLE else schema) or "main"
        if (path := self.real_files.get(schema.lower())) and self._writes(action, name or "", value, schema):
            self.sandbox.check_file(path, "changes the SQLite database in")
        return sqlite3.SQLITE_OK

    def _check_attachment(self, name: str | None) -> None:
        if name is not None and real_path(database_path(name) or "") not in self.real_files.values():
            self.sandbox.check_database(name)
        elif name is None and self.real_files.keys() <= {"main"}:  # or `_on_statement` has seen the parameter
            self.sandbox.refuse(Breach("attaches an SQLite database by a parameter", advice="write it as a literal"))

    def _writes(self, action: int, name: str, value: str | None, schema: str) -> bool:
        existing = self.existing if schema == "main" else None
        if action == sqlite3.SQLITE_PRAGMA:
            is_harmless = name.lower() == "journal_mode" and existing is not None  # a reader often sets it, too
            return value is not None and name.lower() in _STORED_PRAGMAS and not is_harmless
        if action in _CREATIONS:
            return name not in (existing or ())
        # A change of the schema has an action of its own, and some queries seem to update that table.
        return action not in _READING_ACTIONS and name != _SCHEMA_TABLE


def is_read_only(name: str) -> bool:
    """Return whether SQLite opens the database with this name only for reading."""
    options = parse_qs(urlsplit(name).query) if name.startswith("file:") else {}
    return options.get("mode") == ["ro"] or options.get("immutable") == ["1"]


@contextlib.contextmanager
def reading_other_databases(sandbox: Sandbox) -> Iterator[None]:
    """Enter this before ``sandbox.watching``, so that its hook comes first."""
    connect = diverter(sqlite3.connect)
    with (
        patched(sqlite3, "connect", connect),
        patched(sqlite3.dbapi2, "connect", connect),
        audit_hook(lambda _, arguments: _on_connect(sandbox, os.fsdecode(arguments[0])), ["sqlite3.connect"]),
        audit_hook(lambda _, arguments: _on_statement(sandbox, *arguments), [STATEMENT_EVENT]),
    ):
        yield


@contextlib.contextmanager
def authorizing_new_connections(sandbox: Sandbox) -> Iterator[None]:
    """For a process in which not all connections raise ``STATEMENT_EVENT``. Those that do have a ``fencepost_watch``.

    Enter this before ``reading_other_databases``, whose authorizer for a real file then replaces this one.
    """

    def authorizing(connect: Function) -> Function:
        @wraps(connect)
        def connect_and_authorize(*arguments: Any, **options: Any) -> Any:
            connection = connect(*arguments, **options)
            if sandbox.applies() and not hasattr(connection, "fencepost_watch"):
                connection.set_authorizer(Authorizer(sandbox))
            return connection

        return like_builtin(connect_and_authorize)

    with contextlib.ExitStack() as stack:
        for module in (sqlite3, sqlite3.dbapi2):
            stack.enter_context(patched(module, "connect", authorizing(module.connect)))
        for name, module in list(sys.modules.items()):  # after `from sqlite3 import connect`
            if type(module) is ModuleType and name != "_sqlite3" and vars(module).get("connect") is _sqlite3.connect:
                stack.enter_context(patched(module, "connect", diverter(authorizing(_sqlite3.connect))))
        yield


def _real_file(sandbox: Sandbox, name: str) -> str | None:
    """Return the path of a database if it exists, and must not change."""
    file = database_path(name)
    if not file or sandbox.is_surely_own(file):
        return None
    path = real_path(file)
    return path if not sandbox.may_change(path) and os.path.isfile(path) else None


def _on_connect(sandbox: Sandbox, name: str) -> None:
    if sandbox.applies() and not name.endswith(_DIVERTED) and (path := _real_file(sandbox, name)):
        divert("connect", partial(_connect_to_read, sandbox, path))


def _connect_to_read(sandbox: Sandbox, path: str, connect: Function, *arguments: Any, **options: Any) -> Any:
    # In WAL mode, even a reader creates two files, unless a writer has them open or the database is immutable.
    is_in_use = any(os.path.exists(path + suffix) for suffix in ("-wal", "-journal"))
    uri = f"file:{quote(os.fsencode(path))}?mode=ro&immutable={int(not is_in_use)}{_DIVERTED}"
    existing = {name for (name,) in _query(uri, f"SELECT name FROM {_SCHEMA_TABLE}")}  # noqa: S608 - a constant
    options.pop("database", None)
    connection = connect(uri, *arguments[1:], **options | {"uri": True})
    connection.set_authorizer(_kept_by(connection, Authorizer(sandbox, {"main": path}, existing)))
    return connection


def _on_statement(sandbox: Sandbox, connection: sqlite3.Connection, statement: str) -> None:
    found = OPENS_FILE.match(statement)
    if not found or not sandbox.applies():
        return
    name = _value_of(found["attached"] or found["target"])
    if found["schema"] and (path := _real_file(sandbox, name)):
        authorizer = _kept_by(connection, Authorizer(sandbox))
        authorizer.real_files[_value_of(found["schema"]).lower()] = path
        connection.set_authorizer(authorizer)
        return
    try:
        sandbox.check_database(name)
    except BaseException:
        connection.interrupt()  # SQLite ignores the exception of a trace callback
        raise


def _kept_by(connection: sqlite3.Connection, new: Authorizer) -> Authorizer:
    """Return the authorizer that a connection has been given, or else the new one. SQLite itself does not tell."""
    authorizer: Authorizer = getattr(connection, "__dict__", {}).setdefault("fencepost_authorizer", new)
    return authorizer


def _value_of(expression: str) -> str:
    try:
        return str(_query(":memory:", f"SELECT {expression}")[0][0])
    except sqlite3.Error:  # in these statements, SQLite takes a bare name for a string
        return expression.strip().strip('"[]`;')


def _query(uri: str, query: str) -> list[Any]:
    """Use a connection that no patch sees, so that the query is not taken for one of the code."""
    with contextlib.closing(_sqlite3.connect(uri, uri=True)) as connection:
        return connection.execute(query).fetchall()
