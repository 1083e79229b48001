"""The rows of a system's SQLite tables, read and written from outside."""

import contextlib
import os
from collections.abc import Collection, Iterable, Sequence
from typing import Any

from fencepost.drivers.sqlite import connect_unwatched
from fencepost.storage.sqlite_files import disable_durability, overwrite

# ruff: noqa: S608 - the names of tables and columns are the system's own

WAL = b"\2"


class Tables:
    """``Tables(State, jobs=Job)``: a ``State`` holds the rows of the table ``jobs`` as a tuple of ``Job``.

    A ``Job`` names the columns; the first is the integer primary key, and gives the order. In the tables that are
    ``numbered`` it means nothing else: there the rows count from 1 on, whatever numbers SQLite has left out.
    """

    def __init__(self, state: type[Any], numbered: Collection[str] = (), **forms: type[Any]) -> None:
        self.state, self.numbered, self.forms = state, numbered, forms
        self.storage: Any = None  # set when the system is loaded: a server has its own class ``Rows``

    def observe(self, path: str) -> Any:
        """The state that the storage is in."""
        with self.at(path) as rows:
            return rows.read()

    def at(self, path: str) -> Any:
        """The rows of the storage at this path."""
        return getattr(self.storage, "Rows", Rows)(self, path)

    def made(self, table: str, rows: Iterable[Sequence[object]]) -> tuple[Any, ...]:
        """These rows as the state holds them."""
        form = self.forms[table]
        made = tuple(map(form._make, rows))
        if table in self.numbered and made and made[-1][0] != len(made):
            return tuple(form(number, *row[1:]) for number, row in enumerate(made, 1))
        return made


class Rows(contextlib.AbstractContextManager["Rows"]):
    """A connection that stays open, to read and write many states quickly."""

    def __init__(self, tables: Tables, path: str) -> None:
        self.tables, self.path = tables, path
        self.con = connect_unwatched(path, isolation_level=None, timeout=0)
        self.columns = {table: ", ".join(form._fields) for table, form in tables.forms.items()}
        self.file, self.version, self.there = -1, None, None
        self.written, self.content = None, b""  # the state that was written last, and the file as it was then

    def __exit__(self, *_: object) -> None:
        self.con.close()
        if self.file >= 0:
            os.close(self.file)

    def _version(self) -> Any:
        """Changes when somebody else commits. Without a WAL, the counter in the file tells that more quickly."""
        head = os.pread(self.file, 10, 18) if self.file >= 0 else WAL
        return self.con.execute("PRAGMA data_version").fetchone() if head[:1] == WAL else head

    def read(self) -> Any:
        """The state that the file is in; it is read again only if somebody else has committed a change."""
        if (version := self._version()) != self.version:
            found = [self.con.execute(f"SELECT {self.columns[name]} FROM {name} ORDER BY 1") for name in self.columns]
            self.version, self.there = version, self.tables.state(*map(self.tables.made, self.columns, found))
        return self.there

    def write(self, state: Any) -> None:
        """Put the file into this state; the numbers of the rows begin at 1 again. It need not last."""
        if self.file < 0:
            self.file = os.open(os.fsencode(self.path), os.O_RDWR)  # to close it ends all our locks on the file
            disable_durability(self.con)
        if state is self.written and self.content[18:19] != WAL:
            overwrite(self.file, self.content)
        else:
            self.con.execute("BEGIN EXCLUSIVE")
            with self.con:  # commits, or rolls back
                if self.con.execute("SELECT 1 FROM sqlite_master WHERE name = 'sqlite_sequence'").fetchall():
                    self.con.execute("DELETE FROM sqlite_sequence")
                for (table, columns), rows in zip(self.columns.items(), state, strict=False):
                    self.con.execute(f"DELETE FROM {table}")
                    holes = ", ".join("?" for _ in columns.split())
                    self.con.executemany(f"INSERT INTO {table} ({columns}) VALUES ({holes})", rows)
            self.written, self.content = state, os.pread(self.file, os.lseek(self.file, 0, os.SEEK_END), 0)
        self.version, self.there = self._version(), state
