"""What the lines of a program need of the file that they come from: its functions, classes, constants and imports."""

import ast
import inspect
from collections.abc import Iterable
from types import ModuleType
from typing import Any

from fencepost.program.inline import Untyped, definition, names_in

ALWAYS = {"anyio", "asyncio", "contextlib", "psycopg", "signal", "threading", "time"}
"""Modules that a program may name although the subject does not."""


def helpers(subject: Any, lines: Iterable[str]) -> list[str]:
    """What these lines need of the subject's own functions, classes and constants, and what those need."""
    found: dict[str, list[str]] = {}
    names = names_in(ast.parse("\n".join(lines)))
    while new := sorted(names - set(found)):
        for name in new:
            found[name] = defined(subject, name)
            names |= names_in(ast.parse("\n".join(found[name])))
    return [line for source in found.values() for line in source]


def brought(modules: Iterable[ModuleType], lines: list[str]) -> list[str]:
    """What these lines need of our own modules, with the imports. A module may need those that come after it."""
    imported, found = list[str](), list[str]()
    for module in modules:
        known = {getattr(node, "name", "") for node in ast.parse("\n".join(found)).body}
        found[:0] = helpers(module, names_in(ast.parse("\n".join([*lines, *found]))) - known)
        imported += [line for line in imports(module, [*lines, *found]) if "fencepost" not in line]
    return [*dict.fromkeys(imported), *found]


def defined(subject: Any, name: str) -> list[str]:
    """How the subject's own file defines it; nothing if it does not."""
    value: Any = vars(subject).get(name)
    if isinstance(value, ModuleType):  # the solution of an exercise: it is imported
        return []
    if (inspect.isfunction(value) or inspect.isclass(value)) and value.__module__ == subject.__name__:
        return ast.unparse(Untyped().visit(definition(value))).splitlines()
    for node in ast.parse(inspect.getsource(subject)).body:
        match node:
            case (
                ast.Assign(targets=[ast.Name(id=found)], value=given)
                | ast.AnnAssign(target=ast.Name(id=found), value=ast.expr() as given)
            ) if found == name:
                return [f"{name} = {ast.unparse(given)}"]
    return []


def imports(subject: Any, text: Iterable[str]) -> list[str]:
    """What these lines need of the subject's own imports, and the modules that they name."""
    used = names_in(ast.parse("\n".join(text)))
    lines = []
    for node in ast.parse(inspect.getsource(subject)).body:
        if isinstance(node, ast.Import | ast.ImportFrom):
            node.names = [alias for alias in node.names if (alias.asname or alias.name) in used]
            used -= {alias.asname or alias.name for alias in node.names}
            lines += [ast.unparse(node)] if node.names else []
    known = {name for name, value in vars(subject).items() if isinstance(value, ModuleType)} | ALWAYS
    modules = sorted(used & known)
    return [*(f"import {name}" for name in modules), *lines]
