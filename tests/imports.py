"""Reads the imports of a file, without running it."""

import ast
from collections.abc import Container, Iterable
from pathlib import Path


def nodes_in(file: Path) -> list[ast.AST]:
    return list(ast.walk(ast.parse(file.read_bytes(), file)))


def imported_modules(nodes: Iterable[ast.AST], known_modules: Container[str]) -> set[str]:
    """Return the modules that these nodes import. A relative import starts with a dot.

    ``from a import b`` gives ``a.b`` if that is a known module, and otherwise ``a``.
    """
    modules = set()
    for node in nodes:
        if isinstance(node, ast.Import):
            modules.update(alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            source = "." * node.level + (node.module or "")
            for alias in node.names:
                submodule = f"{source}.{alias.name}"
                modules.add(submodule if submodule in known_modules else source)
    return modules
