"""Writes the arguments of a call as Python, for values whose ``repr`` is not: an Enum, a UUID, a Path."""

import ast
import dataclasses
import datetime as dt
import pickle
import sys
from collections.abc import Iterable, Mapping
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from pathlib import Path, PurePath
from types import ModuleType
from typing import Any
from uuid import UUID

from fencepost.reproducer.inliner import can_be_written

_imports: dict[ModuleType, dict[str, None]] = {}


@dataclasses.dataclass(frozen=True)
class Example:
    """A value that cannot be hashed, such as a dict, and is known by its text. Each call gets a copy."""

    text: str
    value: object = dataclasses.field(compare=False)

    def __repr__(self) -> str:
        return self.text


def imports_for_values(subject: ModuleType) -> list[ast.stmt]:
    """The imports that the expressions from ``source_of`` may need, beside those of the check file."""
    return ast.parse("\n".join(_imports.get(subject, ()))).body


def source_of(subject: ModuleType, value: Any) -> str:
    """Return an expression that evaluates to this value in a reproducer of the check file."""
    if isinstance(value, Example):
        value = value.value
    kind = type(value)
    if isinstance(value, Enum):
        is_member = value.name in kind.__members__ and value.name.isidentifier()  # not so a combination of flags
        return f"{_name(subject, kind)}.{value.name}" if is_member else _construct(subject, kind, [value.value])
    if can_be_written(value):
        return repr(value)
    if kind in (list, tuple, set, frozenset, dict):
        return _container(subject, value)
    return _of_standard_type(subject, value) or _object(subject, value)


def _of_standard_type(subject: ModuleType, value: Any) -> str:
    kind = type(value)
    if isinstance(value, Path):
        return _construct(subject, Path, [str(value)])
    if isinstance(value, PurePath | UUID | Decimal | Fraction | float):
        return _construct(subject, kind, [str(value)])
    if kind in (dt.date, dt.time, dt.datetime) and isinstance(getattr(value, "tzinfo", None), dt.timezone | None):
        return f"{_name(subject, kind)}.fromisoformat({value.isoformat()!r})"
    if kind is dt.timedelta:
        return _construct(subject, kind, [value.days, value.seconds, value.microseconds])
    return ""


def _object(subject: ModuleType, value: Any) -> str:
    kind = type(value)
    if (fields := _fields(value)) is not None:
        return _construct(subject, kind, [], fields)
    if name := _bound_name(subject, value):
        return name
    if repr(value).startswith(f"{kind.__name__}("):
        return _name(subject, kind) + repr(value).removeprefix(kind.__name__)
    return f"{_name(subject, pickle.loads, module='pickle')}({pickle.dumps(value)!r})"


def _container(subject: ModuleType, value: Any) -> str:
    if isinstance(value, dict):
        items = (f"{source_of(subject, key)}: {source_of(subject, item)}" for key, item in value.items())
        return f"{{{', '.join(items)}}}"
    listed = f"[{', '.join(source_of(subject, item) for item in value)}]"
    return listed if isinstance(value, list) else f"{type(value).__name__}({listed})"


def _fields(value: Any) -> Mapping[str, object] | None:
    """The arguments of a record's constructor: a dataclass, a named tuple, or a model of pydantic."""
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value) if field.init}
    names = getattr(type(value), "_fields", None) or getattr(type(value), "model_fields", None)
    return {name: getattr(value, name) for name in names} if names else None


def _construct(
    subject: ModuleType, kind: type, arguments: Iterable[object], options: Mapping[str, object] | None = None
) -> str:
    words = [source_of(subject, argument) for argument in arguments]
    words += [f"{name}={source_of(subject, value)}" for name, value in (options or {}).items()]
    return f"{_name(subject, kind)}({', '.join(words)})"


def _bound_name(subject: ModuleType, value: object) -> str:
    return next((name for name, bound in vars(subject).items() if bound is value), "")


def _name(subject: ModuleType, definition: Any, module: str = "") -> str:
    """How a reproducer refers to a class or a function: as the check file does, or else by a new import."""
    module = module or definition.__module__
    qualified: str = definition.__qualname__
    if name := _bound_name(subject, definition):
        return name
    if module in (subject.__name__, "builtins"):
        return qualified
    outermost, dot, rest = qualified.partition(".")
    package = module.partition(".")[0]
    if getattr(sys.modules[package], outermost, None) is getattr(sys.modules[module], outermost):
        module = package  # the public name: pathlib.Path, not pathlib._local.Path
    if hasattr(subject, outermost):  # the file uses that name for something else
        _imports.setdefault(subject, {})[f"from {module} import {outermost} as {outermost}_"] = None
        return f"{outermost}_{dot}{rest}"
    _imports.setdefault(subject, {})[f"from {module} import {outermost}"] = None
    return qualified
