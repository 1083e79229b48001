"""Replies as plain values, which can be compared, printed and sent to another process; and what two of them share."""

import itertools
import sqlite3
from collections.abc import Iterator, Mapping
from typing import Any

from fencepost.model.base import Raised, Some, same

MAX_ITEMS = 1000
MAX_DEPTH = 3


def plain(value: Any, deep: int = MAX_DEPTH) -> Any:
    """The reply as a plain value: an object is its type and what it holds; what can only be gone through is a list."""
    if value is None or isinstance(value, bool | int | float | str | bytes | Raised):
        return value
    if isinstance(value, Mapping):
        return {plain(key, deep): plain(each, deep) for key, each in value.items()}
    if isinstance(value, set | frozenset):
        return sorted((plain(each, deep) for each in value), key=repr)
    if isinstance(value, tuple | sqlite3.Row):
        return tuple(plain(each, deep) for each in value)
    if isinstance(value, list | Iterator):
        return [plain(each, deep) for each in itertools.islice(value, MAX_ITEMS)]
    names = [*getattr(value, "__slots__", ()), *getattr(value, "__dict__", ())] if deep else []
    held = {name: plain(getattr(value, name, None), deep - 1) for name in names if isinstance(name, str)}
    if not held and "__repr__" in dir(type(value)) and repr(value)[0] != "<":  # as of a date
        return repr(value)
    return (type(value).__name__, held) if held else type(value).__name__


def shared(one: Any, other: Any) -> Any:
    """What two replies have in common; the rest may be anything."""
    if type(one) is type(other) and isinstance(one, list | tuple) and len(one) == len(other):
        return type(one)(map(shared, one, other))
    if isinstance(one, dict) and isinstance(other, dict) and one.keys() == other.keys():
        return {name: shared(value, other[name]) for name, value in one.items()}
    return one if same(one, other) else Some(type(one).__name__)
