"""Creates the tables of a Django project in the copy: by its migrations if possible, and else from its models."""

import importlib
from collections.abc import Collection
from typing import Any

from fencepost.races.values import error_text
from fencepost.web.records import Snapshot

FROM_MODELS = "the copy lacks any constraint that only a migration creates"


def create_tables(connection: Any, snapshot: Snapshot) -> list[str]:
    """Return the caveats for the summary."""
    caveats = []
    try:
        _django("core.management.commands.migrate")
        _django("core.management").call_command(
            "migrate", run_syncdb=True, interactive=False, skip_checks=True, verbosity=0
        )
    except Exception as error:  # noqa: BLE001 - a migration may have been written for SQLite only
        caveats.append(f"{FROM_MODELS}, because the migrations fail on PostgreSQL ({error_text(error)})")
        connection.close()
        with connection.cursor() as cursor:
            cursor.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    else:
        if _skips_migrations(connection):
            caveats.append(f"{FROM_MODELS}, because the tests run without migrations")
    _create_from_models(connection, snapshot.tables.keys() - set(connection.introspection.table_names()))
    return caveats


def _django(module: str) -> Any:
    return importlib.import_module(f"django.{module}")


def _skips_migrations(connection: Any) -> bool:
    """Return whether the migrations of any app are turned off, as by ``--no-migrations``."""
    if not connection.settings_dict["TEST"].get("MIGRATE", True):
        return False  # only the test runner obeys this, so they have run here
    loader = _django("db.migrations.loader").MigrationLoader
    apps = _django("apps").apps.get_app_configs()
    return any(loader.migrations_module(app.label)[0] is None for app in apps)


def _create_from_models(connection: Any, tables: Collection[str]) -> None:
    """Tests also create tables for themselves, as for unmanaged models."""
    models: dict[str, Any] = {}
    for model in _django("apps").apps.get_models(include_swapped=True):
        meta = model._meta  # noqa: SLF001 - documented
        if meta.db_table in tables and not meta.proxy:
            models.setdefault(meta.db_table, model)
    with connection.schema_editor() as editor:
        for model in models.values():
            editor.create_model(model)
