"""Settings, expected measurements and helpers for the tests of ``QueueGuarantees``."""

import subprocess
import sys
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from fencepost.gate.runner import Check, Result, Runner, RunSettings
from tests.check_files import write_check_file

QUICK = RunSettings(effort=0.01)
USUAL = "a lease of 60 s, a backoff of 5 s, 3 attempts"
UNIQUE = "an equal job is dropped"

CANCEL = "def cancel(queue, job): return queue.cancel(job)"
DELAYS = "def put(queue, job, delay_s=(0, 300)): queue.put(job, delay_s)"
ROLES = {
    "put": "def put(queue, job): return queue.put(job)",
    "claim": "def claim(queue): return (job := queue.claim()) and (job.name, job)",
    "ack": "def ack(queue, ticket): return queue.ack(ticket)",
    "nack": "def nack(queue, ticket): return queue.nack(ticket)",
    "extend": "def extend(queue, ticket): return queue.extend(ticket)",
    "sweep": "def sweep(queue): return queue.sweep()",
}


def check_file(directory: Path, cls: type, options: str = "", extra: str = "") -> Path:
    """Write the check file of a queue, with a function for each role that it has."""
    lines = [
        f"import sys; sys.path.append({str(Path(__file__).parents[3])!r})",
        "from fencepost import QueueGuarantees",
        f"from {cls.__module__} import {cls.__name__}",
        f"MODEL = QueueGuarantees({options})",
        f"def open(path): return {cls.__name__}(path)",
        *(line for role, line in ROLES.items() if getattr(cls, role, None)),
        extra,
    ]
    return write_check_file(directory, "\n".join(lines) + "\n")


def problems_of(runner: Runner, checks: Iterable[Check]) -> dict[str, Result]:
    """Return the results that are neither passed nor skipped, by the name of the check. Without any, allow no gap."""
    results = {check.name: runner.run(replace(check, effort=0.2)) for check in checks}
    problems = {name: result for name, result in results.items() if result.status.is_problem}
    assert problems or [gap for result in results.values() for gap in result.gaps] == []
    return problems


def python(*arguments: str | Path, directory: Path | None = None) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, *arguments]
    return subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)  # noqa: S603 - our own
