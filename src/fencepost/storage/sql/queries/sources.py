"""Finds the tables that a statement names, and the rows of each that can affect it."""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial

from sqlglot import exp

from fencepost.schedules.footprints import Region
from fencepost.storage.sql.catalog import Column, Table
from fencepost.storage.sql.queries.values import Condition, Node, Where, region
from fencepost.storage.sql.schema import Schema
from fencepost.storage.sql.templates import Blanks
from fencepost.storage.sql.tokens import NotUnderstood

WRITES = (exp.Insert, exp.Update, exp.Delete)
QUERIES = (exp.Select, *WRITES)
POSITION_COLUMNS = frozenset({"ctid", "rowid", "_rowid_"})


@dataclass(frozen=True, eq=False)
class Source:
    """One mention of a table."""

    node: exp.Table
    query: Node
    """The innermost query or write around it."""
    key: str
    table: Table
    alternatives: list[Where]
    fixed_columns: set[str]

    @property
    def regions(self) -> set[Region]:
        return {region(self.key, where) for where in self.alternatives}

    @property
    def is_target(self) -> bool:
        return isinstance(self.query, WRITES) and self.node is target_of(self.query)

    @property
    def is_single_row(self) -> bool:
        return any(key.is_exact and self.fixed_columns.issuperset(key.columns) for key in self.table.unique_keys)

    def is_within(self, node: Node) -> bool:
        return any(ancestor is node for ancestor in ancestors(self.node))


def ancestors(node: Node) -> Iterator[Node]:
    while node.parent is not None:
        node = node.parent
        yield node


def target_of(write: Node) -> Node:
    target: Node = write.this
    return target.this if isinstance(target, exp.Schema) else target


def find_sources(tree: Node, schema: Schema, blanks: Blanks) -> tuple[list[Source], set[str]]:
    """Return the user's tables, and the names of the system tables that describe the schema."""
    common_tables = {cte.alias for cte in tree.find_all(exp.CTE)}
    if any(schema.has_relation(name) for name in common_tables):  # which of the two a name means depends on its place
        raise NotUnderstood
    sources = []
    system_tables = set()
    for node in tree.find_all(exp.Table):
        if isinstance(node.parent, exp.Lock) or node.arg_key == "indexed" or isinstance(node.this, exp.Func):
            continue  # FOR UPDATE OF name, INDEXED BY name, generate_series(...)
        if not isinstance(node.this, exp.Identifier):
            raise NotUnderstood
        name = f"{node.db}.{node.name}" if node.db else node.name
        if name in common_tables:
            continue
        if schema.dialect.schema_tables.fullmatch(name) and not schema.has_relation(node.name):
            system_tables.add(node.name)
        else:
            sources.append(_source(node, schema, blanks))
    return sources, system_tables


def _source(node: exp.Table, schema: Schema, blanks: Blanks) -> Source:
    key = schema.find(node.name, node.db)
    table = schema.readable(key)
    query = node.find_ancestor(*QUERIES)
    if query is None or node.alias_column_names or node.args.get("sample"):
        raise NotUnderstood
    condition = Condition(partial(_resolve, node, table, query), blanks)
    clause = None if isinstance(query, exp.Insert) or _is_renamed(node, query) else query.args.get("where")
    return Source(node, query, key, table, condition.alternatives(clause), condition.fixed_columns(clause))


def _is_renamed(node: exp.Table, query: Node) -> bool:
    """Return whether the table is part of a join with an alias, which hides its name from the WHERE clause."""
    wrapper = node.find_ancestor(exp.Subquery, *QUERIES)
    return wrapper is not query


def _resolve(node: exp.Table, table: Table, query: Node, reference: Node) -> Column | None:
    """Return the column of this mention of a table that an expression in the query's WHERE clause is, if any.

    The innermost query's tables come first, and the server rejects a name that several of them have, unless a join
    merges those columns.
    """
    reference = reference.unnest()
    if not isinstance(reference, exp.Column) or reference.db not in ("", table.schema):
        return None
    if reference.table:
        return table.column(reference.name) if reference.table == node.alias_or_name else None
    if any(join.args.get("using") or join.method for join in query.find_all(exp.Join)):
        return None
    return table.column(reference.name)
