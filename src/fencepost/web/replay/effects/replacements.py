"""Finds what the test has replaced through ``mock.patch`` or pytest's ``monkeypatch``."""

import types
from dataclasses import dataclass
from typing import Any

import pytest

from fencepost.base.pytest_private import replaced_attributes
from fencepost.web.adapters.patchers import active_patchers

_NAMED_TYPES = (type, types.FunctionType, types.MethodType, classmethod, staticmethod)


@dataclass(frozen=True, eq=False)
class Replacement:
    owner: Any
    attribute: str
    original: Any

    @property
    def substitute(self) -> Any:
        return getattr(self.owner, "__dict__", {}).get(self.attribute)

    @property
    def module(self) -> str:
        """Where the original is defined."""
        kind = type(self.original)
        if issubclass(kind, types.ModuleType):
            return str(self.original.__name__)
        return str(getattr(self.original, "__module__", "") if issubclass(kind, _NAMED_TYPES) else kind.__module__)

    @property
    def names(self) -> tuple[str, ...]:
        """Such as ``("Charge", "create")``."""
        if issubclass(type(self.owner), types.ModuleType):
            return (self.attribute,)
        has_name = issubclass(type(self.owner), type) or type(self.owner).__name__ == "PromiseProxy"  # a Celery task
        owner = self.owner if has_name else type(self.owner)
        return (owner.__name__, self.attribute)


def find_replacements() -> list[Replacement]:
    """Ask the garbage collector, so that the test process needs no hook."""
    found = []
    for patcher in active_patchers():
        if isinstance(patcher, pytest.MonkeyPatch):
            found += [Replacement(*patch) for patch in replaced_attributes(patcher)]
        else:
            found.append(Replacement(patcher.target, patcher.attribute, patcher.temp_original))
    return found
