"""Finds the patches that a test has made."""

import sys
from typing import Any

import pytest

from fencepost.base.heap import instances_of

MOCK_MODULES = ("unittest.mock", "mock.mock")


def active_patchers() -> list[Any]:
    """Return each ``MonkeyPatch`` of pytest, and each ``mock.patch`` that has been started and not stopped."""
    patch_classes = [sys.modules[name]._patch for name in MOCK_MODULES if name in sys.modules]  # noqa: SLF001 - not public
    patchers = instances_of(pytest.MonkeyPatch, *patch_classes)
    return [each for each in patchers if isinstance(each, pytest.MonkeyPatch) or hasattr(each, "temp_original")]
