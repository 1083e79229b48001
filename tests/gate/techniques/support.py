"""Runs checks on check files that are given as text, and runs the reproducers that they print."""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from fencepost.gate.reproducer.standalone import standalone
from fencepost.gate.runner import Check, Result, Runner, Status
from tests.check_files import run_check, write_check_file

ROOT = Path(__file__).parents[3]
INBOX_FILE = ROOT / "examples" / "inbox.py"
INBOX = INBOX_FILE.read_text()
"""A correct check file, whose only operation is ``take(con, name, quantity)``."""

needs_strace = pytest.mark.skipif(not shutil.which("strace"), reason="strace is not installed")
PROGRAM_TIMEOUT_S = 60  # a reproducer that hangs must fail its test


def write_worker_solution(directory: Path, source: str) -> Path:
    """Write the source to ``worker.py``, whose name makes it a solution of that exercise. Return its path."""
    solution = directory / "worker.py"
    solution.write_text(source)
    return solution


def check_source(directory: Path, source: str, check: Check) -> Result:
    """Run one check on a check file with this source."""
    return run_check(write_check_file(directory, source), check)


def run_technique(check_file: Path, technique: str, effort: float = 1) -> Iterator[Result]:
    """Run the checks of a technique in their usual order, for as long as results are asked for."""
    with Runner(check_file) as runner:
        for check in runner.checks:
            if check.technique == technique:
                yield runner.run(replace(check, effort=effort))


def first_result(check_file: Path, technique: str) -> Result:
    """Run only the first check of a technique."""
    return next(run_technique(check_file, technique))


def first_failure(check_file: Path, technique: str) -> Result:
    """Run the checks of a technique until one fails, which must happen."""
    for result in run_technique(check_file, technique):
        if result.status is Status.FAILED:
            return result
    raise AssertionError(f"{technique} finds nothing")


def difference(result: Result) -> str:
    """Return the sentence of a finding that says which value is wrong."""
    if result.finding is None:
        raise AssertionError(f"there is no finding: {result.status.name}: {result.message}")
    return str(result.finding.diagnostic.difference)


def assert_passed(result: Result) -> None:
    """Require that a check has run to its end, without a finding and without a gap."""
    if result.status is not Status.PASSED:
        raise AssertionError("\n".join([f"{result.status.name}: {result.message}", *result.reproducer]))


def run_program(directory: Path, lines: Sequence[str], **variables: str) -> subprocess.CompletedProcess[str]:
    """Run these lines in a new Python, whose temporary files go beside the directory: a long TMPDIR is ignored."""
    command = [sys.executable, "-c", "\n".join(lines)]
    return subprocess.run(  # noqa: S603 - a reproducer for a check file of these tests
        command,
        cwd=directory,
        env=os.environ | {"TMPDIR": str(directory.parent)} | variables,
        capture_output=True,
        text=True,
        timeout=PROGRAM_TIMEOUT_S,
        check=False,
    )


def run_reproducer(directory: Path, result: Result) -> subprocess.CompletedProcess[str]:
    """Run the reproducer of a result in the form that needs no Fencepost."""
    return run_program(directory, standalone(result.reproducer))


def replace_once(source: str, old: str, new: str) -> str:
    """Plant a bug in the source of a shipped file. Fail if that file has changed so that the bug does not fit."""
    if source.count(old) != 1:
        raise AssertionError(f"{old!r} occurs {source.count(old)} times")
    return source.replace(old, new)
