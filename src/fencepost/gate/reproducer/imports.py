"""Write import statements, in the order in which isort puts them."""

import ast
import sys
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path

from fencepost.gate.reproducer.dependencies import Import
from fencepost.gate.reproducer.lines import paragraphs


def import_by_file_name(name: str) -> ast.alias:
    """Return how to import a module that Fencepost may have loaded under another name, as it does with a solution."""
    stem = Path(getattr(sys.modules.get(name), "__file__", None) or name).stem
    if stem in (name, "__init__") or not stem.isidentifier():
        return ast.alias(name)
    return ast.alias(stem, asname=name)


def packages_of(statement: Import) -> set[str]:
    """Return the top-level packages that an absolute import loads."""
    if isinstance(statement, ast.ImportFrom):
        return {_package(statement.module or "")}
    return {_package(alias.name) for alias in statement.names}


def sorted_imports(statements: Iterable[Import]) -> list[str]:
    """Return the imports without duplicates, in three blocks: ``__future__``, the standard library, and the rest."""
    plain: set[tuple[str, str]] = set()
    names_by_module: defaultdict[str, set[str]] = defaultdict(set)
    for statement in statements:
        if isinstance(statement, ast.Import):
            plain |= {(alias.name, ast.unparse(alias)) for alias in statement.names}
        else:
            names_by_module[statement.module or ""] |= {ast.unparse(alias) for alias in statement.names}

    future: list[str] = []
    standard: list[str] = []
    others: list[str] = []

    def block_of(module: str) -> list[str]:
        if module == "__future__":
            return future
        return standard if _package(module) in sys.stdlib_module_names else others

    for module, alias in sorted(plain, key=lambda item: item[1].lower()):
        block_of(module).append(f"import {alias}")
    for module in sorted(names_by_module, key=str.lower):
        names = names_by_module[module]
        if "*" in names:  # it cannot share a statement with other names
            block_of(module).append(f"from {module} import *")
        if listed := sorted(names - {"*"}):
            block_of(module).append(f"from {module} import {', '.join(listed)}")
    return paragraphs(future, standard, others)


def _package(module: str) -> str:
    return module.partition(".")[0]
