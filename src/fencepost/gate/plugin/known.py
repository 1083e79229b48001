"""Known failures: ``--known``, ``[tool.fencepost.known]`` and ``--pin``.

Each is named ``FILE::TECHNIQUE``. ``FILE::TECHNIQUE:FRAMEWORK`` covers only the weaknesses of that framework.
"""

import os
from collections.abc import Iterable, Sequence
from pathlib import Path

from fencepost.gate.report.outcomes import CheckOutcome
from fencepost.gate.results import Result, Status


def is_known(known: Iterable[str], path: Path, technique: str, result: Result) -> bool:
    """Return whether this result of a technique on a file is one of the known failures."""
    scopes = (technique, _narrowest_scope(technique, result))
    return _can_be_known(result) and any(_matches_file(name, path) and _scope_of(name) in scopes for name in known)


def known_name(path: Path, technique: str, result: Result, project: str) -> str:
    """Return the name of a failure for ``[tool.fencepost.known]``, with a path relative to ``project``."""
    return f"{os.path.relpath(path, project)}::{_narrowest_scope(technique, result)}"


def unexpectedly_passing(known: Iterable[str], outcomes: Sequence[CheckOutcome]) -> list[str]:
    """Return the known failures that did not occur, although all checks of their files have run."""
    return [name for name in sorted(known) if _passes(name, outcomes)]


def names_to_pin(outcomes: Iterable[CheckOutcome]) -> list[str]:
    """Return the names of these failures for ``[tool.fencepost.known]``."""
    return sorted(
        {outcome.known_name for outcome in outcomes if _can_be_known(outcome.result) and not outcome.is_accepted}
    )


def _can_be_known(result: Result) -> bool:
    return result.status in (Status.FAILED, Status.KNOWN) or bool(result.finding and result.finding.framework)


def _narrowest_scope(technique: str, result: Result) -> str:
    framework = result.finding.framework if result.finding else None
    return f"{technique}:{framework.lower()}" if framework else technique


def _passes(name: str, outcomes: Sequence[CheckOutcome]) -> bool:
    file_outcomes = [outcome for outcome in outcomes if _matches_file(name, outcome.path)]
    if not file_outcomes:
        return False  # the file was not part of this run
    results = [outcome.result for outcome in file_outcomes if outcome.check.technique == _technique_of(name)]
    if not results:
        return True  # the technique does not apply to the file, so the entry is stale
    # The failure may be in what a check has left out: strace may be missing, for example.
    is_partial = any(result.status is Status.SKIPPED and result.is_applicable for result in results)
    statuses = {result.status for result in results}
    return Status.PASSED in statuses and not is_partial and Status.KNOWN not in statuses


def _matches_file(name: str, path: Path) -> bool:
    file = name.rpartition("::")[0]
    if os.path.exists(file):
        return Path(file).resolve() == path.resolve()
    return file == path.name  # a bare base name means that file in any directory


def _scope_of(name: str) -> str:
    return name.rpartition("::")[2]


def _technique_of(name: str) -> str:
    return _scope_of(name).partition(":")[0]
