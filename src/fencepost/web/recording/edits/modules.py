"""Tells which files of a project an import may name, without knowing ``sys.path``."""

import ast
import sys
from collections import defaultdict
from collections.abc import Collection, Iterable
from pathlib import PurePosixPath

Module = PurePosixPath
"""The path of a module without its suffix, or that of a package: ``src/shop/views`` or ``src/shop``."""


def module_of(file: str) -> Module:
    path = PurePosixPath(file)
    return path.parent if path.stem == "__init__" else path.with_suffix("")


class Modules:
    """The modules and packages of a project. Any of its directories may be in ``sys.path``."""

    def __init__(self, files: Collection[str]) -> None:
        self._packages = {module_of(file) for file in files if PurePosixPath(file).name == "__init__.py"}
        modules = {module_of(file) for file in files if file.endswith(".py")}
        self._all = {each for module in modules for each in (module, *module.parents)}
        self._by_name: defaultdict[str, set[Module]] = defaultdict(set)
        for module in self._all:
            for start in range(len(module.parts)):
                self._by_name[".".join(module.parts[start:])].add(module)

    def named(self, name: str) -> set[Module]:
        """Return the modules that may have an absolute name. ``shop/email.py`` is not the ``email`` of Python."""
        if name.partition(".")[0] in sys.stdlib_module_names:
            return {module for module in self._by_name.get(name, ()) if not self._is_within_package(module, name)}
        return self._by_name.get(name, set())

    def sources_of(self, node: ast.ImportFrom, file: str) -> set[Module]:
        """Return the modules from which a statement in a file may import."""
        if not node.level:
            return self.named(node.module or "")
        package = PurePosixPath(*PurePosixPath(file).parts[: -node.level])
        return {package.joinpath(*(node.module or "").split("."))} & self._all

    def children(self, packages: Iterable[Module], name: str) -> set[Module]:
        return {package / name for package in packages} & self._all

    def _is_within_package(self, module: Module, name: str) -> bool:
        return module.parents[name.count(".")] in self._packages
