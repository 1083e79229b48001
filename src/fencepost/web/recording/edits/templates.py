"""Sees which templates Django and Jinja load, including those whose names are computed."""

import contextlib
import functools
from collections.abc import Callable, Iterator
from types import ModuleType
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.base.private import patched_on_import

_LOADERS = {
    "django.template.engine": ("Engine", ["find_template"]),
    "jinja2.environment": ("Environment", ["get_template", "select_template"]),
}
"""By module, a class and its methods through which each template passes, even a parent or one from a cache."""


@contextlib.contextmanager
def noting_templates(note: Callable[[str], None]) -> Iterator[None]:
    """Report the name of each template that is asked for within the context."""
    with contextlib.ExitStack() as stack:
        for module in _LOADERS:
            stack.enter_context(patched_on_import(module, functools.partial(_hook, note)))
        yield


@contextlib.contextmanager
def _hook(note: Callable[[str], None], module: ModuleType) -> Iterator[None]:
    class_name, methods = _LOADERS[module.__name__]
    owner = getattr(module, class_name)
    with contextlib.ExitStack() as stack:
        for method in methods:
            stack.enter_context(patched(owner, method, _noting(note, getattr(owner, method))))
        yield


def _noting(note: Callable[[str], None], load: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(load)
    def note_and_load(*arguments: Any, **options: Any) -> Any:
        for argument in (*arguments[1:2], options.get("name"), options.get("names")):
            for name in argument if isinstance(argument, list | tuple) else [argument]:
                if isinstance(name, str):
                    note(name)
        return load(*arguments, **options)

    return note_and_load
