"""The rows that INSERT, UPDATE and DELETE change, and those that their constraints lock."""

from collections.abc import Collection, Iterable, Iterator

from sqlglot import exp

from fencepost.schedules.footprints import FRESH, Region
from fencepost.storage.sql.catalog import Column, ForeignKey, Table, UniqueKey
from fencepost.storage.sql.queries.sources import Source
from fencepost.storage.sql.queries.times import assigned_times, default_times
from fencepost.storage.sql.queries.values import MAX_REGIONS, NULL, Node, Where, region, restrict, unwrap, value_of
from fencepost.storage.sql.schema import Schema, sequence_region_name
from fencepost.storage.sql.templates import Blanks
from fencepost.storage.sql.tokens import NotUnderstood

Assignments = dict[str, Node | None]
"""For each column the expression that it gets, or None if there is no single one."""


class Writes:
    """Collects the regions of the writes in one statement. Its attributes are those of ``Effects``."""

    def __init__(self, schema: Schema, blanks: Blanks) -> None:
        self._schema = schema
        self._blanks = blanks
        self._cascaded: set[tuple[str, ForeignKey]] = set()
        self.shared_locks: set[Region] = set()
        self.rechecked_parents: set[Region] = set()
        self.locks: set[Region] = set()
        self.writes: set[Region] = set()
        self.inserts: set[Region] = set()
        self.keys: set[Region] = set()
        self.order_writes: set[Region] = set()
        self.order_reads: set[Region] = set()
        self.times: set[Region] = set()
        self.reassigned: set[tuple[str, str]] = set()

    def add(self, target: Source) -> None:
        write = target.query
        table = self._schema.writable(target.key)
        if isinstance(write, exp.Insert):
            for row in _inserted_rows(write, table):
                self._insert(target.key, table, write, row)
            return
        if write.args.get("alternative") or write.args.get("tables") or target.node.args.get("joins"):
            raise NotUnderstood
        for where in target.alternatives:
            if isinstance(write, exp.Update):
                self._update(target.key, table, where, write)
            else:
                self._delete(target.key, table, where)

    def _insert(self, key: str, table: Table, insert: exp.Insert, row: Assignments) -> None:
        values = self._values(table, row)
        new_row = dict(values)
        self._store_times(key, table, row, insert)
        for column in table.columns:
            if column.name not in row:
                self.times |= default_times(key, column)
            if column.sequence and column.name not in values:
                self._draw(column.sequence, values)
                if column.name not in row and self._schema.draws_fresh_ids(column):
                    new_row[column.name] = FRESH
                else:  # a literal may name the new id, which depends on who draws first
                    self.order_reads.add(Region(sequence_region_name(column.sequence)))
        self.writes.add(region(key, new_row))
        self.inserts.add(region(key, new_row))
        self.order_writes.add(region(key, values))
        self.shared_locks.update(self._parents(table, table.foreign_keys, values))

        conflict = insert.args.get("conflict")
        for unique_key in table.unique_keys:
            rival = restrict(new_row, unique_key.columns)
            if FRESH in rival.values():
                continue
            self.locks.add(region(key, rival))
            self.keys.add(region(key, rival))
            if str(insert.args.get("alternative")).lower() == "replace":
                self._delete(key, table, rival)
            if conflict and conflict.expressions and _may_be_arbiter(unique_key, conflict):
                self._update(key, table, rival, conflict)

    def _draw(self, sequence: str, values: Where) -> None:
        where = {} if self._schema.is_shared(sequence) else values
        self.order_writes.add(region(sequence_region_name(sequence), where))

    def _update(self, key: str, table: Table, before: Where, update: Node) -> None:
        assignments = _assignments(update, table)
        self._store_times(key, table, assignments, update)
        changed = {*assignments, *(column.name for column in table.columns if column.is_computed)}
        after = restrict(before, before.keys() - changed) | self._values(table, assignments)
        self.reassigned.update((key, column) for column in changed)
        self.writes.add(region(key, before))
        if changed.intersection(before):
            self.writes.add(region(key, after))
        self.order_writes.add(region(key, after))
        for unique_key in table.unique_keys:
            if not unique_key.is_exact or changed.intersection(unique_key.columns):
                rival = region(key, restrict(after, unique_key.columns))
                self.locks.add(rival)
                self.keys |= {rival, region(key, before)}
        self._check_foreign_keys(table, table.foreign_keys, changed, after)
        self._visit_children(key, table, before, changed)

    def _delete(self, key: str, table: Table, where: Where) -> None:
        self.writes.add(region(key, where))
        self.keys.add(region(key, where))
        self._visit_children(key, table, where, [column.name for column in table.columns])

    def _store_times(self, key: str, table: Table, assignments: Assignments, write: Node) -> None:
        for column in table.columns:
            if column.name not in assignments:
                continue
            node = assignments[column.name]
            self.times |= assigned_times(key, column, node, write)
            if any(map(_is_default, (node or write).walk())):
                self.times |= default_times(key, column)

    def _values(self, table: Table, assignments: Assignments) -> Where:
        values = {}
        for name, node in assignments.items():
            column = table.column(name)
            if column and node and (value := self._value(column, node)):
                values[name] = value
        return values

    def _value(self, column: Column, node: Node) -> str | None:
        if isinstance(unwrap(node), exp.Null):  # SQLite replaces a NULL that is not allowed
            return NULL if column.is_nullable and not column.sequence else None
        # An explicit id within the range of the generated ones may collide with a fresh one.
        return value_of(node, column, self._blanks, self._schema.generated_ids.get(column.sequence or "", range(0)))

    def _check_foreign_keys(
        self, table: Table, keys: Iterable[ForeignKey], changed: Collection[str], row: Where
    ) -> None:
        """Account for the parents of an updated row."""
        for key in keys:
            if set(key.columns).isdisjoint(changed):
                self.rechecked_parents.add(Region(key.parent))
            else:
                self.shared_locks.update(self._parents(table, [key], row))

    def _parents(self, table: Table, foreign_keys: Iterable[ForeignKey], row: Where) -> Iterator[Region]:
        for foreign_key in foreign_keys:
            if NULL not in restrict(row, foreign_key.columns).values():
                parent = self._schema.readable(foreign_key.parent)
                where = _translate(row, table, foreign_key.columns, parent, foreign_key.parent_columns)
                yield region(foreign_key.parent, where)

    def _visit_children(self, key: str, table: Table, where: Where, changed: Collection[str]) -> None:
        for child_key, foreign_key in self._schema.children(key):
            if foreign_key.parent_columns and set(foreign_key.parent_columns).isdisjoint(changed):
                continue
            if foreign_key.cascades:
                self._cascade(child_key, foreign_key)
            else:
                child = self._schema.readable(child_key)
                children = _translate(where, table, foreign_key.parent_columns, child, foreign_key.columns)
                self.shared_locks.add(region(child_key, children))

    def _cascade(self, key: str, foreign_key: ForeignKey) -> None:
        """Account for children that are deleted, or whose foreign key changes."""
        if (key, foreign_key) in self._cascaded:
            return
        self._cascaded.add((key, foreign_key))
        table = self._schema.writable(key)
        self.reassigned.update((key, column) for column in foreign_key.columns)
        self.order_writes.add(Region(key))
        others = [other for other in table.foreign_keys if other != foreign_key]
        self._check_foreign_keys(table, others, foreign_key.columns, {})
        self._delete(key, table, {})


