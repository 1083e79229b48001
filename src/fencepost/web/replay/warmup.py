"""Spares each replay the work that an earlier one has done: lazy imports, templates and password hashes."""

import contextlib
import importlib
import sys
from collections.abc import Iterable, Iterator
from enum import Enum, auto
from itertools import islice
from typing import Any, NamedTuple

from fencepost.web.orms import django_private
from fencepost.web.replay import hashes


class LoadableKind(Enum):
    MODULE = auto()
    DJANGO_TEMPLATE = auto()
    PASSWORD_HASH = auto()


class Loadable(NamedTuple):
    kind: LoadableKind
    name: str
    value: object = None
    """Only for a hash. The others are loaded again."""


class Watch:
    """Tells what a process has loaded since this was created.

    It relies on the order of dicts, and touches only the new entries: any other would cost a copy of its page.
    """

    def __init__(self) -> None:
        self._sizes = {id(cache): len(cache) for _, cache in _caches()}

    def loaded(self) -> list[Loadable]:
        found = []
        for kind, cache in _caches():
            count = max(len(cache) - self._sizes.get(id(cache), 0), 0)
            names = list(islice(reversed(cache), count))
            found += [
                Loadable(kind, name, cache[name] if cache is hashes.RESULTS else None) for name in reversed(names)
            ]
        return found


def load(loadables: Iterable[Loadable]) -> None:
    for kind, name, value in loadables:
        with contextlib.suppress(Exception):  # the next replay then loads it by itself
            if kind is LoadableKind.MODULE:
                importlib.import_module(name)
            elif kind is LoadableKind.PASSWORD_HASH:
                hashes.RESULTS[name] = value
            else:
                importlib.import_module("django.template.loader").get_template(name)


def load_django_routes() -> None:
    """Django compiles its URL patterns when it first needs them, and again whenever a test overrides a setting."""
    if urls := sys.modules.get("django.urls"):
        with contextlib.suppress(Exception):  # as above
            _ = urls.get_resolver().reverse_dict


def _caches() -> Iterator[tuple[LoadableKind, dict[str, Any]]]:
    yield LoadableKind.MODULE, sys.modules
    yield LoadableKind.PASSWORD_HASH, hashes.RESULTS
    for backend in django_private.template_backends():
        for loader in getattr(getattr(backend, "engine", None), "template_loaders", ()):
            if hasattr(loader, "get_template_cache"):
                yield LoadableKind.DJANGO_TEMPLATE, loader.get_template_cache
