"""``python -m tests.mutation`` passes if Fencepost gives the expected verdicts, and fails otherwise."""

import subprocess
import sys

import pytest

MUTANT = "a quantity of 0 is accepted"
EQUIVALENT_MUTANT = "no index is made"


def run_mutation_tests(*arguments):
    command = [sys.executable, "-m", "tests.mutation", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603 - our own module


def last_line(run):
    return run.stdout.splitlines()[-1]


def test_a_mutant_is_found_by_its_recorded_check():
    run = run_mutation_tests(MUTANT)
    assert (run.returncode, run.stderr) == (0, "")
    assert last_line(run) == "1 passed, 0 failed (1 check run)"


@pytest.mark.slow
def test_a_surviving_mutant_fails_the_run():
    run = run_mutation_tests(MUTANT, "--technique", "blocked", "--effort", "0.01")
    assert run.returncode == 1
    assert "expected a failure, got no finding" in run.stdout


@pytest.mark.slow
def test_a_correct_implementation_gets_every_check():
    run = run_mutation_tests(EQUIVALENT_MUTANT, "--technique", "blocked", "--effort", "0.01")
    assert (run.returncode, last_line(run)) == (0, "1 passed, 0 failed (6 checks run)")


@pytest.mark.slow
def test_quick_works_with_fewer_checks_than_its_sample():
    run = run_mutation_tests(EQUIVALENT_MUTANT, "--technique", "power_cut", "--quick")
    assert (run.returncode, last_line(run)) == (0, "1 passed, 0 failed (1 check run)")
