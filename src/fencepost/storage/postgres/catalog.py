"""Reads the schema from PostgreSQL's system catalogs.

No query here takes a lock on a table of the user's, as ``pg_get_expr`` would. A paused actor may hold that lock.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Mapping

from fencepost.schedules.clock import TimeUse
from fencepost.storage.postgres.connection import Query, literal
from fencepost.storage.sql.catalog import CLOCK_FUNCTIONS, Catalog, Column, Comparison, ForeignKey, Table, UniqueKey
from fencepost.storage.sql.dialects import POSTGRES
from fencepost.storage.sql.routines import may_commit

# ruff: noqa: S608 - the queries are built from the constants of this module

_FIRST_USER_OID = 16384  # initdb has created everything below it
USER_SCHEMAS = "SELECT oid FROM pg_namespace WHERE nspname !~ '^pg_' AND nspname <> 'information_schema'"

# An aggregate is always marked as immutable. The two extensions have volatile functions that only generate values.
_IMPURE_FUNCTIONS = f"""
SELECT oid FROM pg_proc
WHERE oid >= {_FIRST_USER_OID} AND (provolatile <> 'i' OR prokind = 'a')
  AND prorettype <> 'event_trigger'::regtype AND oid NOT IN (
  SELECT objid FROM pg_depend JOIN pg_extension e ON refclassid = 'pg_extension'::regclass AND refobjid = e.oid
  WHERE classid = 'pg_proc'::regclass AND extname IN ('uuid-ossp', 'pgcrypto'))"""

# The defaults, constraints, indexes and types that call such a function, directly or through an operator.
_CALLERS = f"""
WITH impure AS ({_IMPURE_FUNCTIONS}), callers AS (
  SELECT classid, objid FROM pg_depend WHERE refclassid = 'pg_proc'::regclass AND refobjid IN (TABLE impure)
  UNION
  SELECT classid, objid FROM pg_depend
  WHERE refclassid = 'pg_operator'::regclass
    AND refobjid IN (SELECT oid FROM pg_operator WHERE oprcode::oid IN (TABLE impure))
), impure_types AS (
  SELECT contypid FROM callers JOIN pg_constraint ON classid = 'pg_constraint'::regclass AND objid = oid
  WHERE contypid > 0
  UNION SELECT oid FROM callers JOIN pg_type ON classid = 'pg_type'::regclass AND objid = oid AND typtype = 'd'
  UNION SELECT casttarget FROM pg_cast WHERE castfunc IN (TABLE impure)
)"""

_RELATIONS = f"""
SELECT c.oid, nspname, relname, relkind::text,
       relkind = 'p' OR relhassubclass OR relhasrules OR relrowsecurity OR c.oid IN (SELECT inhrelid FROM pg_inherits)
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND n.oid IN ({USER_SCHEMAS})
ORDER BY nspname, relname"""

_TABLES_WITH_OPAQUE_WRITES = f"""{_CALLERS}
SELECT tgrelid FROM pg_trigger WHERE NOT tgisinternal
UNION SELECT conrelid FROM pg_constraint WHERE 'd' IN (confupdtype, confdeltype)  -- SET DEFAULT
UNION SELECT adrelid FROM callers JOIN pg_attrdef ON classid = 'pg_attrdef'::regclass AND objid = oid
UNION SELECT conrelid FROM callers JOIN pg_constraint ON classid = 'pg_constraint'::regclass AND objid = oid
UNION SELECT indrelid FROM callers JOIN pg_index ON classid = 'pg_class'::regclass AND objid = indexrelid
UNION SELECT attrelid FROM pg_attribute WHERE atttypid IN (TABLE impure_types)"""

# For each column that draws from a sequence: whether its default computes something from the number. The tree of a
# plain one has nothing but constants and calls of nextval (1574) and of the casts from bigint (480, 714).
_SEQUENCES = """
SELECT adrelid, adnum, s.oid, adbin::text ~ '[{](?!CONST |FUNCEXPR :funcid (1574|480|714) )'
FROM pg_attrdef a
JOIN pg_depend ON classid = 'pg_attrdef'::regclass AND objid = a.oid AND refclassid = 'pg_class'::regclass
JOIN pg_class s ON s.oid = refobjid AND relkind = 'S'
UNION ALL
SELECT refobjid, refobjsubid, s.oid, false
FROM pg_depend JOIN pg_class s ON classid = 'pg_class'::regclass AND objid = s.oid AND relkind = 'S'
WHERE deptype = 'i'"""

# Of the types in the category of dates and times, only `date` has no more than four bytes.
_COLUMNS = f"""
SELECT attrelid, attnum, attname, atttypid, coalesce(collisdeterministic, true), NOT attnotnull, attgenerated <> '',
       typcategory = 'D' AND typlen > 4, coalesce(adbin::text, typdefaultbin::text, '')
