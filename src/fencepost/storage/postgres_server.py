"""TRANSITIONAL: the old names, for the old engine."""

import sqlite3
from contextlib import AbstractContextManager
from typing import Any

from fencepost.exercises.postgres_rows import PostgresRows, RowsUnavailable
from fencepost.guard.addresses import ServerKind
from fencepost.storage.own_server import given
from fencepost.storage.postgres import Postgres


class _Rows(AbstractContextManager["_Rows"]):
    def __init__(self, tables: Any, path: str) -> None:
        self.tables = tables
        self.rows = PostgresRows(tables.storage, path, {name: form._fields for name, form in tables.forms.items()})

    def __exit__(self, *_: object) -> None:
        self.rows.__exit__()

    def read(self) -> Any:
        try:
            return self.tables.state(*map(self.tables.made, self.tables.forms, self.rows.read()))
        except RowsUnavailable as error:
            raise sqlite3.OperationalError(str(error)) from error

    def write(self, state: Any) -> None:
        try:
            self.rows.write(state)
        except RowsUnavailable as error:
            raise sqlite3.OperationalError(str(error)) from error


def old_storage() -> Any:
    from fencepost.transitional import OldStorageNames, forever, instruments, resources  # noqa: PLC0415

    class OldPostgres(OldStorageNames, Postgres):
        Rows = _Rows

    storage = OldPostgres(instruments, resources, given(ServerKind.POSTGRES))
    for interceptor in storage.interceptors():
        forever.enter_context(interceptor.installed())
    return storage
