"""``python -m tests.mutation`` passes if Fencepost gives the expected verdicts, and fails otherwise."""

import subprocess
import sys
from types import SimpleNamespace

import pytest

from fencepost.gate.runner import Check, Result, Status
from tests.mutation.__main__ import Tally, account_for, summary
from tests.mutation.corpus import find_implementation
from tests.mutation.tester import MutationTester, Options

MUTANT = "a quantity of 0 is accepted"
EQUIVALENT_MUTANT = "no index is made"


def run_mutation_tests(*arguments):
    command = [sys.executable, "-m", "tests.mutation", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603 - our own module


def last_line(run):
    return run.stdout.splitlines()[-1]


def summary_if_found_by(monkeypatch, *finders):
    """Test the mutant with two checks, of which the first is on record. Only these pairs of part and seed find it."""
    runner = SimpleNamespace(
        checks=[Check("replay", "1"), Check("replay", "2")],
        run=lambda check: Result(Status.FAILED if (check.part, check.seed) in finders else Status.PASSED),
    )
    monkeypatch.setattr(MutationTester, "runner_for", lambda *_: runner)
    mutant = find_implementation("worker", MUTANT)
    options = Options(seed=0, effort=1, techniques=(), quick=True, full=False)
    record = {mutant.title: {"replay": "1"}}
    tally = Tally()
    account_for(MutationTester(options, record).test(mutant), record, tally, options)
    return list(summary(tally, options))


@pytest.mark.slow
def test_a_mutant_is_found_by_its_recorded_check():
    run = run_mutation_tests(MUTANT, "--quick")
    assert (run.returncode, run.stderr) == (0, "")
    assert run.stdout.splitlines() == [
        "mutation tests: 1 selected, seed 0",
        "mutants found with the first seed: 1 of 1",
        "1 passed, 0 failed (1 check run)",
    ]


def test_every_check_gets_the_first_seed_before_any_gets_the_second(monkeypatch):
    assert summary_if_found_by(monkeypatch, ("1", 1), ("2", 0)) == [
        "mutants found with the first seed: 1 of 1",
        "1 passed, 0 failed (2 checks run)",
    ]


def test_a_mutant_that_needs_a_later_seed_is_listed_and_has_not_passed(monkeypatch):
    assert summary_if_found_by(monkeypatch, ("1", 1)) == [
        f"worker: {MUTANT}: missed with seed 0, found by replay[1] with seed 1",
        "mutants found with the first seed: 0 of 1",
        "0 passed, 1 found only with a later seed, 0 failed (3 checks run)",
    ]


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
