"""Finds what a test has replaced through ``mock.patch`` or pytest's ``monkeypatch``."""

import sys
import types
from dataclasses import dataclass
from typing import Any

import pytest

from fencepost.base.heap import instances_of
from fencepost.base.pytest_private import replaced_attributes

_NAMED_TYPES = (type, types.FunctionType, types.MethodType, classmethod, staticmethod)

MOCK_MODULES = ("unittest.mock", "mock.mock")


@dataclass(frozen=True, eq=False)
class Replacement:
    """An attribute that a test has patched, with its original value."""

    owner: Any
    attribute: str
    original: Any

    @property
    def substitute(self) -> Any:
        return getattr(self.owner, "__dict__", {}).get(self.attribute)

    @property
    def module(self) -> str:
        """The module that defines the original."""
        kind = type(self.original)
        if issubclass(kind, types.ModuleType):
            return str(self.original.__name__)
        return str(getattr(self.original, "__module__", "") if issubclass(kind, _NAMED_TYPES) else kind.__module__)

    @property
    def names(self) -> tuple[str, ...]:
        """The parts of the attribute's name, such as ``("Charge", "create")``."""
        if issubclass(type(self.owner), types.ModuleType):
            return (self.attribute,)
        kind = type(self.owner)
        if kind.__module__ == "celery.local":  # a proxy for a task, whose class is named after its function
            kind = self.owner.__class__
        owner = self.owner if issubclass(kind, type) else kind
        return (owner.__name__, self.attribute)


def find_replacements() -> list[Replacement]:
    """Return what the test has patched. This asks the garbage collector, so that the test process needs no hook."""
    found = []
    for patcher in active_patchers():
        if isinstance(patcher, pytest.MonkeyPatch):
            found += [Replacement(*patch) for patch in replaced_attributes(patcher)]
        else:
            found.append(Replacement(patcher.target, patcher.attribute, patcher.temp_original))
    return found


def active_patchers() -> list[Any]:
    """Return each ``MonkeyPatch`` of pytest, and each ``mock.patch`` that has been started and not stopped."""
    patch_classes = [sys.modules[name]._patch for name in MOCK_MODULES if name in sys.modules]  # noqa: SLF001 - not public
    patchers = instances_of(pytest.MonkeyPatch, *patch_classes)
    return [each for each in patchers if isinstance(each, pytest.MonkeyPatch) or hasattr(each, "temp_original")]
