"""A list whose order differs between runs is compared in any order, and every other list is not."""

import pytest

from fencepost.gate.runner import Runner
from tests.cli.helpers import fencepost
from tests.corpus import CORPUS

pytestmark = pytest.mark.slow

RIDES = CORPUS / "calls/rides_listed.py"


def test_the_verdict_names_the_operation_and_the_clock_is_not_blamed(tmp_path):
    process = fencepost(tmp_path, "gate", RIDES, "-kclock", "--strict")
    assert process.returncode == 0, process.stdout
    assert "listing() returns items in an order that differs between runs" in process.stdout


def test_a_further_runner_verifies_its_own_model():
    with Runner(RIDES) as runner:
        assert runner.ready.must_repeat