def _translate(where: Where, table: Table, names: tuple[str, ...], other: Table, other_names: tuple[str, ...]) -> Where:
    """Carry values over to the other end of a foreign key."""
    translated = {}
    for name, other_name in zip(names, other_names, strict=False):
        column = table.column(name)
        other_column = other.column(other_name)
        if name in where and column and other_column and column.comparison is other_column.comparison:
            translated[other_name] = where[name]
    return translated


def _may_be_arbiter(key: UniqueKey, conflict: exp.OnConflict) -> bool:
    """Return whether a collision on this key can lead to the DO UPDATE."""
    targets = conflict.args.get("conflict_keys") or []
    names = {column.name for target in targets for column in target.find_all(exp.Column, exp.Identifier)}
    return not names or names.issuperset(key.columns)


def _is_default(node: Node) -> bool:
    if isinstance(node, exp.Column):
        return _is_default(node.this)
    is_keyword = isinstance(node, exp.Var) or (isinstance(node, exp.Identifier) and not node.quoted)
    return is_keyword and node.name.lower() == "default"


def _assignments(update: Node, table: Table) -> Assignments:
    assignments: Assignments = {}
    for assignment in update.expressions:
        if not isinstance(assignment, exp.EQ):
            raise NotUnderstood
        left = assignment.left
        for reference in left.expressions if isinstance(left, exp.Tuple) else [left]:
            is_plain = isinstance(reference, exp.Column) and not reference.table
            column = table.column(reference.name) if is_plain else None
            if column is None or (column.sequence and any(map(_is_default, assignment.right.walk()))):
                raise NotUnderstood
            assignments[column.name] = assignment.right if reference is left else None
    return assignments


def _inserted_rows(insert: exp.Insert, table: Table) -> Iterator[Assignments]:
    """Yield the rows, without the columns that get their defaults."""
    if insert.args.get("default"):
        yield {}
        return
    is_listed = isinstance(insert.this, exp.Schema)
    names = [name.name for name in insert.this.expressions] if is_listed else _positional_columns(table)
    if not all(table.column(name) for name in names) or len(set(names)) < len(names):  # SQLite allows both
        raise NotUnderstood
    rows = _literal_rows(insert.expression)
    if rows is None or len(rows) > MAX_REGIONS:
        yield dict.fromkeys(names)
        return
    for row in rows:
        yield {name: node for name, node in zip(names, row, strict=False) if not _is_default(node)}


def _positional_columns(table: Table) -> list[str]:
    # Whether a computed column has a position depends on the dialect.
    if len(table.stored_columns) < len(table.columns):
        raise NotUnderstood
    return list(table.stored_columns)


def _literal_rows(query: Node) -> list[list[Node]] | None:
    """Return the rows of VALUES, or of the ``SELECT ... FROM (VALUES ...)`` with which SQLAlchemy inserts several."""
    if isinstance(query, exp.Values):
        return [row.expressions if isinstance(row, exp.Tuple) else [row] for row in query.expressions]
    values = query.find(exp.Values) if isinstance(query, exp.Select) else None
    if values is None or not isinstance(values.parent, exp.From) or values.parent.parent is not query:
        return None
    names = values.alias_column_names
    if query.args.get("joins") or query.args.get("group"):
        return None
    if not all(isinstance(unwrap(output), exp.Column) and unwrap(output).name in names for output in query.expressions):
        return None
    rows = []
    for row in values.expressions:
        cells = dict(zip(names, row.expressions, strict=False))
        rows.append([_substitute(output, cells) for output in query.expressions])
    return rows


def _substitute(output: Node, cells: dict[str, Node]) -> Node:
    return output.transform(lambda node: cells[node.name].copy() if isinstance(node, exp.Column) else node)
