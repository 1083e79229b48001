"""Faults for a call on SQLite or on plain files."""

import contextlib
import os
import sqlite3
import sys
import tempfile
from collections.abc import Callable
from typing import Any

from fencepost.program.statements import kill_before_statement, pause_both_calls


def before_statement(call: Callable[[], object], number: int, other: Callable[[], object]) -> None:
    """Make the call, which opens its connection itself; before its SQL statement of this number, make the other one.

    If it opens files in queue.db or beside it, each opening counts as a statement.
    """
    connect, original, places = sqlite3.connect, sqlite3.Connection, iter(range(1, number + 1))

    def passes(_statement: str) -> None:
        if next(places, 0) == number:
            other()

    def watched(*arguments: Any, **options: Any) -> Any:
        (con := connect(*arguments, **options)).set_trace_callback(passes)
        return con

    class Connection(sqlite3.Connection):  # for whoever makes one without connect
        def __init__(self, *arguments, **options):  # type: ignore[no-untyped-def]  # noqa: ANN002, ANN003, ANN204
            super().__init__(*arguments, **options)
            self.set_trace_callback(passes)

    sqlite3.connect = sqlite3.dbapi2.connect = watched
    sqlite3.Connection = sqlite3.dbapi2.Connection = Connection  # type: ignore[misc]
    where = os.getcwd(), tempfile.gettempdir()
    sys.addaudithook(lambda event, what: passes(event) if event == "open" and is_data(str(what[0]), where) else None)
    try:
        call()
    finally:
        sqlite3.connect = sqlite3.dbapi2.connect = connect
        sqlite3.Connection = sqlite3.dbapi2.Connection = original  # type: ignore[misc]
        list(places)  # an audit hook stays for ever: now this one does nothing any more


def is_data(file: str, where: tuple[str, ...]) -> bool:
    """Whether a program keeps its data there: in queue.db, or in these folders."""
    return "queue.db" in file or (os.path.abspath(file).startswith(where) and not file.endswith((".py", ".pyc")))


def while_read(call: Callable[[], object] = lambda: None) -> contextlib.closing[sqlite3.Connection]:
    """Make the call while somebody else reads, who goes on until the end of the context that is returned."""
    other = sqlite3.connect("queue.db", isolation_level=None)
    other.execute("BEGIN")
    other.execute("SELECT count(*) FROM sqlite_master").fetchall()
    call()
    return contextlib.closing(other)


def while_written(call: Callable[[], object], number: int) -> None:
    """Make the call, which opens its connection itself; from its SQL statement of this number on, another writes."""
    with contextlib.closing(sqlite3.connect("queue.db", timeout=0, check_same_thread=False)) as other:
        before_statement(call, number, lambda: other.execute("BEGIN IMMEDIATE"))


def killed(call: Callable[[], object], number: int = 0) -> None:
    """Make the call in a process that is killed before its SQL statement with this number, or with 0 after the call."""
    kill_before_statement(before_statement, call, number)


def both_halfway(call: Callable[[], object], number: int, other: Callable[[], object], other_number: int) -> None:
    """Run ``call`` up to its SQL statement ``number``, then ``other`` up to ``other_number``, then the rest of each.

    Both must open their own connection. If ``other_number`` is 0, ``other`` pauses where it sleeps.
    """
    pause_both_calls(before_statement, call, number, other, other_number)
