"""What the lines of a program need of the file that they come from: its functions, classes, constants and imports."""

import ast
import copy
import inspect
from collections.abc import Iterable, Iterator, Sequence
from importlib.util import resolve_name
from types import ModuleType

from fencepost.reproducer.inliner import Untyped, names_in
from fencepost.reproducer.literals import imports_for_values
from fencepost.target.functions import syntax_tree

ALWAYS = {"anyio", "asyncio", "contextlib", "psycopg", "signal", "threading", "time"}
"""Modules that a program may name although the subject does not."""


def needed(nodes: Sequence[ast.stmt], lines: Iterable[str]) -> list[str]:
    """Of these statements, what the lines need, and what that needs: the imports, and then the rest in its order."""
    last = {name: node for node in nodes for name in _defines(node)}
    used, found = names_in(ast.parse("\n".join(lines))), set[ast.stmt]()
    settings = {node for node in nodes if isinstance(node, ast.Assign) and isinstance(node.targets[0], ast.Attribute)}
    while new := ({last[name] for name in used & last.keys()} | settings) - found:
        found |= new
        used = used.union(*(names_in(Untyped().visit(node)) for node in new))
    imports, rest = list[str](), list[str]()
    for node in nodes:
        if not isinstance(node, ast.Import | ast.ImportFrom):
            rest += ast.unparse(node).splitlines() if node in found else []
        elif names := [alias for alias in node.names if {*_defines(alias)} & used]:
            imports.append(ast.unparse(type(node)(**vars(node) | {"names": names})))
    return [*dict.fromkeys(imports), *rest]


def _defines(node: ast.AST) -> Iterator[str]:
    match node:
        case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
            yield node.name
        case ast.Assign(targets=[ast.Name(id=name)], col_offset=0) | ast.AnnAssign(ast.Name(id=name), col_offset=0):
            yield name
        case ast.alias():
            yield (node.asname or node.name).partition(".")[0]
        case _:  # also within an if, or a try
            yield from (name for each in ast.iter_child_nodes(node) for name in _defines(each))


def of_subject(subject: ModuleType, lines: Iterable[str]) -> list[str]:
    """The same of the user's file. A module that it has without an import is the solution of an exercise."""
    modules = {name for name, value in vars(subject).items() if isinstance(value, ModuleType)}
    tree = copy.deepcopy(syntax_tree(subject))
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom) and node.level:  # a program is in no package
            node.module = resolve_name("." * node.level + (node.module or ""), subject.__package__)
            node.level = 0
    own = [each for each in tree.body if not (isinstance(each, ast.AnnAssign) and {*_defines(each)} & modules)]
    more = sorted((modules | ALWAYS) - {name for node in own for name in _defines(node)})
    return needed([*(ast.Import([ast.alias(name)]) for name in more), *own, *imports_for_values(subject)], lines)


def brought(modules: Iterable[ModuleType], lines: Iterable[str]) -> list[str]:
    """The same of our own modules, as if they were one."""
    nodes = (node for module in modules for node in _body(module))
    return needed([node for node in nodes if not getattr(node, "module", "").startswith("fencepost")], lines)


def _body(module: ModuleType) -> list[ast.stmt]:
    return ast.parse(inspect.getsource(module)).body
