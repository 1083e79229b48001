"""Parses the template of a query, and puts together its effects."""

import re
from functools import lru_cache

import sqlglot
from sqlglot import exp

from fencepost.schedules.footprints import Region
from fencepost.storage.sql.catalog import Column, Comparison, Table
from fencepost.storage.sql.dialects import POSTGRES, SQLITE
from fencepost.storage.sql.effects import ADVISORY_LOCKS, Effects
from fencepost.storage.sql.queries.ordering import Ordering
from fencepost.storage.sql.queries.sources import POSITION_COLUMNS, WRITES, Source, ancestors, find_sources
from fencepost.storage.sql.queries.times import readings
from fencepost.storage.sql.queries.values import Node, region, restrict, unwrap, value_of
from fencepost.storage.sql.queries.writes import Writes
from fencepost.storage.sql.schema import Schema, sequence_region_name
from fencepost.storage.sql.templates import Blanks, Plan, literal_index
from fencepost.storage.sql.tokens import NotUnderstood

_ADVISORY_FUNCTION = re.compile(r"pg_(try_)?advisory_\w+")
_ADVISORY_KEY = Column("key", Comparison.INTEGER)
_TRANSACTION_COLUMNS = frozenset({"xmin", "xmax", "cmin", "cmax"})
_CACHED_TREES = 500


def load_dialects() -> None:
    """Import the modules that sqlglot imports on first use."""
    for dialect in (POSTGRES, SQLITE):
        _parse("select 1", dialect.name)


def plan_query(template: str, schema: Schema) -> tuple[Plan, set[tuple[str, str]]]:
    """Return the effects of a template, and the columns that it changes in existing rows."""
    tree = _parse(template, schema.dialect.name)
    blanks = Blanks()
    sources, system_tables = find_sources(tree, schema, blanks)
    _reject_hidden_accesses(tree, sources)

    writes = Writes(schema, blanks)
    targets = [source for source in sources if source.is_target]
    if len(targets) != len(list(tree.find_all(*WRITES))):  # one writes to a system table
        raise NotUnderstood
    for target in targets:
        writes.add(target)
    reads = {rows for source in sources if not source.is_target for rows in source.regions}
    shared_locks, locks = _explicit_locks(tree, sources)
    locks |= writes.locks

    ordering = Ordering(tree, sources, schema)
    calls = list(tree.find_all(exp.Anonymous))
    advisory_calls = [call for call in calls if _ADVISORY_FUNCTION.fullmatch(call.name)]
    drawn = {_sequence(call) for call in calls if call.name == "nextval"}
    inspected = {_sequence(call) for call in calls if call.name == "currval"}
    is_introspection = "pg_type" in system_tables and not sources
    effects = Effects(
        reads=frozenset(reads),
        shared_locks=frozenset(shared_locks | writes.shared_locks),
        rechecked_parents=frozenset(writes.rechecked_parents),
        locks=frozenset(locks),
        writes=frozenset(writes.writes),
        inserts=frozenset(writes.inserts),
        keys=frozenset(writes.keys),
        only_inserts=len(sources) == 1 and _is_plain_insert(tree, sources[0].table),
        advisory_locks=frozenset(_advisory_lock(call, blanks) for call in advisory_calls),
        keeps_advisory_locks=any("_xact_" not in call.name for call in advisory_calls),
        order_writes=frozenset(writes.order_writes | drawn),
        order_reads=frozenset(ordering.order_reads | writes.order_reads | drawn | inspected),
        result_order=frozenset(ordering.result_order),
        times=frozenset(readings(tree) | writes.times | ordering.times),
        is_query=True,
        reads_schema=bool(system_tables) and not is_introspection,
        is_introspection=is_introspection,
        is_single_row=len(sources) == 1 and (sources[0].is_single_row or _inserts_one_row(tree)),
        is_atomic=not (locks or shared_locks or writes.writes or any("_xact_" in call.name for call in advisory_calls)),
    )
    return Plan(effects, blanks), writes.reassigned


@lru_cache(_CACHED_TREES)
def _parse(template: str, dialect: str) -> Node:
    # sqlglot cannot parse these two. The second is in the query with which asyncpg looks up types.
    template = re.sub(r"^replace into ", "insert or replace into ", template)
    template = template.replace(":: oid [ ]", ":: int [ ]")
    if re.match(r"replace\b", template):  # sqlglot would log a warning
        raise NotUnderstood
    tree: Node = sqlglot.parse_one(template, dialect=dialect)
    if not isinstance(tree, (exp.Query, exp.Values, *WRITES)) or tree.find(exp.Into, exp.Merge, exp.Command):
        raise NotUnderstood
    return tree


def _reject_hidden_accesses(tree: Node, sources: list[Source]) -> None:
    """Reject what looks like a column, but is a function, a table, or the state of another transaction."""
    for reference in tree.find_all(exp.Column):
        if reference.name in _TRANSACTION_COLUMNS or reference.arg_key == "field":  # SQLite's `value IN table`
            raise NotUnderstood
        tables = [source.table for source in sources if source.node.alias_or_name == reference.table]
        is_column = reference.name in POSITION_COLUMNS or any(table.column(reference.name) for table in tables)
        if tables and not (is_column or reference.is_star):
            raise NotUnderstood  # `row.function` calls `function(row)`


def _explicit_locks(tree: Node, sources: list[Source]) -> tuple[set[Region], set[Region]]:
    """Return the rows that FOR SHARE locks, and those that FOR UPDATE does."""
    shared: set[Region] = set()
    exclusive: set[Region] = set()
    for lock in tree.find_all(exp.Lock):
        query = lock.parent
        if not isinstance(query, exp.Select):
            raise NotUnderstood
        for source in sources:
            if not _is_locked(source, lock, query):
                continue
            if lock.args.get("update"):
                exclusive |= source.regions
            elif lock.args.get("key"):  # others can still change the rest of the row
                keys = {name for key in source.table.unique_keys if key.is_exact for name in key.columns}
                shared |= {region(source.key, restrict(where, keys)) for where in source.alternatives}
            else:
                shared |= source.regions
    return shared, exclusive


def _is_locked(source: Source, lock: exp.Lock, query: exp.Select) -> bool:
    """A lock applies to the tables that it names or else to all, and always to those of the subqueries in FROM."""
    if source.query is query:
        return not lock.expressions or any(name.name == source.node.alias_or_name for name in lock.expressions)
    return any(isinstance(node, exp.From | exp.Join) and node.parent is query for node in ancestors(source.node))


def _advisory_lock(call: exp.Anonymous, blanks: Blanks) -> Region:
    keys = [value_of(argument, _ADVISORY_KEY, blanks) for argument in call.expressions]
    return region(ADVISORY_LOCKS, {f"key {position}": key for position, key in enumerate(keys, 1) if key})


def _sequence(call: exp.Anonymous) -> Region:
    name = unwrap(call.expressions[0]) if call.expressions else None
    if not isinstance(name, exp.Literal) or not name.is_string or not name.name or literal_index(name.name) is not None:
        raise NotUnderstood
    return Region(sequence_region_name(name.name))


def _inserts_one_row(tree: Node) -> bool:
    values = tree.expression if isinstance(tree, exp.Insert) else None
    return isinstance(values, exp.Values) and len(values.expressions) == 1


def _is_plain_insert(tree: Node, table: Table) -> bool:
    """Return whether a statement fails as soon as a row has the values of a unique key that it inserts."""
    if not isinstance(tree, exp.Insert) or tree.args.get("conflict") or tree.args.get("alternative"):
        return False
    return all(key.is_exact for key in table.unique_keys)
