"""Tells from its code whether a function that a test has mocked may have an effect outside of the process.

``make_payment`` may call a bank, or may only subtract from a field. The mock is an effect by its name in both cases,
but its findings are errors only in the first.
"""

import dis
import functools
import inspect
import sys
from collections.abc import Iterator
from types import CodeType, FunctionType, MethodType, ModuleType

from fencepost.base.call_sites import PLUMBING
from fencepost.web.data.project import is_library_file, is_project_module

MAX_OBJECTS = 200
"""How many functions, classes and modules are inspected, the nearest ones first."""

_WAYS_OUT = (
    *("aiohttp", "aiosmtplib", "grpc", "httpx", "requests", "urllib3"),
    *("ftplib", "http.client", "smtplib", "socket", "subprocess", "urllib.request", "xmlrpc.client"),
    "django.core.mail",
)
_NO_CLIENTS = PLUMBING | {"fastapi", "flask", "flask_sqlalchemy", "starlette", "werkzeug"}
"""The libraries that use the network only to serve requests, or to reach the database."""


def may_leave_process(original: object) -> bool:
    """Return whether some code uses a client for another service, directly or through the project's own code.

    So does a placeholder that always raises an exception, since production must have something else in its place.
    """
    original = _unwrapped(original)
    if type(original) is FunctionType and _never_returns(original.__code__):
        return True
    reached = [original]
    for value in reached:
        module = _module_of(value)
        if _is_client(module):
            return True
        if is_project_module(module):
            new = [each for each in _used_by(value) if all(each is not known for known in reached)]
            reached += new[: MAX_OBJECTS - len(reached)]
    return False


def _never_returns(code: CodeType) -> bool:
    return not any(instruction.opname.startswith("RETURN_") for instruction in dis.get_instructions(code))


def _module_of(value: object) -> str:
    """Return the name of the module that defines a value or its class. ``isinstance`` would load a lazy object."""
    kind = type(value)
    if issubclass(kind, ModuleType):
        return str(vars(value).get("__name__"))
    return str(value.__module__ if issubclass(kind, type | FunctionType) else kind.__module__)


def _path_of(module: str) -> str:
    return str(getattr(sys.modules.get(module), "__dict__", {}).get("__file__") or "")


def _is_way_out(module: str) -> bool:
    return any(f"{module}.".startswith(f"{name}.") for name in _WAYS_OUT)


def _is_client(module: str) -> bool:
    package = module.partition(".")[0]
    is_library = is_library_file(_path_of(module)) and package not in _NO_CLIENTS
    return _is_way_out(module) or (is_library and _imports_way_out(package))


@functools.cache
def _imports_way_out(package: str) -> bool:
    modules = [module for name, module in list(sys.modules.items()) if name.partition(".")[0] == package]
    values = [value for module in modules for value in list(getattr(module, "__dict__", {}).values())]
    return any(_is_way_out(_module_of(value)) for value in values)


def _used_by(value: object) -> Iterator[object]:
    """Yield what a function mentions, or else the attributes of a module, a class or an instance."""
    kind = type(value)
    if kind is FunctionType:
        assert isinstance(value, FunctionType)
        yield from map(_unwrapped, _mentioned_by(value))
    elif issubclass(kind, type | ModuleType):
        yield from map(_unwrapped, list(vars(value).values()))
    else:
        yield kind
        yield from map(_unwrapped, getattr(value, "__dict__", {}).values())


def _mentioned_by(function: FunctionType) -> Iterator[object]:
    """Yield the globals and the modules that a function names, and what it names within those and its own class."""
    names = _names_in(function.__code__)
    class_name, is_method, _ = function.__qualname__.partition(".")
    owners = [function.__globals__.get(class_name)] if is_method else []
    if is_method:
        names.append("__init__")  # which may store a client in `self`

    named = [function.__globals__.get(name, sys.modules.get(name)) for name in names]
    for value in named:
        if issubclass(type(value), type | ModuleType):
            owners.append(value)
        if not (issubclass(type(value), type | ModuleType) and is_project_module(_module_of(value))):
            yield value
    for owner in owners:
        yield from (inspect.getattr_static(owner, name, None) for name in names)
    yield vars(function).get("__wrapped__")


def _names_in(code: CodeType) -> list[str]:
    nested = [constant for constant in code.co_consts if isinstance(constant, CodeType)]
    return [*code.co_names, *(name for each in nested for name in _names_in(each))]


def _unwrapped(value: object) -> object:
    return value.__func__ if type(value) in (MethodType, classmethod, staticmethod) else value  # type: ignore[attr-defined]
