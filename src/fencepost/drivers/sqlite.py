"""Watches SQLite and the opening of files: each statement is a place, and settings can be pinned.

Import this before the library under test: it stands between the library and ``sqlite3.connect``.
"""

import _sqlite3
import contextlib
import ctypes
import os
import re
import sqlite3
import sys
import threading
import weakref
from collections.abc import Mapping
from functools import lru_cache, partial
from sqlite3 import Connection
from typing import Any

from fencepost.drivers.sql_time import follow_python
from fencepost.failpoints import OURS, here, like_builtin, reach, replaced, watch_this_thread
from fencepost.program.tools import is_data

connect_unwatched, _really_start = sqlite3.connect, threading.Thread.start
_library = ctypes.CDLL(getattr(_sqlite3, "__file__", None))
"""SQLite, as Python's module uses it."""
_set_patience = getattr(_library, "sqlite3_busy_timeout", lambda *_: None)  # some Pythons hide their SQLite


class Watch:
    """``patience_ms``: the wait for a lock; None if nothing is watched. ``sets_time``: the clock is ours."""

    patience_ms: int | None = None
    sets_time = False
    pinned: Mapping[str, str] = {}
    own: dict[str, str]


def watch_connections(patience_ms: int | None, *, sets_time: bool = False) -> None:
    """From now on, each new connection waits so long for a lock, whatever the library says, and its statements are
    places; None ends this.

    Where one process plays two, it is no use to wait for a lock: whoever holds it stands still meanwhile.
    """
    Watch.patience_ms, Watch.sets_time = patience_ms, sets_time


def lock_in_memory() -> None:
    """From now on, no other process uses the files that are opened here: their locks need no system calls."""
    with contextlib.suppress(AttributeError):  # some Pythons hide their SQLite: then it is only slower
        _library.sqlite3_vfs_find.restype = ctypes.c_void_p
        _library.sqlite3_vfs_register(ctypes.c_void_p(_library.sqlite3_vfs_find(b"unix-excl")), 1)


def hurry(con: object) -> None:
    """What this connection writes need not last: no process dies, and no machine."""
    if isinstance(con, Connection):  # watched or not
        for setting in ("journal_mode = MEMORY", "synchronous = OFF"):
            with contextlib.suppress(sqlite3.OperationalError):  # a WAL stays one while others are connected
                con.execute(f"PRAGMA {setting}")


def overwrite(file: int, content: bytes) -> None:
    """Open connections read the database again, as its counter of changes is new. Not if it has a WAL."""
    counter = (int.from_bytes(os.pread(file, 4, 24)) + 1).to_bytes(4)
    os.ftruncate(file, os.pwrite(file, content[:24] + counter + content[28:], 0))


def pin(pragmas: Mapping[str, str]) -> Mapping[str, str]:
    """Force these settings on new connections, unless the value is empty. Returns what the library asks for."""
    Watch.pinned, Watch.own = pragmas, {}
    return Watch.own


def _keep_pinned(action: int, name: str | None, value: str | None, *_: object) -> int:
    """Leave out what the library sets, and note it."""
    setting = (name or "").lower()
    if action != sqlite3.SQLITE_PRAGMA or not value or setting not in Watch.pinned:
        return sqlite3.SQLITE_OK
    Watch.own[setting] = value.upper()
    return sqlite3.SQLITE_OK if Watch.pinned[setting] in ("", value.upper()) else sqlite3.SQLITE_IGNORE


def _statement(database: ctypes.c_void_p, text: str) -> None:
    if "busy_timeout" in text.lower():  # the library may have changed it
        _set_patience(database, Watch.patience_ms or 0)
    reach(text)


class _Connection(sqlite3.Connection):
    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        if Watch.pinned:  # without autocommit, there always is a transaction: some settings cannot be changed in one
            with replaced(self, "autocommit", value=True) if hasattr(self, "autocommit") else contextlib.nullcontext():
                super().executescript("".join(f"PRAGMA {name} = {it};" for name, it in Watch.pinned.items() if it))
            self.set_authorizer(_keep_pinned)
        if Watch.patience_ms is not None:
            super().execute(f"PRAGMA busy_timeout = {Watch.patience_ms}").close()
            # The first field of the object is the connection of SQLite's library.
            self.set_trace_callback(partial(_statement, ctypes.c_void_p.from_address(id(self) + object.__basicsize__)))
            if not options.get("check_same_thread", True):
                _shared.add(self)
        if Watch.sets_time:
            follow_python(self)


_shared: weakref.WeakSet[_Connection] = weakref.WeakSet()
"""Connections that several threads may use."""


def _start(thread: threading.Thread) -> None:
    """Takes the place of ``Thread.start``. Coroutines mostly wait for a thread before they begin another one."""
    if not thread.name.startswith(OURS):
        events = sys.modules.get("asyncio.events")
        if not (events and events._get_running_loop()):  # noqa: SLF001 - without one, the public function raises
            let_threads_share()
        watch, run = here(), thread.run
        thread.run = lambda: (watch_this_thread(watch), run())[1]  # type: ignore[method-assign, func-returns-value]
    _really_start(thread)


def let_threads_share() -> None:
    """From now on, the connections that several threads may use at once are not watched any more. One thread would
    wait for SQLite, which tells of a statement, and SQLite for Python, which that thread holds.
    """
    while _shared:
        con = _shared.pop()
        with contextlib.suppress(sqlite3.ProgrammingError):  # it is closed
            con.set_trace_callback(None)


class _Answering(_Connection):
    """Where the journal mode is pinned, whoever sets another one hears which is in force, as SQLite always says."""

    def cursor(self, factory: Any = None) -> Any:
        return super().cursor(factory or _AnsweringCursor)

    def execute(self, *arguments: Any) -> Any:
        return self.cursor().execute(*arguments)


class _AnsweringCursor(sqlite3.Cursor):
    def execute(self, statement: str, *values: Any) -> Any:
        if found := JOURNAL.match(statement):
            Watch.own["journal_mode"] = found[1].upper()
            statement = "PRAGMA journal_mode"
        return super().execute(statement, *values)


def _connect(*args: Any, **options: Any) -> Any:
    factory = _Answering if Watch.pinned.get("journal_mode") else _Connection
    return connect_unwatched(*args, **(options if len(args) > FACTORY_INDEX else {"factory": factory} | options))


def _opened(event: str, arguments: tuple[Any, ...]) -> None:
    """Python opens a file that the system keeps beside its database, or in its place."""
    if event == "open" and here().reached and _is_data(file := str(arguments[0]), (os.getcwd(),)):
        reach(f"the opening of {found[0] if (found := re.search('queue.db.*', file)) else 'another file'}")


JOURNAL = re.compile(r"\s*PRAGMA\s+(?:\w+\.)?journal_mode\s*[=(]\s*['\"]?(\w+)", re.IGNORECASE)
threading.Thread.start = _start  # type: ignore[assignment, method-assign]
FACTORY_INDEX, _is_data = 5, lru_cache(is_data)
sqlite3.connect = sqlite3.dbapi2.connect = like_builtin(_connect)
sqlite3.Connection = sqlite3.dbapi2.Connection = _Connection  # type: ignore[misc]  # some libraries call it themselves
sys.addaudithook(_opened)
