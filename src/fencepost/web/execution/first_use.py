"""Finds the rows that a request creates only because no earlier request has, such as a settings singleton.

In production they exist already. In a test they do not, so every endpoint would seem to race to create them.
"""

from collections.abc import Mapping

from fencepost.storage.database import GENERATED_IDS, Row
from fencepost.storage.sql.catalog import Table
from fencepost.web.data.recordings import TableRows
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.changes import inserted_tables
from fencepost.web.execution.testbed import RequestRun


def first_use_guesses(once: RequestRun, part: ActorPart) -> list[dict[str, TableRows]]:
    """Return sets of rows that may be such singletons. They are if the request does the same when they exist."""
    seed = once.testbed.seed
    found = {}
    for name in once.observation.changed_tables:
        table = seed.catalog.tables[name]
        rows = [row.values for row in once.observation.added if row.table == name]
        is_only_row = len(rows) == 1 and not seed.contents[name]
        if is_only_row and _is_looked_up_first(once, name) and not _refers_to_others(table, rows[0]):
            found[name] = TableRows(table.stored_columns, [tuple(map(_without_generated_id, rows[0]))])
    if len(found) > 1:  # one may be what the request is for, such as the first item of a list that it counts
        counts = inserted_tables(once.testbed.run(part, part).changes)
        found = {name: rows for name, rows in found.items() if counts[name] <= 1}
    guesses = [found, *({name: found[name] for name in found.keys() - {wrong}} for wrong in sorted(found))]
    changed = {change.table for change in once.changes}
    return [guess for guess in guesses if guess and changed - guess.keys()]


def does_the_same(once: RequestRun, with_rows: RequestRun, rows: Mapping[str, TableRows]) -> bool:
    """Return whether a request, with these rows in place, still has its response and all its other changes."""

    def other_tables(run: RequestRun) -> set[str]:
        return {change.table for change in run.changes} - rows.keys()

    if with_rows.observation.changed_tables & rows.keys():
        return False
    return with_rows.outlines == once.outlines and other_tables(with_rows) == other_tables(once)


def _is_looked_up_first(once: RequestRun, table: str) -> bool:
    uses = [each for each in once.statements if table in each.effects.tables]
    return bool(uses) and not uses[0].effects.writes


def _refers_to_others(table: Table, row: Row) -> bool:
    """A row that belongs to a user, like a cart, is created anew for each of them."""
    values = dict(zip(table.stored_columns, row, strict=True))
    return any(values.get(column) is not None for key in table.foreign_keys for column in key.columns)


def _without_generated_id(value: str | None) -> str | None:
    return "1" if value and value.isdecimal() and int(value) in GENERATED_IDS else value
