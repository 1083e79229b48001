"""Finds the user's invariants."""

from pathlib import Path
from types import ModuleType

import pytest

from fencepost.base.declarations import is_invariant
from fencepost.web.replay.invariants import Invariants


def invariants_for(item: pytest.Item) -> Invariants:
    """Return the user's invariants that apply to a test.

    Like a fixture, an invariant applies where its name is visible: in a plugin, a conftest.py or the test's file.
    """
    plugins = [plugin for _, plugin in item.config.pluginmanager.list_name_plugin() if isinstance(plugin, ModuleType)]
    modules = [module for module in plugins if _applies_to(module, item.path)]
    if isinstance(item, pytest.Function) and isinstance(item.module, ModuleType):
        modules.append(item.module)
    return {name: value for module in modules for name, value in vars(module).items() if is_invariant(value)}


def _applies_to(plugin: ModuleType, test: Path) -> bool:
    path = Path(getattr(plugin, "__file__", None) or "")
    return path.name != "conftest.py" or test.is_relative_to(path.parent)
