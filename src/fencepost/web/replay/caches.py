"""Shares caches between replays, as Redis or memcached is shared between the processes of a server.

Otherwise each replay would have a private copy, and a lock that is taken with ``cache.add`` would exclude nobody.
This covers Django's caches, and those of cachelib, which Flask-Caching and Flask-Session use. Each library has a
backend in memory, every operation of which becomes one step. That backend replaces all others, except those whose
storage is shared anyway: the database, and Redis if the examiner can start one.
"""

import contextvars
import functools
import importlib
import sys
from collections.abc import Callable, Iterable, Mapping
from types import BuiltinFunctionType, SimpleNamespace
from typing import Any, NoReturn, Protocol

from fencepost.base.heap import instances_of
from fencepost.base.patching.attributes import patch_permanently
from fencepost.base.signatures import signature_of
from fencepost.web.adapters import django_private
from fencepost.web.adapters.stacks import request_stack
from fencepost.web.data.recordings import CLIENT_PACKAGES
from fencepost.web.replay import cachelib_private
from fencepost.web.replay.link import ExaminerLink
from fencepost.web.replay.messages import CacheAccess, CacheChange, CacheEntry, CacheKey
from fencepost.web.replay.redis_clients import is_client

# `get_or_set`, Django's `decr` and Flask-Caching's `memoize` are made of these, as they are with a real server.
_COMMON_OPERATIONS = ("add", "get", "set", "delete", "get_many", "set_many", "delete_many", "clear")
_DJANGO_OPERATIONS = (*_COMMON_OPERATIONS, "touch", "incr", "has_key")
_CACHELIB_OPERATIONS = (*_COMMON_OPERATIONS, "inc", "dec", "has")

_is_within_operation = contextvars.ContextVar("is_within_operation", default=False)


class _Memory(Protocol):
    """Gives access to the caches of one library's backend in memory."""

    def location(self, cache: Any) -> str:
        """Return what is the same in all replays for caches that have the same entries."""

    def full_key(self, cache: Any, key: Any, arguments: Mapping[str, Any]) -> str: ...

    def entries(self, cache: Any) -> Iterable[tuple[str, Any, float | None]]:
        """Return the key, the pickled value and the expiry of each."""

    def store(self, cache: Any, key: str, entry: CacheEntry) -> None: ...


def share_caches(link: ExaminerLink, request_time: float, *, has_redis: bool) -> None:
    """Make each operation on a cache a step, for the rest of this process.

    The clocks of the caches stop. On a busy machine, a short lock would expire in the middle of a schedule.
    """
    configuration = sys.modules.get("django.conf")
    if configuration is not None and configuration.settings.configured:
        _DjangoCaches(link, has_redis=has_redis).share(request_time)
    link.on_import(
        "cachelib", lambda cachelib: _CachelibCaches(link, has_redis=has_redis).share(cachelib, request_time)
    )


class _DjangoCaches:
    """Shares Django's caches, and implements ``_Memory`` for ``LocMemCache``."""

    def __init__(self, link: ExaminerLink, *, has_redis: bool) -> None:
        self._link = link
        self._has_redis = has_redis
        self._caches = importlib.import_module("django.core.cache").caches

    def share(self, request_time: float) -> None:
        locmem = _django_backend("locmem")
        for module in (locmem, _django_backend("base")):
            patch_permanently(module, "time", SimpleNamespace(time=lambda: request_time))
        _share_operations(locmem.LocMemCache, _DJANGO_OPERATIONS, self, self._link)
        for alias in self._caches:
            existing = django_private.existing_connection(self._caches, alias)
            if existing is not None and (replacement := self._stand_in(alias)):  # a module may have kept this object
                existing.__class__ = type(replacement)
                existing.__dict__ = vars(replacement)
        create_connection = django_private.DJANGO.get(self._caches, "create_connection")
        patch_permanently(
            self._caches, "create_connection", lambda alias: self._stand_in(alias) or create_connection(alias)
        )

    def location(self, cache: Any) -> str:
        return django_private.cache_location(cache)

    def full_key(self, cache: Any, key: Any, arguments: Mapping[str, Any]) -> str:
        return str(cache.make_key(key, version=arguments.get("version")))

    def entries(self, cache: Any) -> Iterable[tuple[str, Any, float | None]]:
        return django_private.cache_entries(cache)

    def store(self, cache: Any, key: str, entry: CacheEntry) -> None:
        django_private.store_cache_entry(cache, key, entry.value, entry.expires_at)

    def _stand_in(self, alias: str) -> Any:
        parameters = self._caches.settings[alias]
        backend = importlib.import_module("django.utils.module_loading").import_string(parameters["BACKEND"])
        in_memory = _django_backend("locmem").LocMemCache
        if issubclass(backend, in_memory | _django_backend("db").DatabaseCache):
            return None
        if self._has_redis and any(name in base.__module__ for base in backend.__mro__ for name in CLIENT_PACKAGES):
            return None
        location = f"{backend.__name__} {parameters.get('LOCATION') or alias}"
        stand_in = _stand_in_class(backend, in_memory, "Django's cache API", self._link)
        return stand_in(location, parameters | {"OPTIONS": {"MAX_ENTRIES": sys.maxsize}})


