"""Turns the results of a target without a model into plain values that can be compared, printed and pickled."""

import datetime as dt
import itertools
import sqlite3
from collections.abc import Iterator, Mapping
from decimal import Decimal
from enum import Enum
from uuid import UUID

from fencepost.base.values import slots_of
from fencepost.model.base import Raised
from fencepost.model.comparison import AnyOrder, AnyScalar, Scalar, Wildcard, same_result, type_name_of
from fencepost.model.instances import Instance, spelled_out

MAX_ITEMS = 1000  # an iterator may be endless
MAX_DEPTH = 3  # of objects within objects, which may form a cycle


def normalize(value: object, depth: int = MAX_DEPTH) -> object:
    """Return the value as plain values. An iterator becomes a list, and an object a ``Scalar`` or an ``Instance``."""
    plain = _normalize_parts(value, depth)
    text = _as_scalar(value)
    return plain if text is None else Scalar(type(value).__name__, text, plain)


def _as_scalar(value: object) -> str | None:
    match value:
        case Enum() if value.name and not isinstance(value, int):  # a number stays one, as the status of a response
            return f"{type(value).__name__}.{value.name}"
        case UUID() | Decimal():
            return f"{type(value).__name__}('{value}')"
        case dt.date() | dt.time() | dt.timedelta():
            return str(value)
        case bytearray() | memoryview():
            return repr(bytes(value))
    return None


def _normalize_parts(value: object, depth: int) -> object:
    if value is None or isinstance(value, bool | int | float | str | bytes | Raised | Instance | Scalar):
        return value
    if isinstance(value, Mapping):
        return {normalize(key, depth): normalize(item, depth) for key, item in value.items()}
    if isinstance(value, set | frozenset):
        return sorted((normalize(item, depth) for item in value), key=lambda item: repr(spelled_out(item)))
    if isinstance(value, tuple | sqlite3.Row):
        return tuple(normalize(item, depth) for item in value)
    if isinstance(value, list | Iterator):
        return [normalize(item, depth) for item in itertools.islice(value, MAX_ITEMS)]
    return _normalize_object(value, depth)


def _normalize_object(value: object, depth: int) -> object:
    names = _attribute_names(value) if depth else []
    if not names or _is_opaque(value, names):
        return _as_text(value)  # as for a date, whose fields are hidden in C
    attributes = {name: normalize(getattr(value, name, None), depth - 1) for name in names}
    if not hasattr(value, "__slots__"):
        return Instance((type(value).__name__, attributes))
    return Instance((type(value).__name__, attributes, _earlier_form(value, attributes)))


def _earlier_form(value: object, attributes: dict[str, object]) -> object:
    """Return the form of an object that has only its nearest ``__slots__``, as a saved table may have it."""
    own = {name: attributes[name] for name in getattr(value, "__dict__", ()) if name in attributes}
    slots = {name: own if name == "__dict__" else attributes.get(name) for name in getattr(value, "__slots__", ())}
    return Instance((type(value).__name__, slots | own)) if slots or own else _as_text(value)


def _attribute_names(value: object) -> list[str]:
    """Return the slots that are set, beginning with those of the base classes, and then the keys of ``__dict__``."""
    slots = slots_of(value)
    keys = [name for name in getattr(value, "__dict__", ()) if isinstance(name, str)]
    # A long result is shown only in part, so the bookkeeping of a library such as Pydantic goes last.
    return sorted(dict.fromkeys([*slots, *keys]), key=lambda name: name in slots and name.startswith("__"))


def _is_opaque(value: object, names: list[str]) -> bool:
    """Return whether ``repr`` describes the object better than these attributes do.

    That is so if all are internals of a base class. Those of a path, for example, are caches that fill as it is used.
    """
    if getattr(value, "__slots__", ()) or getattr(value, "__dict__", None):
        return False
    return all(name.startswith("_") for name in names) and _readable_repr(value) is not None


def _as_text(value: object) -> str:
    return _readable_repr(value) or type(value).__name__


def _readable_repr(value: object) -> str | None:
    text = repr(value)
    return None if text.startswith("<") else text  # it may hold a memory address


def generalize(first: object, second: object) -> object:
    """Return what two normalized results have in common. Where they differ, any value of that type matches."""
    if type(first) is type(second):
        if isinstance(first, list | tuple) and isinstance(second, list | tuple) and len(first) == len(second):
            return type(first)(map(generalize, first, second, strict=True))
        if isinstance(first, dict) and isinstance(second, dict) and first.keys() == second.keys():
            return {key: generalize(value, second[key]) for key, value in first.items()}
        if isinstance(first, AnyOrder) and isinstance(second, AnyOrder) and len(first.items) == len(second.items):
            return AnyOrder.of(map(generalize, first.items, second.items, strict=True))
    if same_result(first, second):
        return first
    if isinstance(first, Scalar):
        return AnyScalar(first.type_name, generalize(spelled_out(first), spelled_out(second)))
    return Wildcard(type_name_of(first))
