"""The exact models of the two exercises keep their invariants in every state, and are as large as ever."""

from __future__ import annotations

import pytest

from fencepost.exercises.model.client import STORE
from fencepost.exercises.model.worker import QUEUE, retry_delay
from fencepost.model.base import Model
from fencepost.model.explore import StateSpace
from fencepost.model.lease_queue import LeaseQueue

SIZES = [
    (QUEUE, 7143, 116_327),
    (STORE, 371, 17_671),
    (LeaseQueue(), 155, 1112),
]
"""A changed model has other states and transitions: it cannot pass unseen."""


@pytest.mark.parametrize(("model", "states", "transitions"), SIZES, ids=["queue", "stream", "lease queue"])
def test_every_law_holds_everywhere(model: Model, states: int, transitions: int) -> None:
    worlds = [StateSpace(each) for each in model.worlds]
    assert sum(len(world.states) for world in worlds) == states
    assert sum(world.transitions.total() for world in worlds) == transitions


@pytest.mark.parametrize(
    ("arguments", "delay"),
    [((1, 100, 1000, 1), 100), ((4, 100, 1000, 1), 800), ((5, 100, 1000, 1), 1000), ((16, 60_000, 60_000, 1.0), 60_000),
     ((1, 100, 1000, 0.29), 28), ((3, 7, 20, 0.5), 10)],
)  # fmt: skip
def test_a_delay_is_doubled_capped_shared_and_floored(arguments: tuple[int, int, int, float], delay: int) -> None:
    assert retry_delay(*arguments) == delay