FROM pg_attribute JOIN pg_class c ON c.oid = attrelid JOIN pg_type t ON t.oid = atttypid
LEFT JOIN pg_collation l ON l.oid = attcollation LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
WHERE relkind IN ('r', 'p') AND relnamespace IN ({USER_SCHEMAS}) AND attnum > 0 AND NOT attisdropped
ORDER BY attrelid, attnum"""

# The array has the columns that the index compares as `=` does.
_INDEXES = f"""
SELECT indrelid, relname, indisunique OR indisexclusion, indnkeyatts, indpred IS NULL AND indimmediate AND indisvalid,
       ARRAY(
         SELECT attname::text
         FROM generate_series(0, indnkeyatts - 1) AS place
         JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[place] AND attcollation = indcollation[place]
         JOIN pg_opclass o ON o.oid = indclass[place] AND opcdefault
         WHERE NOT indisexclusion
         ORDER BY place
       )
FROM pg_index JOIN pg_class c ON c.oid = indexrelid
WHERE relnamespace IN ({USER_SCHEMAS})
ORDER BY relname"""

_FOREIGN_KEYS = """
SELECT conrelid, conkey, confrelid, confkey, confupdtype NOT IN ('a', 'r') OR confdeltype NOT IN ('a', 'r')
FROM pg_constraint WHERE contype = 'f' ORDER BY conname"""

_FUNCTIONS = f"SELECT proname FROM pg_proc WHERE oid IN ({_IMPURE_FUNCTIONS})"
_OPERATORS = f"""{_CALLERS}
SELECT oprname FROM pg_operator WHERE oprcode::oid IN (TABLE impure)
UNION SELECT typname FROM pg_type WHERE oid IN (TABLE impure_types)"""
_CLOCKS = f"SELECT oid, proname FROM pg_proc WHERE proname IN ({', '.join(map(literal, CLOCK_FUNCTIONS))})"
_PROCEDURES = "SELECT proname, prosrc, probin IS NOT NULL FROM pg_proc WHERE prokind = 'p'"
_SCHEMAS = f"SELECT nspname FROM pg_namespace WHERE oid IN ({USER_SCHEMAS})"
_COLUMN_NAMES = f"""
SELECT nspname, relname, ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid)
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind IN ('r', 'p') AND n.oid IN ({USER_SCHEMAS})"""

_COMPARISONS = {  # by the OID of the type
    20: Comparison.INTEGER,
    21: Comparison.INTEGER,
    23: Comparison.INTEGER,
    25: Comparison.TEXT,
    1043: Comparison.TEXT,
    2950: Comparison.UUID,
}
_TABLE_KINDS = ("r", "p")
_TIME_KEYWORD = re.compile(r"\{SQLVALUEFUNCTION :op [1-8] ")  # from CURRENT_TIME to LOCALTIMESTAMP(n)


def intact_tables(query: Query, catalog: Catalog) -> list[str]:
    """Return the keys of the catalog's tables that still exist, with all of their columns."""
    columns = {(schema, name): set(names) for schema, name, names in query(_COLUMN_NAMES)}
    return [
        key
        for key, table in catalog.tables.items()
        if (table.schema, table.name) in columns and columns[table.schema, table.name].issuperset(table.stored_columns)
    ]


def read_catalog(query: Query) -> Catalog:
    """Describe the tables of all schemas but the system's and the temporary ones."""
    return _Reader(query).read()


