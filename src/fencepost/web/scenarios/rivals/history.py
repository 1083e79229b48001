"""Extrapolates the rows that many earlier requests would have left, so that the next one runs into a limit.

A limit may be a constant, a setting or a value in any row. Instead of looking for it, this raises what it is compared
with. Two requests in a row show what each further one adds: some new rows, and a step of some counters.

- All of that grows together. If only the rows grew, a counter that guards them correctly would seem to fail.
- What only the first request adds, as with ``get_or_create``, is there once.
- The earlier requests are like the second one, which was accepted, so no check for duplicates mistakes them for the
  next. If that one comes from another user or has a fresh key, so does each of them.
- They have just happened, so a limit per day or per minute counts them.
"""

import datetime as dt
import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from decimal import Decimal
from typing import Self

from fencepost.base.text import listed
from fencepost.base.values import TIMESTAMP
from fencepost.races.observations import TableRow
from fencepost.web.scenarios.rivals.rival import Rival
from fencepost.web.scenarios.rivals.rows import Measure, RowGraph, Usage, has_generated_id, reachable
from fencepost.web.scenarios.rivals.twins import Copier

MAX_COPIES = 1000
MAX_LOADED_COPIES = 100
"""The most copies if the database does not count them. The request then loads them all, perhaps with a query each."""

_AGE = dt.timedelta(seconds=10)
"""How long ago the earlier requests were made. Each replay starts at the same time, before that of any new row."""


@dataclass(frozen=True)
class Tally:
    """A row that is there once, whatever the number of requests."""

    before: TableRow | None
    """The row in the seed, or None if the first request creates it."""
    after: TableRow
    """The row after the first request."""
    steps: Mapping[str, Decimal]
    """What each further request adds to its counters, by column."""


@dataclass(frozen=True)
class Growth:
    """What repeating a request does to the rows."""

    repeated: Sequence[TableRow]
    """The rows of which each request has its own."""
    tallies: Sequence[Tally]
    rival: Rival | None

    @classmethod
    def of(cls, rows: RowGraph, once: Usage, twice: Usage, rival: Rival | None) -> Self:
        """Compare one request with two in a row, of which the second is that of the rival, if there is one."""
        growing = Counter(row.table for row in twice.inserted) - Counter(row.table for row in once.inserted)
        repeated = []
        tallies = []
        for old, new in [*((None, row) for row in once.inserted), *once.changed.items()]:
            if new is None:
                continue
            earlier = _backdated(new, twice)
            if (old is None and new.table in growing) or (rival and old in rival.originals):
                repeated.append(earlier)
            elif old is None:
                tallies.append(Tally(None, earlier, _steps(rows, new, _counterpart(rows, new, twice))))
            elif steps := _steps(rows, new, twice.changed.get(old)):
                tallies.append(Tally(old, earlier, steps))
        return cls(repeated, tallies, rival)

    def only(self, measure: Measure) -> Self:
        """Return the growth of just one counter, or of the rows without any counter."""
        tallies = []
        for tally in self.tallies:
            steps = {column: step for column, step in tally.steps.items() if (tally.after.table, column) == measure}
            tallies.append(replace(tally, steps=steps))
        return replace(self, repeated=[] if measure.column else self.repeated, tallies=tallies)

    @property
    def steps(self) -> dict[Measure, Decimal]:
        """What a request adds to each count of rows, and to each counter."""
        steps = {Measure(row.table): Decimal(1) for row in self.repeated}
        for tally in self.tallies:
            steps |= {Measure(tally.after.table, column): step for column, step in tally.steps.items()}
        return steps


