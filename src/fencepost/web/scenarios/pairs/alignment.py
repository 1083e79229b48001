"""Lets a request run on the rows of another test.

Each test has created its own order, say, with another id, and each request names its own. To race them, one test is
the *host* and keeps its rows. A row of the other test, the *guest*, either stands for a row of the host or is added:

1. The rows that the two requests use in a table which one of them writes stand for each other, in their order of use.
2. So do the parents of two such rows, and so on. The guest's user may be kept *apart*, since it may have other rights.
3. So do two rows that have the same unique value, or the same parents, or that are the only ones of their tables.
4. Any other row that the guest may need is added, under a new id if its own is taken.

The guest's statements are then translated as for a second user: its keys become those of the host in parameters, and
back in results. So it sends the very same request, with its own cookies and ids.

Invariants
----------
- No row of the host is changed, so both requests see a state that a real test has made, apart from the added rows.
- Apart from foreign keys, no column is translated that one of the requests changes. So each sees the true value of
  whatever they race on.
- An alignment is only a guess. It is used if both requests then do by themselves what they did in their tests.
"""

import itertools
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass

from fencepost.races.observations import TableRow
from fencepost.storage.sql.catalog import Comparison
from fencepost.web.data.recordings import SESSION_TABLES, TableRows
from fencepost.web.data.translation import Swap, Translation
from fencepost.web.execution.changes import ChangeType, row_key
from fencepost.web.execution.names import has_password
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.scenarios.rivals.rows import RowGraph, Usage, reachable
from fencepost.web.scenarios.rivals.twins import with_references
from fencepost.web.scenarios.rivals.users import is_credential, requesting_user


@dataclass(frozen=True)
class Alignment:
    """The rows on which two requests of different tests run, and how the guest finds its own among them."""

    rows: Mapping[str, TableRows]
    translation: Translation
    """The translation of the guest's statements."""


def align(host: RequestRun, guest: RequestRun, *, keeps_user_apart: bool, created: Collection[str] = ()) -> Alignment:
    """Match the rows of two tests. Each run is that of a request by itself, on the rows of its test.

    A guest that runs afterwards is meant to find the new rows of the host in the ``created`` tables. So its own rows in
    those are not added, and their parents stand for the parents of the new rows.
    """
    ours, theirs = RowGraph.before(host), RowGraph.before(guest)
    our_usage, their_usage = Usage.of(host, ours), Usage.of(guest, theirs)
    user = requesting_user(theirs, their_usage, guest.testbed.declarations.users)
    matching = _Matching(ours, theirs, user if keeps_user_apart else None)
    our_rows, their_rows = _used_rows(ours, our_usage), _used_rows(theirs, their_usage)
    for row in [row for table in sorted(created) for row in their_rows[table]]:
        for _, parent in theirs.parents(row):
            if parent not in their_rows[parent.table]:
                their_rows[parent.table].append(parent)
    for table in dict.fromkeys([*_contended_tables(ours, our_usage), *_contended_tables(theirs, their_usage)]):
        for guest_row, host_row in zip(their_rows[table], our_rows[table], strict=False):
            matching.match(guest_row, host_row)

    touched = {region.name for region in their_usage.regions} & theirs.tables.keys()
    needed = reachable(sorted(touched), lambda table: (key.parent for key in theirs.tables[table].foreign_keys))
    replaced = {row for table in created for row in theirs.of(table) if row != user}
    added = matching.match_rest([row for table in needed for row in theirs.of(table)], replaced)

    changes = host.changes + guest.changes
    changed = {f"{each.table}.{each.column}" for each in changes if each.verb is ChangeType.UPDATE}
    keys = _Keys(ours, theirs, changed)
    for guest_row, host_row in matching.hosts.items():
        keys.translate(guest_row, host_row)
    for row in added:
        keys.renew(row)
    assert changed.isdisjoint(keys.translation), "no column is translated that a request changes"
    translation = with_references(theirs, keys.translation)
    rows = ours.with_added([theirs.translated(row, translation) for row in added])
    return Alignment(rows.as_tables(), _as_swap(translation))


