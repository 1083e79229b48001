"""Known failures: ``--known``, ``[tool.fencepost.known]`` and ``--pin``."""

import json
import os
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path

from fencepost.report.verdict import Outcome


def names(known: str, path: Path, technique: str) -> bool:
    """Whether ``FILE::TECHNIQUE`` means this technique on this file."""
    return _names_file(known, path) and known.rpartition("::")[2] == technique


def _names_file(known: str, path: Path) -> bool:
    file = known.rpartition("::")[0]
    if os.path.exists(file):
        return Path(file).resolve() == path.resolve()
    return file == path.name  # a base name alone means that file in any directory


def gone(known: Collection[str], outcomes: Sequence[Outcome]) -> Iterator[str]:
    """The known failures that a complete run of their files has not found again."""
    for name in sorted(known):
        was_run = any(_names_file(name, outcome.path) for outcome in outcomes)
        results = [outcome.result for outcome in outcomes if names(name, outcome.path, outcome.check.technique)]
        if not was_run or any(result.verdict == "known" or result.timed_out for result in results):
            continue
        if not results or not all(result.headline for result in results):  # otherwise none could be tried here
            yield name


def pinned(outcomes: Sequence[Outcome], project: str) -> list[str]:
    """The table for the pyproject.toml in this directory that makes all findings known."""
    found = {
        f"{os.path.relpath(outcome.path, project)}::{outcome.check.technique}"
        for outcome in outcomes
        if outcome.result.verdict in ("wrong", "known")
    }
    entries = (f'{json.dumps(name, ensure_ascii=False)} = "here goes a link to the issue"' for name in sorted(found))
    return ["[tool.fencepost.known]", *entries]
