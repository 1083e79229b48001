"""Reads the modules of ``fencepost.program`` for pasting. It does not import them, since they may import a driver."""

import ast
import functools
from collections.abc import Iterable
from dataclasses import dataclass
from importlib import resources

from fencepost.gate.reproducer.dependencies import Import, remove_annotations

RUNTIME_PACKAGE = "fencepost.program"


@dataclass(frozen=True, eq=False)
class RuntimeModule:
    name: str
    dependencies: list[str]
    """The other modules of the runtime that it imports."""
    statements: list[ast.stmt]
    """All statements except those imports. They are shared, so copy them before changing them."""
    definition_lines: list[str]
    """The source that follows the imports."""


def runtime_modules(names: Iterable[str]) -> list[RuntimeModule]:
    """Return these modules and all that they import from the runtime, each after its own imports."""
    modules: dict[str, RuntimeModule] = {}

    def add(name: str) -> None:
        if name not in modules:
            module = _read(name)
            for dependency in module.dependencies:
                add(dependency)
            modules[name] = module

    for name in names:
        add(name)
    return list(modules.values())


@functools.cache
def _read(name: str) -> RuntimeModule:
    file = resources.files(RUNTIME_PACKAGE) / f"{name.rpartition('.')[2]}.py"
    source = file.read_text(encoding="utf-8")
    dependencies = []
    statements = []
    end_of_imports = 0
    tree = ast.parse(source)
    remove_annotations(tree)  # they would only add imports to a reproducer
    for statement in tree.body:
        if isinstance(statement, Import):
            end_of_imports = statement.end_lineno or 0
        match statement:
            case ast.ImportFrom(module=str(module)) if module.startswith(RUNTIME_PACKAGE):
                dependencies.append(module)
            case _:
                statements.append(statement)
    definitions = "\n".join(source.splitlines()[end_of_imports:]).strip()
    return RuntimeModule(name, dependencies, statements, definitions.splitlines())
