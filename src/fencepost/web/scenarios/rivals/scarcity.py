"""Guesses which number to lower so that a request uses up the last of something. A test has plenty in stock.

A guess is cheap to check, since a serial run must then accept one request and refuse the next. The names of the
columns only decide which guesses come first.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from decimal import Decimal
from typing import NamedTuple

from fencepost.races.observations import TableRow
from fencepost.storage.sql.catalog import Comparison
from fencepost.web.execution.changes import NUMBER
from fencepost.web.scenarios.rivals.rows import RowGraph, Usage

MAX_GUESSES = 4

_LIMIT = re.compile(
    r"max|limit|capacity|quota|stock|inventory|avail|allow|budget|seats|slots|spots|places|supply", re.IGNORECASE
)
_NO_LIMIT = re.compile(
    r"(^|_)(id|price|cost|fee|tax|rating|score|order|position|priority|status|state|type|version|year|lft|rght|level"
    r"|depth|latitude|longitude)(_|$)",
    re.IGNORECASE,
)
_QUANTITY = re.compile(r"quantity|qty|amount|count|num|seats|size|guests|tickets|units", re.IGNORECASE)


@dataclass(frozen=True)
class Scarcity:
    """A new value in a row of the seed."""

    row: TableRow
    column: str
    value: str
    contended: str
    """The table that the request writes when it takes its share."""

    def __str__(self) -> str:
        return f"{self.row.table}.{self.column} set to {self.value}"


class _Step(NamedTuple):
    """What a request does to a number."""

    row: TableRow
    column: str
    before: Decimal
    after: Decimal


def guess_scarcities(rows: RowGraph, usage: Usage, private: Collection[TableRow] = ()) -> list[Scarcity]:
    """Return the most promising guesses first. They leave the ``private`` rows alone."""
    changes = [(old, new) for old, new in usage.changed.items() if new and old.table in usage.read_tables]
    steps = [step for old, new in changes if old not in private for step in _steps(rows, old, new)]
    remainders = [_remainder(step) for step in steps if 0 < step.after < step.before]
    limits = [guess for step in steps if step.after > step.before for guess in _limits_of_counter(rows, usage, step)]
    limits += _limits_of_children(rows, usage, private)
    guesses: dict[str, Scarcity] = {}  # of several products in a cart, one is enough
    likeliest = remainders + sorted(limits, key=lambda each: not _LIMIT.search(each.column))
    for guess in sorted(likeliest, key=lambda each: bool(_NO_LIMIT.search(each.column))):
        guesses.setdefault(str(guess), guess)
    return list(guesses.values())[:MAX_GUESSES]


def _steps(rows: RowGraph, old: TableRow, new: TableRow) -> list[_Step]:
    """Return what an update does to each number of a row. A counter may begin as NULL."""
    before = _numbers(rows, old)
    return [_Step(old, column, before.get(column, Decimal(0)), after) for column, after in _numbers(rows, new).items()]


def _remainder(step: _Step) -> Scarcity:
    """Return the guess for a number that falls, like a stock or a balance."""
    taken = step.before - step.after
    return Scarcity(step.row, step.column, f"{taken:f}", step.row.table)


def _limits_of_counter(rows: RowGraph, usage: Usage, step: _Step) -> Iterator[Scarcity]:
    """Yield the guesses for a number that rises, like the tickets sold."""
    return _limits(rows, usage, step.row, step.after, step.row.table)


def _limits_of_children(rows: RowGraph, usage: Usage, private: Collection[TableRow]) -> Iterator[Scarcity]:
    """Yield the guesses for a new row that the request counts with its siblings, like a booking."""
    families = defaultdict(list)
    for child in usage.inserted:
        for key, parent in rows.parents(child):
            families[parent, child.table, key].append(child)
    for (parent, table, key), added in families.items():
        if parent not in private and {table, parent.table} <= usage.read_tables:
            for total in _totals(rows, [*added, *rows.children(parent, table, key)]):
                yield from _limits(rows, usage, parent, total, table)


def _numbers(rows: RowGraph, row: TableRow) -> dict[str, Decimal]:
    cells = rows.cells(row)
    return {
        column: Decimal(value)
        for column in _quantity_columns(rows, row)
        if (value := cells[column]) is not None and NUMBER.fullmatch(value)
    }


def _quantity_columns(rows: RowGraph, row: TableRow) -> Iterator[str]:
    table = rows.tables[row.table]
    keys = rows.references(row.table).union(*(unique.columns for unique in table.unique_keys))
    for column in table.columns:
        may_be_number = column.comparison in (Comparison.INTEGER, None) and not column.is_computed
        if may_be_number and column.name not in keys:
            yield column.name


def _limits(rows: RowGraph, usage: Usage, row: TableRow, used: Decimal, table: str) -> Iterator[Scarcity]:
    """Yield a guess for each column that would allow more than what is now used. NULL often stands for no limit."""
    cells = rows.cells(row)
    afterwards = rows.cells(usage.changed.get(row) or row)
    numbers = _numbers(rows, row)
    for column in _quantity_columns(rows, row):
        is_unlimited = cells[column] is None and _LIMIT.search(column)
        if cells[column] == afterwards[column] and (is_unlimited or numbers.get(column, used) > used):
            yield Scarcity(row, column, f"{used.normalize():f}", table)


def _totals(rows: RowGraph, children: Sequence[TableRow]) -> Iterator[Decimal]:
    """Yield the number of some rows, and the sum of each of their quantities."""
    yield Decimal(len(children))
    numbers = [_numbers(rows, row) for row in children]
    for column in sorted(numbers[0], key=lambda name: not _QUANTITY.search(name)):
        yield sum((each.get(column, Decimal(0)) for each in numbers), Decimal(0))
