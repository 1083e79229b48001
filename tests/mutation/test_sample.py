"""A sample of the mutation tests, which reaches each check that finds any mutant. ``tox run -e exam`` has the rest."""

import contextlib
from dataclasses import replace

import pytest

from fencepost.gate.runner import Status
from tests.mutation.__main__ import QUICK_SEED, select
from tests.mutation.corpus import EXERCISES
from tests.mutation.record import load_record
from tests.mutation.tester import MAX_SEEDS, MutationTester, Options

pytestmark = pytest.mark.slow

RECORD = load_record()
IMPLEMENTATIONS = select([], skip_correct=False)


def mutants_by_check():
    """Those that the most techniques find come first, since they depend least on the seed."""
    found = {}
    mutants = [each for each in IMPLEMENTATIONS if each.title in RECORD]
    for mutant in sorted(mutants, key=lambda each: -sum(map(bool, RECORD[each.title].values()))):
        for technique, part in RECORD[mutant.title].items():
            if part and (technique != "crowd" or part == "1"):  # its other parts have found theirs by luck
                found.setdefault(f"{mutant.exercise}.py::{technique}[{part}]", []).append(mutant)
    return dict(sorted(found.items()))


MUTANTS = mutants_by_check()


@pytest.fixture(scope="module")
def tester():
    options = Options(seed=QUICK_SEED, effort=1, techniques=(), quick=True, full=False)
    with contextlib.closing(MutationTester(options, RECORD)) as tester:
        yield tester


@pytest.mark.parametrize("name", MUTANTS)
def test_a_check_finds_a_mutant(tester, name, tmp_path):
    """The record is only a hint: it has no seeds, and a change of the gate can move what a seed draws."""
    mutants = MUTANTS[name][:3]
    runner = tester.runner_for(mutants[0].exercise)
    (check,) = [each for each in runner.checks if name.endswith(f"::{each.name}")]
    results = (
        runner.run(replace(check, seed=QUICK_SEED + attempt, solution=str(mutant.write_to(tmp_path))))
        for attempt in range(MAX_SEEDS)
        for mutant in mutants
    )
    assert any(result.status in (Status.FAILED, Status.WARNING) for result in results)


@pytest.mark.parametrize("exercise", EXERCISES)
def test_another_correct_solution_passes(tester, exercise):
    outcome = tester.test(next(each for each in IMPLEMENTATIONS if each.exercise == exercise and each.is_alternative))
    assert outcome.is_expected, outcome.explanation
