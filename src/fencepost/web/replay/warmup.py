"""Spares each replay the work that an earlier one has done.

A replay reports what it has added to some caches, and its checkpoint fills them in the same way before the next fork.
A cache qualifies if its entries follow from their keys and the code, so that only the time taken tells a hit from a
miss. No cache of the application does: it may hold rows, and the first use of it may be the very race.

SQLAlchemy's statement cache would qualify, but a statement does not survive pickling with its cache key.
"""

import contextlib
import importlib
import re
import sys
from collections.abc import Callable, Iterable
from functools import partial
from itertools import takewhile
from typing import Any, NamedTuple

from fencepost.web.adapters import django_private
from fencepost.web.replay import hashes

_FORMS = "(forms)"
"""Stands for the template engine of Django's form renderer, which has no alias."""
_OVERRIDDEN_TEMPLATE = re.compile(r"-[0-9a-f]{40}$")
"""Ends the key of a template that is extended by one of the same name."""


class Loadable(NamedTuple):
    """An entry that a replay has added to a cache."""

    cache: str
    key: Any
    value: object = None


class _Cache(NamedTuple):
    """A cache that qualifies, and how to fill it."""

    entries: dict[Any, Any]
    load: Callable[..., object]
    """Takes a key, and with ``passes_values`` also its value."""
    passes_values: bool = False


class LoadTracker:
    """Tells what a process has loaded since this was created.

    It relies on the order of dicts, and touches only the new entries: any other would cost a copy of its page.
    """

    def __init__(self) -> None:
        self._last_keys = {name: next(reversed(cache.entries), None) for name, cache in _caches().items()}

    def loaded(self) -> list[Loadable]:
        return [loadable for name, cache in _caches().items() for loadable in self._added_to(name, cache)]

    def _added_to(self, name: str, cache: _Cache) -> list[Loadable]:
        last_key = self._last_keys.get(name)
        keys = list(takewhile(lambda key: key != last_key, reversed(cache.entries)))
        return [Loadable(name, key, cache.entries[key] if cache.passes_values else None) for key in reversed(keys)]


def load(loadables: Iterable[Loadable]) -> None:
    for name, key, value in loadables:
        with contextlib.suppress(Exception):  # the next replay then loads it by itself
            cache = _caches()[name]
            cache.load(*((key, value) if cache.passes_values else (key,)))


def load_django_routes() -> None:
    """Compile Django's URL patterns.

    Django compiles its URL patterns when it first needs them, and again whenever a test overrides a setting.
    """
    if urls := sys.modules.get("django.urls"):
        with contextlib.suppress(Exception):  # as above
            _ = urls.get_resolver().reverse_dict


def _caches() -> dict[str, _Cache]:
    """Return the caches that exist so far. Loading an entry of one may create a later one."""
    engines = _django_engines()
    caches = {
        "modules": _Cache(sys.modules, importlib.import_module),
        "patterns": _Cache(getattr(re, "_cache", {}), _compile_pattern),
        "hashes": _Cache(hashes.RESULTS, hashes.RESULTS.setdefault, passes_values=True),
        "template engines": _Cache(engines, _start_django_engine),
    }
    for alias, engine in engines.items():
        for number, loader in enumerate(vars(engine).get("template_loaders", ())):  # the attribute would create them
            templates = getattr(loader, "get_template_cache", {})
            caches[f"templates {alias} {number}"] = _Cache(templates, partial(_load_django_template, loader))
    return caches


def _compile_pattern(key: tuple[type, str, int]) -> None:
    _, pattern, flags = key
    re.compile(pattern, flags)


def _django_engines() -> dict[str, Any]:
    backends = {backend.name: backend for backend in django_private.template_backends()}
    renderers = sys.modules.get("django.forms.renderers")
    if renderers and renderers.get_default_renderer.cache_info().currsize:
        backends[_FORMS] = vars(renderers.get_default_renderer()).get("engine")
    return {alias: backend.engine for alias, backend in backends.items() if hasattr(backend, "engine")}


def _start_django_engine(alias: str) -> None:
    if alias == _FORMS:
        backend = importlib.import_module("django.forms.renderers").get_default_renderer().engine
    else:
        backend = importlib.import_module("django.template").engines[alias]
    _ = backend.engine.template_loaders


def _load_django_template(loader: Any, key: str) -> None:
    if not _OVERRIDDEN_TEMPLATE.search(key):  # as a name, it would not be found, and that would be cached
        loader.get_template(key)
