"""The interface for reading and writing the tables of an exercise without calling the solution."""

from collections.abc import Sequence
from typing import Protocol

Row = Sequence[object]


class RowsUnavailable(Exception):
    """The tables cannot be read or written: they are locked, or differ from those of the exercise."""


class Rows(Protocol):
    """A connection that stays open for many states. ``read`` and ``write`` may raise ``RowsUnavailable``."""

    def read(self) -> Sequence[Sequence[Row]]:
        """Return the rows of each table, ordered by the primary key. Unchanged rows may be the same object."""

    def write(self, tables: Sequence[Sequence[Row]]) -> None:
        """Replace the rows of each table, and make generated keys continue after the highest key in them."""

    def close(self) -> None: ...
