"""Writes reproducers and regression tests to the results directory, without touching a file of the user's."""

import itertools
import os
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class ReproducerFile:
    path: Path
    code: list[str]


def free_path(directory: Path, name: str, others: Iterable[ReproducerFile]) -> Path:
    """Return the path of a module with about this name, which neither the others nor a file of the user's have."""
    taken = {file.path.name for file in others}
    paths = (directory / candidate for candidate in _candidate_names(name) if candidate not in taken)
    return next(path for path in paths if not os.path.lexists(path) or _is_ours(path))


def replace_reproducers(directory: Path, files: Iterable[ReproducerFile], prefix: str) -> None:
    """Delete the reproducers of earlier runs, and write these."""
    for path in directory.glob(f"{prefix}*.py"):
        if _is_ours(path):
            path.unlink()
    for file in files:
        file.path.write_text("\n".join([_marker(file.path), *file.code]) + "\n", encoding="utf-8")


def _is_ours(path: Path) -> bool:
    try:
        return path.is_file() and path.read_bytes().startswith(_marker(path).encode())
    except OSError:
        return False


def _marker(path: Path) -> str:
    """Return the first line of a reproducer. It holds the name of the file, so that a renamed file is never deleted."""
    return f"# Fencepost wrote {path.name}. The next run deletes it, unless you rename it."


def _candidate_names(name: str) -> Iterator[str]:
    stem = re.sub(r"\W+", "_", name)
    yield f"{stem}.py"
    for number in itertools.count(2):
        yield f"{stem}_{number}.py"
