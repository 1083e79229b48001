"""Lets an ORM execute its statements as the twin of the test's user."""

import contextlib
import copy
import importlib
import sys
from collections.abc import Iterator, Mapping
from typing import Any

from fencepost.base.patching import patched
from fencepost.web.orms import django_private
from fencepost.web.orms.django_modules import django_module
from fencepost.web.records import OrmName
from fencepost.web.translation import Translator


@contextlib.contextmanager
def translating(orm: OrmName, translator: Translator) -> Iterator[None]:
    """This applies to all threads."""
    if orm is OrmName.DJANGO:
        with _django_statements(translator), _forced_user(translator):
            yield
    else:
        with _sqlalchemy_statements(translator):
            yield


def _django_statements(translator: Translator) -> contextlib.AbstractContextManager[None]:
    cursors = django_module("db.backends.utils").CursorWrapper
    execute = getattr(cursors, django_private.EXECUTE_WITH_WRAPPERS)

    def translated(cursor: Any, sql: Any, parameters: Any, many: bool, executor: Any) -> Any:  # noqa: FBT001 - Django's
        if many:
            parameters = [translator.parameters(str(sql), each) for each in parameters]
        else:
            parameters = translator.parameters(str(sql), parameters)
        return execute(cursor, sql, parameters, many, executor)

    return patched(cursors, django_private.EXECUTE_WITH_WRAPPERS, translated)


def _forced_user(translator: Translator) -> contextlib.AbstractContextManager[None]:
    """After ``force_authenticate``, no statement loads the user. Yet a view may compare it with the owner of a row."""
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
        if field.attname in values:
            column = f"{field.model._meta.db_table}.{field.column}"  # noqa: SLF001 - documented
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

    event = (sqlalchemy.engine.Engine, "before_cursor_execute", translated)
    sqlalchemy.event.listen(*event, retval=True)
    try:
        yield
    finally:
        sqlalchemy.event.remove(*event)
