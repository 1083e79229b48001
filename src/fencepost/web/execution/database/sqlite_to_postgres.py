"""Expresses a SQLite schema in PostgreSQL. The ORM supplies the types, and the test's database the constraints."""

import re
from collections.abc import Collection, Iterable, Iterator

from fencepost.storage.sql.quoting import identifier
from fencepost.web.data.schemas import (
    OrmSchema,
    SchemaObject,
    SqliteColumn,
    SqliteForeignKey,
    SqliteObject,
    SqliteSchema,
    SqliteTable,
    TableName,
)
from fencepost.web.execution.database.sqlite_syntax import Clause, translated, unquoted

_TYPES = {
    "BOOL": "boolean",
    "INTERVAL": "interval",
    "INT": "bigint",
    "DATETIME|TIMESTAMP": "timestamp",
    "DATE": "date",
    "TIME": "time",
    "JSON": "jsonb",
    "UUID": "uuid",
    "BLOB|BINARY": "bytea",
    "REAL|FLOA|DOUB": "double precision",
    "NUMERIC|DECIMAL": "numeric",
}
"""PostgreSQL's types, by a part of the declared type, as in SQLite. The first match counts; the default is text."""
_INTEGERS = ("smallint", "integer", "bigint")


def translate(schema: SqliteSchema, orm_schema: OrmSchema, existing: Collection[TableName]) -> list[SchemaObject]:
    """Return what the copy needs in addition to the tables that the ORM has created."""
    tables = [_Table(name, table, orm_schema) for name, table in schema.tables.items()]
    new = [table for table in tables if table.name not in existing]
    incomplete = {table.name: table for table in (new if orm_schema.has_migrated else tables)}

    definitions = [_namespace(name) for name in sorted({table.name.schema for table in new})]
    definitions += orm_schema.prerequisites
    for table in new:
        definitions += table.create()
    for table in incomplete.values():
        definitions += table.unique_constraints()
    definitions += orm_schema.constraints.values()
    for each in schema.objects:
        if each.kind == "index" and each.table in incomplete and each.name not in orm_schema.constraints:
            definitions.append(incomplete[each.table].unique_index(each))
        elif each.kind != "index" and (each.table in incomplete or not orm_schema.has_migrated):
            definitions.append(_other_object(each))
    for table in new:
        definitions += table.foreign_keys()
    return definitions


def special_types(schema: SqliteSchema, orm_schema: OrmSchema) -> dict[tuple[TableName, str], str]:
    """Return the types that the models have in PostgreSQL, but not in SQLite. A DATETIME is not among them."""
    types = {}
    for name, table in schema.tables.items():
        for column in table.columns:
            declared = orm_schema.column_types.get((name, column.name), column.type)
            if declared.upper() != column.type.upper():
                types[name, column.name] = declared
    return types


def _namespace(name: str) -> SchemaObject:
    return SchemaObject(f"the schema {name}", (f"CREATE SCHEMA {identifier(name)}",))


def _other_object(each: SqliteObject) -> SchemaObject:
    if each.kind == "view":
        head, query = Clause(each.sql).split("AS")
        columns = "".join(word for word in Clause(head).words if word.startswith("("))
        return SchemaObject(
            f"the view {each.name}", (f"CREATE VIEW {each.table.sql} {columns} AS {translated(query)}",)
        )
    if each.kind == "trigger":
        return SchemaObject(f"the trigger {each.name} on {each.table.name}")
    return SchemaObject(f"the {each.kind} {each.name}")


def _names(columns: Iterable[str]) -> str:
    return ", ".join(map(identifier, columns))


def _plain_type(declared: str) -> str:
    for pattern, name in _TYPES.items():
        if re.search(pattern, declared.upper()):
            return name
    return "text"


