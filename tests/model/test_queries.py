"""Which calls a model allows."""

import copy

import pytest

from fencepost.model.queries import allowed_calls, allowed_in_any_order
from tests.model.counter import ADD, READ, Counter


class Limited(Counter):
    limit = 1

    def actions(self, state):
        return [ADD] if state < self.limit else []


def test_calls_may_run_concurrently_only_if_the_model_allows_every_order():
    assert allowed_in_any_order(Counter(), 2, [[ADD], [ADD, READ]])
    assert not allowed_in_any_order(Counter(), 3, [[ADD], [READ, ADD]])  # from 4 on, only READ is allowed


def test_the_allowed_calls_of_a_state_are_computed_once():
    model = Counter()
    assert allowed_calls(model, 0) is allowed_calls(model, 0)


@pytest.mark.parametrize("make_copy", [copy.copy, copy.deepcopy])
def test_a_modified_copy_of_a_model_has_its_own_allowed_calls(make_copy):
    model = Limited()
    assert allowed_calls(model, 1) == {}
    larger = make_copy(model)
    larger.limit = 2
    assert allowed_calls(larger, 1) == {"add": [ADD]}
    assert allowed_calls(model, 1) == {}
