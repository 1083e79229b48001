"""Finds the objects of a checkpoint that no library keeps a list of."""

import gc
import sys
from typing import Any

import pytest

MOCK_MODULES = ("unittest.mock", "mock.mock")


def instances_of(*bases: type) -> list[Any]:
    """This reads the whole heap, but unlike ``gc.get_objects`` writes to none of the pages that a fork shares."""
    classes = list(bases)
    for each in classes:
        classes += type.__subclasses__(each)
    gc.unfreeze()  # frozen objects would not be found
    return [each for each in gc.get_referrers(*classes) if issubclass(type(each), bases)]


def active_patchers() -> list[Any]:
    """Return each ``MonkeyPatch`` of pytest, and each ``mock.patch`` that has been started and not stopped."""
    patch_classes = [sys.modules[name]._patch for name in MOCK_MODULES if name in sys.modules]  # noqa: SLF001 - not public
    patchers = instances_of(pytest.MonkeyPatch, *patch_classes)
    return [each for each in patchers if isinstance(each, pytest.MonkeyPatch) or hasattr(each, "temp_original")]