class _Table:
    def __init__(self, name: TableName, table: SqliteTable, orm_schema: OrmSchema) -> None:
        self.name = name
        self._table = table
        self._declarations = orm_schema
        self._clauses = Clause(table.sql).items
        # The columns come before the constraints.
        self._column_clauses = dict(zip((column.name for column in table.columns), self._clauses, strict=False))
        in_key = [column for column in table.columns if column.place_in_key]
        self._key = [column.name for column in sorted(in_key, key=lambda column: column.place_in_key)]

    def create(self) -> Iterator[SchemaObject]:
        yield SchemaObject(f"the table {self.name.name}", (f"CREATE TABLE {self.name.sql} ()",))
        for column in sorted(self._table.columns, key=lambda column: bool(self._generation(column))):
            yield from self._column(column)
        if self._key:
            yield self._alter(f"the primary key of {self.name.name}", f"ADD PRIMARY KEY ({_names(self._key)})")
        yield from self._checks()

    def unique_constraints(self) -> Iterator[SchemaObject]:
        for columns in self._table.unique_constraints:
            subject = f"the unique constraint on {self.name.name} ({', '.join(columns)})"
            name = self._declarations.unique_names.get((self.name, frozenset(columns)))
            if any(map(self._ignores_case, columns)):
                keys = ", ".join(self._index_key(Clause(identifier(column))) for column in columns)
                yield SchemaObject(subject, (f"CREATE UNIQUE INDEX ON {self.name.sql} ({keys})",))
            # In SQLite, the constraints of different tables may have the same name.
            named = [f"ADD CONSTRAINT {identifier(name)} UNIQUE ({_names(columns)})"] if name else []
            yield self._alter(subject, *named, f"ADD UNIQUE ({_names(columns)})")

    def unique_index(self, index: SqliteObject) -> SchemaObject:
        clause = Clause(index.sql)
        keys = ", ".join(map(self._index_key, clause.items))
        sql = f"CREATE UNIQUE INDEX {identifier(index.name)} ON {self.name.sql} ({keys})"
        _, condition = clause.split("WHERE")
        if condition:
            sql += f" WHERE {translated(condition)}"
        return SchemaObject(f"the unique index {index.name} on {self.name.name}", (sql,))

    def foreign_keys(self) -> Iterator[SchemaObject]:
        for key in self._table.foreign_keys:
            parent = TableName(self.name.schema, key.parent).sql
            if key.parent_columns:
                parent += f" ({_names(key.parent_columns)})"
            actions = f"ON UPDATE {key.on_update} ON DELETE {key.on_delete}"
            timing = "INITIALLY DEFERRED" if self._is_deferred(key) else ""
            yield self._alter(
                f"the foreign key on {self.name.name} ({', '.join(key.columns)})",
                f"ADD FOREIGN KEY ({_names(key.columns)}) REFERENCES {parent} {actions} {timing}",
            )

    def _alter(self, subject: str, *actions: str) -> SchemaObject:
        return SchemaObject(subject, tuple(f"ALTER TABLE {self.name.sql} {action}" for action in actions))

    def _column(self, column: SqliteColumn) -> Iterator[SchemaObject]:
        name, label = identifier(column.name), f"{self.name.name}.{column.name}"
        declared_type = self._declarations.column_types.get((self.name, column.name))
        types = list(filter(None, [declared_type, _plain_type(column.type)]))
        declared_default = self._declarations.column_defaults.get((self.name, column.name))
        defaults = list(filter(None, [declared_default, column.default and translated(column.default)]))

        options = "NOT NULL" if column.is_required else ""
        if generation := self._generation(column):
            options += f" GENERATED ALWAYS AS ({translated(generation)}) STORED"
        elif self._key == [column.name] and types[0].lower() in _INTEGERS and not defaults:
            options += " GENERATED BY DEFAULT AS IDENTITY"
        subject = f"the expression of {label}" if generation else f"the column {label}"
        yield self._alter(subject, *(f"ADD {name} {each} {options}" for each in types))
        if generation:
            yield self._alter(f"the column {label}", f"ADD {name} {types[0]}")
        if defaults:
            yield self._alter(f"the default of {label}", *(f"ALTER {name} SET DEFAULT {each}" for each in defaults))
        if collation := self._collation(column.name):
            yield SchemaObject(f"the collation {collation} of {label}")

    def _checks(self) -> Iterator[SchemaObject]:
        for clause in self._clauses:
            for condition in clause.after_each("CHECK"):
                subject = f"the check {' '.join(condition.split())} on {self.name.name}"
                yield self._alter(subject, f"ADD CHECK ({translated(condition)})")

    def _generation(self, column: SqliteColumn) -> str:
        clause = self._column_clauses.get(column.name, Clause(""))
        return "".join(clause.after_each("AS"))

    def _collation(self, column: str) -> str:
        clause = self._column_clauses.get(column, Clause(""))
        collation = unquoted("".join(clause.after_each("COLLATE"))).upper()
        return "" if collation == "BINARY" else collation

    def _ignores_case(self, column: str) -> bool:
        return self._collation(column) == "NOCASE"

    def _index_key(self, item: Clause) -> str:
        for order in ("ASC", "DESC"):
            item = Clause(item.split(order)[0])
        expression, collation = item.split("COLLATE")
        ignores_case = unquoted(collation).upper() == "NOCASE" or self._ignores_case(unquoted(expression))
        return f"{'lower' if ignores_case else ''}({translated(expression)})"

    def _is_deferred(self, key: SqliteForeignKey) -> bool:
        for clause in self._clauses:
            is_key = key.parent in map(unquoted, clause.after_each("REFERENCES"))
            if is_key and "DEFERRED" in map(str.upper, clause.after_each("INITIALLY")):
                return True
        return False
