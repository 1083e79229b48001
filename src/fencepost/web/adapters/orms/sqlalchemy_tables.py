"""Finds out what SQLAlchemy's metadata says about the tables of the test, and what that would mean in PostgreSQL."""

import contextlib
import functools
import importlib
import os
import re
from collections import defaultdict
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Any

from fencepost.base.heap import instances_of
from fencepost.storage.postgres.connection import literal
from fencepost.web.adapters import sqlalchemy_private
from fencepost.web.data.project import PROJECT_DIRECTORY
from fencepost.web.data.schemas import THE_COPY, OrmSchema, Schema, SchemaObject, SqliteSchema, TableName

NOT_MIGRATED = f"{THE_COPY} lacks any constraint that only a migration creates, because the tests do not run Alembic"
ONLY_SQLITE = THE_COPY + " lacks any constraint that {} creates only in PostgreSQL, because the tests migrate SQLite"

_MAX_DEPTH = 5
_NOT_SOURCE = ("node_modules", "site-packages", "__pycache__")
_DEPENDS_ON_DIALECT = re.compile(r"\b(dialect|engine)\.name\b|\bpostgresql_(where|nulls_not_distinct)\b")
_CONSTRAINT = re.compile(r"unique(?!=False)|constraint|trigger", re.IGNORECASE)


def orm_schema_for(schema: Schema) -> OrmSchema:
    orm_schema = OrmSchema(alembic_caveats(schema))
    if isinstance(schema, SqliteSchema):
        compiler = _Compiler(orm_schema)
        for name, table in _matching_tables(schema):
            compiler.add_table(name, table)
    return orm_schema


def _matching_tables(schema: SqliteSchema) -> Iterator[tuple[TableName, Any]]:
    table_class = importlib.import_module("sqlalchemy").Table
    by_name = defaultdict(list)
    for each in instances_of(table_class):
        if not sqlalchemy_private.is_annotated(each) and len(getattr(each, "columns", ())):
            by_name[each.name].append(each)
    for name, columns in schema.columns.items():
        if candidates := by_name.get(name.name):
            yield name, max(candidates, key=functools.partial(_fitness, name, columns))


def _fitness(name: TableName, columns: Collection[str], table: Any) -> tuple[int, ...]:
    """Rank a ``Table`` by how well it describes a table of the test.

    Migrations and reflection leave other tables of the same name, in smaller metadata and with poorer types.
    """
    own = {column.name for column in table.columns}
    registries = sqlalchemy_private.mapper_registries()
    is_declarative = any(registry.metadata is table.metadata for registry in registries)
    age = max(map(sqlalchemy_private.creation_order, table.columns))  # fixtures may define a table anew
    return own <= set(columns), is_declarative, len(own), table.schema == name.schema, len(table.metadata.tables), age


