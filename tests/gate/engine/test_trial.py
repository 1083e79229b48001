"""A trial checks what its model can decide, and nothing else."""

import pytest

from fencepost.gate.runner import Check, Status
from tests.check_files import run_check
from tests.cli.helpers import ROOT


@pytest.mark.slow
def test_a_crowd_goes_on_after_a_history_that_the_model_cannot_decide():
    result = run_check(ROOT / "worker.py", Check("crowd", "1", seed=1))
    assert result.status is Status.PASSED
    # Of 234: a history also ends if too many states are possible.
    assert result.stats.by_key()["calls at the same time"] > 190
