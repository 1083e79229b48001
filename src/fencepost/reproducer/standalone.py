"""Turn a short reproducer into one that runs without Fencepost, by pasting in the runtime that it imports."""

import ast
import functools
import importlib
import inspect
from collections.abc import Iterable, Sequence
from types import ModuleType

from fencepost import public_tools
from fencepost.reproducer.dependencies import Import, defined_names, is_main_guard, select
from fencepost.reproducer.formatting import formatted
from fencepost.reproducer.imports import packages_of, sorted_imports
from fencepost.reproducer.lines import paragraphs, parse, unparse
from fencepost.reproducer.renaming import imported_name, rename, unused_name

RUNTIME_PACKAGE = "fencepost.program"
RUNTIME_HEADING = "# The rest of this file only injects the fault. It is copied from Fencepost."


def standalone(lines: Sequence[str]) -> list[str]:
    """Return the reproducer with the source of its tools in place of their imports.

    The source follows ``main``, so that the program still starts with the lines that matter. Lines that import no tool
    are returned as they are, even if they are not Python.
    """
    return list(_standalone(tuple(lines)))


@functools.lru_cache  # each report asks for it, and formatting is slow
def _standalone(lines: tuple[str, ...]) -> Sequence[str]:
    try:
        tree = parse(lines)
    except (SyntaxError, ValueError):
        return lines
    statements = tree.body if ast.get_docstring(tree) is None else tree.body[1:]
    header = _sortable_imports(statements)
    tools = _remove_tools(header)
    if not tools:
        return lines

    runtime = select(_runtime_statements(tools.values()), tools)
    _rename_clashes(runtime, statements)
    imports = sorted_imports([*header, *(statement for statement in runtime if isinstance(statement, Import))])
    definitions = unparse(statement for statement in runtime if not isinstance(statement, Import))

    start = header[0].lineno - 1
    end = header[-1].end_lineno or start
    if is_main_guard(statements[-1]):
        guard = statements[-1].lineno - 1
        body = paragraphs(lines[end:guard], [RUNTIME_HEADING], definitions, lines[guard:])
    else:  # the tools are used right away, so they must come first
        body = paragraphs(definitions, lines[end:])
    return formatted([*lines[:start], *imports, "", *body])


def _sortable_imports(statements: Iterable[ast.stmt]) -> list[Import]:
    """Return the leading imports, up to the end of the block with Fencepost's. Later ones must keep their order."""
    imports: list[Import] = []
    for statement in statements:
        if not isinstance(statement, Import):
            break
        has_tools = any("fencepost" in packages_of(each) for each in imports)
        starts_block = has_tools and statement.lineno - 1 != imports[-1].end_lineno
        if starts_block and "fencepost" not in packages_of(statement):
            break
        imports.append(statement)
    return imports


def _remove_tools(imports: Iterable[Import]) -> dict[str, ModuleType]:
    """Remove the tools from these imports. Return their names, each with the runtime module that defines it."""
    tools = {}
    for statement in imports:
        if isinstance(statement, ast.ImportFrom):
            for alias in list(statement.names):
                if not alias.asname and (module := _module_of_tool(statement.module or "", alias.name)):
                    tools[alias.name] = module
                    statement.names.remove(alias)
    return tools


def _rename_clashes(runtime: Sequence[ast.stmt], program: Sequence[ast.stmt]) -> None:
    """Rename whatever the runtime defines under a name that means something else in the program."""
    program_names = {name for statement in program for name in defined_names(statement)}
    runtime_names = {name for statement in runtime for name in defined_names(statement)}
    same_imports = {name for name, _ in _import_origins(runtime) & _import_origins(program)}
    taken = program_names | runtime_names
    rename(runtime, {name: unused_name(name, taken) for name in (program_names & runtime_names) - same_imports})


def _import_origins(statements: Iterable[ast.stmt]) -> set[tuple[str, str]]:
    """Return each imported variable, with the dotted name of the object that it is bound to."""
    origins = set()
    for statement in statements:
        if isinstance(statement, ast.ImportFrom):
            origins |= {(imported_name(alias), f"{statement.module}.{alias.name}") for alias in statement.names}
        elif isinstance(statement, ast.Import):
            origins |= {
                (imported_name(each), each.name if each.asname else imported_name(each)) for each in statement.names
            }
    return origins


def _runtime_statements(modules: Iterable[ModuleType]) -> list[ast.stmt]:
    bodies: dict[str, list[ast.stmt]] = {}
    for module in modules:
        _collect_bodies(module, bodies)
    return [statement for body in bodies.values() for statement in body]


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
    if imported_from == "fencepost" and name in public_tools.__all__:
        return inspect.getmodule(getattr(public_tools, name))
    return None