def exchange(rows: RowGraph, own: TableRow, other: TableRow, changed: set[str], *, with_parents: bool) -> Swap:
    """Align the rows of a test with themselves, so that a request for one row acts on another one of its table.

    ``changed`` has each ``table.column`` that the request changes.
    """
    matching = _Matching(rows, rows, apart=None)
    matching.match(own, other)
    keys = _Keys(rows, rows, changed)
    for guest_row, host_row in matching.hosts.items():
        if with_parents or guest_row == own:
            keys.translate(guest_row, host_row)
    return _as_swap(with_references(rows, keys.translation))


def _as_swap(translation: Translation) -> Swap:
    return Swap({}, {column: values for column, values in translation.items() if list(values) != list(values.values())})


def _contended_tables(rows: RowGraph, usage: Usage) -> list[str]:
    parents = [parent for row in usage.inserted for _, parent in rows.parents(row)]
    locked = [region.name for each in usage.statements if not each.writes for region in each.locks]
    return [row.table for row in [*usage.changed, *parents]] + sorted(locked)


def _used_rows(rows: RowGraph, usage: Usage) -> defaultdict[str, list[TableRow]]:
    """Return by table those that a request changes, then the parents of those that it writes, then those it names."""
    parents = [parent for row in [*usage.inserted, *usage.changed] for _, parent in rows.parents(row)]
    regions = dict.fromkeys(region for region in usage.regions if region.where and region.name in rows.tables)
    found = defaultdict(list)
    for row in dict.fromkeys([*usage.changed, *parents, *(row for region in regions for row in rows.within(region))]):
        found[row.table].append(row)
    return found


class _Matching:
    """A one-to-one map from rows of the guest to rows of the host."""

    def __init__(self, ours: RowGraph, theirs: RowGraph, apart: TableRow | None) -> None:
        self.hosts: dict[TableRow, TableRow] = {}
        self._ours = ours
        self._theirs = theirs
        self._apart = apart
        self._taken: set[TableRow] = set()

    def match(self, guest: TableRow, host: TableRow) -> None:
        if guest != self._apart:
            self._join(guest, host)

    def match_rest(self, rows: list[TableRow], replaced: set[TableRow]) -> list[TableRow]:
        """Match these rows, and return those that must be added. A match may enable others, so this iterates."""
        for find in (self._namesakes, self._equals, self._peers, self._namesakes):
            known = -1
            while known < len(self.hosts):
                known = len(self.hosts)
                for row in rows:
                    free = (each for each in find(row) if each not in self._taken)
                    if row not in self.hosts and (host := next(free, None)):
                        self._join(row, host)
        return self._without_crowded_out([row for row in rows if row not in self.hosts], replaced)

    def _without_crowded_out(self, rows: list[TableRow], replaced: set[TableRow]) -> list[TableRow]:
        """Leave out each row, with its children, that is replaced, or whose namesake stands for another row already."""
        children = defaultdict(list)
        for row in rows:
            for _, parent in self._theirs.parents(row):
                children[parent].append(row)
        left_out = reachable(
            [row for row in rows if row in replaced or any(self._namesakes(row))], children.__getitem__
        )
        return [row for row in rows if row not in left_out]

    def _join(self, guest: TableRow, host: TableRow) -> None:
        if guest in self.hosts or host in self._taken:
            return
        self.hosts[guest] = host
        self._taken.add(host)
        our_parents = dict(self._ours.parents(host))
        for key, parent in self._theirs.parents(guest):
            if key in our_parents:
                self.match(parent, our_parents[key])

    def _namesakes(self, row: TableRow) -> Iterator[TableRow]:
        """Yield the host's rows with which this one shares a unique key. Equal ids from a sequence are only chance."""
        cells = self._cells_as_host(row)
        table = self._theirs.tables[row.table]
        for unique in table.unique_keys:
            is_drawn = _drawn_id(self._theirs, row.table) in unique.columns
            if unique.columns and not is_drawn:
                yield from self._ours.find(row.table, unique.columns, tuple(map(cells.get, unique.columns)))

    def _equals(self, row: TableRow) -> Iterator[TableRow]:
        """Yield the host's rows that equal this one. A migration or a shared fixture gives both tests the same rows."""
        key = row_key(self._theirs.tables[row.table])
        if row != self._apart:
            yield from (each for each in self._ours.find(row.table, key, self._theirs.values(row, key)) if each == row)

    def _peers(self, row: TableRow) -> Iterator[TableRow]:
        """Yield the host's rows with the same parents, or else the only row of the table.

        A session names its user within encoded data, which cannot be translated, so it is always added.
        """
        if row == self._apart or row.table in SESSION_TABLES or is_credential(row.table):
            return
        columns = tuple(sorted({column for key, _ in self._theirs.parents(row) for column in key.columns}))
        if columns:
            yield from self._ours.find(row.table, columns, tuple(map(self._cells_as_host(row).get, columns)))
        elif self._theirs.count(row.table) == self._ours.count(row.table) == 1:
            yield from self._ours.of(row.table)

    def _cells_as_host(self, row: TableRow) -> dict[str, str | None]:
        """Return the cells of a guest's row, with references to the rows of the host.

        A reference to a row that stands for none of the host's becomes NULL, which equals nothing.
        """
        cells = self._theirs.cells(row)
        for key, parent in self._theirs.parents(row):
            host = self.hosts.get(parent)
            values = self._ours.values(host, key.parent_columns) if host else [None] * len(key.columns)
            cells.update(zip(key.columns, values, strict=True))
        return cells


