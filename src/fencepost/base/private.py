"""Checks that a library still has what Fencepost patches, and the private attributes that it uses.

Only one module for each library, named ``LIBRARY_private``, touches the latter. It checks each before the first use:
after a rename, an assignment or a default value would go unnoticed, and a replay would differ from the real request.
A patch fails by itself, and ``blaming_release`` only puts that into words.
"""

import contextlib
import functools
import importlib
import sys
import traceback
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from importlib.machinery import PathFinder
from types import ModuleType
from typing import Any, Self

from fencepost.base.call_sites import INSTALLED_PACKAGES
from fencepost.base.errors import ConfigError
from fencepost.base.patching.imports import ModulePatch, when_imported

_OPTIONAL_MODULES = ("django_tasks.base", "django_tasks.signals", "mysql.connector.connection_cext")
"""Modules that an early release of their package lacks, or a build without C code."""


class UnsupportedRelease(ConfigError):
    """The installed release of a library lacks something that Fencepost needs."""


@dataclass(frozen=True)
class Library:
    name: str
    package: str

    @classmethod
    def of(cls, owner: object) -> Self | None:
        """Return the installed library that defines a module or a class. The fake of a test has none."""
        module = sys.modules.get(owner.__module__) if isinstance(owner, type) else owner
        if not isinstance(module, ModuleType) or getattr(module, "__spec__", None) is None:
            return None
        package = module.__name__.partition(".")[0]
        if package in sys.stdlib_module_names:
            return cls("Python", package)
        is_installed = INSTALLED_PACKAGES in str(getattr(module, "__file__", ""))
        return cls(package, package) if is_installed and package != "fencepost" else None

    def module(self, name: str) -> Any:
        """Import a module by its full name."""
        try:
            return importlib.import_module(name)
        except ModuleNotFoundError as error:
            raise self.lacks(name) from error

    def require(self, owner: Any, *attributes: str) -> None:
        for attribute in attributes:
            if not hasattr(owner, attribute):
                raise self.lacks(f"{getattr(owner, '__name__', type(owner).__name__)}.{attribute}")

    def get(self, owner: Any, attribute: str) -> Any:
        self.require(owner, attribute)
        return getattr(owner, attribute)

    def lacks(self, attribute: str) -> UnsupportedRelease:
        return UnsupportedRelease(
            f"{self.name} {self._version()} has no {attribute}, which Fencepost needs;"
            f" upgrade Fencepost, or install an earlier release of {self.name}"
        )

    def _version(self) -> str:
        from importlib import metadata  # noqa: PLC0415 - slow to import, and only an error needs it

        if self.package in sys.stdlib_module_names:
            return sys.version.split()[0]
        if version := vars(importlib.import_module(self.package)).get("__version__"):  # with `getattr`, Flask warns
            return str(version)
        distributions = metadata.packages_distributions().get(self.package)
        return metadata.version(distributions[0]) if distributions else "(unknown version)"


@contextlib.contextmanager
def blaming_release() -> Iterator[None]:
    """Raise ``UnsupportedRelease`` if Fencepost's own code misses an attribute of a library's module or class."""
    try:
        yield
    except AttributeError as error:
        owner: Any = error.obj
        library = Library.of(owner)
        if library is None or not _is_own_lookup(error):
            raise
        raise library.lacks(f"{owner.__name__}.{error.name}") from error


def _is_own_lookup(error: AttributeError) -> bool:
    """Return whether Fencepost has asked for the attribute. A lazy module's ``__getattr__`` only passes that on."""
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__) if frame.f_code.co_name != "__getattr__"]
    return str(frames[-1].f_globals.get("__name__")).startswith("fencepost.")


@contextlib.contextmanager
def patched_on_import(
    name: str, patch: ModulePatch, report: Callable[[UnsupportedRelease], object] | None = None
) -> Iterator[None]:
    """Like ``when_imported``, but the import raises ``UnsupportedRelease``, or else passes it to ``report``.

    A missing module is noticed when its parent is imported. A missing parent is not: many releases lack one, such as
    ``django.tasks`` or ``redis.asyncio``.
    """

    def checked(apply: ModulePatch, module: ModuleType) -> contextlib.ExitStack:
        patches = contextlib.ExitStack()
        try:
            with blaming_release():
                patches.enter_context(apply(module))
        except UnsupportedRelease as error:
            if report is None:
                raise
            report(error)
        return patches

    def require_module(parent: ModuleType) -> contextlib.nullcontext[None]:
        library = Library.of(parent)
        if library and name not in sys.modules and not PathFinder.find_spec(name, getattr(parent, "__path__", [])):
            raise library.lacks(name)
        return contextlib.nullcontext()

    with contextlib.ExitStack() as hooks:
        if "." in name and name not in _OPTIONAL_MODULES:
            hooks.enter_context(when_imported(name.rpartition(".")[0], functools.partial(checked, require_module)))
        hooks.enter_context(when_imported(name, functools.partial(checked, patch)))
        yield
