"""The breadth-first exploration of a model."""

import pytest

from fencepost.model.base import ExplorationLimits
from fencepost.model.explore import InvariantViolated, StateSpace, TooManyStates, history_between
from fencepost.model.history import Operation, in_sequence
from tests.model.counter import ADD, READ, TWICE, Counter, Dice


def test_every_state_is_reached_by_a_shortest_prefix():
    space = StateSpace(Counter())
    depths = [(state, len(prefix)) for state, prefix in space.states]
    assert depths == [(0, 0), (1, 1), (2, 1), (3, 2), (4, 2), (5, 3)]
    assert space.transitions == {"add": 4, "twice": 4, "read": 6}


def test_a_violated_invariant_is_reported_by_name():
    class Bounded(Counter):
        @property
        def invariants(self):
            return {"never above 3": lambda _before, _call, after, _result: after <= 3}

    with pytest.raises(InvariantViolated) as raised:
        StateSpace(Bounded())
    assert str(raised.value) == "the model violates its invariant 'never above 3' after twice(), twice()"


def test_an_infinite_model_is_rejected():
    class Unbounded(Counter):
        def actions(self, _state):
            return [ADD]

    with pytest.raises(TooManyStates) as raised:
        StateSpace(Unbounded())
    assert str(raised.value) == (
        "the model has too many states to explore (the last one was 501);"
        " limit the calls that actions() returns, so that they lead to fewer states"
    )


@pytest.mark.parametrize(
    ("limits", "expanded"), [(ExplorationLimits(transitions=4), 2), (ExplorationLimits(depth=1), 3)]
)
def test_exploration_stops_at_the_limits_of_the_model(limits, expanded):
    model = Counter()
    model._exploration_limits = limits
    assert StateSpace(model).expanded == expanded


def test_a_detour_takes_another_path_and_adds_the_calls_that_change_nothing():
    space = StateSpace(Counter())
    assert space.states[3].prefix == (ADD, TWICE)
    assert {scenario.prefix for scenario in space.scenarios_by_detour(3)} == {(TWICE, ADD, READ)}


def test_the_history_between_two_states_has_the_results_that_lead_there():
    assert history_between(Dice(), 0, (ADD, ADD), 3) == in_sequence([Operation(ADD, 1), Operation(ADD, 3)])
    assert history_between(Dice(), 0, (ADD, ADD), 5) is None