def _drawn_id(rows: RowGraph, table: str) -> str | None:
    """Return the column of the primary key if that is an integer, and no reference."""
    name, *others = row_key(rows.tables[table])
    column = rows.tables[table].column(name)
    is_integer = column is not None and column.comparison is Comparison.INTEGER
    return name if is_integer and not others and name not in rows.references(table) else None


class _Keys:
    """The translation, without the foreign keys. Within a column, no two values get the same one."""

    def __init__(self, ours: RowGraph, theirs: RowGraph, changed: set[str]) -> None:
        self.translation: dict[str, dict[str, str]] = {}
        self._ours = ours
        self._theirs = theirs
        self._changed = changed
        self._targets: set[tuple[str, str]] = set()
        self._free_ids: dict[str, Iterator[int]] = {}

    def translate(self, guest: TableRow, host: TableRow) -> None:
        ours, theirs = self._ours.cells(host), self._theirs.cells(guest)
        for column in self._identifying_columns(guest.table):
            self._add(f"{guest.table}.{column}", theirs[column], ours[column])

    def renew(self, row: TableRow) -> None:
        column = _drawn_id(self._theirs, row.table)
        if column is None:
            return
        value = self._theirs.cells(row)[column]
        is_taken = bool(self._ours.find(row.table, (column,), (value,)))
        self._add(f"{row.table}.{column}", value, self._free_id(row.table, column) if is_taken else value)

    def _identifying_columns(self, name: str) -> list[str]:
        """Return the columns to translate.

        A session may depend on any text in the row of its user, such as the hash of the password.
        """
        table = self._theirs.tables[name]
        unique = {column for key in table.unique_keys for column in key.columns}
        return [
            column.name
            for column in table.columns
            if column.name in table.stored_columns and column.name not in self._theirs.references(name)
            if column.name == _drawn_id(self._theirs, name)
            or (column.comparison is not Comparison.INTEGER and column.name in unique)
            or (column.comparison is Comparison.TEXT and has_password(table))
        ]

    def _add(self, column: str, value: str | None, target: str | None) -> None:
        is_new = value not in self.translation.get(column, {}) and (column, target) not in self._targets
        if value and target and is_new and column not in self._changed:
            self.translation.setdefault(column, {})[value] = target
            self._targets.add((column, target))

    def _free_id(self, table: str, column: str) -> str:
        if table not in self._free_ids:
            ids = [rows.cells(row)[column] for rows in (self._ours, self._theirs) for row in rows.of(table)]
            self._free_ids[table] = itertools.count(max(int(text) for text in ids if text) + 1)
        return str(next(self._free_ids[table]))
