"""Imports large modules quickly."""

import gc
import importlib
from types import ModuleType


def import_without_collections(name: str) -> ModuleType:
    """An import creates many objects and hardly any garbage, so collecting in the meantime only wastes time."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        return importlib.import_module(name)
    finally:
        if was_enabled:
            gc.enable()
