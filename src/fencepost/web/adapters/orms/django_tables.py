"""Creates the tables of a Django project in the copy: by its migrations if possible, and else from its models."""

import contextlib
import re
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any

import pytest

from fencepost.races.values import error_text
from fencepost.web.adapters import django_private
from fencepost.web.adapters.django_private import django_module
from fencepost.web.adapters.patchers import active_patchers
from fencepost.web.data.recordings import Snapshot
from fencepost.web.data.schemas import (
    THE_COPY,
    OrmSchema,
    PostgresSchema,
    Schema,
    TableName,
    missing_extension,
    table_keys,
)

FROM_MODELS = f"{THE_COPY} lacks any constraint that only a migration creates"
FROM_TESTS = f"{THE_COPY} has only the constraints of the models and of the test database"

_CREATE_EXTENSION = re.compile(r'\bCREATE\s+EXTENSION\s+(?:IF\s+NOT\s+EXISTS\s+)?("?([\w-]+)"?[^;]*;?)', re.IGNORECASE)
_DEFINES_COLUMN = re.compile(r"\bCREATE\s+TABLE\b|\b(ADD|ALTER)\s+COLUMN\b", re.IGNORECASE)
_COLUMNS_OF_CACHE = ("cache_key", "value", "expires")
"""Those of a table of ``DatabaseCache``, which has neither a model nor a migration."""
_UNDEFINED = ("42883", "42704", "3F000")
"""The SQLSTATEs for a function, an object such as an operator class, and a schema that do not exist."""


def create_tables(connection: Any, snapshot: Snapshot, migration_failure: str) -> OrmSchema:
    # A test may have installed further apps.
    models = django_module("apps").apps.get_models(include_auto_created=True, include_swapped=True)
    _undo_overrides()
    _undo_mocks()
    orm_schema = (
        _start_over(connection, migration_failure) if migration_failure else _migrate(connection, snapshot.schema)
    )
    if caches := [name for name, table in snapshot.tables.items() if table.columns == _COLUMNS_OF_CACHE]:
        django_module("core.management").call_command("createcachetable", *caches, verbosity=0)
    missing = snapshot.tables.keys() - set(connection.introspection.table_names())
    if missing:
        by_table = _models_by_table(models, missing)
        _create_from_models(connection, by_table.values())
        orm_schema.column_types = _column_types(connection, by_table, snapshot.schema)
        orm_schema.has_migrated = False  # so that these get the unique indexes of the test database
    return orm_schema


def _undo_overrides() -> None:
    """Undo the test's settings. All tests share the tables, which must not depend on the one that comes first."""
    django_private.undo_overridden_settings()
    apps = django_module("apps").apps
    while apps.stored_app_configs:
        apps.unset_installed_apps()
    router = django_module("db").router
    router.routers = type(router)().routers


def _undo_mocks() -> None:
    """Undo the patches of the test. A migration may call what this test has replaced."""
    for patcher in reversed(active_patchers()):
        with contextlib.suppress(Exception):  # if that matters, the migrations fail, and the summary says so
            if isinstance(patcher, pytest.MonkeyPatch):
                patcher.undo()
            else:
                patcher.__exit__(None, None, None)


def _migrate(connection: Any, schema: Schema) -> OrmSchema:
    extensions = Extensions(connection)
    with connection.execute_wrapper(extensions):
        extensions.create_those_of(schema)
        django_private.forget_postgis_types()  # a data migration needs those that exist only now
        connection.close()
        orm_schema = _run_migrations(connection)
    orm_schema.caveats += extensions.caveats
    return orm_schema


def _run_migrations(connection: Any) -> OrmSchema:
    command = django_module("core.management.commands.migrate").Command()  # pytest-django and projects replace it
    try:
        django_module("core.management").call_command(
            command, run_syncdb=True, interactive=False, skip_checks=True, verbosity=0
        )
    except Exception as error:  # noqa: BLE001 - a migration may have been written for SQLite only
        return _start_over(connection, error_text(error))
    if _skips_migrations():
        return OrmSchema([f"{FROM_MODELS}, because the tests run without migrations"])
    return OrmSchema(has_migrated=True)


def _start_over(connection: Any, failure: str) -> OrmSchema:
    connection.close()
    connection.connect()  # a failed schema editor may have left its atomic block open
    with connection.cursor() as cursor:
        cursor.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    return OrmSchema([f"{FROM_TESTS}, because the migrations fail on PostgreSQL ({failure})"])


def _skips_migrations() -> bool:
    """Return whether the migrations of any app are turned off, as by ``--no-migrations``."""
    loader = django_module("db.migrations.loader").MigrationLoader
    apps = django_module("apps").apps.get_app_configs()
    return any(loader.migrations_module(app.label)[0] is None for app in apps)


def _models_by_table(models: Iterable[Any], tables: Collection[str]) -> dict[str, Any]:
    by_table: dict[str, Any] = {}
    for model in models:
        meta = model._meta  # noqa: SLF001 - documented
        if meta.db_table in tables and not meta.proxy:
            by_table.setdefault(meta.db_table, model)
    return by_table


def _create_from_models(connection: Any, models: Iterable[Any]) -> None:
    """Create the tables of these models. Tests also create tables for themselves, as for unmanaged models."""
    # If a model does not suit PostgreSQL, the tables are created from the test database and the types of the fields.
    with contextlib.suppress(django_module("db").Error), connection.schema_editor() as editor:
        for model in models:
            # The table of a many-to-many field comes with its model.
            if not model._meta.auto_created:  # noqa: SLF001 - documented
                editor.create_model(model)


def _column_types(connection: Any, models: Mapping[str, Any], schema: Schema) -> dict[tuple[TableName, str], str]:
    names = {key: table for table, key in table_keys(schema.columns).items()}
    types = {}
    for key, model in models.items():
        for field in model._meta.local_concrete_fields:  # noqa: SLF001 - documented
            if column_type := field.db_type(connection):
                types[names[key], field.column] = column_type
    return types


class Extensions:
    """An execute wrapper that lets migrations continue if the server lacks an extension.

    The copy then keeps the constraints that they create.
    """

    def __init__(self, connection: Any) -> None:
        self.caveats: list[str] = []
        self._connection = connection
        self._lacks_any = False
        with connection.cursor() as cursor:
            cursor.execute("SELECT name FROM pg_available_extensions")
            self._available = {name for (name,) in cursor.fetchall()}

    def create_those_of(self, schema: Schema) -> None:
        """Create the extensions that the database of the tests has.

        Migrations may count on an extension that an administrator has created, as in the tests.
        """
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
    """Execute a statement directly on the driver. Django's own savepoints would pass through the wrapper."""
    with driver.cursor() as cursor:
        cursor.execute(sql)