class _Reader:
    """Collects the parts of the tables by their OIDs."""

    def __init__(self, query: Query) -> None:
        self._query = query
        self._relations = query(_RELATIONS)
        self._opaque_writes: set[int] = {oid for (oid,) in query(_TABLES_WITH_OPAQUE_WRITES)}
        self._columns: dict[int, dict[int, Column]] = defaultdict(dict)
        self._unique_keys: dict[int, list[UniqueKey]] = defaultdict(list)
        self._indexes: dict[int, set[str]] = defaultdict(set)
        self._foreign_keys: dict[int, list[ForeignKey]] = defaultdict(list)

    def read(self) -> Catalog:
        keys = self._table_keys()
        self._read_columns()
        self._read_indexes()
        self._read_foreign_keys(keys)
        tables = {
            keys[oid]: Table(
                name=name,
                schema=schema,
                columns=tuple(self._columns[oid].values()),
                unique_keys=tuple(self._unique_keys[oid]),
                foreign_keys=tuple(self._foreign_keys[oid]),
                indexes=frozenset(self._indexes[oid]),
                has_opaque_writes=oid in self._opaque_writes,
                is_opaque=is_opaque,
            )
            for oid, schema, name, _, is_opaque in self._relations
            if oid in keys
        }
        return Catalog(
            POSTGRES,
            tables,
            views=frozenset(name for oid, _, name, _, _ in self._relations if oid not in keys),
            schemas=self._names(_SCHEMAS),
            functions=self._names(_FUNCTIONS),
            operators=self._names(_OPERATORS),
            atomic_procedures=self._atomic_procedures(),
        )

    def _atomic_procedures(self) -> frozenset[str]:
        """Several procedures may share a name."""
        procedures = self._query(_PROCEDURES)
        committing = {name for name, source, is_compiled in procedures if is_compiled or may_commit(source)}
        return frozenset(name for name, _, _ in procedures) - committing

    def _names(self, sql: str) -> frozenset[str]:
        return frozenset(name for (name,) in self._query(sql))

    def _table_keys(self) -> dict[int, str]:
        tables = [(oid, schema, name) for oid, schema, name, kind, _ in self._relations if kind in _TABLE_KINDS]
        counts = Counter(name for _, _, name in tables)
        return {oid: name if counts[name] == 1 else f"{schema}.{name}" for oid, schema, name in tables}

    def _read_columns(self) -> None:
        sequences = self._read_sequences()
        clocks = {oid: CLOCK_FUNCTIONS[name] for oid, name in self._query(_CLOCKS)}
        for row in self._query(_COLUMNS):
            oid, number, name, type_oid, is_deterministic, is_nullable, is_computed, holds_times, default = row
            comparison = _COMPARISONS.get(type_oid) if is_deterministic else None
            sequence = sequences.get((oid, number))
            clock = _clock_in(default, clocks)
            column = Column(name, comparison, sequence, is_nullable, is_computed, holds_times, clock)
            self._columns[oid][number] = column

    def _read_sequences(self) -> dict[tuple[int, int], str]:
        """Return the sequence of each column that has one, by the table's OID and the column's number."""
        names = {oid: f"{schema}.{name}" for oid, schema, name, _, _ in self._relations}
        sequences = {}
        for oid, number, sequence, is_derived in self._query(_SEQUENCES):
            if is_derived:  # different numbers may give the same value
                self._opaque_writes.add(oid)
            elif sequence in names:
                sequences[oid, number] = names[sequence]
        return sequences

    def _read_indexes(self) -> None:
        for oid, name, is_unique, length, always_holds, columns in self._query(_INDEXES):
            self._indexes[oid].add(name)
            if is_unique:
                self._unique_keys[oid].append(UniqueKey(tuple(columns), always_holds and len(columns) == length))

    def _read_foreign_keys(self, keys: Mapping[int, str]) -> None:
        for oid, numbers, parent, parent_numbers, cascades in self._query(_FOREIGN_KEYS):
            if oid in keys and parent in keys:
                columns = tuple(self._columns[oid][number].name for number in numbers)
                parent_columns = tuple(self._columns[parent][number].name for number in parent_numbers)
                self._foreign_keys[oid].append(ForeignKey(columns, keys[parent], parent_columns, cascades))


def _clock_in(tree: str, clocks: Mapping[int, TimeUse]) -> TimeUse | None:
    """Return how an expression reads the clock. ``clocks`` has the functions that do, by their OIDs."""
    if _TIME_KEYWORD.search(tree):
        return TimeUse.TRANSACTION_TIME
    return next((use for oid, use in clocks.items() if f":funcid {oid} " in tree), None)
