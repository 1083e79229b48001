"""What ``fencepost.race`` needs from a database, besides a backend that turns its statements into steps."""

from collections.abc import Collection
from contextlib import AbstractContextManager
from typing import Protocol

from fencepost.schedules.actor import Backend
from fencepost.storage.sql.catalog import Catalog

Row = tuple[str | None, ...]
"""The values of a row as text, in the order of ``Table.stored_columns``. None is NULL.

A number is its digits, and a string has no quotes, so that a value looks the same here as in the result of an actor.
"""

Contents = dict[str, list[Row]]
"""The rows of some tables, each in the order in which the database stores them."""

GENERATED_IDS = range(700_000_000, 800_000_000)
"""Sequences are moved here during a race, so that a generated id can be recognized wherever it turns up."""


class Seed(Protocol):
    """A database during one race. The seed is the committed state with which each execution begins.

    All methods are called between executions, by the thread that called ``race``.
    """

    @property
    def backend(self) -> Backend:
        """Turns the statements of the current actor into steps.

        A step that commits a change to a table writes ``Space.DATA`` in a region of that table's name. If it writes a
        region of any other name, or is ``OPAQUE``, all tables are read afterwards.
        """

    @property
    def catalog(self) -> Catalog: ...

    @property
    def contents(self) -> Contents:
        """The rows of the seed, for every table of the catalog."""

    @property
    def generated_ids(self) -> range:
        """The part of ``GENERATED_IDS`` to which sequences were moved. Any other number is compared as it is."""

    def drawn_ids(self) -> frozenset[int]:
        """Return those of ``generated_ids`` that sequences have produced since the last ``restore``."""

    def read(self, tables: Collection[str]) -> Contents:
        """Return the rows that are now committed in these tables."""

    def restore(self, changed: Collection[str]) -> None:
        """Put the seed's rows back into these tables, in their order and without firing triggers. Rewind all ids.

        This is also called after an abandoned execution, and if no table has changed. A transaction that an actor has
        left open must neither block it forever nor reach into the next execution: end it, or raise ``Inconclusive``.
        """


class Database(Protocol):
    """A database that ``race`` may control. It can serve any number of races, one after the other."""

    def seed(self) -> AbstractContextManager[Seed]:
        """Read the catalog and the rows afresh, and move the sequences to ``GENERATED_IDS`` where that is possible.

        However the context ends, it restores all rows, and moves the sequences back. Raise
        ``UncommittedSeed``, before anything is changed, if a connection is in a transaction that has written.
        """


class UncommittedSeed(Exception):
    """A connection has written, but not committed. The actors would not see those rows, and might wait for them."""
