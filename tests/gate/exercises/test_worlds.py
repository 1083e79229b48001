"""The models of the exercises keep their invariants in every state, and their state spaces keep their size."""

import pytest

from fencepost.gate.exercises.client_model import RECEIVER
from fencepost.gate.exercises.model.worker import retry_delay
from fencepost.gate.exercises.worker_model import QUEUE
from fencepost.model.explore import StateSpace
from fencepost.model.lease_queue import LeaseQueue


# The sizes are pinned so that no change to a model goes unnoticed.
@pytest.mark.slow
@pytest.mark.parametrize(
    ("model", "states", "transitions"),
    [
        pytest.param(QUEUE, 7143, 116_327, id="queue"),
        pytest.param(RECEIVER, 371, 17_671, id="receiver"),
        pytest.param(LeaseQueue(), 155, 1112, id="lease queue"),
    ],
)
def test_the_invariants_hold_in_the_whole_state_space(model, states, transitions):
    spaces = [StateSpace(world) for world in model.worlds]  # raises if an invariant is violated
    assert sum(len(space.states) for space in spaces) == states
    assert sum(space.transitions.total() for space in spaces) == transitions


@pytest.mark.parametrize(
    ("attempt", "base_ms", "cap_ms", "jitter", "delay_ms"),
    [
        (1, 100, 1000, 1, 100),
        (4, 100, 1000, 1, 800),
        (5, 100, 1000, 1, 1000),
        (16, 60_000, 60_000, 1.0, 60_000),
        (1, 100, 1000, 0.29, 28),  # 100 * 0.29 is just below 29 in floating point
        (3, 7, 20, 0.5, 10),
    ],
)
def test_the_retry_delay_is_doubled_capped_scaled_and_rounded_down(attempt, base_ms, cap_ms, jitter, delay_ms):
    assert retry_delay(attempt, base_ms, cap_ms, jitter) == delay_ms
