"""A pytest plugin that renames the tables and columns of the project under test, and changes nothing else."""

import itertools
import sys
from pathlib import Path

import pytest

LOGS = ("audit", "history", "log", "notifications")
COLUMNS = ("views", "position", "last_seen", "price", "owner_id", "status", "hits", "sort_order", "updated")


def pytest_addoption(parser):
    parser.addoption("--names", choices=["meaningless", "misleading"])


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config):
    """pytest-django loads the models in this hook."""
    if not early_config.getini("DJANGO_SETTINGS_MODULE"):
        return
    from django.db.models.signals import class_prepared  # noqa: PLC0415

    names = Names(early_config.known_args_namespace.names)

    def rename(sender, **_):
        if is_of_project(sender, early_config.rootpath):
            sender._meta.db_table = names.table()  # noqa: SLF001
            for field, name in zip(sender._meta.local_fields, names.columns(), strict=False):  # noqa: SLF001
                field.column = field.db_column = name

    class_prepared.connect(rename, weak=False)


def pytest_collection_finish(session):
    if "sqlalchemy.orm" not in sys.modules:
        return
    names = Names(session.config.getoption("names"))
    for base in sys.modules["sqlalchemy.orm"].DeclarativeBase.__subclasses__():
        if is_of_project(base, session.config.rootpath):
            for table in base.metadata.sorted_tables:
                table.name = table.fullname = names.table()
                for column, name in zip(table.columns, names.columns(), strict=False):
                    column.name = name


def is_of_project(model, root):
    file = getattr(sys.modules.get(model.__module__), "__file__", None)
    return file is not None and Path(file).is_relative_to(root)


class Names:
    def __init__(self, style):
        self._misleads = style == "misleading"
        self._number = 0

    def table(self):
        self._number += 1
        return f"t{self._number}_{LOGS[self._number % len(LOGS)]}" if self._misleads else f"t{self._number}"

    def columns(self):
        """Each table begins with another one, so that every name gets to the columns that matter."""
        if not self._misleads:
            return (f"c{number}" for number in itertools.count())
        start = self._number % len(COLUMNS)
        return COLUMNS[start:] + COLUMNS[:start]
