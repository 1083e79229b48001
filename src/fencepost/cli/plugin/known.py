"""Known failures: ``--known``, ``[tool.fencepost.known]`` and ``--pin``. Each is named ``FILE::TECHNIQUE``."""

import os
from collections.abc import Iterable, Sequence
from pathlib import Path

from fencepost.report.outcomes import Outcome
from fencepost.results import Status


def is_known(known: Iterable[str], path: Path, technique: str) -> bool:
    """Return whether a failure of this technique on this file is one of the known ones."""
    return any(_matches_file(name, path) and _technique_of(name) == technique for name in known)


def unexpectedly_passing(known: Iterable[str], outcomes: Sequence[Outcome]) -> list[str]:
    """Return the known failures that did not occur, although all checks of their files have run."""
    return [name for name in sorted(known) if _passes(name, outcomes)]


def names_to_pin(outcomes: Iterable[Outcome], project: str) -> list[str]:
    """Return the names of these failures for ``[tool.fencepost.known]``, with paths relative to ``project``."""
    names = {
        f"{os.path.relpath(outcome.path, project)}::{outcome.check.technique}"
        for outcome in outcomes
        if outcome.result.status in (Status.FAILED, Status.KNOWN)
    }
    return sorted(names)


def _passes(name: str, outcomes: Sequence[Outcome]) -> bool:
    file_outcomes = [outcome for outcome in outcomes if _matches_file(name, outcome.path)]
    if not file_outcomes:
        return False  # the file was not part of this run
    statuses = {outcome.result.status for outcome in file_outcomes if outcome.check.technique == _technique_of(name)}
    if not statuses:
        return True  # the technique does not apply to the file, so the entry is stale
    if Status.KNOWN in statuses or Status.TIMED_OUT in statuses:
        return False
    return Status.PASSED in statuses  # a skipped check proves nothing: strace may be missing, for example


def _matches_file(name: str, path: Path) -> bool:
    file = name.rpartition("::")[0]
    if os.path.exists(file):
        return Path(file).resolve() == path.resolve()
    return file == path.name  # a bare base name means that file in any directory


def _technique_of(name: str) -> str:
    return name.rpartition("::")[2]
