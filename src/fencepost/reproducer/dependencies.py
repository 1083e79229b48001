"""Select the imports and definitions that some lines of code need, from the module in which those lines originate."""

import ast
import copy
from collections.abc import Iterable, Iterator, Sequence
from importlib.util import resolve_name
from types import ModuleType

from fencepost.reproducer.inliner import WithoutHooks
from fencepost.reproducer.lines import parse
from fencepost.target.syntax import Definition, names_in, syntax_tree

WRITER_MODULES = frozenset({"anyio", "asyncio", "contextlib", "psycopg", "signal", "threading", "time"})
"""The modules that generated lines may use, whether or not the check file imports them."""


def needed(statements: Sequence[ast.stmt], lines: Iterable[str]) -> list[str]:
    """Return the source of the statements that these lines need, directly or indirectly.

    Imports come first, reduced to the names that are used. The other statements keep their order. If several of them
    define a name, the last one counts.
    """
    selected, used_names = _select(statements, names_in(parse(lines)))
    imports = []
    definitions = []
    for statement in statements:
        if isinstance(statement, ast.Import | ast.ImportFrom):
            reduced = copy.copy(statement)
            # Any name may come from an ``import *``, so that is always kept.
            reduced.names = [alias for alias in statement.names if _imported_name(alias) in {*used_names, "*"}]
            if reduced.names:
                imports.append(ast.unparse(reduced))
        elif statement in selected:
            definitions += ast.unparse(selected[statement]).splitlines()
    unique_imports = dict.fromkeys(imports)
    return [*unique_imports, *definitions]


def needed_from_check_file(module: ModuleType, lines: Iterable[str], extra_imports: Iterable[str] = ()) -> list[str]:
    """Return the imports and definitions that these lines need from a check file and from ``extra_imports``."""
    tree = copy.deepcopy(syntax_tree(module))
    _make_imports_absolute(tree, module.__package__)

    # The check file of an exercise only declares the solution ("worker: ModuleType"), and the loader supplies that
    # module. A reproducer has no loader, so replace the declaration with an import.
    module_names = {name for name, value in vars(module).items() if isinstance(value, ModuleType)}
    statements = [statement for statement in tree.body if not _declares_any(statement, module_names)]
    defined = {name for statement in statements for name in _defined_names(statement)}
    missing_imports = [ast.Import([ast.alias(name)]) for name in sorted((module_names | WRITER_MODULES) - defined)]
    return needed([*missing_imports, *statements, *parse(extra_imports).body], lines)


def _select(statements: Sequence[ast.stmt], names: set[str]) -> tuple[dict[ast.stmt, ast.AST], set[str]]:
    """Return the statements that the names depend on, each with its simplified copy, and all names that are used."""
    definitions = {name: statement for statement in statements for name in _defined_names(statement)}
    pending = [statement for statement in statements if _is_setting(statement)]
    pending += [definitions[name] for name in names if name in definitions]
    used_names = set(names)
    selected: dict[ast.stmt, ast.AST] = {}
    while pending:
        statement = pending.pop()
        if statement in selected:
            continue
        selected[statement] = _Untyped().visit(copy.deepcopy(statement))
        for name in names_in(selected[statement]):
            used_names.add(name)
            if name in definitions:
                pending.append(definitions[name])
    return selected, used_names


def _is_setting(statement: ast.stmt) -> bool:
    """Return whether this is like ``library.OPTION = 1``, which defines no name but may affect any call."""
    return isinstance(statement, ast.Assign) and isinstance(statement.targets[0], ast.Attribute)


def _defined_names(node: ast.AST) -> Iterator[str]:
    """Yield the names that a module-level statement defines.

    Imports, functions and classes also count within ``if`` and ``try``. An indented assignment does not: a variable
    under ``if __name__ == "__main__":`` must not pull that whole block into a program.
    """
    match node:
        case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
            yield node.name
        case ast.Assign(targets=[ast.Name(id=name)], col_offset=0):
            yield name
        case ast.AnnAssign(target=ast.Name(id=name), col_offset=0):
            yield name
        case ast.alias():
            yield _imported_name(node)
        case _:
            for child in ast.iter_child_nodes(node):
                yield from _defined_names(child)


def _imported_name(alias: ast.alias) -> str:
    """Return the variable that an import binds: ``os`` for ``import os.path``."""
    return (alias.asname or alias.name).partition(".")[0]


def _declares_any(statement: ast.stmt, names: set[str]) -> bool:
    return isinstance(statement, ast.AnnAssign) and not names.isdisjoint(_defined_names(statement))


def _make_imports_absolute(tree: ast.Module, package: str | None) -> None:
    """Resolve relative imports in place, since a reproducer is not part of any package."""
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom) and node.level:
            node.module = resolve_name("." * node.level + (node.module or ""), package)
            node.level = 0


class _Untyped(WithoutHooks):
    """Removes the annotations of functions, which would only add imports to a reproducer."""

    def visit_FunctionDef(self, node: Definition) -> ast.AST:  # noqa: N802 - named by ast.NodeVisitor
        node.returns = None
        return self.generic_visit(node)

    visit_AsyncFunctionDef = visit_FunctionDef  # noqa: N815 - named by ast.NodeVisitor

    def visit_arg(self, node: ast.arg) -> ast.AST:
        node.annotation = None
        return node
