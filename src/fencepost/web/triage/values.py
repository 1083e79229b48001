"""Tells where a stored value comes from, and what a new row stands for.

- A value is *typed* if it is in the payload of its request. The last writer of such a value wins by design.
- It is *computed* if it depends on what another request has left. That shows when the requests run in a row: a counter
  then gets a value that neither of them stores by itself.
- An *amount* is a number that is neither a key, nor a position in a list, nor a statistic.
- A *record* is a new row that only repeats a change of another row, as an entry in a history does.
- A *detail* is a new row that belongs to another new row. It is one too many only if its parent is.
"""

import datetime as dt
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from decimal import Decimal

from fencepost.races.statements import Statement
from fencepost.web.data.units import Words, words_in
from fencepost.web.execution.changes import (
    DATE,
    NULL,
    NUMBER,
    TIME,
    Change,
    Changes,
    ChangeType,
    assigned_columns,
    is_random,
    name_of_row,
    row_key,
)
from fencepost.web.execution.names import is_position, is_statistic
from fencepost.web.execution.testbed import RequestRun, queried_by

_BOOLEANS = ("t", "f")
_SERIAL_NUMBER = re.compile(r"[\w./#-]*\d")
_STATE = re.compile(r"[\w -]{1,30}|-?[\d.]+")
_ASKS_FOR_EXISTENCE = re.compile(r"\b(LIMIT|EXISTS|COUNT)\b", re.IGNORECASE)
_WHERE = re.compile(r"\bWHERE\b", re.IGNORECASE)


def is_typed(column: str, text: str, typed: Words) -> bool:
    """Return whether a payload has a value. A flag, a date or an empty value is known by the name of its field."""
    field = column.removesuffix("_id")
    has_field = words_in(field) <= typed or field.replace("_", "").lower() in typed
    if text in (*_BOOLEANS, NULL, TIME) or is_random(text):
        return has_field
    return words_in(text) <= typed or (has_field and bool(DATE.fullmatch(text)))


def is_state(change: Change) -> bool:
    """Return whether an update sets a flag, a status or a quantity, rather than a reference, the clock or free text."""
    return not change.is_reference and (change.is_date or bool(_STATE.fullmatch(change.after)))


def is_amount(change: Change, now: float) -> bool:
    """Return whether an update sets a quantity. A day that is today in some time zone comes from the clock."""
    today = dt.datetime.fromtimestamp(now, dt.UTC).date()
    return change.is_quantity and change.after not in [str(today + dt.timedelta(days)) for days in (-1, 0, 1)]


def is_computed(change: Change, alone: Sequence[RequestRun], together: Iterable[RequestRun]) -> bool:
    """Return whether one of these runs gives a column a value that no request gives it by itself."""

    def value_after(run: RequestRun) -> frozenset[Change]:
        return frozenset(each for each in run.changes if (each.name, each.row) == (change.name, change.row))

    if change.is_reference or change.is_timestamp or change.is_random:
        return False
    usual = {frozenset(), *map(value_after, alone)}
    return any(value_after(run) not in usual for run in together)


def has_serial_number(row: Change, columns: Iterable[str]) -> bool:
    """Return whether one of these cells of a new row has a number such as ``INV-0007``."""
    return any(_SERIAL_NUMBER.fullmatch(row.content[column]) for column in columns)


def has_computed_number(row: Change, alone: Sequence[RequestRun]) -> bool:
    """Return whether a new row has a date or a number, as of an invoice, that no request stores by itself."""
    return any(_SERIAL_NUMBER.fullmatch(text) or DATE.fullmatch(text) for text, _ in _computed_cells(row, alone))


def has_computed_state(row: Change, alone: Sequence[RequestRun]) -> bool:
    """Return whether a new row has a flag or a status that no request stores by itself.

    "On waiting list" in place of "confirmed" is one. "Updated" in place of "Assigned to Ann" is just another title.
    """
    for text, usual in _computed_cells(row, alone):
        if _STATE.fullmatch(text) and not any(" " in each for each in usual):
            return True
    return False


def _computed_cells(row: Change, alone: Sequence[RequestRun]) -> Iterator[tuple[str, list[str]]]:
    """Yield each value of a new row that no request stores by itself, with those that the requests store there."""
    contents = [each.content for run in alone for each in run.changes if each.table == row.table and each.content]
    for path, text in row.content.items():
        usual = [each[path] for each in contents if path in each]
        if contents and not is_position(path) and text not in usual:
            yield text, usual


