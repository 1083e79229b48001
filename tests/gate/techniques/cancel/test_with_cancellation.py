"""The faults of other techniques also hit calls whose tasks are being cancelled."""

import pytest

from fencepost.gate.runner import Check
from fencepost.gate.techniques.cancel.cancellation import CANCELLATIONS
from tests.gate.techniques.support import check_source, needs_strace
from tests.gate.techniques.transfers import TRANSFER, move


@pytest.mark.slow
@pytest.mark.parametrize(
    "technique",
    [
        "interleave",
        "blocked",
        "kill",
        "crowd",
        pytest.param("syscalls", marks=needs_strace),
        pytest.param("power_cut", marks=needs_strace),
    ],
)
def test_a_correct_target_survives_a_fault_and_a_cancellation_together(technique, tmp_path):
    result = check_source(tmp_path, TRANSFER + move(), Check(technique, "tasks cancelled", seed=1))
    assert result.status.found_nothing, result
    assert result.stats[CANCELLATIONS] >= 4
