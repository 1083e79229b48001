"""The direct state of an exercise. A state of its model consists of rows, so it maps straight to the tables."""

import contextlib
import os
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, cast

from fencepost.gate.exercises.rows import Row, Rows, RowsUnavailable
from fencepost.gate.exercises.sqlite_rows import SqliteRows
from fencepost.gate.target.direct_state import DirectState, StateReader
from fencepost.storage.base import Storage
from fencepost.storage.sqlite.interceptor import connect_unwatched

if TYPE_CHECKING:
    from fencepost.storage.postgres.storage import Postgres


@dataclass(frozen=True)
class Tables:
    """How the state of a model maps to tables."""

    state_type: type[Any]
    """A named tuple with a field for each table, which holds its rows."""
    row_types: Mapping[str, type[Any]]
    """For each table, a named tuple of its columns. The first column is the integer primary key."""
    renumbered: Collection[str] = ()
    """The tables whose key only gives the order. The model counts rows from 1, but a database may skip numbers."""

    @property
    def columns(self) -> dict[str, Sequence[str]]:
        return {table: row_type._fields for table, row_type in self.row_types.items()}

    def state_of(self, tables: Iterable[Sequence[Row]]) -> object:
        """Return the state that has these rows in each table."""
        return self.state_type(*map(self._typed_rows, self.row_types, tables, strict=True))

    def _typed_rows(self, table: str, rows: Sequence[Row]) -> tuple[object, ...]:
        row_type = self.row_types[table]
        if table in self.renumbered:
            return tuple(row_type(number, *row[1:]) for number, row in enumerate(rows, 1))
        return tuple(map(row_type._make, rows))


class StateConnection(StateReader):
    """An open connection that reads and writes whole states. Its methods may raise ``RowsUnavailable``."""

    def __init__(self, tables: Tables, rows: Rows) -> None:
        self._tables = tables
        self._rows = rows
        self._last_rows: Sequence[Sequence[Row]] | None = None
        self._last_state: object = None

    def read(self) -> object:
        rows = self._rows.read()
        if rows is not self._last_rows:  # most transitions change nothing, so reuse the last state
            self._last_rows = rows
            self._last_state = self._tables.state_of(rows)
        return self._last_state

    def write(self, state: Any) -> None:
        self._rows.write(state)
        self._last_rows = state
        self._last_state = state

    def close(self) -> None:
        self._rows.close()


class TableState(DirectState):
    """Reads and writes the states of a model in the tables of an SQLite or PostgreSQL database."""

    def __init__(self, tables: Tables, storage: Storage[Any]) -> None:
        self._tables = tables
        self._storage = storage

    def open_reader(self, address: str) -> StateConnection:
        if self._storage.kind is None:  # no server, so the address is the path of an SQLite file
            return StateConnection(self._tables, SqliteRows(address, self._tables.columns))
        from fencepost.gate.exercises.postgres_rows import PostgresRows  # noqa: PLC0415 - psycopg is optional

        storage = cast("Postgres", self._storage)
        return StateConnection(self._tables, PostgresRows(storage, address, self._tables.columns))

    def read(self, address: str) -> object:
        with contextlib.closing(self.open_reader(address)) as connection:
            return connection.read()

    def write(self, address: str, state: object) -> bool:
        try:
            with contextlib.closing(self.open_reader(address)) as connection:
                connection.write(state)
        except RowsUnavailable:
            return False
        return True

    def partial_schema(self, address: str) -> tuple[str, ...]:
        if not os.path.isfile(address):
            return ()
        with contextlib.closing(connect_unwatched(address)) as connection:
            names = [name for (name,) in connection.execute("SELECT name FROM sqlite_master")]
        existing = tuple(name for name in names if name in self._tables.row_types)
        return existing if len(existing) < len(self._tables.row_types) else ()