@dataclass(frozen=True)
class History:
    """A number of earlier requests."""

    growth: Growth
    measures: frozenset[Measure]
    """What may have a limit."""
    max_copies: int = MAX_COPIES
    """How many of the requests get rows of their own. The last of those has the amounts of all the rest."""
    requests: int = 1

    def __str__(self) -> str:
        requests = "1 earlier request" if self.requests == 1 else f"{self.requests:,} earlier requests"
        return f"{listed(sorted(map(str, self.measures)))} as after {requests}"

    @property
    def name(self) -> str:
        return str(min(self.measures))

    def applied_to(self, rows: RowGraph) -> RowGraph:
        growth = self.growth
        created = [tally.after for tally in growth.tallies if tally.before is None]
        originals = _with_own_parents(rows, growth.repeated, growth.rival.originals if growth.rival else ())
        copier = Copier(rows, created, originals, growth.rival)
        *others, last = (copier.copy() for _ in range(min(self.requests, self.max_copies)))
        added = [row for copies in others for row in copies]
        for original, row in zip(originals, last, strict=True):
            added.append(_multiplied(rows, row, self.requests - len(others)) if original in growth.repeated else row)
        for tally in growth.tallies:
            row = rows.translated(self._advanced(rows, tally), copier.translation)
            if tally.before is None:
                added.append(row)
            else:
                rows = rows.with_replaced(tally.before, row)
        return rows.with_added(added)

    def _advanced(self, rows: RowGraph, tally: Tally) -> TableRow:
        """Return a row with its counters after all requests. Refill a stock that would hide another limit."""
        numbers = rows.numbers(tally.after)
        cells = {}
        for column, step in tally.steps.items():
            value = numbers[column] + step * (self.requests - 1)
            has_run_out = step < 0 and value + step < 0
            if has_run_out and Measure(tally.after.table, column) not in self.measures:
                value = numbers[column] - step
            cells[column] = f"{value:f}"
        return rows.edited(tally.after, cells)


def plan_histories(rows: RowGraph, usage: Usage, growth: Growth) -> Iterator[History]:
    """Yield a history for all that the request reads and then raises, and one for all that it reads and lowers."""
    steps = growth.steps
    counters = {measure for measure in steps if measure.column and measure.table in usage.read_tables}
    counted = {row.table for row in growth.repeated if _is_counted(rows, usage, row, growth.rival)}
    rising = {*map(Measure, counted), *(measure for measure in counters if steps[measure] > 0)}
    max_copies = MAX_COPIES if counted & usage.aggregated_tables else MAX_LOADED_COPIES
    for measures in (rising, counters - rising):
        if measures:
            yield History(growth, frozenset(measures), max_copies)


def _is_counted(rows: RowGraph, usage: Usage, row: TableRow, rival: Rival | None) -> bool:
    """Return whether the request has a query that would find any number of earlier rows like this one."""
    for region in usage.reads:
        is_own = has_generated_id(region) or (rival and rival.is_private(region))
        if rows.is_within(row, region) and not rows.is_single(region) and not is_own:
            return row.table in usage.checked_tables
    return False


def _counterpart(rows: RowGraph, row: TableRow, other: Usage) -> TableRow | None:
    """Return the same new row in another run, where it may have another random key."""
    candidates = [each for each in other.inserted if each.table == row.table]
    return max(candidates, key=lambda each: len(rows.cells(each).items() & rows.cells(row).items()), default=None)


def _steps(rows: RowGraph, first: TableRow, second: TableRow | None) -> dict[str, Decimal]:
    before = rows.numbers(first)
    after = rows.numbers(second or first)
    return {column: after[column] - value for column, value in before.items() if after.get(column, value) != value}


def _backdated(row: TableRow, other: Usage) -> TableRow:
    """Move the times of a row into the past, but not out of their minute. One that another run also has is fixed."""
    fixed = {value for each in other.written for value in each.values}

    def earlier(value: str | None) -> str | None:
        if value is None or value in fixed or not re.fullmatch(TIMESTAMP, value):
            return value
        time = dt.datetime.fromisoformat(value)
        return str(max(time - _AGE, time.replace(second=0, microsecond=0)))

    return TableRow(row.table, tuple(map(earlier, row.values)))


def _with_own_parents(rows: RowGraph, repeated: Sequence[TableRow], private: Collection[TableRow]) -> list[TableRow]:
    """Add the parents that two requests cannot share: the rows of their user, and those that allow only one child."""
    keys = set(map(rows.key, repeated))

    def own_parents(row: TableRow) -> Iterator[TableRow]:
        for key, parent in rows.parents(row):
            if (parent in private or rows.is_one_to_one(row.table, key)) and rows.key(parent) not in keys:
                yield parent

    return list(reachable(repeated, own_parents))


def _multiplied(rows: RowGraph, row: TableRow, factor: int) -> TableRow:
    return rows.edited(row, {column: f"{value * factor:f}" for column, value in rows.numbers(row).items()})
