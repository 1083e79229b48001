"""The interface for reading and writing the tables of an exercise, behind the back of the solution."""

from collections.abc import Sequence
from typing import Protocol

Row = Sequence[object]


class RowsUnavailable(Exception):
    """The tables cannot be read or written: they are locked, or differ from those of the exercise."""


class Rows(Protocol):
    """A connection that stays open, to read and write many states quickly. Both raise ``RowsUnavailable``."""

    def read(self) -> Sequence[Sequence[Row]]:
        """Return the rows of each table, ordered by the primary key. If unchanged, it may be the same object."""

    def write(self, tables: Sequence[Sequence[Row]]) -> None:
        """Replace the rows of each table, and let new keys continue after the last of them."""

    def close(self) -> None: ...
