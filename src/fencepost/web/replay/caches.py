"""Shares Django's cache between replays, as Redis or memcached is shared between the processes of a server.

Otherwise each replay would have a private copy, and a lock that is taken with ``cache.add`` would exclude nobody.
"""

import functools
import importlib
import sys
from collections.abc import Callable
from typing import Any

from fencepost.web.replay.link import Link
from fencepost.web.replay.messages import CacheAccess, CacheChange, CacheEntry
from fencepost.web.stacks import request_stack

# ruff: noqa: SLF001 - LocMemCache has no public way to read or write an entry with its expiry

_OPERATIONS = ("add", "get", "set", "touch", "incr", "has_key", "delete")


def share_caches(link: Link) -> None:
    if "django.conf" not in sys.modules:
        return
    caches = importlib.import_module("django.core.cache.backends.locmem").LocMemCache
    for name in _OPERATIONS:
        setattr(caches, name, _shared(getattr(caches, name), link))


def _shared(operation: Callable[..., Any], link: Link) -> Callable[..., Any]:
    @functools.wraps(operation)
    def shared(cache: Any, key: str, *arguments: Any, **options: Any) -> Any:
        full_key = cache.make_key(key, version=options.get("version"))
        if changed := link.ask(CacheAccess(operation.__name__, full_key, request_stack())):
            _store(cache, full_key, changed)
        before = _entry(cache, full_key)
        try:
            return operation(cache, key, *arguments, **options)
        finally:
            after = _entry(cache, full_key)
            if after != before:
                link.ask(CacheChange(full_key, after))

    return shared


def _entry(cache: Any, key: str) -> CacheEntry:
    return CacheEntry(cache._cache.get(key), cache._expire_info.get(key))


def _store(cache: Any, key: str, entry: CacheEntry) -> None:
    if entry.value is None:
        cache._delete(key)
    else:
        cache._cache[key] = entry.value
        cache._expire_info[key] = entry.expires_at
