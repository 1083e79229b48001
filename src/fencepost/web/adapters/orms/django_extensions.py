"""Lets Django's migrations continue if the server lacks an extension, so that the copy keeps their constraints."""

import contextlib
import re
from collections.abc import Callable
from typing import Any

from fencepost.web.adapters.django_modules import django_module
from fencepost.web.data.schemas import THE_COPY, PostgresSchema, Schema, missing_extension

_CREATE_EXTENSION = re.compile(r'\bCREATE\s+EXTENSION\s+(?:IF\s+NOT\s+EXISTS\s+)?("?([\w-]+)"?[^;]*;?)', re.IGNORECASE)
_DEFINES_COLUMN = re.compile(r"\bCREATE\s+TABLE\b|\b(ADD|ALTER)\s+COLUMN\b", re.IGNORECASE)
_UNDEFINED = ("42883", "42704", "3F000")
"""The SQLSTATEs for a function, an object such as an operator class, and a schema that do not exist."""


class Extensions:
    """An execute wrapper for the connection that migrates."""

    def __init__(self, connection: Any) -> None:
        self.caveats: list[str] = []
        self._connection = connection
        self._lacks_any = False
        with connection.cursor() as cursor:
            cursor.execute("SELECT name FROM pg_available_extensions")
            self._available = {name for (name,) in cursor.fetchall()}

    def create_those_of(self, schema: Schema) -> None:
        """Migrations may count on an extension that an administrator has created, as in the tests."""
        definitions = schema.definitions if isinstance(schema, PostgresSchema) else ()
        for statement in [each for definition in definitions for each in definition.statements]:
            if _CREATE_EXTENSION.match(statement):
                # If this fails, it does so again when the schema is completed, which reports it.
                with contextlib.suppress(django_module("db").Error), self._connection.cursor() as cursor:
                    cursor.execute(statement)

    def __call__(self, execute: Callable[..., Any], sql: Any, *arguments: Any) -> Any:
        if not isinstance(sql, str):
            return execute(sql, *arguments)
        sql = _CREATE_EXTENSION.sub(self._rewrite, sql)
        if not self._lacks_any or _DEFINES_COLUMN.search(sql):
            return execute(sql, *arguments)
        return self._execute_if_possible(execute, sql, *arguments)

    def _rewrite(self, match: re.Match[str]) -> str:
        name = match[2].lower()
        if name in self._available:
            return f"CREATE EXTENSION IF NOT EXISTS {match[1]}"
        self._lacks_any = True
        self.caveats.append(missing_extension(name))
        return "RESET check_function_bodies;"  # it changes nothing, and is allowed in a DO block, too

    def _execute_if_possible(self, execute: Callable[..., Any], sql: str, *arguments: Any) -> Any:
        """Leave out what needs the extension, such as an index. A later migration cannot do without a column."""
        driver = self._connection.connection
        needs_savepoint = self._connection.in_atomic_block and "SAVEPOINT" not in sql
        if needs_savepoint:
            _run(driver, "SAVEPOINT fencepost")
        result = None
        try:
            result = execute(sql, *arguments)
        except django_module("db").Error as error:
            cause: Any = error.__cause__
            if cause is None or cause.diag.sqlstate not in _UNDEFINED:
                raise
            if needs_savepoint:
                _run(driver, "ROLLBACK TO SAVEPOINT fencepost")
            self.caveats.append(f"{THE_COPY} lacks what a statement of a migration does ({cause.diag.message_primary})")
        if needs_savepoint:
            _run(driver, "RELEASE SAVEPOINT fencepost")
        return result


def _run(driver: Any, sql: str) -> None:
    """Django's own savepoints would pass through the wrapper."""
    with driver.cursor() as cursor:
        cursor.execute(sql)
