"""All uses of cachelib's private attributes. See ``fencepost.base.private``."""

from typing import Any

from fencepost.base.private import Library

# ruff: noqa: SLF001 - that is what this module is for

CACHELIB = Library("cachelib", "cachelib")

_NEVER = 0


def check(simple_cache: Any) -> None:
    CACHELIB.require(simple_cache(), "_cache")
    CACHELIB.require(CACHELIB.module(simple_cache.__module__), "time")


def entries(cache: Any) -> list[tuple[str, Any, float | None]]:
    """Return the key, the pickled value and the expiry of each entry of a ``SimpleCache``."""
    return [(key, value, None if expiry == _NEVER else expiry) for key, (expiry, value) in cache._cache.items()]


def store_entry(cache: Any, key: str, value: object, expires_at: float | None) -> None:
    """Set an entry of a ``SimpleCache``. A value of None deletes the entry."""
    if value is None:
        cache._cache.pop(key, None)
    else:
        cache._cache[key] = (_NEVER if expires_at is None else expires_at, value)
