"""Django's ORM."""

import contextlib
import functools
import importlib
import importlib.util
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from fencepost.patching import patched
from fencepost.web.orms.base import Address, Statement, Trace
from fencepost.web.orms.django_tables import create_tables
from fencepost.web.records import OrmName, Snapshot, UnsupportedStack

MODULE = "django.db.backends.utils"
ALIAS = "default"

_DATABASE_SETTINGS = ("ATOMIC_REQUESTS", "AUTOCOMMIT")
_PORTABLE_OPTIONS = ("isolation_level", "server_side_binding")


@contextlib.contextmanager
def hook(trace: Trace, module: Any) -> Iterator[None]:
    def tracing(execute: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(execute)
        def traced(cursor: Any, sql: Any, *arguments: Any) -> Any:
            wrapper = cursor.db
            statement = Statement(
                sql=str(sql),
                orm=OrmName.DJANGO,
                database=_primary_of(wrapper.alias, wrapper.settings_dict),
                vendor=wrapper.vendor,
                connection=wrapper.connection,
            )
            trace(statement)
            return execute(cursor, sql, *arguments)

        return traced

    cursors = module.CursorWrapper
    with (
        patched(cursors, "_execute", tracing(cursors._execute)),  # noqa: SLF001 - `execute_wrapper` is per connection
        patched(cursors, "_executemany", tracing(cursors._executemany)),  # noqa: SLF001 - as above
    ):
        yield


class DjangoRedirection:
    """Implements ``Redirection``."""

    def __init__(self, address: Address, settings: Mapping[str, object], before_statement: Callable[[], None]) -> None:
        if not any(map(importlib.util.find_spec, ("psycopg", "psycopg2"))):
            raise UnsupportedStack("needs a PostgreSQL driver for Django; run pip install psycopg2-binary")
        connections = _django("db").connections
        # A connection that is garbage-collected would be closed.
        self._inherited = connections._connections  # noqa: SLF001 - no public method forgets those of all threads
        connections._connections = type(connections)()._connections  # noqa: SLF001 - as above
        for alias, database in list(connections.settings.items()):
            connections.settings[alias] = _redirected(alias, database, address, settings)
        _django("db.utils").load_backend("django.db.backends.postgresql")  # so that no replay has to

        for name, value in {"DEBUG_PROPAGATE_EXCEPTIONS": False, **settings}.items():
            if name not in _DATABASE_SETTINGS:
                setattr(_django("conf").settings, name, value)
        wrappers = _django("db.backends.base.base").BaseDatabaseWrapper
        _announce(_django("db.backends.utils").CursorWrapper, "_execute_with_wrappers", before_statement)
        _announce(wrappers, "_commit", before_statement)
        _announce(wrappers, "_rollback", before_statement)

    def create_tables(self, snapshot: Snapshot) -> list[str]:
        return create_tables(_django("db").connections[ALIAS], snapshot)

    def begin_request(self) -> None:
        """Do nothing: Django connects when it has to."""

    def end_request(self, *, has_succeeded: bool) -> None:
        """Do nothing: Django has ended its transactions."""


def _django(module: str) -> Any:
    return importlib.import_module(f"django.{module}")


def _primary_of(alias: str, database: Mapping[str, Any]) -> str:
    return str(database.get("TEST", {}).get("MIRROR") or alias)


def _redirected(
    alias: str, database: dict[str, Any], address: Address, settings: Mapping[str, object]
) -> dict[str, Any]:
    """Return the settings of a database for replays. A replica is read without any lag."""
    if _primary_of(alias, database) != ALIAS:
        return database | {"ENGINE": "django.db.backends.dummy", "ATOMIC_REQUESTS": False}
    options = {name: value for name, value in database["OPTIONS"].items() if name in _PORTABLE_OPTIONS}
    redirected = database | {
        "ENGINE": "django.db.backends.postgresql",
        "HOST": address.host,
        "PORT": address.port,
        "USER": address.user,
        "PASSWORD": address.password,
        "NAME": address.database,
        "OPTIONS": {} if "sqlite" in database["ENGINE"] else options,
        "CONN_MAX_AGE": None,
        "CONN_HEALTH_CHECKS": False,
    }
    if alias == ALIAS:
        redirected |= {name: value for name, value in settings.items() if name in _DATABASE_SETTINGS}
    return redirected


def _announce(owner: type, name: str, announce: Callable[[], None]) -> None:
    method = getattr(owner, name)

    @functools.wraps(method)
    def announced(*arguments: Any, **options: Any) -> Any:
        announce()
        return method(*arguments, **options)

    setattr(owner, name, announced)
