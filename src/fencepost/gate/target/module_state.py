"""The variables in which the code under test remembers that it has set up its storage.

A trial starts by putting the storage back into an earlier state. No real process lives through that, so a module may
well remember that its tables exist. Such variables are put back, too, to what they were after the import.
"""

import functools
from collections import defaultdict
from collections.abc import Iterator, Mapping
from types import ModuleType
from typing import Any, NamedTuple

from fencepost.base.call_sites import is_module_under_test

_CONTAINERS = (dict, defaultdict, set, list)
_CACHED_FUNCTION: Any = type(functools.cache(print))


class Variable(NamedTuple):
    """A global variable of a module, or an attribute of a class in it."""

    module: str
    owner: str
    """The name of the class, or empty."""
    name: str


class _Saved(NamedTuple):
    namespace: ModuleType | type
    value: Any
    items: Any
    """A copy if the value is a container, or else empty."""


class ModuleState:
    """Saves all variables of the code under test, and later restores those that have proved to matter."""

    def __init__(self) -> None:
        self.selected: list[Variable] = []
        """What ``restore`` restores. It is empty for most check files."""
        self._saved: dict[Variable, _Saved] = {}

    def save(self, modules: Mapping[str, object]) -> None:
        """Save the variables of those modules that are under test. They must not have been used yet."""
        for module_name, module in modules.items():
            if type(module) is ModuleType and is_module_under_test(module):
                for owner, namespace in _namespaces(module):
                    for name, value in _variables(namespace):
                        self._saved[Variable(module_name, owner, name)] = _Saved(namespace, value, _items(value))

    def changed(self) -> list[Variable]:
        """Return the variables that have another value than they had, or another number of items."""
        return [
            variable
            for variable, saved in self._saved.items()
            if vars(saved.namespace).get(variable.name) is not saved.value or _size(saved.value) != len(saved.items)
        ]

    def restore(self) -> None:
        for variable in self.selected:
            namespace, value, items = self._saved[variable]
            setattr(namespace, variable.name, value)
            if type(value) is _CACHED_FUNCTION:
                value.cache_clear()
            elif type(value) is list:
                value[:] = items
            elif type(value) in _CONTAINERS:
                value.clear()
                value.update(items)


def _namespaces(module: ModuleType) -> Iterator[tuple[str, ModuleType | type]]:
    yield "", module
    for name, value in list(vars(module).items()):
        if issubclass(type(value), type) and vars(value).get("__module__") == module.__name__:
            yield name, value


def _variables(namespace: ModuleType | type) -> list[tuple[str, Any]]:
    return [(name, value) for name, value in list(vars(namespace).items()) if not name.startswith("__")]


def _items(value: Any) -> Any:
    # Look at the type, because ``isinstance`` would make a lazy proxy load its object.
    return value.copy() if type(value) in _CONTAINERS else ()


def _size(value: Any) -> int:
    if type(value) is _CACHED_FUNCTION:
        return int(value.cache_info().currsize)
    return len(value) if type(value) in _CONTAINERS else 0
