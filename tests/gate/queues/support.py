"""Settings, expected measurements and helpers for the tests of ``QueueGuarantees``."""

import subprocess
import sys
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from fencepost.gate.runner import Check, Result, Runner, RunSettings

QUICK = RunSettings(effort=0.01)
USUAL = "a lease of 60 s, a backoff of 5 s, 3 attempts"
UNIQUE = "an equal job is dropped"


def problems_of(runner: Runner, checks: Iterable[Check]) -> dict[str, Result]:
    """Return the results that are neither passed nor skipped, by the name of the check. Without any, allow no gap."""
    results = {check.name: runner.run(replace(check, effort=0.2)) for check in checks}
    problems = {name: result for name, result in results.items() if result.status.is_problem}
    assert problems or [gap for result in results.values() for gap in result.gaps] == []
    return problems


def python(*arguments: str | Path, directory: Path | None = None) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, *arguments]
    return subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)  # noqa: S603 - our own


def function_of(result: Result) -> str:
    return result.finding.diagnostic.location.function.split(".")[-1]


def named(cls: object) -> str | None:
    return getattr(cls, "__name__", None)
