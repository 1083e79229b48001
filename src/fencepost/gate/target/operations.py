"""Decides which functions of a check file without a model are its operations."""

import ast
import functools
import inspect
from pathlib import Path
from types import ModuleType

from fencepost.base.declarations import is_setup
from fencepost.base.errors import ConfigError
from fencepost.base.notices import Topic, post
from fencepost.gate.target.functions import CheckFunction, function_of
from fencepost.gate.target.syntax import Definition, bindings, names_read, syntax_tree
from fencepost.program.effects import effect_function

RESERVED_NAMES = {"open", "close", "observe", "wait", "forked"}
"""Functions that have a meaning of their own, and are not operations."""


def operations(module: ModuleType) -> list[CheckFunction]:
    """Return the public functions of a check file, except for its ``EFFECTS``, its setup, its tests and its helpers."""
    candidates = [function_of(module, name) for name in list(vars(module)) if _is_candidate(module, name)]
    # The file's own functions show what it calls its handle. A doubtful function with such a first parameter counts.
    handle_names = {
        _handle_name(function)
        for function in candidates
        if function.parameters and _is_own(module, function) and not _is_test(function)
    }
    used_names = names_read(syntax_tree(module))

    found = []
    for function in candidates:
        takes_handle = _handle_name(function) in handle_names
        if _is_test(function) and not takes_handle:  # test_and_set(lock) is an operation
            continue
        if _is_own(module, function) or takes_handle:
            found.append(function)
        elif function.name in used_names:  # a helper, such as dumps = partial(json.dumps, indent=2)
            continue
        elif function.parameters:
            found.append(function)
        else:
            reason = "has no parameter for the handle that open() returns"
            post(Topic.ADVICE, f"{function.line}: {function.name}() is not checked because it {reason}")
    if not found:
        file_name = Path(module.__file__ or "").name
        raise ConfigError(
            f"{file_name}: no operations found; define a function for each call to test,"
            " with the handle that open() returns as its first parameter"
        )
    return found


def unused_functions(module: ModuleType) -> list[CheckFunction]:
    """Return the public functions that a check file defines, and that neither it nor pytest calls."""
    used_names = names_read(syntax_tree(module))
    functions = [function_of(module, name) for name in list(vars(module)) if _is_candidate(module, name)]
    return [function for function in functions if function.name not in used_names and not _is_test(function)]


def operation_error(function: CheckFunction, reason: str, *, remedy: str = "") -> ConfigError:
    """Return the error for a function that cannot be checked. ``reason`` continues a sentence about the function."""
    message = f"{function.line}: {function.name}() {reason}"
    if remedy:
        message += f"; {remedy}"
    return ConfigError(message)


def _is_candidate(module: ModuleType, name: str) -> bool:
    """Return whether the file defines a public function of this name that is not reserved, an effect or a fixture."""
    value = getattr(module, name)
    if name.startswith("_") or name in RESERVED_NAMES or inspect.isclass(value) or not callable(value):
        return False
    if is_setup(value) or any(value is effect_function(effect) for effect in getattr(module, "EFFECTS", ())):
        return False
    statement = bindings(module).get(name)
    if isinstance(statement, Definition):
        return not any("fixture" in ast.unparse(decorator) for decorator in statement.decorator_list)
    if isinstance(statement, ast.Assign | ast.AnnAssign):
        return inspect.isfunction(value) or isinstance(value, functools.partial)
    return inspect.isfunction(value) and value.__module__ == module.__name__


def _is_own(module: ModuleType, function: CheckFunction) -> bool:
    """Return whether the function is defined in this file, and not wrapped by another module."""
    return inspect.isfunction(function.function) and function.function.__module__ == module.__name__


def _is_test(function: CheckFunction) -> bool:
    return function.name.startswith("test_")


def _handle_name(function: CheckFunction) -> str | None:
    """Return the name of the first parameter, which receives the handle."""
    return function.parameters[0].name if function.parameters else None