def _django_backend(name: str) -> Any:
    return importlib.import_module(f"django.core.cache.backends.{name}")


class _CachelibCaches:
    """Shares cachelib's caches, and implements ``_Memory`` for ``SimpleCache``."""

    def __init__(self, link: ExaminerLink, *, has_redis: bool) -> None:
        self._link = link
        self._has_redis = has_redis
        self._existing: dict[int, Any] = {}

    def share(self, cachelib: Any, request_time: float) -> None:
        in_memory = cachelib.SimpleCache
        cachelib_private.check(in_memory)
        module: Any = sys.modules[in_memory.__module__]
        now = module.time() if _is_stubbed(module.time) else request_time
        patch_permanently(module, "time", lambda: now)
        _share_operations(in_memory, _CACHELIB_OPERATIONS, self, self._link)
        for cache in instances_of(cachelib.BaseCache):
            self._existing[id(cache)] = cache
            if not isinstance(cache, in_memory) and self._needs_stand_in(cache):
                cache.__class__ = _stand_in_class(type(cache), in_memory, "cachelib's API", self._link)
                cache.__dict__ = vars(in_memory(sys.maxsize, cache.default_timeout))

    def location(self, cache: Any) -> str:
        """Identify a cache by its address. An object has the same address in all forks, unless they have created it."""
        return f"cachelib {id(cache)}" if id(cache) in self._existing else "cachelib"

    def full_key(self, cache: Any, key: Any, arguments: Mapping[str, Any]) -> str:  # noqa: ARG002 - part of the protocol
        return str(key)

    def entries(self, cache: Any) -> Iterable[tuple[str, Any, float | None]]:
        return cachelib_private.entries(cache)

    def store(self, cache: Any, key: str, entry: CacheEntry) -> None:
        cachelib_private.store_entry(cache, key, entry.value, entry.expires_at)

    def _needs_stand_in(self, cache: Any) -> bool:
        """Return whether to replace a cache by one in memory.

        A backend that the project has written from scratch stays. It may well use the database.
        """
        if self._has_redis and any(map(is_client, vars(cache).values())):
            return False
        backends = [base for base in type(cache).__mro__ if base.__name__ != "BaseCache"]
        return any(backend.__module__.startswith(("cachelib.", "flask_caching.")) for backend in backends)


def _is_stubbed(clock: object) -> bool:
    """Return whether the test has replaced the clock of just one module, which the time of its request ignores."""
    return not isinstance(clock, BuiltinFunctionType) and getattr(clock, "__module__", "") != "freezegun.api"


def _stand_in_class(backend: type, in_memory: type, interface: str, link: ExaminerLink) -> Any:
    def missing_attribute(_cache: object, name: str) -> NoReturn:
        if hasattr(backend, name):
            link.give_up(f"uses {backend.__name__}.{name}, which is not part of {interface}")
        raise AttributeError(name)

    return type(backend.__name__, (in_memory,), {"__getattr__": missing_attribute})


def _share_operations(backend: type, names: Iterable[str], memory: _Memory, link: ExaminerLink) -> None:
    for name in names:
        patch_permanently(backend, name, _shared(name, getattr(backend, name), memory, link))


def _shared(name: str, operation: Callable[..., Any], memory: _Memory, link: ExaminerLink) -> Callable[..., Any]:
    signature = signature_of(operation)

    @functools.wraps(operation)
    def shared(cache: Any, *arguments: Any, **options: Any) -> Any:
        if _is_within_operation.get():
            return operation(cache, *arguments, **options)
        call = signature.bind(cache, *arguments, **options)
        location = memory.location(cache)
        keys = tuple(memory.full_key(cache, key, call.arguments) for key in _keys(call.arguments))
        for key, entry in (link.ask(CacheAccess(name, location, keys, request_stack())) or {}).items():
            if key.location == location:
                memory.store(cache, key.name, entry)
        before = _entries(memory, cache)
        token = _is_within_operation.set(True)
        try:
            return operation(*call.args, **call.kwargs)
        finally:
            _is_within_operation.reset(token)
            if changes := _changes(before, _entries(memory, cache)):
                link.ask(CacheChange(changes))

    return shared


def _keys(arguments: dict[str, Any]) -> Iterable[Any]:
    if "key" in arguments:
        return [arguments["key"]]
    if "keys" in arguments:
        arguments["keys"] = list(arguments["keys"])  # it may be an iterator
    return next((arguments[name] for name in ("keys", "data", "mapping") if name in arguments), ())


def _entries(memory: _Memory, cache: Any) -> dict[CacheKey, CacheEntry]:
    location = memory.location(cache)
    return {CacheKey(location, key): CacheEntry(value, expires_at) for key, value, expires_at in memory.entries(cache)}


def _changes(before: Mapping[CacheKey, CacheEntry], after: Mapping[CacheKey, CacheEntry]) -> dict[CacheKey, CacheEntry]:
    removed = {key: CacheEntry(None) for key in before if key not in after}
    return removed | {key: entry for key, entry in after.items() if entry != before.get(key)}
