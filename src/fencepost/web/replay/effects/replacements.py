"""Finds what the test has replaced through ``mock.patch`` or pytest's ``monkeypatch``."""

import gc
import sys
import types
from dataclasses import dataclass
from typing import Any

import pytest

from fencepost.web.replay.effects.reporter import MOCK_MODULES

# ruff: noqa: SLF001 - neither library has a public list of its patches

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
    """Ask the garbage collector, so that the test process needs no hook. Unlike ``get_objects``, it copies no page."""
    patch_classes = [sys.modules[name]._patch for name in MOCK_MODULES if name in sys.modules]
    found = []
    for patcher in gc.get_referrers(pytest.MonkeyPatch, *patch_classes):
        if type(patcher) is pytest.MonkeyPatch:
            found += [Replacement(*patch) for patch in patcher._setattr]
        elif type(patcher) in patch_classes and hasattr(patcher, "target"):  # only while it is active
            found.append(Replacement(patcher.target, patcher.attribute, patcher.temp_original))
    return found
