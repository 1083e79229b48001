"""Guesses which number to lower so that a request uses up the last of something. A test has plenty in stock.

A guess is cheap to check, since a serial run must then accept one request and refuse the next. The names of the
columns only decide which guesses come first. ``history.py`` reaches the limits that are not guessed here.
"""

import itertools
import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from decimal import Decimal
from typing import NamedTuple

from fencepost.races.observations import TableRow
from fencepost.web.scenarios.rivals.history import MAX_LOADED_COPIES
from fencepost.web.scenarios.rivals.rows import Measure, RowGraph, Usage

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
    measure: Measure
    """What the request changes when it takes its share."""
    was_unlimited: bool = False
    """Whether the old value may mean "no limit". The request then need not have counted anything in its test."""

    def __str__(self) -> str:
        return f"{self.name} set to {self.value}"

    @property
    def name(self) -> str:
        return f"{self.row.table}.{self.column}"

    @property
    def measures(self) -> frozenset[Measure]:
        return frozenset({self.measure})

    @property
    def is_remainder(self) -> bool:
        """Whether it sets a number that the request lowers, rather than a limit."""
        return self.measure == (self.row.table, self.column)

    def applied_to(self, rows: RowGraph) -> RowGraph:
        return rows.with_replaced(self.row, rows.edited(self.row, {self.column: self.value}))


class _Step(NamedTuple):
    """What a request does to a number."""

    row: TableRow
    column: str
    before: Decimal
    after: Decimal

    @property
    def measure(self) -> Measure:
        return Measure(self.row.table, self.column)


class _Total(NamedTuple):
    """How much of something is used after the request, and the row that is most likely to have its limit."""

    row: TableRow
    used: Decimal
    measure: Measure


def guess_scarcities(rows: RowGraph, usage: Usage, private: Collection[TableRow] = ()) -> list[Scarcity]:
    """Return the most promising guesses first. They leave the ``private`` rows alone."""
    changes = [(old, new) for old, new in usage.changed.items() if new and old.table in usage.read_tables]
    steps = [step for old, new in changes if old not in private for step in _steps(rows, old, new)]
    remainders = [_remainder(step) for step in steps if 0 < step.after < step.before]
    totals = [_Total(step.row, step.after, step.measure) for step in steps if step.after > step.before]
    totals += _totals_of_children(rows, usage, private)
    totals += _totals_of_updates(rows, usage, private)
    limits = [guess for total in totals for guess in _limits(rows, usage, total)]
    guesses: dict[str, Scarcity] = {}  # of several products in a cart, one is enough
    likeliest = remainders + sorted(limits, key=lambda each: not _LIMIT.search(each.column))
    likeliest.sort(key=lambda each: bool(_NO_LIMIT.search(each.column)))
    for guess in [*likeliest, *_distant_limits(rows, usage, totals, private)]:
        guesses.setdefault(str(guess), guess)
    return list(guesses.values())[:MAX_GUESSES]


def _steps(rows: RowGraph, old: TableRow, new: TableRow) -> list[_Step]:
    """Return what an update does to each number of a row. A counter may begin as NULL."""
    before = rows.numbers(old)
    return [_Step(old, column, before.get(column, Decimal(0)), after) for column, after in rows.numbers(new).items()]


def _remainder(step: _Step) -> Scarcity:
    """Return the guess for a number that falls, like a stock or a balance."""
    taken = step.before - step.after
    return Scarcity(step.row, step.column, f"{taken:f}", step.measure)


def _totals_of_children(rows: RowGraph, usage: Usage, private: Collection[TableRow]) -> Iterator[_Total]:
    """Yield the totals for a new row that the request may count with its siblings, like a booking."""
    families = defaultdict(list)
    for child in usage.inserted:
        for key, parent in rows.parents(child):
            families[parent, child.table, key].append(child)
    for (parent, table, key), added in families.items():
        if parent not in private and parent.table in usage.read_tables:
            for total in _totals(rows, [*added, *rows.children(parent, table, key)]):
                yield _Total(parent, total, Measure(table))


def _totals_of_updates(rows: RowGraph, usage: Usage, private: Collection[TableRow]) -> Iterator[_Total]:
    """Yield the totals for an update that may add a row to those which the request counts, like an approval."""
    for old, new in usage.changed.items():
        if new is None or new.table not in usage.aggregated_tables:
            continue
        state = rows.changed_cells(old, new).items()
        for key, parent in rows.parents(new):
            if parent not in private and parent.table in usage.read_tables:
                alike = [row for row in rows.children(parent, new.table, key) if rows.cells(row).items() & state]
                yield from (_Total(parent, total, Measure(new.table)) for total in _totals(rows, [new, *alike]))


def _distant_limits(
    rows: RowGraph, usage: Usage, totals: Sequence[_Total], private: Collection[TableRow]
) -> Iterator[Scarcity]:
    """Yield the guesses in any row that the request looks up, such as a plan, that a history may be too short for."""
    regions = [region for region in dict.fromkeys(usage.regions) if region in usage.reads]
    found = [rows.within(region) for region in regions if region.name in rows.tables]
    single = [each[0] for each in found if len(each) == 1 and each[0] not in private]
    for row, total in itertools.product(single, totals):
        for guess in _limits(rows, usage, total._replace(row=row)):
            is_far = guess.was_unlimited or rows.numbers(row)[guess.column] > MAX_LOADED_COPIES
            if _LIMIT.search(guess.column) and is_far and total.measure.table in usage.read_tables:
                yield guess


def _limits(rows: RowGraph, usage: Usage, total: _Total) -> Iterator[Scarcity]:
    """Yield a guess for each column that would allow more than is now used. NULL, 0 or -1 may mean no limit."""
    row, used, measure = total
    cells = rows.cells(row)
    afterwards = rows.cells(usage.changed.get(row) or row)
    numbers = rows.numbers(row)
    for column in rows.quantity_columns(row.table):
        is_unlimited = (cells[column] is None or numbers.get(column) in (0, -1)) and bool(_LIMIT.search(column))
        has_room = measure.table in usage.read_tables and numbers.get(column, used) > used
        if cells[column] == afterwards[column] and (is_unlimited or has_room):
            yield Scarcity(row, column, f"{used.normalize():f}", measure, is_unlimited)


def _totals(rows: RowGraph, children: Sequence[TableRow]) -> Iterator[Decimal]:
    """Yield the number of some rows, and the sum of each of their quantities."""
    yield Decimal(len(children))
    numbers = [rows.numbers(row) for row in children]
    for column in sorted(numbers[0], key=lambda name: not _QUANTITY.search(name)):
        yield sum((each.get(column, Decimal(0)) for each in numbers), Decimal(0))
