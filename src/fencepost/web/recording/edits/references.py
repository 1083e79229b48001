"""Finds the top-level statements of a project that may refer to a function or a class.

A module is known only by the last part of its name, and scopes are ignored. That finds too many references, which is
safe, and needs no knowledge of ``sys.path``.
"""

import ast
import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import PurePath
from typing import NamedTuple

from fencepost.web.recording.edits.functions import Function, last_name

_ANY = "*"
_DOTTED_PATH = re.compile(r"(?:(\w+)[.:])*(\w+)")


class _Symbol(NamedTuple):
    """A name in a module. Either may be ``_ANY``."""

    module: str
    name: str


@dataclass(frozen=True)
class Statement:
    """A statement at the top level of a module. A class is one statement, with all of its methods."""

    file: str
    node: ast.stmt

    @property
    def name(self) -> str:
        """The name that it defines, if any."""
        if isinstance(self.node, ast.Assign):
            return last_name(self.node.targets[0])
        return self.node.name if isinstance(self.node, Function | ast.ClassDef) else ""

    def __str__(self) -> str:
        if isinstance(self.node, Function | ast.ClassDef):
            return f"{self.file}::{self.name}"
        return f"{self.file}:{self.node.lineno}"


def module_of(file: str) -> str:
    """Return the last part of the name under which a file is imported."""
    path = PurePath(file)
    return path.parent.name if path.stem == "__init__" else path.stem


class References:
    """An index of the names that each statement mentions."""

    def __init__(self) -> None:
        self.statements: dict[str, list[Statement]] = {}
        """The top-level statements, by file."""
        self.imported: set[str] = set()
        """The modules that an import statement may name."""
        self._users: defaultdict[_Symbol, list[Statement]] = defaultdict(list)
        self._aliases: defaultdict[_Symbol, set[_Symbol]] = defaultdict(set)
        self._module_aliases: defaultdict[str, set[str]] = defaultdict(set)
        """The modules that have all names of a given module, because of ``import *`` or ``as``."""

    def add(self, file: str, tree: ast.Module) -> None:
        imports = [node for node in ast.walk(tree) if isinstance(node, ast.Import | ast.ImportFrom)]
        for node in imports:
            self._add_import(file, node)
        imported = {alias.asname or alias.name.rpartition(".")[2] for node in imports for alias in node.names}
        self.statements[file] = [Statement(file, node) for node in tree.body]
        for statement in self.statements[file]:
            if statement.name != "__all__":
                for symbol in set(_mentions(statement, imported)):
                    self._users[symbol].append(statement)

    def users_of(self, statement: Statement) -> list[Statement]:
        """Return the other statements that may refer to what this one defines."""
        if not statement.name:
            return []
        users: set[Statement] = set()
        for module, name in self._with_aliases(_Symbol(module_of(statement.file), statement.name)):
            for symbol in (_Symbol(module, name), _Symbol(module, _ANY), _Symbol(_ANY, name)):
                users.update(self._users[symbol])
        return sorted(users - {statement}, key=str)

    def _with_aliases(self, original: _Symbol) -> list[_Symbol]:
        symbols = [original]
        for symbol in symbols:
            elsewhere = {_Symbol(module, symbol.name) for module in self._module_aliases[symbol.module]}
            symbols.extend((elsewhere | self._aliases[symbol]).difference(symbols))
        return symbols

    def _add_import(self, file: str, node: ast.Import | ast.ImportFrom) -> None:
        source = ""
        if isinstance(node, ast.ImportFrom):
            package = PurePath(*PurePath(file).parts[: -node.level]).name
            source = (node.module or package).rpartition(".")[2]
        for alias in node.names:
            name = alias.name.rpartition(".")[2]
            self.imported |= {source, name}
            if name == "*":
                self._module_aliases[source].add(module_of(file))
            else:  # the syntax does not tell whether the name is that of a module
                self._module_aliases[name].add(alias.asname or name)
                self._aliases[_Symbol(source, name)].add(_Symbol(module_of(file), alias.asname or name))


def _mentions(statement: Statement, imported: set[str]) -> Iterator[_Symbol]:
    module = module_of(statement.file)
    nodes = list(ast.walk(statement.node))
    qualifiers = {node.value for node in nodes if isinstance(node, ast.Attribute)}
    callees = {node.func for node in nodes if isinstance(node, ast.Call)}
    for node in nodes:
        match node:
            case ast.Name(id="globals"):
                yield _Symbol(module, _ANY)
            case ast.Name(id=name):
                yield _Symbol(module, name)
            case ast.Attribute(value=qualifier, attr=name):
                yield _Symbol(last_name(qualifier), name)
            case ast.Constant(value=str(text)) if path := _DOTTED_PATH.fullmatch(text):
                yield _Symbol(path[1] or _ANY, path[2])
        is_value = isinstance(node, ast.Name | ast.Attribute) and node not in qualifiers and node not in callees
        if is_value and last_name(node) in imported:
            yield _Symbol(last_name(node), _ANY)  # it may be a module, as in `getattr(handlers, name)`
