"""Names the reproducers of a run, and writes them to the results directory."""

import itertools
import os
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from fencepost.diagnostics import Diagnostic
from fencepost.report.grouping import Group
from fencepost.report.outcomes import Outcome

PREFIX = "reproduce_"  # also keeps pytest from collecting the reproducer of a check file named test_*.py


@dataclass(frozen=True)
class ReproducerFile:
    path: Path
    code: list[str]


def reproducer_files(groups: Iterable[Group], directory: Path) -> dict[Group, ReproducerFile]:
    """Return a file with a distinct name for each bug that has a reproducer. No file of the user's has that name."""
    files: dict[Group, ReproducerFile] = {}
    for group in groups:
        code = group.best.standalone_reproducer
        if not group.finding or not code:
            continue
        diagnostic = group.finding.diagnostic
        taken = {file.path.name for file in files.values()}
        paths = (directory / name for name in _candidate_names(group.best, diagnostic) if name not in taken)
        path = next(path for path in paths if not os.path.lexists(path) or _is_ours(path))
        files[group] = ReproducerFile(path, code)
    return files


def replace_reproducers(directory: Path, files: Iterable[ReproducerFile]) -> None:
    """Delete the reproducers of earlier runs, and write these."""
    for path in directory.glob(f"{PREFIX}*.py"):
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


def _candidate_names(outcome: Outcome, diagnostic: Diagnostic) -> Iterator[str]:
    subject = outcome.path.stem.removeprefix("check_")
    stem = PREFIX + re.sub(r"\W+", "_", f"{subject}_{diagnostic.kind}")
    yield f"{stem}.py"
    for number in itertools.count(2):
        yield f"{stem}_{number}.py"
