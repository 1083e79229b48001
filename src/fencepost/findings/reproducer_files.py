"""Writes reproducers and regression tests to the results directory, without touching a file of the user's."""

import itertools
import os
import re
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

_ORIGIN = "# Origin: "


@dataclass(frozen=True)
class ReproducerFile:
    path: Path
    code: list[str]
    origin: str = ""
    """One line from which a later run can tell whether it has looked for the same bug."""


def read_origins(directory: Path, prefix: str) -> dict[Path, str]:
    """Return the reproducers of earlier runs, each with its origin. That is empty for a file that names none."""
    origins = {}
    for path in filter(_is_ours, directory.glob(f"{prefix}*.py")):
        lines = path.read_text(encoding="utf-8", errors="replace").splitlines()
        origins[path] = next((line.removeprefix(_ORIGIN) for line in lines if line.startswith(_ORIGIN)), "")
    return origins


def free_path(directory: Path, name: str, others: Iterable[ReproducerFile], kept: Collection[Path] = ()) -> Path:
    """Return the path of a module with about this name, which is not that of another, a kept or a user's file."""
    taken = {file.path.name for file in others} | {path.name for path in kept}
    paths = (directory / candidate for candidate in _candidate_names(name) if candidate not in taken)
    return next(path for path in paths if not os.path.lexists(path) or _is_ours(path))


def replace_reproducers(
    directory: Path, files: Iterable[ReproducerFile], prefix: str, kept: Collection[Path] = ()
) -> None:
    """Delete the reproducers of earlier runs, except those that are kept, and write these."""
    for path in read_origins(directory, prefix):
        if path not in kept:
            path.unlink()
    for file in files:
        header = [f"{_marker(file.path)} A later run may delete it, unless you rename it."]
        if file.origin:
            header.append(_ORIGIN + file.origin)
        file.path.write_text("\n".join([*header, *file.code]) + "\n", encoding="utf-8")


def _is_ours(path: Path) -> bool:
    try:
        return path.is_file() and path.read_bytes().startswith(_marker(path).encode())
    except OSError:
        return False


def _marker(path: Path) -> str:
    """Return how a reproducer begins. That holds the name of the file, so that a renamed file is never deleted."""
    return f"# Fencepost wrote {path.name}."


def _candidate_names(name: str) -> Iterator[str]:
    stem = re.sub(r"\W+", "_", name)
    yield f"{stem}.py"
    for number in itertools.count(2):
        yield f"{stem}_{number}.py"
