"""Tells whether a project may have constraints that the database of its tests has never got from Alembic."""

import os
import re
from collections.abc import Iterator
from pathlib import Path

from fencepost.web.data.project import PROJECT_DIRECTORY
from fencepost.web.data.schemas import THE_COPY, Schema, SqliteSchema

NOT_MIGRATED = f"{THE_COPY} lacks any constraint that only a migration creates, because the tests do not run Alembic"
ONLY_SQLITE = THE_COPY + " lacks any constraint that {} creates only in PostgreSQL, because the tests migrate SQLite"

_MAX_DEPTH = 5
_NOT_SOURCE = ("node_modules", "site-packages", "__pycache__")
_DEPENDS_ON_DIALECT = re.compile(r"\b(dialect|engine)\.name\b|\bpostgresql_(where|nulls_not_distinct)\b")
_CONSTRAINT = re.compile(r"unique(?!=False)|constraint|trigger", re.IGNORECASE)


def alembic_caveats(schema: Schema, project: str = PROJECT_DIRECTORY) -> list[str]:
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
