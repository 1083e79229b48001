"""Turn a short reproducer into one that runs without Fencepost, by pasting in the runtime that it imports."""

import ast
import importlib
import inspect
import itertools
import re
from collections.abc import Iterable, Sequence
from types import ModuleType

from fencepost import public_tools
from fencepost.reproducer.dependencies import needed

RUNTIME_PACKAGE = "fencepost.program"
_IMPORT = re.compile(r"from (?P<module>fencepost(\.program\.\w+)?) import (?P<name>\w+)")


def standalone(lines: Sequence[str]) -> list[str]:
    """Return the reproducer with each import of a tool replaced by the source of that tool."""
    modules = []
    tool_names = []
    program = []
    for line in lines:
        match = _IMPORT.fullmatch(line)
        module = _module_of_tool(match["module"], match["name"]) if match else None
        if match and module:
            modules.append(module)
            tool_names.append(match["name"])
        else:
            program.append(line)

    runtime = runtime_source(modules, tool_names)
    imports = list(itertools.takewhile(_is_import, program))
    other_imports = [line for line in imports if line not in runtime]
    return [*other_imports, *runtime, *program[len(imports) :]]


def runtime_source(modules: Iterable[ModuleType], lines: Iterable[str]) -> list[str]:
    """Return the source that the lines need from these runtime modules, and from the runtime modules that they import.

    Each module comes after the modules that it imports. If two modules define the same name, the later one wins.
    """
    bodies: dict[str, list[ast.stmt]] = {}
    for module in modules:
        _collect_bodies(module, bodies)
    statements = [statement for body in bodies.values() for statement in body]
    return needed(statements, lines)


def _collect_bodies(module: ModuleType, bodies: dict[str, list[ast.stmt]]) -> None:
    """Add the statements of the module to ``bodies``, after those of the runtime modules that it imports."""
    if module.__name__ in bodies:
        return
    body = []
    for statement in ast.parse(inspect.getsource(module)).body:
        match statement:
            case ast.ImportFrom(module=str(name)) if name.startswith(RUNTIME_PACKAGE):
                _collect_bodies(importlib.import_module(name), bodies)
            case _:
                body.append(statement)
    bodies[module.__name__] = body


def _module_of_tool(imported_from: str, name: str) -> ModuleType | None:
    """Return the runtime module behind ``from ... import name``, or None if the name is not a tool."""
    if imported_from.startswith(RUNTIME_PACKAGE):
        return importlib.import_module(imported_from)
    if name in public_tools.__all__:
        return inspect.getmodule(getattr(public_tools, name))
    return None


def _is_import(line: str) -> bool:
    return line.startswith(("import ", "from "))
