"""Which functions of a file without a model are its operations."""

import ast
import functools
import inspect
from pathlib import Path
from types import ModuleType

from fencepost.errors import ConfigError
from fencepost.notices import Topic, post
from fencepost.target.functions import CheckFunction, Definition, bindings, function_of, names_read, syntax_tree

NOT_CALLED = {"open", "close", "observe", "wait", "forked"}
"""Functions that have a meaning of their own."""


def operations(subject: ModuleType) -> list[CheckFunction]:
    """The public functions that the file defines, except for its effects, its tests and its helpers."""
    candidates = [function_of(subject, name) for name in list(vars(subject)) if _is_candidate(subject, name)]
    handle_names = {_handle_name(each) for each in candidates if _is_own(subject, each) and not _is_test(each)}
    handle_names.discard("")
    used = names_read(syntax_tree(subject))

    found = []
    for function in candidates:
        takes_handle = _handle_name(function) in handle_names
        if _is_test(function) and not takes_handle:  # test_and_set(lock) is an operation
            continue
        if _is_own(subject, function) or takes_handle:
            found.append(function)
        elif function.name in used:  # as in dumps = partial(json.dumps, indent=2)
            continue
        elif function.parameters:
            found.append(function)
        else:
            post(Topic.WARNING, f"{function.line}: {function.name} is not checked: it has no parameter for the handle")
    if not found:
        file = Path(subject.__file__ or "").name
        raise ConfigError(f"{file}: beside open, write a function for each thing that it can do")
    return found


def _is_candidate(subject: ModuleType, name: str) -> bool:
    value = getattr(subject, name)
    if name.startswith("_") or name in NOT_CALLED or inspect.isclass(value) or not callable(value):
        return False
    if any(value is effect for effect in getattr(subject, "EFFECTS", ())):
        return False
    statement = bindings(subject).get(name)
    if isinstance(statement, Definition):
        return not any("fixture" in ast.unparse(decorator) for decorator in statement.decorator_list)
    if isinstance(statement, ast.Assign | ast.AnnAssign):
        return inspect.isfunction(value) or isinstance(value, functools.partial)
    return inspect.isfunction(value) and value.__module__ == subject.__name__


def _is_own(subject: ModuleType, function: CheckFunction) -> bool:
    """Whether it is a function of this file, as opposed to something that another module has made of one."""
    return inspect.isfunction(function.function) and function.function.__module__ == subject.__name__


def _is_test(function: CheckFunction) -> bool:
    return function.name.startswith("test_")


def _handle_name(function: CheckFunction) -> str:
    return function.parameters[0].name if function.parameters else ""
