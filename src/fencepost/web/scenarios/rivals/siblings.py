"""Lets a request act on a sibling of its row, in order to find write skew.

A request that changes one row, but first reads others like it, may enforce a rule that spans them: a team keeps one
admin, two bookings do not overlap, no two invoices have one number. A double submit cannot break such a rule, since
both requests write the same row.

The rival sends the very same request, and a ``Swap`` exchanges the keys of the two rows in its statements.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from fencepost.races.observations import TableRow
from fencepost.schedules.footprints import Region
from fencepost.web.execution.testbed import queried_by
from fencepost.web.scenarios.pairs.alignment import exchange
from fencepost.web.scenarios.rivals.rival import Rival, RivalKind
from fencepost.web.scenarios.rivals.rows import RowGraph, Usage, reachable
from fencepost.web.scenarios.rivals.twins import make_twin


def sibling_rivals(rows: RowGraph, usage: Usage, locked_in_turn: Collection[str]) -> list[Rival]:
    """Return the rivals for the first row that has a family, the one with the fewest made-up rows first.

    ``locked_in_turn`` are the tables in which the request locks several rows. Their keys are never swapped: code that
    sorts the keys before it locks would seem to lock in the opposite order, and to deadlock.
    """
    for own in usage.changed:
        is_only_row = [row for row in usage.changed if row.table == own.table] == [own]
        if is_only_row and own.table not in locked_in_turn and (families := _families(rows, usage, own)):
            return list(_rivals(rows, usage, own, families, locked_in_turn))
    return []


def _families(rows: RowGraph, usage: Usage, own: TableRow) -> list[Region]:
    """Return the regions that the request checks, in which its row is or will be one of any number."""
    if own.table not in usage.checked_tables:
        return []
    versions = [own, *filter(None, [usage.changed[own]])]
    found = []
    for effects in usage.statements:
        # As with `select_related`, a join to a parent finds one row, although its region is the whole table.
        children = (rows.tables[name] for name in (effects.tables - {own.table}) & rows.tables.keys())
        is_joined = any(key.parent == own.table for child in children for key in child.foreign_keys)
        for region in queried_by(effects):
            has_row = any(rows.is_within(row, region) for row in versions)
            if has_row and not rows.is_single(region) and (region.where or not is_joined):
                found.append(region)
    return found


def _rivals(
    rows: RowGraph, usage: Usage, own: TableRow, families: Sequence[Region], locked_in_turn: Collection[str]
) -> Iterator[Rival]:
    if sibling := _nearest_sibling(rows, usage, own, families):
        rival = _acting_on(sibling, rows, usage, own, locked_in_turn)
        yield rival
        if removed := _rest_of_family(rows, usage, own, sibling, families):
            description = f"{rival.description}; the other rows like these two were removed"
            yield replace(rival, description=description, removed=removed)

    # A row that the request finds by a search, such as the open cart of its user, may be meant to be the only one.
    if any(rows.is_within(own, region) and rows.is_single(region) for region in usage.reads):
        # The copy of the row itself comes first, and then those of the rows that refer to it.
        copies = make_twin(rows, usage, own, follows=lambda _table, _key: True).copies
        rival = _acting_on(copies[0], rows.with_added(copies), usage, own, locked_in_turn)
        yield replace(
            rival, description=f"B is the test's request, for a copy of its row of {own.table}", copies=copies
        )


def _nearest_sibling(rows: RowGraph, usage: Usage, own: TableRow, families: Sequence[Region]) -> TableRow | None:
    """Return the row that is most like the request's own.

    One that the request looks up goes first. For an admin who removes another, that is the admin's own membership.
    """
    named = [found[0] for region in usage.reads if region.name == own.table and len(found := rows.within(region)) == 1]
    kinship = [[column for column, _ in region.where] for region in families]

    def is_sibling(row: TableRow) -> bool:
        return row != own and any(rows.values(row, columns) == rows.values(own, columns) for columns in kinship)

    def likeness(row: TableRow) -> tuple[bool, int]:
        return row in named, len(rows.cells(row).items() & rows.cells(own).items())

    return max(filter(is_sibling, rows.of(own.table)), key=likeness, default=None)


def _rest_of_family(
    rows: RowGraph, usage: Usage, own: TableRow, sibling: TableRow, families: Sequence[Region]
) -> frozenset[TableRow]:
    """Return the other rows in the state that the request's own row leaves, with all that refers to them.

    With three admins, two may leave. The rule that one must stay shows only without the third.
    """

    def children(parent: TableRow) -> Iterator[TableRow]:
        for name, table in rows.tables.items():
            for key in table.foreign_keys:
                yield from rows.children(parent, name, key)

    kept = {own, sibling}
    others = [row for region in families if rows.is_within(own, region) for row in rows.within(region)]
    if new := usage.changed[own]:
        former_state = rows.changed_cells(new, own).items()
        others = [row for row in others if rows.cells(row).items() & former_state]
    removed = frozenset(reachable([row for row in others if row not in kept], children))
    return removed if removed.isdisjoint(kept) else frozenset()


def _acting_on(
    sibling: TableRow, rows: RowGraph, usage: Usage, own: TableRow, locked_in_turn: Collection[str]
) -> Rival:
    """Return the rival for a sibling. If the test's user may not change that, the owners of the rows swap, too."""
    updates = [(old, new) for old, new in usage.changed.items() if new]
    changed = {f"{old.table}.{column}" for old, new in updates for column in rows.changed_cells(old, new)}
    translation = exchange(rows, own, sibling, changed, with_parents=False)
    with_owners = exchange(rows, own, sibling, changed, with_parents=True)
    keeps_lock_order = all(column.rpartition(".")[0] not in locked_in_turn for column in with_owners)
    return Rival(
        kind=RivalKind.SIBLING,
        description=f"B is the test's request, for another row of {own.table}",
        originals=frozenset({own}),
        translation=translation,
        swaps=[with_owners] if keeps_lock_order and with_owners != translation else [],
    )
