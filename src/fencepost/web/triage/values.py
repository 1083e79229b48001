"""Tells where a stored value comes from, and what a new row stands for.

- A value is *typed* if it is in the payload of its request. The last writer of such a value wins by design.
- It is *computed* if it depends on what another request has left. That shows when the requests run in a row: a counter
  then gets a value that neither of them stores by itself.
- An *amount* is a number that is neither a key, nor a position in a list, nor a statistic.
- A *record* is a new row that repeats a change of another row and adds no amount, as an entry in a history does.
- A *detail* is a new row that belongs to another new row. It is one too many only if its parent is.
- *Bookkeeping* is a number whose exact value hardly matters: a count of page views, or a position in a list.

All values are texts, as PostgreSQL prints them. ``alone`` always has the run of each request by itself.
"""

import datetime as dt
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from decimal import Decimal

from fencepost.races.statements import Statement
from fencepost.web.data.units import Words, words_in
from fencepost.web.data.writes import assigned_columns
from fencepost.web.execution.changes import (
    DATE,
    NULL,
    NUMBER,
    TIME,
    Change,
    Changes,
    ChangeType,
    is_random,
    name_of_row,
    row_key,
)
from fencepost.web.execution.names import is_position, is_statistic
from fencepost.web.execution.testbed import RequestRun, queried_by

BOOLEANS = ("t", "f")
_SERIAL_NUMBER = re.compile(r"[\w./#-]*\d")
"""One word that ends in a digit, such as ``INV-0007``."""
_STATE = re.compile(r"[\w -]{1,30}|-?[\d.]+")
"""A short label or a number, as opposed to free text."""
_ASKS_FOR_EXISTENCE = re.compile(r"\b(LIMIT|EXISTS|COUNT)\b", re.IGNORECASE)
_WHERE = re.compile(r"\bWHERE\b", re.IGNORECASE)


def is_typed(column: str, text: str, typed: Words) -> bool:
    """Return whether a stored value comes from a payload. ``typed`` has the words of its field names and its values.

    Some values are not stored as they were sent: ``is_public=on`` becomes "t", a password becomes a hash, and
    ``due=1 May`` becomes "2030-05-01". Those count as typed if the payload has a field that is named like the column.
    """
    field = column.removesuffix("_id")
    camel_case_field = field.replace("_", "").lower()
    has_field = words_in(field) <= typed or camel_case_field in typed
    if text in (*BOOLEANS, NULL, TIME) or is_random(text):
        return has_field
    if has_field and DATE.fullmatch(text):
        return True
    return words_in(text) <= typed


def is_state(change: Change) -> bool:
    """Return whether an update sets a flag, a status or a quantity, rather than a reference, the clock or free text."""
    return not change.is_reference and (change.is_date or bool(_STATE.fullmatch(change.after)))


def is_amount(change: Change, now: float) -> bool:
    """Return whether an update sets a number, or a date such as ``paid_until``.

    A day that is today in some time zone does not count, since it comes from the clock.
    """
    today = dt.datetime.fromtimestamp(now, dt.UTC).date()
    return change.is_quantity and change.after not in [str(today + dt.timedelta(days)) for days in (-1, 0, 1)]


def is_computed(change: Change, alone: Sequence[RequestRun], together: Iterable[RequestRun]) -> bool:
    """Return whether one of the runs ``together`` gives the cell of a change a value that no request gives it alone.

    If each request alone takes a counter from 0 to 1, and a serial run takes it to 2, the counter is computed. A title
    is not: it always ends as one of the two requests has typed it, or as it was.
    """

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
    """Return whether a value is stored by one of these changes, in a cell or in a new row."""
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
    """Return whether the application looks for a row like this new one before it inserts, as ``get_or_create`` does.

    The second request of the serial run must get as far as that lookup. Otherwise another check has stopped it.
    """
    found = [each for run in alone for each in lookups(run, row.table)]
    if is_record(row, alone):  # a view may load the whole history just to show it
        found = [each for each in found if _ASKS_FOR_EXISTENCE.search(each.request.text)]
    if not row.parents:  # `Settings.objects.exists()` is for a singleton, which only the very first requests race for
        found = [each for each in found if _WHERE.search(each.request.text)]
    stacks_of_checks = {each.request.stack for each in found}
    of_second_request = [each for each in serial.statements if each.actor == 1 and row.table in each.effects.tables]
    return any(each.request.stack in stacks_of_checks for each in of_second_request)


def is_detail(row: Change) -> bool:
    """Return whether a new row refers to another new row, as a line does to its order. New keys count as random."""
    return any(is_random(key) for _, key in row.parents)


def changes_parent(row: Change, alone: Sequence[RequestRun]) -> bool:
    """Return whether a request changes a row that its new row refers to."""
    return any((each.table, each.row) in row.parents for run in alone for each in run.changes)