def amounts_of(row: Change) -> dict[str, str]:
    """Return the amounts of a new row that are not zero, by column."""
    numbers = {path: text for path, text in row.content.items() if path in row.numbers and Decimal(text)}
    return {path: text for path, text in numbers.items() if not is_position(path) and not path.endswith("_id")}


def is_held(text: str, changes: Changes) -> bool:
    """Return whether one of these changes stores a value."""
    return any(text == each.after or text in each.content.values() for each in changes)


def lookups(run: RequestRun, table: str) -> Iterator[Statement]:
    """Yield the statements with which a request reads, updates or clears a table before it inserts into it."""
    for statement in run.statements:
        effects = statement.effects
        if any(region.name == table for region in effects.inserts):
            if any(region.name == table for region in effects.reads):
                yield statement
            return
        if any(region.name == table for region in queried_by(effects) | effects.updates):
            yield statement


def is_checked_for(row: Change, alone: Sequence[RequestRun], serial: RequestRun) -> bool:
    """Return whether the second request of a serial run looks for such a row by a key.

    A row without a key or a parent is a singleton, which only the very first requests can race for.
    """
    found = [each for run in alone for each in lookups(run, row.table)]
    if is_record(row, alone):  # a view may load the whole history just to show it
        found = [each for each in found if _ASKS_FOR_EXISTENCE.search(each.request.text)]
    stacks = {each.request.stack for each in found if row.parents or _WHERE.search(each.request.text)}
    return any(
        each.actor == 1 and each.request.stack in stacks and row.table in each.effects.tables
        for each in serial.statements
    )


def is_detail(row: Change) -> bool:
    return any(is_random(key) for _, key in row.parents)


def changes_parent(row: Change, alone: Sequence[RequestRun]) -> bool:
    """Return whether a request changes a row that its new row refers to."""
    return any((each.table, each.row) in row.parents for run in alone for each in run.changes)


def is_record(row: Change, alone: Sequence[RequestRun]) -> bool:
    """Return whether a new row repeats the new value of another row, and has no amount or secret of its own."""

    def copies(path: str, change: Change, value: str) -> bool:
        if change.is_numeric or value in _BOOLEANS:  # these are equal by chance unless the names match, too
            return change.column in path and row.content[path] == value
        return not (change.is_reference or value in (NULL, TIME)) and Words() < words_in(value) <= words_in(
            row.content[path]
        )

    updates = [each for run in alone for each in run.changes if each.verb is ChangeType.UPDATE]
    new = {path for path in row.content for each in updates if copies(path, each, each.after)}
    old = {path for path in row.content for each in updates if copies(path, each, each.before)}
    return bool(new) and amounts_of(row).keys() <= new | old and not any(map(is_random, row.content.values()))


def is_visit(row: Change, serial: RequestRun) -> bool:
    """Return whether the second request of a serial run only moves the time of a row that the first has added."""
    repeats = [each for each in serial.statements if each.actor == 1 and row.table in each.effects.written_tables]
    assigned = {column for each in repeats for column in assigned_columns(each.request.text)}
    return bool(assigned) and all(f"{column}={TIME}" in row.after for column in assigned) and not amounts_of(row)


def is_bookkeeping(change: Change, alone: Sequence[RequestRun], actual: Changes, expected: RequestRun) -> bool:
    """Return whether a wrong cell is only a statistic or a position in a list."""
    if is_position(change.column) or are_statistics([change], alone):
        return True
    return change.is_numeric and _is_gap(change.table, change.column, actual, expected)


def are_statistics(changes: Iterable[Change], alone: Sequence[RequestRun]) -> bool:
    counters = {change.cell for run in alone for change in run.changes if is_statistic(change)}
    return all(change.cell in counters for change in changes)


def _is_gap(table: str, column: str, actual: Changes, expected: RequestRun) -> bool:
    """Return whether rows that should move up by one in a list, or make room, are only further on, in their order."""

    def moves(changes: Changes) -> dict[str, Change]:
        return {change.row: change for change in changes if (change.table, change.column) == (table, column)}

    ours, theirs = moves(actual), moves(expected.changes)
    if not theirs or not ours.keys() <= theirs.keys():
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
        cells = dict(row.cells)
        if row.table == table and column in cells and name_of_row(cells, key) not in shifted:
            yield cells[column]
