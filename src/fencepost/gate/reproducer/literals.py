"""Write values as Python expressions, including those whose ``repr`` is not one, such as an enum member or a path."""

import ast
import dataclasses
import datetime as dt
import os
import pickle
import sys
from collections.abc import Callable, Iterable, Mapping
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from pathlib import Path, PurePath
from types import ModuleType
from typing import Any
from uuid import UUID

from fencepost.base.text import secret_variables, without_secrets
from fencepost.gate.target.functions import Example


def is_literal(value: object) -> bool:
    """Return whether the ``repr`` of the value is a literal that evaluates to an equal value."""
    try:
        return bool(ast.literal_eval(repr(value)) == value)
    except ValueError, SyntaxError, TypeError:
        return False


def has_secret(value: object) -> bool:
    """Return whether the ``repr`` of the value would be masked."""
    return without_secrets(repr(value)) != repr(value)


class ValueWriter:
    """Writes expressions for use in the reproducers of one check file, and collects the imports that they need.

    ``name_of`` returns what a reproducer calls a global variable of the check file.
    """

    def __init__(self, module: ModuleType, name_of: Callable[[str], str]) -> None:
        self._module = module
        self._name_of = name_of
        self.imports: list[str] = []
        """The import statements that the expressions written so far need, besides those of the check file."""

    def expression(self, value: object) -> str:
        """Return an expression that evaluates to this value."""
        if isinstance(value, Example):
            value = value.value
        if isinstance(value, Enum):
            return self._enum_member(value)
        if isinstance(value, str) and has_secret(value) and (variable := self._secret_variable(value)):
            return variable
        is_container = type(value) in (list, tuple, set, frozenset, dict)
        if is_literal(value) and not (is_container and has_secret(value)):
            return repr(value)
        if is_container:
            return self._container(value)
        return self._standard_library_value(value) or self._other_object(value)

    def _secret_variable(self, value: object) -> str | None:
        """Read a secret from the environment. As a literal, it would be masked, and the call would be another."""
        for name, secret in secret_variables().items():
            if value == secret:
                return f"{self._reference(os.getenv)}({name!r})"
        return None

    def _enum_member(self, member: Enum) -> str:
        enum_class = type(member)
        if member.name in enum_class.__members__ and member.name.isidentifier():
            return f"{self._reference(enum_class)}.{member.name}"
        return self._construction(enum_class, [member.value])  # such as a combination of flags

    def _container(self, container: Any) -> str:
        if isinstance(container, dict):
            pairs = [f"{self.expression(key)}: {self.expression(value)}" for key, value in container.items()]
            return "{" + ", ".join(pairs) + "}"
        as_list = "[" + ", ".join(self.expression(item) for item in container) + "]"
        if isinstance(container, list):
            return as_list
        return f"{type(container).__name__}({as_list})"

    def _standard_library_value(self, value: Any) -> str | None:
        value_type = type(value)
        if isinstance(value, Path):
            return self._construction(Path, [str(value)])  # rather than the unusual PosixPath
        if isinstance(value, PurePath | UUID | Decimal | Fraction | float):  # inf and nan have no literal
            return self._construction(value_type, [str(value)])
        if value_type in (dt.date, dt.time, dt.datetime) and _survives_isoformat(value):
            return f"{self._reference(value_type)}.fromisoformat({value.isoformat()!r})"
        if value_type is dt.timedelta:
            return self._construction(value_type, [value.days, value.seconds, value.microseconds])
        return None

    def _other_object(self, value: object) -> str:
        """Return the most readable expression that is available for an object of any class."""
        value_type = type(value)
        fields = _record_fields(value)
        if fields is not None:
            return self._construction(value_type, [], fields)
        if name := self._name_in_check_file(value):
            return name
        if repr(value).startswith(f"{value_type.__name__}("):
            return self._reference(value_type) + repr(value).removeprefix(value_type.__name__)
        loads = self._reference(pickle.loads, module_name="pickle")  # its ``__module__`` is the private _pickle
        return f"{loads}({pickle.dumps(value)!r})"

    def _construction(self, cls: type, arguments: Iterable[object], options: Mapping[str, object] | None = None) -> str:
        sources = [self.expression(argument) for argument in arguments]
        for name, value in (options or {}).items():
            sources.append(f"{name}={self.expression(value)}")
        return f"{self._reference(cls)}({', '.join(sources)})"

    def _name_in_check_file(self, value: object) -> str | None:
        for name, bound_value in vars(self._module).items():
            if bound_value is value:
                return self._name_of(name)
        return None

    def _reference(self, definition: Any, module_name: str | None = None) -> str:
        """Refer to a class or a function as the check file does, or else through a new import."""
        if name := self._name_in_check_file(definition):
            return name
        module_name = module_name or definition.__module__
        qualified_name: str = definition.__qualname__
        if module_name in (self._module.__name__, "builtins"):
            return qualified_name

        outermost, dot, attributes = qualified_name.partition(".")
        statement = f"from {_public_module(module_name, outermost)} import {outermost}"
        if hasattr(self._module, outermost):  # the check file uses that name for something else
            outermost += "_"
            statement += f" as {outermost}"
        if statement not in self.imports:
            self.imports.append(statement)
        return outermost + dot + attributes


def _survives_isoformat(value: object) -> bool:
    """Return whether a date or time has no time zone or a fixed offset. ISO 8601 cannot name any other zone."""
    return isinstance(getattr(value, "tzinfo", None), dt.timezone | None)


def _record_fields(value: object) -> Mapping[str, object] | None:
    """Return the constructor arguments of a dataclass, a named tuple or a pydantic model; None for anything else."""
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value) if field.init}
    names = getattr(type(value), "_fields", None) or getattr(type(value), "model_fields", None)
    if not names:
        return None
    return {name: getattr(value, name) for name in names}


def _public_module(module_name: str, name: str) -> str:
    """Return the top-level package if it re-exports this name: ``pathlib`` rather than ``pathlib._local``."""
    package_name = module_name.partition(".")[0]
    if getattr(sys.modules[package_name], name, None) is getattr(sys.modules[module_name], name):
        return package_name
    return module_name
