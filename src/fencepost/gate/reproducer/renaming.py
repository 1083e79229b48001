"""Rename the module-level names of some code, so that it can share a module with other code."""

import ast
from collections.abc import Container, Iterable, Mapping

from fencepost.gate.target.syntax import Definition


def unused_name(name: str, taken: Container[str]) -> str:
    """Return the name, with as many trailing underscores as it needs to be new."""
    while name in taken:
        name += "_"
    return name


def imported_name(alias: ast.alias) -> str:
    """Return the variable that an import binds: ``os`` for ``import os.path``."""
    return (alias.asname or alias.name).partition(".")[0]


def rename(statements: Iterable[ast.stmt], new_names: Mapping[str, str]) -> None:
    """Rename these variables in place, where they are defined and where they are used."""
    for statement in statements:
        _rename(statement, new_names)


def _rename(node: ast.AST, new_names: Mapping[str, str], *, in_class: bool = False) -> None:
    """``in_class`` says that the node is directly in the body of a class, where it defines attributes."""
    match node:
        case ast.Name() if not (in_class and isinstance(node.ctx, ast.Store)):
            node.id = new_names.get(node.id, node.id)
        case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef() if not in_class:
            node.name = new_names.get(node.name, node.name)
        case ast.Global() | ast.Nonlocal():
            node.names = [new_names.get(name, name) for name in node.names]
        case ast.alias() if (node.asname or node.name) in new_names:
            node.asname = new_names[node.asname or node.name]

    if isinstance(node, Definition | ast.Lambda):
        _rename_in_function(node, new_names)
        return
    for child in ast.iter_child_nodes(node):
        _rename(child, new_names, in_class=in_class or isinstance(node, ast.ClassDef))


def _rename_in_function(function: Definition | ast.Lambda, new_names: Mapping[str, str]) -> None:
    """Callers may pass a parameter by keyword, so it keeps its name. It hides a global only within the body."""
    parameters = {parameter.arg for parameter in ast.walk(function.args) if isinstance(parameter, ast.arg)}
    in_body = {old: new for old, new in new_names.items() if old not in parameters}
    body = [function.body] if isinstance(function, ast.Lambda) else function.body
    for child in ast.iter_child_nodes(function):
        _rename(child, in_body if child in body else new_names)
