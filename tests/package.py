"""The modules of the package, and what they import."""

import functools
from collections.abc import Iterable
from pathlib import Path

from tests.imports import imported_modules, nodes_in

ROOT = Path(__file__).parents[1]
PACKAGE = ROOT / "src" / "fencepost"
EXAMPLES_OF_KINDS = PACKAGE / "findings" / "explain" / "kinds"  # check files, which the package only prints


def modules_in_package() -> dict[str, Path]:
    """Return the files of the package by module name, without those that it reaches through links."""
    modules = {}
    for file in PACKAGE.rglob("*.py"):
        if file.resolve().is_relative_to(PACKAGE.resolve()) and not file.is_relative_to(EXAMPLES_OF_KINDS):
            parts = file.relative_to(PACKAGE.parent).with_suffix("").parts
            modules[".".join(parts).removesuffix(".__init__")] = file
    return modules


MODULES = modules_in_package()


@functools.cache  # several tests need the imports of every module
def imports_of(file: Path) -> set[str]:
    """Return the modules that a file imports, also within functions. A relative import starts with a dot."""
    return imported_modules(nodes_in(file), MODULES)


def top_level_imports_of(files: Iterable[Path]) -> set[str]:
    """Return the top-level packages that these files import absolutely."""
    return {name.partition(".")[0] for file in files for name in imports_of(file)} - {""}
