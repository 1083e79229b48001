"""Lets an ORM execute its statements as the twin of the test's user."""

import contextlib
import copy
import functools
import importlib
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.web.adapters import django_private
from fencepost.web.adapters.django_private import django_module
from fencepost.web.data.recordings import OrmName
from fencepost.web.data.translation import Translator


@contextlib.contextmanager
def translating(orm: OrmName, translator: Translator) -> Iterator[None]:
    """Translate the statements of all threads within the context."""
    if orm is OrmName.DJANGO:
        with _django_statements(translator), _forced_user(translator):
            yield
    else:
        with _sqlalchemy_statements(translator):
            yield


class _SwappingCursor:
    """Wraps a cursor of the driver, and returns the rows of one statement as the twin sees them."""

    def __init__(self, cursor: Any, sql: str, translator: Translator) -> None:
        self.wrapped = cursor
        self._sql = sql
        self._translator = translator
        self._names = tuple(column[0] for column in cursor.description or ())

    def __getattr__(self, name: str) -> Any:
        return getattr(self.wrapped, name)

    def __iter__(self) -> Iterator[Any]:
        return map(self._swapped, self.wrapped)

    def fetchone(self) -> Any:
        row = self.wrapped.fetchone()
        return row and self._swapped(row)

    def fetchmany(self, *arguments: Any, **options: Any) -> list[Any]:
        return list(map(self._swapped, self.wrapped.fetchmany(*arguments, **options)))

    def fetchall(self) -> list[Any]:
        return list(map(self._swapped, self.wrapped.fetchall()))

    def _swapped(self, row: Any) -> Any:
        # A server-side cursor has a description only once it has fetched, and an exhausted one may have none.
        self._names = self._names or tuple(column[0] for column in self.wrapped.description)
        return self._translator.row(row, lambda: _result_columns(self._sql, self._names))


@functools.cache
def _result_columns(sql: str, names: Sequence[str]) -> Any:
    """Call ``result_columns``, which is imported only now.

    The parser is large, and would make each fork of the test process slower.
    """
    return importlib.import_module("fencepost.web.adapters.orms.result_columns").result_columns(sql, names)


def _django_statements(translator: Translator) -> contextlib.AbstractContextManager[None]:
    cursors = django_module("db.backends.utils").CursorWrapper
    execute = getattr(cursors, django_private.EXECUTE_WITH_WRAPPERS)

    def translated(cursor: Any, sql: Any, parameters: Any, many: bool, executor: Any) -> Any:  # noqa: FBT001 - Django's
        if many:
            parameters = [translator.parameters(str(sql), each) for each in parameters]
        else:
            parameters = translator.parameters(str(sql), parameters)
        if isinstance(cursor.cursor, _SwappingCursor):  # of its previous statement
            cursor.cursor = cursor.cursor.wrapped
        result = execute(cursor, sql, parameters, many, executor)
        if translator.swapped_columns:
            cursor.cursor = _SwappingCursor(cursor.cursor, str(sql), translator)
        return result

    return patched(cursors, django_private.EXECUTE_WITH_WRAPPERS, translated)


def _forced_user(translator: Translator) -> contextlib.AbstractContextManager[None]:
    """Return a context in which REST framework authenticates the twin of a forced user.

    After ``force_authenticate``, no statement loads the user. Yet a view may compare it with the owner of a row.
    """
    requests = sys.modules.get("rest_framework.request")
    if requests is None:
        return contextlib.nullcontext()
    authenticate = requests.ForcedAuthentication.authenticate

    def as_twin(authenticator: Any, request: Any) -> tuple[Any, ...]:
        user_and_token = authenticate(authenticator, request)
        return tuple(_twin_of(each, translator) for each in user_and_token)

    return patched(requests.ForcedAuthentication, "authenticate", as_twin)


def _twin_of(instance: Any, translator: Translator) -> Any:
    if not isinstance(instance, django_module("db.models").Model):
        return instance
    twin = copy.copy(instance)
    values = vars(twin)
    for field in instance._meta.concrete_fields:  # noqa: SLF001 - documented
        column = f"{field.model._meta.db_table}.{field.column}"  # noqa: SLF001 - documented
        if field.attname in values and column not in translator.swapped_columns:
            values[field.attname] = translator.value([column], values[field.attname])
    return twin


@contextlib.contextmanager
def _sqlalchemy_statements(translator: Translator) -> Iterator[None]:
    sqlalchemy: Any = importlib.import_module("sqlalchemy")

    def translated(_connection: object, _cursor: object, sql: str, parameters: Any, *_: object) -> tuple[str, Any]:
        # SQLAlchemy also speaks of `executemany` for one INSERT with many rows, which has one set of parameters.
        if isinstance(parameters, list) and all(isinstance(each, Mapping | tuple) for each in parameters):
            return sql, [translator.parameters(sql, each) for each in parameters]
        return sql, translator.parameters(sql, parameters)

    def swap_rows(_connection: object, cursor: Any, sql: str, _values: object, context: Any, _is_many: object) -> None:
        if translator.swapped_columns and context is not None and context.cursor is cursor:
            context.cursor = _SwappingCursor(cursor, sql, translator)

    before = (sqlalchemy.engine.Engine, "before_cursor_execute", translated)
    after = (sqlalchemy.engine.Engine, "after_cursor_execute", swap_rows)
    sqlalchemy.event.listen(*before, retval=True)
    sqlalchemy.event.listen(*after)
    try:
        yield
    finally:
        sqlalchemy.event.remove(*before)
        sqlalchemy.event.remove(*after)
