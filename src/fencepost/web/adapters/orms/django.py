"""The adapter for Django's ORM."""

import contextlib
import functools
import sys
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from fencepost.base.patching.attributes import patch_permanently, patched
from fencepost.web.adapters import django_private
from fencepost.web.adapters.django_private import django_module
from fencepost.web.adapters.orms.base import (
    MISSES_COPY,
    Address,
    BeforeStatement,
    OrmStatement,
    Trace,
    is_orm_executing,
    text_of,
)
from fencepost.web.adapters.orms.django_tables import create_tables
from fencepost.web.adapters.stacks import calling_frames, request_stack, tracking_awaits
from fencepost.web.data.obstacles import NotExamined, UnsupportedStack
from fencepost.web.data.production_settings import DJANGO_DATABASE_SETTINGS, ISOLATION_LEVEL
from fencepost.web.data.recordings import OrmName, Snapshot
from fencepost.web.data.schemas import OrmSchema

MODULE = "django.db.backends.utils"
ALIAS = "default"

_POSTGRESQL_ENGINE = "django.db.backends.postgresql"
_POSTGIS_ENGINE = "django.contrib.gis.db.backends.postgis"
_PORTABLE_OPTIONS = ("isolation_level", "server_side_binding")


@contextlib.contextmanager
def hook(trace: Trace, module: Any) -> Iterator[None]:
    def tracing(execute: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(execute)
        def traced(cursor: Any, sql: Any, *arguments: Any) -> Any:
            with is_orm_executing.set(True):
                trace(_statement(cursor.db, text_of(sql, cursor.cursor)))
                return execute(cursor, sql, *arguments)

        return traced

    cursors = module.CursorWrapper
    django_private.check_for_recording(cursors)
    call = cursors.callproc

    @functools.wraps(call)
    def traced_call(cursor: Any, procname: Any, *arguments: Any, **options: Any) -> Any:
        with is_orm_executing.set(True):
            trace(_statement(cursor.db, f"SELECT {text_of(procname, cursor.cursor)}()"))
            return call(cursor, procname, *arguments, **options)

    with contextlib.ExitStack() as stack:
        for name in django_private.DRIVER_CALLS:
            stack.enter_context(patched(cursors, name, tracing(getattr(cursors, name))))
        stack.enter_context(patched(cursors, "callproc", traced_call))
        stack.enter_context(tracking_awaits())
        yield


def _statement(wrapper: Any, sql: str) -> OrmStatement:
    is_default = _is_default(wrapper.alias, django_module("db").connections.settings)
    return OrmStatement(
        sql=sql,
        orm=OrmName.DJANGO,
        database=ALIAS if is_default else wrapper.alias,
        vendor=wrapper.vendor,
        connection=wrapper.connection,
        obstacle=None if is_default else _other_database(wrapper.alias),
        is_for_update=lambda: django_private.runs_select_for_update(calling_frames()),
    )


class DjangoRedirection:
    """The ``Redirection`` of Django's ORM."""

    def __init__(self, address: Address, settings: Mapping[str, object], before_statement: BeforeStatement) -> None:
        django_private.check_for_replays()
        self._address = address
        self._before_statement = before_statement
        self._has_missed_copy = False
        connections = django_module("db").connections
        engine = _engine_for(connections[ALIAS])
        django_private.forget_postgis_types()
        # A connection that is garbage-collected would be closed.
        self._inherited = django_private.forget_connections(connections)
        databases = dict(connections.settings)
        for alias in databases:
            connections.settings[alias] = _redirected(alias, databases, engine, address, settings)

        for name, value in {"DEBUG_PROPAGATE_EXCEPTIONS": False, **settings}.items():
            if name not in (*DJANGO_DATABASE_SETTINGS, ISOLATION_LEVEL):
                setattr(django_module("conf").settings, name, value)
        wrappers = django_module("db.backends.base.base").BaseDatabaseWrapper
        if "sqlite" in databases[ALIAS]["ENGINE"] and not django_module("conf").settings.USE_TZ:
            patch_permanently(wrappers, "timezone_name", "UTC")  # in which the snapshot's naive times have been loaded
        cursors = django_module("db.backends.utils").CursorWrapper
        for method in (django_private.EXECUTE_WITH_WRAPPERS, "callproc"):
            _call_before(cursors, method, lambda cursor: self._announce(cursor.db))
        for method in django_private.TRANSACTION_ENDS:
            _call_before(wrappers, method, self._announce)

    @staticmethod
    def load_drivers() -> None:
        try:
            django_module("db.backends.postgresql.base")
        except django_module("core.exceptions").ImproperlyConfigured as error:
            reason = f"needs a PostgreSQL driver for Django ({error}); run pip install psycopg2-binary"
            raise UnsupportedStack(reason) from None

    def create_tables(self, snapshot: Snapshot, migration_failure: str) -> OrmSchema:
        return create_tables(django_module("db").connections[ALIAS], snapshot, migration_failure)

    async def commit_injected(self) -> None:
        """Do nothing: Django ends its transactions itself."""

    def new_session(self, *, is_async: bool) -> object:  # noqa: ARG002 - part of the protocol
        raise TypeError("with Django's ORM, an invariant takes no argument")

    def require_copy(self) -> None:
        if self._has_missed_copy:
            raise NotExamined(MISSES_COPY)

    def _announce(self, connection: Any) -> None:
        if connection.settings_dict["HOST"] != self._address.host:  # the application has kept a reference to it
            self._has_missed_copy = True  # and may catch the exception
            self.require_copy()
        self._before_statement(request_stack())


def request_transaction() -> contextlib.AbstractContextManager[object]:
    """Return the transaction that ``ATOMIC_REQUESTS`` gives a view, or else an empty context."""
    is_in_use = MODULE in sys.modules and django_module("conf").settings.configured
    is_atomic = is_in_use and django_module("db").connections.settings[ALIAS]["ATOMIC_REQUESTS"]
    return django_module("db.transaction").atomic() if is_atomic else contextlib.nullcontext()


def _is_default(alias: str, databases: Mapping[str, Mapping[str, Any]]) -> bool:
    """Return whether an alias leads to the default database, or to a replica of it."""
    if alias == ALIAS:
        return True
    database = databases.get(alias, {})
    if database.get("TEST", {}).get("MIRROR") == ALIAS:
        return True
    return all(database.get(name) == databases[ALIAS].get(name) for name in ("ENGINE", "HOST", "PORT", "NAME"))


def _other_database(alias: str) -> UnsupportedStack:
    return UnsupportedStack(f"uses the database {alias!r}; only the default database and its replicas are supported")


def _engine_for(connection: Any) -> str:
    """Return Django's own engine that can stand in for that of the tests. GeoDjango's fields need that of PostGIS."""
    uses_postgis = connection.vendor == "postgresql" and connection.features.gis_enabled
    return _POSTGIS_ENGINE if uses_postgis else _POSTGRESQL_ENGINE


def _redirected(
    alias: str, databases: Mapping[str, dict[str, Any]], engine: str, address: Address, settings: Mapping[str, object]
) -> dict[str, Any]:
    """Return the settings of a database for replays. A replica is read without any lag."""
    database = databases[alias]
    if not _is_default(alias, databases):
        return database | {"ENGINE": "django.db.backends.dummy", "ATOMIC_REQUESTS": False}
    options = {name: value for name, value in database["OPTIONS"].items() if name in _PORTABLE_OPTIONS}
    if "sqlite" in database["ENGINE"]:
        options = {}
    if level := settings.get(ISOLATION_LEVEL):
        levels = django_module("db.backends.postgresql.psycopg_any").IsolationLevel
        options["isolation_level"] = levels[str(level).replace(" ", "_")]
    redirected = database | {
        "ENGINE": engine,
        "HOST": address.host,
        "PORT": address.port,
        "USER": address.user,
        "PASSWORD": address.password,
        "NAME": address.database,
        "OPTIONS": options,
        "CONN_MAX_AGE": None,
        "CONN_HEALTH_CHECKS": False,
    }
    if alias == ALIAS:
        redirected |= {name: value for name, value in settings.items() if name in DJANGO_DATABASE_SETTINGS}
    return redirected


def _call_before(owner: type, name: str, function: Callable[[Any], None]) -> None:
    method = getattr(owner, name)

    @functools.wraps(method)
    def announced(instance: Any, *arguments: Any, **options: Any) -> Any:
        function(instance)
        return method(instance, *arguments, **options)

    patch_permanently(owner, name, announced)