def is_record(row: Change, alone: Sequence[RequestRun]) -> bool:
    """Return whether a new row only reports an update that a request makes to another row.

    Let a request set ``order.status`` to "closed". Then a new row with the text "Closed by staff" is a record. With
    ``cents=500`` or with a random voucher code beside that text, the row is a refund, and no record. Further text
    makes no difference, since a history also says who has made a change, and why.
    """
    updates = [each for run in alone for each in run.changes if each.verb is ChangeType.UPDATE]
    cells = row.content.items()
    with_new_value = {path for path, text in cells for each in updates if _repeats(path, text, each, each.after)}
    with_old_value = {path for path, text in cells for each in updates if _repeats(path, text, each, each.before)}
    has_own_amount = bool(amounts_of(row).keys() - with_new_value - with_old_value)
    has_secret = any(map(is_random, row.content.values()))
    return bool(with_new_value) and not has_own_amount and not has_secret


def _repeats(path: str, text: str, update: Change, value: str) -> bool:
    """Return whether a cell of a new row repeats ``value``, which is the old or the new value of an update."""
    if update.is_numeric or value in BOOLEANS:
        # Numbers are often equal by chance, so the names must match, too: `new_stage=2` repeats `stage=2`.
        return update.column in path and text == value
    if update.is_reference or value in (NULL, TIME):
        return False
    words = words_in(value)
    return bool(words) and words <= words_in(text)


def is_visit(row: Change, serial: RequestRun) -> bool:
    """Return whether a new row only says when something was last seen, as in a list of recently viewed products.

    The sign is that the second request of a serial run updates the row, and sets nothing but times.
    """
    repeats = [each for each in serial.statements if each.actor == 1 and row.table in each.effects.written_tables]
    assigned = {column for each in repeats for column in assigned_columns(each.request.text)}
    sets_only_times = bool(assigned) and all(f"{column}={TIME}" in row.after for column in assigned)
    return sets_only_times and not amounts_of(row)


def is_bookkeeping(change: Change, alone: Sequence[RequestRun], actual: Changes, expected: RequestRun) -> bool:
    """Return whether a wrong cell is only a statistic or a position in a list."""
    if is_position(change.column) or are_statistics([change], alone):
        return True
    return change.is_numeric and _is_gap(change.table, change.column, actual, expected)


def are_statistics(changes: Iterable[Change], alone: Sequence[RequestRun]) -> bool:
    """Return whether all of these changes are in cells such as ``view_count``, to which a request alone adds 1."""
    counters = {change.cell for run in alone for change in run.changes if is_statistic(change)}
    return all(change.cell in counters for change in changes)


def _is_gap(table: str, column: str, actual: Changes, expected: RequestRun) -> bool:
    """Return whether a column holds positions in a list, and its wrong values only leave a gap in that list.

    A view deletes the track in slot 1, and should move the tracks in slots 2 and 3 to 1 and 2. If it crashes before
    that, the tracks still have their order. This recognizes such a column by its values, whatever its name is.
    """

    def moves_by_row(changes: Changes) -> dict[str, Change]:
        return {change.row: change for change in changes if (change.table, change.column) == (table, column)}

    made = moves_by_row(actual)
    due = moves_by_row(expected.changes)
    if not due or not made.keys() <= due.keys():
        return False
    if not all(change.is_numeric and NUMBER.fullmatch(change.before) for change in [*made.values(), *due.values()]):
        return False
    moves = sorted(due.values(), key=lambda change: Decimal(change.after))
    if not _is_shift_in_list(moves, expected):
        return False
    positions = [Decimal(made[move.row].after if move.row in made else move.before) for move in moves]
    keep_their_order = positions == sorted(set(positions))
    none_is_too_early = all(position >= Decimal(move.after) for position, move in zip(positions, moves, strict=True))
    return keep_their_order and none_is_too_early


def _is_shift_in_list(moves: Sequence[Change], run: RequestRun) -> bool:
    """Return whether these sorted updates of one column move rows by one, next to a row that has come or gone."""
    first = moves[0]
    are_by_one = all(abs(Decimal(move.after) - Decimal(move.before)) == 1 for move in moves)
    places = set(_places_left_or_taken(first.table, first.column, run, {move.row for move in moves}))
    begin_at_such_place = first.before in places or first.after in places
    is_tree = any(key.parent == first.table for key in run.testbed.seed.catalog.tables[first.table].foreign_keys)
    may_count_children = is_tree and len(moves) == 1  # a new reply takes `replies` of its parent from 0 to 1
    return are_by_one and begin_at_such_place and not may_count_children


def _places_left_or_taken(table: str, column: str, run: RequestRun, shifted: Collection[str]) -> Iterator[str]:
    """Yield the values of the rows that are added to a list, deleted from it, or moved to another one."""
    key = row_key(run.testbed.seed.catalog.tables[table])
    for row in run.state.added + run.state.removed:
        cells = dict(row.cells)
        if row.table == table and column in cells and name_of_row(cells, key) not in shifted:
            yield cells[column]
