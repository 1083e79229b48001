"""Shortens file paths for display."""

import os
from pathlib import Path

DEFAULT_RESULTS = "fencepost-results"
PACKAGE_DIRECTORIES = frozenset({"site-packages", "dist-packages"})


def relative_path(path: str | Path) -> str:
    """Return the path relative to the working directory, or unchanged if it is outside that directory."""
    return path_within(path, os.curdir) or str(path)


def short_path(path: str | Path) -> str:
    """Like ``relative_path``, but start the path of an installed module at the name of its package."""
    return installed_path(path) or relative_path(path)


def path_within(path: str | Path, directory: str | Path) -> str | None:
    """Return the path relative to the directory, or None if it is outside."""
    for normalize in (os.path.abspath, os.path.realpath):  # follow links only if necessary
        file = Path(normalize(path))
        if file.is_relative_to(normalize(directory)):
            return str(file.relative_to(normalize(directory)))
    return None


def installed_path(path: str | Path) -> str | None:
    """Return the part of the path below ``site-packages``, or None if the file is not part of an installed package."""
    for parent in Path(path).parents:
        if parent.name in PACKAGE_DIRECTORIES:
            return str(Path(path).relative_to(parent))
    return None


def portable_path(path: str, root: Path) -> str:
    """Return the same path on any machine, whether the code is installed or runs from a checkout."""
    if installed := installed_path(path):
        return installed
    if relative := path_within(path, root):
        return relative.removeprefix("src/")
    file = Path(path)
    import_root = next((parent for parent in file.parents if not (parent / "__init__.py").exists()), file.parent)
    return str(file.relative_to(import_root))
