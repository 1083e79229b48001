"""All uses of Django's private attributes. See ``fencepost.base.private``. ``Model._meta`` is public."""

import importlib
import sys
from collections.abc import Collection, Iterable
from types import FrameType
from typing import Any

from fencepost.base.patching.attributes import patch_permanently
from fencepost.base.private import Library

# ruff: noqa: SLF001 - that is what this module is for

DJANGO = Library("Django", "django")

# Methods that are wrapped for all connections. The public `execute_wrapper` is for one, and does not see a commit.
DRIVER_CALLS = ("_execute", "_executemany")
"""The methods of ``CursorWrapper`` that call the driver."""
EXECUTE_WITH_WRAPPERS = "_execute_with_wrappers"
"""The method of ``CursorWrapper`` behind both ``execute`` and ``executemany``."""
TRANSACTION_ENDS = ("_commit", "_rollback")
"""The methods of ``BaseDatabaseWrapper`` that end a transaction."""
VIEW_CALLERS = ("_get_response", "_get_response_async")
"""Methods of ``BaseHandler``, which are looked for in stacks."""


def django_module(name: str) -> Any:
    """Import a module of Django when it is needed, since Django is not a dependency of Fencepost."""
    return importlib.import_module(f"django.{name}")


def check_for_recording(cursors: type) -> None:
    DJANGO.require(cursors, *DRIVER_CALLS)


def check_for_replays() -> None:
    """Check what a replay needs. Call this before any replay, in which the application could catch the error."""
    DJANGO.require(django_module("db.backends.utils").CursorWrapper, EXECUTE_WITH_WRAPPERS)
    DJANGO.require(django_module("db.backends.base.base").BaseDatabaseWrapper, *TRANSACTION_ENDS)
    DJANGO.require(django_module("core.handlers.base").BaseHandler, *VIEW_CALLERS)
    locmem = django_module("core.cache.backends.locmem")
    DJANGO.require(locmem, "_caches")
    DJANGO.require(locmem.LocMemCache(__name__, {}), "_cache", "_expire_info", "_delete")
    template_backends()


def runs_select_for_update(frames: Iterable[FrameType]) -> bool:
    """Return whether the innermost query on a stack has ``select_for_update()``."""
    for frame in frames:
        if frame.f_globals.get("__name__") == "django.db.models.sql.compiler" and "self" in frame.f_locals:
            return bool(DJANGO.get(frame.f_locals["self"].query, "select_for_update"))
    return False


def forget_connections(handler: Any) -> object:
    """Forget the connections of all threads, without closing them. Return what holds them."""
    inherited = DJANGO.get(handler, "_connections")
    handler._connections = type(handler)()._connections
    return inherited


def forget_postgis_types() -> None:
    """Make the next connection look up the ids of PostGIS's types again. They differ from one database to another."""
    if postgis := sys.modules.get("django.contrib.gis.db.backends.postgis.base"):
        for by_alias in DJANGO.get(postgis.DatabaseWrapper, "_type_infos").values():
            by_alias.clear()


def existing_connection(handler: Any, alias: str) -> Any:
    """Return the connection with this alias, or None rather than create one."""
    return getattr(DJANGO.get(handler, "_connections"), alias, None)


def undo_overridden_settings() -> None:
    """Undo every ``override_settings``. Only an override itself has a public way to undo it."""
    conf = django_module("conf")
    holder = DJANGO.get(conf.settings, "_wrapped")
    while isinstance(getattr(holder, "default_settings", None), conf.Settings | conf.UserSettingsHolder):
        holder = holder.default_settings
    conf.settings._wrapped = holder


def template_backends() -> list[Any]:
    """Return the template backends that exist so far. The public ``all`` would create the missing ones."""
    templates = sys.modules.get("django.template")
    return list(DJANGO.get(templates.engines, "_engines").values()) if templates else []


def cache_location(cache: Any) -> str:
    caches = django_module("core.cache.backends.locmem")._caches
    return str(next(location for location, entries in caches.items() if entries is cache._cache))


def cache_entries(cache: Any) -> list[tuple[str, Any, Any]]:
    """Return the key, the pickled value and the expiry of each entry of a ``LocMemCache``."""
    return [(key, value, cache._expire_info[key]) for key, value in cache._cache.items()]


def store_cache_entry(cache: Any, key: str, value: object, expires_at: float | None) -> None:
    """Write an entry of a ``LocMemCache``. A value of None deletes the entry."""
    if value is None:
        cache._delete(key)
    else:
        cache._cache[key] = value
        cache._expire_info[key] = expires_at


def related_instances(instance: Any) -> dict[str, Any]:
    """Return the instances that a model instance has loaded through its relations, by the name of each."""
    return dict(DJANGO.get(instance._state, "fields_cache"))


def replace_related_instances(instance: Any, related: dict[str, Any]) -> None:
    instance._state.fields_cache = related
    vars(instance).pop("_prefetched_objects_cache", None)


def forget_results(query_set: Any) -> None:
    DJANGO.require(query_set, "_result_cache", "_prefetch_done")
    query_set._result_cache = None
    query_set._prefetch_done = False


def stored_values(instance: Any, names: Collection[str]) -> dict[str, Any] | None:
    """Return these fields of the row of an instance, or None if there is no such row.

    This uses no manager and no ``QuerySet``. A manager might hide the row, and a test might have mocked either.
    """
    query = django_module("db.models.sql").Query(type(instance))
    query.add_q(django_module("db.models").Q(pk=instance.pk))
    query.clear_ordering(force=True)
    query.set_values(list(names))
    rows = list(query.get_compiler(using=instance._state.db or "default").results_iter())
    return dict(zip(names, rows[0], strict=True)) if rows else None


def atomic_blocks() -> list[Any]:
    """Return the ``atomic`` blocks that this thread is within."""
    database = sys.modules.get("django.db")
    connection = existing_connection(database.connections, "default") if database else None
    return list(getattr(connection, "atomic_blocks", ()))


def isolates_test(block: Any) -> bool:
    return bool(DJANGO.get(block, "_from_testcase"))


def forget_sync_thread() -> None:
    """Make asgiref forget the thread that waits in ``async_to_sync``, as that of an async test does."""
    patch_permanently(importlib.import_module("asgiref.sync").AsyncToSync.executors, "current", None, create=True)
