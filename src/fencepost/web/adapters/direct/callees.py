"""Tells which functions a callable object runs, and whose they are. It runs no code of that object."""

import contextlib
import functools
import inspect
import sys
from collections.abc import Iterator, Mapping
from enum import Enum, auto
from types import CodeType, FrameType, FunctionType, MethodType
from typing import Any

from fencepost.base.call_sites import is_module_under_test
from fencepost.web.data.project import is_library_file, is_migration_file, is_test_file

_ASGIREF_ADAPTERS = {"SyncToAsync": "func", "AsyncToSync": "awaitable"}
"""The attribute with the function of each class."""


class Owner(Enum):
    """Whose code a function is."""

    APPLICATION = auto()
    TESTS = auto()
    FENCEPOST = auto()
    OTHER = auto()
    """A library or a migration."""


def owner_of(function: FunctionType, test_file: str) -> Owner:
    return _owner_of(function.__code__.co_filename, str(function.__globals__.get("__name__")), test_file)


def owner_of_frame(frame: FrameType, test_file: str) -> Owner:
    return _owner_of(frame.f_code.co_filename, str(frame.f_globals.get("__name__")), test_file)


@functools.lru_cache(maxsize=4096)  # this is asked for each call that a test makes
def _owner_of(path: str, module: str, test_file: str) -> Owner:
    if path == test_file:
        return Owner.TESTS
    if module.startswith("fencepost.web."):
        return Owner.FENCEPOST
    is_under_test = module in sys.modules and is_module_under_test(sys.modules[module])
    if not is_under_test or path.startswith("<") or is_library_file(path) or is_migration_file(path):
        return Owner.OTHER
    return Owner.TESTS if is_test_file(path) else Owner.APPLICATION


def is_nested(code: CodeType) -> bool:
    """Return whether a function is defined in another, as the wrapper of a decorator is."""
    return "<locals>" in code.co_qualname


def dotted_name(code: CodeType, namespace: Mapping[str, object]) -> str:
    return f"{namespace.get('__name__')}.{code.co_qualname.replace('.<locals>', '')}"


def functions_behind(callee: object) -> list[FunctionType]:
    """Return the function that a call enters, and then those that it decorates."""
    reached = [callee]
    for outer in reached:
        reached.extend(inner for inner in _wrapped_by(outer) if all(inner is not each for each in reached))
    return [each for each in reached if type(each) is FunctionType]


def _wrapped_by(callee: Any) -> Iterator[object]:
    kind = type(callee)  # `isinstance` would evaluate a lazy object
    if kind is MethodType:
        yield callee.__func__
    elif kind is functools.partial:
        yield callee.func
    elif kind is FunctionType:
        yield from _decorated_by(callee)
    elif (adapted := without_adapter(callee)) is not callee:
        yield adapted
    elif not issubclass(kind, type):
        methods = [vars(base)["__call__"] for base in kind.__mro__ if "__call__" in vars(base)]
        yield from (method for method in methods[:1] if type(method) is FunctionType)


def _decorated_by(function: FunctionType) -> Iterator[object]:
    """Yield what a function may decorate. A decorator without ``functools.wraps`` has it only in its closure."""
    if "hypothesis" in vars(function):  # `@given`
        yield getattr(vars(function)["hypothesis"], "inner_test", None)
    if "__wrapped__" in vars(function):
        yield vars(function)["__wrapped__"]
    else:
        yield from (value for value in closure_of(function) if type(value) in (FunctionType, MethodType))


def closure_of(function: FunctionType) -> Iterator[object]:
    for cell in function.__closure__ or ():
        with contextlib.suppress(ValueError):  # it is empty
            yield cell.cell_contents


def without_adapter(callee: Any) -> Any:
    """Return the function within ``sync_to_async`` or ``async_to_sync``, which are tied to the threads of a test."""
    kind = type(callee)
    if kind.__module__ == "asgiref.sync" and kind.__name__ in _ASGIREF_ADAPTERS:
        return getattr(callee, _ASGIREF_ADAPTERS[kind.__name__], callee)
    return callee


def is_async(callee: object) -> bool:
    """Return whether a call returns a coroutine."""
    return any(map(inspect.iscoroutinefunction, [callee, type(callee).__call__]))
