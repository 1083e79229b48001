"""Shares Django's caches between replays, as Redis or memcached is shared between the processes of a server.

Otherwise each replay would have a private copy, and a lock that is taken with ``cache.add`` would exclude nobody.
Every backend but the database's is replaced with ``LocMemCache``, each operation of which is one step.
"""

import contextvars
import functools
import importlib
import inspect
import sys
from collections.abc import Callable, Mapping
from types import SimpleNamespace
from typing import Any, NoReturn

from fencepost.web.orms import django_private
from fencepost.web.replay.link import Link
from fencepost.web.replay.messages import CacheAccess, CacheChange, CacheEntry, CacheKey
from fencepost.web.stacks import request_stack

# `get_or_set` and `decr` are made of these, as they are with a real server.
_OPERATIONS = ("add", "get", "set", "touch", "incr", "has_key", "delete")
_BULK_OPERATIONS = ("get_many", "set_many", "delete_many", "clear")

_is_within_operation = contextvars.ContextVar("is_within_operation", default=False)


def share_caches(link: Link, request_time: float) -> None:
    configuration = sys.modules.get("django.conf")
    if configuration is None or not configuration.settings.configured:
        return
    locmem = _backend("locmem")
    # On a busy machine, a lock with a short timeout would expire in the middle of a schedule.
    locmem.time = _backend("base").time = SimpleNamespace(time=lambda: request_time)
    for name in (*_OPERATIONS, *_BULK_OPERATIONS):
        setattr(locmem.LocMemCache, name, _shared(name, getattr(locmem.LocMemCache, name), link))
    _replace_backends(link)


def _backend(name: str) -> Any:
    return importlib.import_module(f"django.core.cache.backends.{name}")


def _replace_backends(link: Link) -> None:
    caches = importlib.import_module("django.core.cache").caches
    import_string = importlib.import_module("django.utils.module_loading").import_string
    create_connection = caches.create_connection

    def stand_in(alias: str) -> Any:
        parameters = caches.settings[alias]
        backend = import_string(parameters["BACKEND"])
        if issubclass(backend, _backend("locmem").LocMemCache | _backend("db").DatabaseCache):
            return None
        location = f"{backend.__name__} {parameters.get('LOCATION') or alias}"
        return _stand_in_class(backend, link)(location, parameters | {"OPTIONS": {"MAX_ENTRIES": sys.maxsize}})

    for alias in caches:
        existing = django_private.existing_connection(caches, alias)
        if existing is not None and (replacement := stand_in(alias)):  # a module may have kept this object
            existing.__class__ = type(replacement)
            existing.__dict__ = vars(replacement)
    caches.create_connection = lambda alias: stand_in(alias) or create_connection(alias)


def _stand_in_class(backend: type, link: Link) -> Any:
    def missing_attribute(_cache: object, name: str) -> NoReturn:
        if hasattr(backend, name):  # such as `lock` of django-redis
            link.give_up(f"uses {backend.__name__}.{name}, which is not part of Django's cache API")
        raise AttributeError(name)

    return type(backend.__name__, (_backend("locmem").LocMemCache,), {"__getattr__": missing_attribute})


def _shared(name: str, operation: Callable[..., Any], link: Link) -> Callable[..., Any]:
    @functools.wraps(operation)
    def shared(cache: Any, *arguments: Any, **options: Any) -> Any:
        if _is_within_operation.get():
            return operation(cache, *arguments, **options)
        call = inspect.signature(operation).bind(cache, *arguments, **options)
        location = django_private.cache_location(cache)
        access = CacheAccess(name, location, _keys(cache, call.arguments), request_stack())
        _store(cache, location, link.ask(access) or {})
        before = _entries(cache, location)
        token = _is_within_operation.set(True)
        try:
            return operation(*call.args, **call.kwargs)
        finally:
            _is_within_operation.reset(token)
            if changes := _changes(before, _entries(cache, location)):
                link.ask(CacheChange(changes))

    return shared


def _keys(cache: Any, arguments: dict[str, Any]) -> tuple[str, ...]:
    if "keys" in arguments:
        arguments["keys"] = list(arguments["keys"])  # it may be an iterator
    keys = [arguments["key"]] if "key" in arguments else arguments.get("keys", arguments.get("data", ()))
    return tuple(cache.make_key(key, version=arguments.get("version")) for key in keys)


def _entries(cache: Any, location: str) -> dict[CacheKey, CacheEntry]:
    entries = django_private.cache_entries(cache)
    return {CacheKey(location, key): CacheEntry(value, expires_at) for key, value, expires_at in entries}


def _changes(before: Mapping[CacheKey, CacheEntry], after: Mapping[CacheKey, CacheEntry]) -> dict[CacheKey, CacheEntry]:
    removed = {key: CacheEntry(None) for key in before if key not in after}
    return removed | {key: entry for key, entry in after.items() if entry != before.get(key)}


def _store(cache: Any, location: str, entries: Mapping[CacheKey, CacheEntry]) -> None:
    for key, entry in entries.items():
        if key.location == location:
            django_private.store_cache_entry(cache, key.name, entry.value, entry.expires_at)
