"""Turn a short reproducer into one that runs without Fencepost, by pasting in the runtime that it imports."""

import ast
import functools
from collections.abc import Iterable, Sequence

from fencepost.findings.formatting import formatted
from fencepost.gate.reproducer import public_tools
from fencepost.gate.reproducer.dependencies import Import, defined_names, is_main_guard, select
from fencepost.gate.reproducer.imports import packages_of, sorted_imports
from fencepost.gate.reproducer.lines import paragraphs, parse, unparse
from fencepost.gate.reproducer.renaming import imported_name, rename, unused_name
from fencepost.gate.reproducer.runtime_source import RUNTIME_PACKAGE, RuntimeModule, runtime_modules
from fencepost.gate.target.syntax import names_in

RUNTIME_HEADING = "# You need not read on. The rest is copied from Fencepost, and only injects the fault."
PROXY_MODULE = f"{RUNTIME_PACKAGE}.postgres_routing"
"""This module and its imports are long, and needed as a whole. Trimming and formatting them would take seconds."""
PROXY_PLACEHOLDER = "PROXY_PLACEHOLDER = None"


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

    proxy, runtime = _runtime_for(tools, statements)
    _rename_clashes(runtime, statements)
    pasted = [*(statement for module in proxy for statement in module.statements), *runtime]
    imports = sorted_imports([*header, *(statement for statement in pasted if isinstance(statement, Import))])
    definitions = unparse(statement for statement in runtime if not isinstance(statement, Import))
    if proxy:
        definitions.insert(0, PROXY_PLACEHOLDER)

    start = header[0].lineno - 1
    end = header[-1].end_lineno or start
    if is_main_guard(statements[-1]):
        guard = statements[-1].lineno - 1
        body = paragraphs(lines[end:guard], [RUNTIME_HEADING], definitions, lines[guard:])
    else:  # the tools are used right away, so they must come first
        body = paragraphs(definitions, lines[end:])
    program = formatted([*lines[:start], *imports, "", *body])
    if proxy:
        position = program.index(PROXY_PLACEHOLDER)
        program[position : position + 1] = [line for module in proxy for line in ("", *module.definition_lines, "")]
    return program


def _runtime_for(tools: dict[str, str], program: Sequence[ast.stmt]) -> tuple[list[RuntimeModule], list[ast.stmt]]:
    """Return the modules to paste as they are, and the statements to paste from the others."""
    modules = runtime_modules(tools.values())
    names = {module.name for module in modules}
    proxy = runtime_modules([PROXY_MODULE]) if PROXY_MODULE in names else []
    proxy_statements = [statement for module in proxy for statement in module.statements]
    if _clashing_names(proxy_statements, program):  # these must be renamed
        proxy = []

    others = select([statement for module in modules if module not in proxy for statement in module.statements], tools)
    used = {*tools, *(name for statement in others for name in names_in(statement))}
    definitions = [statement for statement in proxy_statements if not isinstance(statement, Import)]
    is_needed = not used.isdisjoint(_names_defined_by(definitions))
    return proxy if is_needed else [], others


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


def _remove_tools(imports: Iterable[Import]) -> dict[str, str]:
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
    taken = _names_defined_by([*runtime, *program])
    rename(runtime, {name: unused_name(name, taken) for name in _clashing_names(runtime, program)})


def _clashing_names(runtime: Sequence[ast.stmt], program: Sequence[ast.stmt]) -> set[str]:
    same_imports = {name for name, _ in _import_origins(runtime) & _import_origins(program)}
    return (_names_defined_by(runtime) & _names_defined_by(program)) - same_imports


def _names_defined_by(statements: Iterable[ast.stmt]) -> set[str]:
    return {name for statement in statements for name in defined_names(statement)}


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


def _module_of_tool(imported_from: str, name: str) -> str | None:
    """Return the runtime module behind ``from ... import name``, or None if the name is not a tool."""
    if imported_from.startswith(RUNTIME_PACKAGE):
        return imported_from
    if imported_from == "fencepost" and name in public_tools.__all__:
        return str(getattr(public_tools, name).__module__)
    return None
