"""Notices connections that bypass the patch of ``sqlite3``. Their statements would be no steps, and hide races."""

import _sqlite3
import contextlib
import functools
import gc
import os
import sqlite3
import sys
import threading
from collections.abc import Iterator
from typing import Any
from urllib.parse import unquote, urlsplit

import psutil

from fencepost.base.errors import ConfigError
from fencepost.schedules.actor import current_actor
from fencepost.storage.sqlite.connections import RoutedConnection, files_of, is_open


class UnseenConnections:
    """Watches one file. Call ``require_none_open`` before a race, and ``require_none_used`` during it."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._problem: str | None = None

    def require_none_open(self) -> None:
        # The search is slow, so it is skipped in the usual case.
        if any(file.path == self._path for file in psutil.Process().open_files()) and self._find_open():
            gc.collect()  # perhaps it is only garbage
            if problem := self._find_open():
                raise ConfigError(problem)

    def require_none_used(self) -> None:
        self._watch_apsw()  # an actor may have imported it by now
        if self._problem is not None:
            raise ConfigError(self._problem)

    @contextlib.contextmanager
    def watching(self) -> Iterator[None]:
        _install_audit_hook()
        _watchers.append(self)
        try:
            self._watch_apsw()
            yield
        finally:
            _watchers.remove(self)
            with contextlib.suppress(KeyError, ValueError):
                sys.modules["apsw"].connection_hooks.remove(self._note_apsw)

    def note_sqlite3(self, connection: sqlite3.Connection, database: str) -> None:
        path = unquote(urlsplit(database).path) if database.startswith("file:") else database
        if current_actor() and not isinstance(connection, RoutedConnection) and os.path.realpath(path) == self._path:
            self._problem = (
                f"an actor has opened {self._path} in a way that Fencepost cannot see; call `sqlite3.connect(...)`"
                " instead of a name that was bound before the block, as by `from sqlite3 import connect`"
            )

    def _watch_apsw(self) -> None:
        apsw = sys.modules.get("apsw")
        if apsw is not None and self._note_apsw not in apsw.connection_hooks:
            apsw.connection_hooks.append(self._note_apsw)
            for connection in apsw.connections():
                self._note_apsw(connection)

    def _note_apsw(self, connection: Any) -> None:
        if self._is_apsw_on_file(connection):
            self._problem = self._apsw_problem()

    def _find_open(self) -> str | None:
        apsw = sys.modules.get("apsw")
        if apsw is not None and any(self._is_apsw_on_file(connection) for connection in apsw.connections()):
            return self._apsw_problem()
        for candidate in gc.get_objects():
            kind = type(candidate)  # `isinstance` would wake lazy proxies
            is_unseen = issubclass(kind, _sqlite3.Connection) and not issubclass(kind, RoutedConnection)
            if is_unseen and self._may_be_on_file(candidate):
                return (
                    f"a connection to {self._path} was opened outside of `with fencepost.sqlite(...)`, so Fencepost"
                    " cannot see its statements; close it, or open it within the block"
                )
        return None

    def _may_be_on_file(self, connection: sqlite3.Connection) -> bool:
        try:
            return self._path in files_of(connection)
        except sqlite3.ProgrammingError:  # it is closed, or only its own thread can tell
            return is_open(connection)

    def _is_apsw_on_file(self, connection: Any) -> bool:
        with contextlib.suppress(sys.modules["apsw"].ConnectionClosedError):
            return bool(connection.filename == self._path)
        return False

    def _apsw_problem(self) -> str:
        return f"{self._path} was opened with apsw, whose statements Fencepost cannot see; use sqlite3 in a race"


_watchers: list[UnseenConnections] = []


@functools.cache  # Python cannot remove an audit hook, so all races share one
def _install_audit_hook() -> None:
    opening = threading.local()

    def on_event(event: str, arguments: tuple[Any, ...]) -> None:
        if event == "sqlite3.connect":
            opening.database = arguments[0]
        elif event == "sqlite3.connect/handle":
            for watcher in _watchers:
                watcher.note_sqlite3(arguments[0], os.fsdecode(opening.database))

    sys.addaudithook(on_event)
