"""Names the reproducers of a run."""

from collections.abc import Iterable
from pathlib import Path

from fencepost.findings.reproducer_files import ReproducerFile, free_path
from fencepost.gate.report.grouping import Group

PREFIX = "reproduce_"  # also keeps pytest from collecting the reproducer of a check file named test_*.py


def reproducer_files(groups: Iterable[Group], directory: Path) -> dict[Group, ReproducerFile]:
    """Return a file with a distinct name for each bug that has a reproducer. No file of the user's has that name."""
    files: dict[Group, ReproducerFile] = {}
    for group in groups:
        code = group.best.reproducer
        if not group.finding or not code:
            continue
        subject = group.best.path.stem.removeprefix("check_")
        path = free_path(directory, f"{PREFIX}{subject}_{group.finding.diagnostic.kind}", files.values())
        files[group] = ReproducerFile(path, code)
    return files
