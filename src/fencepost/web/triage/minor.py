"""Recognizes the wrong changes on which nothing depends, by what the request does and not by names.

- A *trail* records that an existing row has changed. The request appends to it whatever it holds, and each new row
  refers to the changed row, has the current time, and says in words what has happened. It has no amount, no secret and
  no unique value, which tells it from a payment, a token and a profile. The details of such a row are a trail, too.
- A *gap* is left in a sort order if the rows that should move up by one, or make room, end up further on. They are
  still in the same order.
- A *blank* is a text that is NULL instead of empty, or the other way round.

A *visit* is a row that a request looks up only to move its time. A second one is as good as the first.

These are guesses, so they only ever make a note of an error.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from decimal import Decimal
from typing import Self

from fencepost.races.statements import Statement
from fencepost.storage.sql.catalog import Comparison, ForeignKey, Table
from fencepost.web.data.rules import Rule
from fencepost.web.execution.changes import (
    NULL,
    NUMBER,
    TIME,
    Change,
    Changes,
    ChangeType,
    assigned_columns,
    cells_of,
    inserted_tables,
    is_random,
    name_of_row,
    row_key,
)
from fencepost.web.execution.testbed import RequestRun, queried_by
from fencepost.web.triage.harm import Harm, Judgment

Cells = Mapping[str, str]
View = Callable[[Changes], Changes]
"""Returns those of the changes that are to be compared."""


@dataclass(frozen=True)
class MinorChanges:
    """The trails and the gaps among the changes of one outcome."""

    trails: Collection[str]
    gaps: Collection[tuple[str, str]]
    """Tables and columns."""

    @classmethod
    def of(cls, alone: Sequence[RequestRun], actual: Changes, expected: RequestRun, serial: RequestRun) -> Self:
        """Recognize those among the ``actual`` changes.

        Args:
            alone: A run of each request by itself.
            actual: The outcome.
            expected: The correct run that is nearest to it.
            serial: The first request, and then the last one.
        """
        return cls(trails_of(alone, serial), _gaps(actual, expected))

    def judge(self, judge_rows: Callable[[View], Judgment | None]) -> Judgment | None:
        """Name the harm without the minor changes, so that they hide nothing. If there is none, they are a note."""
        whole = judge_rows(lambda changes: changes)
        if not isinstance(whole, Harm):
            return whole
        rest = judge_rows(lambda changes: Counter(each for each in changes.elements() if not self._rule_for(each)))
        if isinstance(rest, Harm):
            return replace(
                rest, extra=whole.extra, missing=whole.missing, former_subject=whole.former_subject or whole.subject
            )
        wrong = sorted(whole.extra + whole.missing, key=lambda change: (change.table != whole.subject, change))
        rules = [rule for change in wrong if (rule := self._rule_for(change))]
        if rules:
            return replace(whole, rule=rules[0])
        # The nearest serial order differs in more, but another one differs only in its trail.
        return replace(whole, rule=Rule.TRAIL) if self.trails else whole

    def _rule_for(self, change: Change) -> Rule | None:
        if change.verb is ChangeType.INSERT:
            return Rule.TRAIL if change.table in self.trails else None
        if (change.table, change.column) in self.gaps:
            return Rule.GAP
        return Rule.BLANK if {change.before, change.after} == {NULL, ""} else None


def trails_of(alone: Sequence[RequestRun], serial: RequestRun) -> set[str]:
    """Return the tables that are trails. The arguments are those of ``MinorChanges.of``."""
    trails = {table for run in alone for table in _trails(run)}
    return {table for table in trails if not _stops_second(table, alone, serial)}


def looks_up(run: RequestRun, table: str) -> bool:
    """Return whether a request reads, updates or clears a table before it inserts into it."""
    return any(_lookups(run, table))


def _lookups(run: RequestRun, table: str) -> Iterator[Statement]:
    for statement in run.statements:
        effects = statement.effects
        if any(region.name == table for region in effects.inserts):
            if any(region.name == table for region in effects.reads):
                yield statement
            return
        if any(region.name == table for region in queried_by(effects) | effects.updates):
            yield statement


def _stops_second(table: str, alone: Sequence[RequestRun], serial: RequestRun) -> bool:
    """Return whether the second request looks at what the first has added, and then adds less itself.

    A request may also read a trail only to fill in a value, such as the time since the last entry.
    """
    lookups = {each.request.stack for run in alone for each in _lookups(run, table)}
    has_looked = any(
        each.actor == 1 and each.request.stack in lookups and table in each.effects.tables for each in serial.statements
    )
    usual = sum(inserted_tables(run.changes)[table] for run in (alone[0], alone[-1]))
    return has_looked and inserted_tables(serial.changes)[table] < usual


def is_visit(table: str, alone: RequestRun, serial: RequestRun) -> bool:
    """Return whether the new rows of a table only record a visit. ``serial`` has the request twice."""
    definition = alone.testbed.seed.catalog.tables[table]
    rows = _new_rows(alone, table)
    repeats = [each for each in serial.statements if each.actor == 1 and table in each.effects.written_tables]
    if not (rows and repeats and all(_is_record(definition, row) for row in rows)):
        return False
    others = [column for column, text in rows[0].items() if text != TIME]
    assigned = {column for each in repeats for column in assigned_columns(each.request.text)}
    return bool(assigned) and assigned.isdisjoint(others)


def _trails(run: RequestRun) -> set[str]:
    tables = run.testbed.seed.catalog.tables
    updates = [change for change in run.changes if change.verb is ChangeType.UPDATE]
    inserted = {change.table for change in run.changes if change.verb is ChangeType.INSERT}

    def is_entry(table: Table, row: Cells) -> bool:
        parents = {_parent_of(row, key) for key in table.foreign_keys}
        recorded = [change for change in updates if (change.table, change.row) in parents]
        own = {name: text for name, text in row.items() if not any(_is_copy(name, text, each) for each in recorded)}
        return bool(recorded) and _is_record(table, own)

    trails = {name for name in inserted if all(is_entry(tables[name], row) for row in _new_rows(run, name))}
    parents = {name: {key.parent for key in tables[name].foreign_keys} for name in inserted}
    return trails | {name for name in inserted if parents[name] and parents[name] <= trails}


def _parent_of(row: Cells, key: ForeignKey) -> tuple[str, str]:
    """Return a table, and the name of a row in it."""
    cells = dict(zip(key.parent_columns, _values(row, key.columns), strict=True))
    return key.parent, name_of_row(cells, key.parent_columns)


def _is_copy(column: str, text: str, change: Change) -> bool:
    """Return whether a value of a new row is a copy of a changed one.

    A number such as ``new_status`` only repeats the change of ``status``, so it is no amount.
    """
    return change.is_numeric and change.column in column and text in (change.before, change.after)


def _is_record(table: Table, row: Cells) -> bool:
    """Return whether a new row only says what has happened, and when."""
    key = row_key(table)
    references = {column for each in table.foreign_keys for column in each.columns}
    values = {path: text for path, text in row.items() if path not in key and path not in references}
    columns = {column.name: column for column in table.columns if column.name in values}
    words = [values[name] for name, column in columns.items() if column.comparison is Comparison.TEXT]
    numbers = [values[name] for name, column in columns.items() if column.comparison is not Comparison.TEXT]
    has_amount = any(NUMBER.fullmatch(text) and Decimal(text) for text in numbers)
    has_secret = any(map(is_random, words))
    has_unique_value = any(set(each.columns) != set(key) for each in table.unique_keys)
    has_one_time = list(values.values()).count(TIME) == 1  # a second one would be for later changes
    return has_one_time and bool(set(words) - {"", NULL}) and not (has_amount or has_secret or has_unique_value)


def _new_rows(run: RequestRun, table: str) -> list[Cells]:
    key = row_key(run.testbed.seed.catalog.tables[table])
    old = [_values(cells_of(row), key) for row in run.state.removed if row.table == table]
    rows = [cells_of(row) for row in run.state.added if row.table == table]
    return [row for row in rows if _values(row, key) not in old]


def _values(row: Cells, columns: Sequence[str]) -> list[str]:
    return [row.get(column, "") for column in columns]


def _gaps(actual: Changes, expected: RequestRun) -> set[tuple[str, str]]:
    correct = expected.changes
    wrong = (actual - correct) + (correct - actual)
    columns = {(change.table, change.column) for change in wrong if change.is_numeric}
    return {column for column in columns if _is_gap(*column, actual, expected)}


def _is_gap(table: str, column: str, actual: Changes, expected: RequestRun) -> bool:
    def moves(changes: Changes) -> dict[str, Change]:
        return {change.row: change for change in changes if (change.table, change.column) == (table, column)}

    ours, theirs = moves(actual), moves(expected.changes)
    if not ours.keys() <= theirs.keys():
        return False
    if not all(change.is_numeric and NUMBER.fullmatch(change.before) for change in [*ours.values(), *theirs.values()]):
        return False
    shifts = sorted(theirs.values(), key=lambda change: Decimal(change.after))
    places = set(_places_left_or_taken(table, column, expected, theirs.keys()))
    is_shift = all(abs(Decimal(change.after) - Decimal(change.before)) == 1 for change in shifts)
    # A single row of a tree may be the parent, which counts its children.
    is_tree = any(key.parent == table for key in expected.testbed.seed.catalog.tables[table].foreign_keys)
    if not is_shift or places.isdisjoint({shifts[0].before, shifts[0].after}) or (is_tree and len(shifts) == 1):
        return False
    values = [Decimal(ours[change.row].after if change.row in ours else change.before) for change in shifts]
    is_further_on = all(value >= Decimal(change.after) for value, change in zip(values, shifts, strict=True))
    return is_further_on and values == sorted(set(values))


def _places_left_or_taken(table: str, column: str, run: RequestRun, shifted: Collection[str]) -> Iterator[str]:
    """Yield the values of the rows that are added to a list, deleted from it, or moved to another one."""
    key = row_key(run.testbed.seed.catalog.tables[table])
    for row in run.state.added + run.state.removed:
        cells = cells_of(row)
        if row.table == table and column in cells and name_of_row(cells, key) not in shifted:
            yield cells[column]
