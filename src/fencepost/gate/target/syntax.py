"""Queries on the source code of a check file."""

import ast
import functools
import inspect
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType

from fencepost.base import declarations

Definition = ast.FunctionDef | ast.AsyncFunctionDef


def append_source(module: ModuleType, source: str) -> None:
    """Run generated code in a module that was just imported, as if the code stood at the end of its file."""
    original = _source_of(module)
    padding = "\n" * original.count(b"\n")  # so that the code has the line numbers of the syntax tree
    exec(compile(padding + source, str(module.__file__), "exec"), vars(module))  # noqa: S102 - Fencepost's own code
    vars(module)["__fencepost_source__"] = original + source.encode()


def _source_of(module: ModuleType) -> bytes:
    return vars(module).get("__fencepost_source__") or Path(module.__file__ or "").read_bytes()


@functools.cache
def syntax_tree(module: ModuleType) -> ast.Module:
    """Parse the file of this imported module. The tree is cached and shared, so copy it before changing it.

    Fencepost's own declarations are left out, since they do not change what a function does.
    """
    tree = ast.parse(_source_of(module))
    for node in ast.walk(tree):
        if isinstance(node, Definition):
            node.decorator_list = [each for each in node.decorator_list if not _is_declaration(module, each)]
    _WithoutDeclaredEffects(module).visit(tree)
    return tree


class _WithoutDeclaredEffects(ast.NodeTransformer):
    """Replaces ``fencepost.unchecked(log)`` and the like by ``log``."""

    def __init__(self, module: ModuleType) -> None:
        self._module = module

    def visit_Call(self, node: ast.Call) -> ast.AST:
        self.generic_visit(node)
        function = _value_of(self._module, node.func)
        wrappers = (declarations.at_least_once, declarations.compensated, declarations.unchecked)
        return node.args[0] if node.args and any(function is wrapper for wrapper in wrappers) else node


def _is_declaration(module: ModuleType, decorator: ast.expr) -> bool:
    function = decorator.func if isinstance(decorator, ast.Call) else decorator
    value = _value_of(module, function)
    return inspect.isfunction(value) and value.__module__ == declarations.__name__


def _value_of(module: ModuleType, expression: ast.expr) -> object:
    """Return what a global name, or an attribute of an imported module, refers to. None for anything else."""
    match expression:
        case ast.Name(id=name):
            return vars(module).get(name)
        case ast.Attribute(value=owner, attr=name) if inspect.ismodule(imported := _value_of(module, owner)):
            return vars(imported).get(name)
    return None


@functools.cache
def bindings(module: ModuleType) -> dict[str, ast.stmt]:
    """Map names to the last module-level ``def``, simple assignment or import that binds them.

    Of several ``def`` statements in different branches, the one that ran wins. If none did, the first is kept.
    """
    statements: dict[str, ast.stmt] = {}
    for statement in module_level(syntax_tree(module)):
        for name in _bound_names(statement):
            if name not in statements or _may_be_in_effect(module, statement):
                statements[name] = statement
    return statements


def rebound_globals(module: ModuleType) -> frozenset[str]:
    """Return the module-level names that a function may assign."""
    statements = [node for node in ast.walk(syntax_tree(module)) if isinstance(node, ast.Global)]
    return frozenset(name for statement in statements for name in statement.names)


def location_of(module: ModuleType, name: str) -> str:
    """Return ``FILE:LINE`` of the statement that binds a name, or only ``FILE`` if that statement is unknown."""
    file_name = Path(module.__file__ or "").name
    statement = bindings(module).get(name)
    return f"{file_name}:{statement.lineno}" if statement else file_name


def _bound_names(statement: ast.stmt) -> list[str]:
    match statement:
        case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name):
            return [name]
        case ast.Assign(targets=targets):
            return [target.id for target in targets if isinstance(target, ast.Name)]
        case ast.AnnAssign(target=ast.Name(id=name)) if statement.value:
            return [name]
        case ast.Import(names=aliases) | ast.ImportFrom(names=aliases):
            return [alias.asname or alias.name for alias in aliases]
    return []


def _may_be_in_effect(module: ModuleType, statement: ast.stmt) -> bool:
    """Return False only for a ``def`` that is known not to be the current value of its name."""
    if not isinstance(statement, Definition) or statement.decorator_list:
        return True  # only an undecorated function reveals where it was defined
    code = getattr(getattr(module, statement.name, None), "__code__", None)
    lines = range(statement.lineno, (statement.end_lineno or statement.lineno) + 1)
    # Not the first line of the code, which may be that of a decorator that ``syntax_tree`` has left out.
    return code is not None and any(line in lines for _, _, line in code.co_lines())


def module_level(node: ast.AST) -> Iterator[ast.stmt]:
    """Yield the statements outside of functions and classes, in all branches of ``if``, ``try`` and the like."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.stmt):
            yield child
        if not isinstance(child, Definition | ast.ClassDef | ast.expr):
            yield from module_level(child)


def is_type_checking(node: ast.AST) -> bool:
    """Return whether this node is an ``if TYPE_CHECKING:`` statement."""
    match node:
        case ast.If(test=ast.Name(id="TYPE_CHECKING") | ast.Attribute(attr="TYPE_CHECKING")):
            return True
    return False


def names_in(tree: ast.AST) -> set[str]:
    """Return the variables that this code reads, assigns or deletes."""
    return {node.id for node in ast.walk(tree) if isinstance(node, ast.Name)}


def names_read(tree: ast.AST) -> set[str]:
    """Return the variables that this code reads."""
    return {node.id for node in ast.walk(tree) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load)}


def contains(tree: ast.AST, *node_types: type[ast.AST]) -> bool:
    """Return whether this code has a node of one of these types, at any depth."""
    return any(isinstance(node, node_types) for node in ast.walk(tree))
