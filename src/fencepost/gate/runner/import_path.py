"""Makes sure that the checks run the copy of the code that the user means."""

import filecmp
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.host import IMPORT_ROOT
from fencepost.base.notices import Topic, post
from fencepost.findings.paths import relative_path
from fencepost.gate.target.source import Source

INSTALLATION_DIRECTORIES = ("site-packages", "dist-packages")


def python_path() -> str:
    """Return the ``PYTHONPATH`` of a runner. It is absolute, because workers and reproducers start elsewhere."""
    inherited = os.environ.get("PYTHONPATH")
    entries = inherited.split(os.pathsep) if inherited else []
    if Path(sys.path[0]).absolute() == IMPORT_ROOT:  # such as the current directory, which a runner does not search
        entries.insert(0, str(IMPORT_ROOT))
    return os.pathsep.join(map(os.path.abspath, entries))


def report_hidden_modules(source: Source) -> None:
    """Report it if the check file has imported an installed module of which the project has another version.

    The directories of the project are searched last, so that a check file can have the name of its library. Python
    itself starts at a script, or at the current directory, so a module that is hidden there is a ``ConfigError``.
    """
    for directory in map(Path, source.import_path):
        if hidden := next(_hidden_modules(directory), None):
            message = (
                f"{source.path.name} imports an installed copy of {relative_path(hidden)}, which differs from it;"
                f" install the project again, or set PYTHONPATH={os.path.relpath(directory)}"
            )
            if directory in (source.path.parent, Path.cwd()):
                raise ConfigError(message)
            post(Topic.GAP, message)


def _hidden_modules(directory: Path) -> Iterator[Path]:
    if (directory / "__init__.py").exists():
        return  # within a package, a module has another name than the installed one
    names = {path.stem for path in directory.glob("*")} - {"fencepost"}
    for name, module in list(sys.modules.items()):
        if name.partition(".")[0] not in names:
            continue
        imported = Path(getattr(module, "__file__", None) or "")
        root = next((parent for parent in imported.parents if parent.name in INSTALLATION_DIRECTORIES), None)
        if root is None or imported.suffix != ".py" or not imported.is_file():
            continue
        local = directory / imported.relative_to(root)
        if local.is_file() and not filecmp.cmp(local, imported, shallow=False) and not _imports_own_name(local):
            yield local


def _imports_own_name(path: Path) -> bool:
    """Return whether this is a file that is only named after the library that it uses."""
    return bool(re.search(rf"^(from|import) {path.stem}\b", path.read_text(errors="replace"), re.MULTILINE))