class _Compiler:
    """A compiler that leaves out what PostgreSQL's dialect cannot express. SQLite's definition is then used."""

    def __init__(self, orm_schema: OrmSchema) -> None:
        self._sqlalchemy: Any = importlib.import_module("sqlalchemy")
        self._postgresql: Any = importlib.import_module("sqlalchemy.dialects.postgresql")
        self._dialect = self._postgresql.base.PGDialect(paramstyle="named")  # which leaves each % as it is
        self._ddl = self._dialect.ddl_compiler(self._dialect, None)
        self._declarations = orm_schema

    def add_table(self, name: TableName, table: Any) -> None:
        for column in table.columns:
            with contextlib.suppress(self._sqlalchemy.exc.SQLAlchemyError):
                self._add_type(name, column)
            with contextlib.suppress(self._sqlalchemy.exc.SQLAlchemyError):
                self._add_default(name, column)
        for constraint in (*table.constraints, *table.indexes):
            self._add_constraint(name, constraint)

    def _sql(self, element: Any) -> str:
        return str(element.compile(dialect=self._dialect))

    def _add_type(self, table: TableName, column: Any) -> None:
        sql, _, _collation = self._sql(column.type).partition(" COLLATE ")
        self._declarations.column_types[table, column.name] = sql
        inner = column.type.dialect_impl(self._dialect)
        while wrapped := vars(inner).get("impl") or vars(inner).get("item_type"):
            inner = wrapped.dialect_impl(self._dialect)
        if isinstance(inner, self._postgresql.ENUM):
            self._require(f"the type {inner.name}", self._postgresql.CreateEnumType(inner))

    def _add_default(self, table: TableName, column: Any) -> None:
        if isinstance(column.default, self._sqlalchemy.Sequence):
            self._require(f"the sequence {column.default.name}", self._sqlalchemy.schema.CreateSequence(column.default))
            default = f"nextval({literal(self._ddl.preparer.format_sequence(column.default))})"
        else:
            default = self._ddl.get_column_default_string(column)
        if default:
            self._declarations.column_defaults[table, column.name] = default

    def _require(self, subject: str, element: Any) -> None:
        self._declarations.prerequisites.append(SchemaObject(subject, (self._sql(element),)))

    def _add_constraint(self, table: TableName, constraint: Any) -> None:
        sqlalchemy = self._sqlalchemy
        is_index = isinstance(constraint, sqlalchemy.Index)
        if is_index and not constraint.unique:
            return
        if self._is_special(constraint):
            create = sqlalchemy.schema.CreateIndex if is_index else sqlalchemy.schema.AddConstraint
            subject = f"the {'unique index' if is_index else 'constraint'} {constraint.name} on {table.name}"
            statements = []
            with contextlib.suppress(sqlalchemy.exc.SQLAlchemyError):
                statements.append(self._sql(create(constraint)))
            self._declarations.constraints[constraint.name or repr(constraint)] = SchemaObject(
                subject, tuple(statements)
            )
        elif isinstance(constraint, sqlalchemy.UniqueConstraint) and isinstance(constraint.name, str):
            columns = frozenset(column.name for column in constraint.columns)
            self._declarations.unique_names[table, columns] = constraint.name

    def _is_special(self, constraint: Any) -> bool:
        """Return whether the constraint is different in PostgreSQL, or exists only there."""
        dialects = sqlalchemy_private.dialects_of(constraint)
        if dialects:
            return "postgresql" in dialects
        options = ("postgresql_where", "postgresql_nulls_not_distinct")
        has_options = any(dict(constraint.dialect_kwargs).get(option) is not None for option in options)
        return has_options or isinstance(constraint, self._postgresql.ExcludeConstraint)


def alembic_caveats(schema: Schema, project: str = PROJECT_DIRECTORY) -> list[str]:
    """Return a caveat if the project may have constraints that its test database has never got from Alembic."""
    migrations = sorted(_migrations(project))
    if not migrations:
        return []
    if ("version_num",) not in schema.columns.values():  # the table itself can be renamed
        return [NOT_MIGRATED]
    if not isinstance(schema, SqliteSchema):
        return []
    conditional = [path for path in migrations if _may_constrain_only_postgres(path)]
    if len(conditional) > 1:
        return [ONLY_SQLITE.format(f"a migration such as {conditional[0].name}")]
    return [ONLY_SQLITE.format(f"the migration {path.name}") for path in conditional]


def _may_constrain_only_postgres(migration: Path) -> bool:
    source = migration.read_text(errors="replace")
    return bool(_DEPENDS_ON_DIALECT.search(source) and _CONSTRAINT.search(source))


def _migrations(project: str) -> Iterator[Path]:
    for directory, children, files in os.walk(project):
        if "env.py" in files and "versions" in children:
            yield from Path(directory, "versions").rglob("*.py")
        is_too_deep = len(Path(directory).relative_to(project).parts) == _MAX_DEPTH
        if is_too_deep or "pyvenv.cfg" in files:
            children.clear()
        children[:] = [name for name in children if not name.startswith(".") and name not in _NOT_SOURCE]
