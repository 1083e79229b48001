"""Creates the tables of a Django project in the copy: by its migrations if possible, and else from its models."""

import contextlib
from collections.abc import Collection, Iterable, Mapping
from typing import Any

import pytest

from fencepost.races.values import error_text
from fencepost.web.adapters import django_private
from fencepost.web.adapters.django_modules import django_module
from fencepost.web.adapters.orms.django_extensions import Extensions
from fencepost.web.adapters.patchers import active_patchers
from fencepost.web.data.recordings import Snapshot
from fencepost.web.data.schemas import THE_COPY, Declarations, Schema, TableName, table_keys

FROM_MODELS = f"{THE_COPY} lacks any constraint that only a migration creates"
FROM_TESTS = f"{THE_COPY} has only the constraints of the models and of the test database"


def create_tables(connection: Any, snapshot: Snapshot, migration_failure: str) -> Declarations:
    # A test may have installed further apps.
    models = django_module("apps").apps.get_models(include_auto_created=True, include_swapped=True)
    _undo_overrides()
    _undo_mocks()
    declarations = (
        _start_over(connection, migration_failure) if migration_failure else _migrate(connection, snapshot.schema)
    )
    missing = snapshot.tables.keys() - set(connection.introspection.table_names())
    if missing:
        by_table = _models_by_table(models, missing)
        _create_from_models(connection, by_table.values())
        declarations.column_types = _column_types(connection, by_table, snapshot.schema)
        declarations.has_migrated = False  # so that these get the unique indexes of the test database
    return declarations


def _undo_overrides() -> None:
    """All tests share the tables, so those must not depend on the settings of the one that happens to be first."""
    django_private.undo_overridden_settings()
    apps = django_module("apps").apps
    while apps.stored_app_configs:
        apps.unset_installed_apps()
    router = django_module("db").router
    router.routers = type(router)().routers


def _undo_mocks() -> None:
    """A migration may call what this test has replaced."""
    for patcher in reversed(active_patchers()):
        with contextlib.suppress(Exception):  # if that matters, the migrations fail, and the summary says so
            if isinstance(patcher, pytest.MonkeyPatch):
                patcher.undo()
            else:
                patcher.__exit__(None, None, None)


def _migrate(connection: Any, schema: Schema) -> Declarations:
    extensions = Extensions(connection)
    with connection.execute_wrapper(extensions):
        extensions.create_those_of(schema)
        declarations = _run_migrations(connection)
    declarations.caveats += extensions.caveats
    return declarations


def _run_migrations(connection: Any) -> Declarations:
    command = django_module("core.management.commands.migrate").Command()  # pytest-django and projects replace it
    try:
        django_module("core.management").call_command(
            command, run_syncdb=True, interactive=False, skip_checks=True, verbosity=0
        )
    except Exception as error:  # noqa: BLE001 - a migration may have been written for SQLite only
        return _start_over(connection, error_text(error))
    if _skips_migrations():
        return Declarations([f"{FROM_MODELS}, because the tests run without migrations"])
    return Declarations(has_migrated=True)


def _start_over(connection: Any, failure: str) -> Declarations:
    connection.close()
    connection.connect()  # a failed schema editor may have left its atomic block open
    with connection.cursor() as cursor:
        cursor.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    return Declarations([f"{FROM_TESTS}, because the migrations fail on PostgreSQL ({failure})"])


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
    """Tests also create tables for themselves, as for unmanaged models."""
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
