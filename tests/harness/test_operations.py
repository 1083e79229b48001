"""The model of an operation decides whether a call reaches the declared hooks."""

import pytest

from model import worker
from model.operations import OPERATIONS

pytestmark = pytest.mark.unit

BEFORE, _ = worker.enqueue(worker.State(), "a", 5, 0, 9, 2)


@pytest.mark.parametrize(
    ("after", "result", "has_hooks"),
    [
        pytest.param(worker.State(), True, True, id="a change"),
        pytest.param(worker.State(), None, False, id="a claim that only quarantines"),
        pytest.param(worker.State(), [], False, id="a claim of several jobs that only quarantines"),
        pytest.param(BEFORE, b"ACK 0\n", False, id="a duplicate"),
        pytest.param(BEFORE._replace(), True, True, id="a heartbeat that writes the same values"),
        pytest.param(BEFORE._replace(), 0, False, id="a purge that finds nothing"),
    ],
)
def test_only_a_call_that_writes_has_hooks(after, result, has_hooks):
    operation = OPERATIONS["claim"]
    assert operation.hooks_reached(BEFORE, after, result) == (operation.hooks if has_hooks else {})
