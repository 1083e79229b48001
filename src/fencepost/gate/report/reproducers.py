"""Names the reproducers of a run, and decides which of those of earlier runs stay."""

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from fencepost.findings.paths import relative_path
from fencepost.findings.reproducer_files import ReproducerFile, free_path, read_origins
from fencepost.gate.report.grouping import Group
from fencepost.gate.report.keys import key_of
from fencepost.gate.report.outcomes import CheckOutcome

PREFIX = "reproduce_"  # also keeps pytest from collecting the reproducer of a check file named test_*.py
STANDALONE_PREFIX = "standalone_"


class _Origin(NamedTuple):
    """What a reproducer says about the check that found its bug."""

    file: str
    check: str
    effort: float
    bug: str


def reproducer_files(groups: Iterable[Group], directory: Path, kept: Collection[Path]) -> dict[Group, ReproducerFile]:
    """Return a file with a distinct name for each bug that has a reproducer. No file of the user's has that name."""
    files: dict[Group, ReproducerFile] = {}
    for group in groups:
        code = group.best.reproducer
        if not group.finding or not code:
            continue
        subject = group.best.path.stem.removeprefix("check_")
        name = group.finding.diagnostic.guarantee or group.finding.diagnostic.kind
        path = free_path(directory, f"{PREFIX}{subject}_{name}", files.values(), kept)
        files[group] = ReproducerFile(path, code, json.dumps(_origin_of(group.best)))
    return files


def standalone_files(reproducers: Mapping[Group, ReproducerFile]) -> dict[Group, ReproducerFile]:
    """Return a file with the standalone form of each reproducer, to attach to a bug report."""
    files: dict[Group, ReproducerFile] = {}
    for group, short in reproducers.items():
        path = free_path(short.path.parent, STANDALONE_PREFIX + short.path.stem.removeprefix(PREFIX), files.values())
        files[group] = ReproducerFile(path, group.best.standalone_reproducer)
    return files


def kept_reproducers(outcomes: Sequence[CheckOutcome], directory: Path) -> set[Path]:
    """Return the reproducers of earlier runs whose bugs this run has neither looked for nor found."""
    origins = read_origins(directory, PREFIX)
    return {path for path, origin in origins.items() if not any(_supersedes(each, origin) for each in outcomes)}


def _supersedes(outcome: CheckOutcome, origin: str) -> bool:
    try:
        old = _Origin(*json.loads(origin))
    except ValueError, TypeError:  # the file names no origin
        return False
    new = _origin_of(outcome)
    if new.file != old.file:
        return False
    repeats_check = new.check == old.check and new.effort >= old.effort
    if outcome.reproducer:
        return repeats_check or new.bug == old.bug
    return repeats_check and outcome.result.is_complete


def _origin_of(outcome: CheckOutcome) -> _Origin:
    finding = outcome.result.finding
    bug = " ".join(key_of(finding.diagnostic, outcome.check, Path.cwd())) if finding else ""
    return _Origin(relative_path(outcome.path.absolute()), outcome.check.name, outcome.check.effort, bug)
