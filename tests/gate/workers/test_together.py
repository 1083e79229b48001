"""``together`` passes only if its workers have competed for the jobs."""

import pytest

from fencepost.gate.runner import Check, Status
from tests.gate.workers.check_files import PEEKING_WORKER, SQLITE_QUEUE, runner_for

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("promise", "status"),
    [
        ({}, Status.FAILED),
        ({"killed": "at least once"}, Status.FAILED),
        ({"together": "at least once"}, Status.WARNING),
        ("at least once", Status.WARNING),
    ],
    ids=repr,
)
def test_a_duplicate_without_a_fault_is_an_error_unless_it_is_permitted(promise, status, tmp_path):
    with runner_for(tmp_path, f"{SQLITE_QUEUE}{PEEKING_WORKER}PROMISE = {promise!r}") as runner:
        assert runner.run(Check("together", "1")).status is status
