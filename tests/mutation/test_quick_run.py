"""``tox run -e exam -- --quick`` as one test for each implementation, so that CI can select it, and stop in time."""

import contextlib

import pytest

from tests.mutation.__main__ import QUICK_SEED, select
from tests.mutation.record import load_record
from tests.mutation.tester import MutationTester, Options

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def tester():
    options = Options(seed=QUICK_SEED, effort=1, techniques=(), quick=True, full=False)
    with contextlib.closing(MutationTester(options, load_record())) as tester:
        yield tester


@pytest.mark.timeout(1200)  # a mutant that the first seed misses gets every check of the gate
@pytest.mark.parametrize("implementation", select([], skip_correct=False), ids=lambda each: each.title)
def test_the_gate_gives_the_expected_verdict(tester, implementation):
    outcome = tester.test(implementation)
    assert outcome.is_expected, outcome.explanation
