"""Checks that a library still has the private attributes that Fencepost uses.

Each library has one module, named ``LIBRARY_private``, that touches them. It checks an attribute before the first use:
after a rename, an assignment or a default value would go unnoticed, and a replay would differ from the real request.
"""

import importlib
from dataclasses import dataclass
from typing import Any

from fencepost.base.errors import ConfigError


class UnsupportedRelease(ConfigError):
    """The installed release of a library lacks a private attribute."""


@dataclass(frozen=True)
class Library:
    name: str
    package: str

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
        version = importlib.import_module(self.package).__version__
        return UnsupportedRelease(
            f"{self.name} {version} has no {attribute}, which Fencepost needs;"
            f" upgrade Fencepost, or install an earlier release of {self.name}"
        )
