"""``.ci/run`` takes one slice of the slow tests, so no test may fall between the slices."""

import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[1]


def collect(*options):
    command = [sys.executable, "-m", "pytest", "-n0", "-q", "--collect-only", "tests/schedules", *options]
    run = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)  # noqa: S603 - our own tests
    return {line for line in run.stdout.splitlines() if "::" in line}


@pytest.mark.slow
def test_the_slices_cover_all_tests_and_share_only_the_essential_ones():
    slices = [collect(f"--slice={commit}") for commit in ("c0", "c1", "c2")]
    essential = collect("-m", "essential")
    assert essential
    assert set.union(*slices) == collect()
    assert set.intersection(*slices) == essential
