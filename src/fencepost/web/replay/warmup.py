"""Spares each replay the work that an earlier one has done: lazy imports, and the compilation of templates."""

import contextlib
import importlib
import sys
from collections.abc import Iterable, Iterator
from enum import Enum, auto
from typing import Any, NamedTuple


class LoadableKind(Enum):
    MODULE = auto()
    DJANGO_TEMPLATE = auto()


class Loadable(NamedTuple):
    kind: LoadableKind
    name: str


def loaded() -> list[Loadable]:
    """Return all that this process has loaded, in order."""
    modules = [Loadable(LoadableKind.MODULE, name) for name in list(sys.modules)]
    names = [name for loader in _caching_template_loaders() for name in loader.get_template_cache]
    return modules + [Loadable(LoadableKind.DJANGO_TEMPLATE, name) for name in names]


def load(loadables: Iterable[Loadable]) -> None:
    for kind, name in loadables:
        with contextlib.suppress(Exception):  # the next replay then loads it by itself
            if kind is LoadableKind.MODULE:
                importlib.import_module(name)
            else:
                importlib.import_module("django.template.loader").get_template(name)


def _caching_template_loaders() -> Iterator[Any]:
    if templates := sys.modules.get("django.template"):
        for backend in templates.engines._engines.values():  # noqa: SLF001 - `all` would create the missing ones
            loaders = getattr(getattr(backend, "engine", None), "template_loaders", ())
            yield from (loader for loader in loaders if hasattr(loader, "get_template_cache"))
