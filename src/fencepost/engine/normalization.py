"""Turns the results of a target without a model into plain values that can be compared, printed and pickled."""

import itertools
import sqlite3
from collections.abc import Iterator, Mapping

from fencepost.model.base import Raised
from fencepost.model.comparison import Wildcard, same_result
from fencepost.model.instances import Instance

MAX_ITEMS = 1000  # an iterator may be endless
MAX_DEPTH = 3  # of objects within objects, which may form a cycle


def normalize(value: object, depth: int = MAX_DEPTH) -> object:
    """Return the value as plain values. An iterator becomes a list, and an object an ``Instance``."""
    if value is None or isinstance(value, bool | int | float | str | bytes | Raised | Instance):
        return value
    if isinstance(value, Mapping):
        return {normalize(key, depth): normalize(item, depth) for key, item in value.items()}
    if isinstance(value, set | frozenset):
        return sorted((normalize(item, depth) for item in value), key=repr)
    if isinstance(value, tuple | sqlite3.Row):
        return tuple(normalize(item, depth) for item in value)
    if isinstance(value, list | Iterator):
        return [normalize(item, depth) for item in itertools.islice(value, MAX_ITEMS)]
    return _normalize_object(value, depth)


def _normalize_object(value: object, depth: int) -> object:
    attributes = {}
    if depth:
        for name in (*getattr(value, "__slots__", ()), *getattr(value, "__dict__", ())):
            if isinstance(name, str):
                attributes[name] = normalize(getattr(value, name, None), depth - 1)
    if attributes:
        return Instance((type(value).__name__, attributes))
    text = repr(value)
    if text.startswith("<"):  # it may hold a memory address
        return type(value).__name__
    return text  # as for a date, whose fields are hidden in C


def generalize(first: object, second: object) -> object:
    """Return what two normalized results have in common. Where they differ, any value of that type matches."""
    if type(first) is type(second):
        if isinstance(first, list | tuple) and isinstance(second, list | tuple) and len(first) == len(second):
            return type(first)(map(generalize, first, second))
        if isinstance(first, dict) and isinstance(second, dict) and first.keys() == second.keys():
            return {key: generalize(value, second[key]) for key, value in first.items()}
    if same_result(first, second):
        return first
    return Wildcard(type(first).__name__)
