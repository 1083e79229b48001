"""Counts limit the work of a check. They leave out variations, and say so if they leave out more."""

from random import Random
from types import SimpleNamespace

import pytest

from fencepost import Call, Model
from fencepost.gate.engine.context import MAX_POINTS
from fencepost.gate.runner import Check, Status
from fencepost.gate.stats import SCENARIOS, TOTAL
from fencepost.gate.techniques.kill import KILLS
from fencepost.gate.techniques.replay import TransitionChooser
from fencepost.model.explore import StateSpace
from tests.gate.engine.counter import counter_source
from tests.gate.techniques.support import INBOX, assert_passed, check_source

NO_BUDGET = "\nimport fencepost.gate.engine.context\nfencepost.gate.engine.context.TRIALS_PER_CHECK = 0\n"


@pytest.mark.slow
def test_each_outcome_is_tried_even_without_a_budget(tmp_path):
    result = check_source(tmp_path, INBOX + NO_BUDGET, Check("blocked", "take"))
    assert_passed(result)
    assert (result.stats[SCENARIOS], result.stats[TOTAL]) == (3, 10)  # a new message, a repeated one, and a conflict


@pytest.mark.slow
def test_a_call_with_too_many_failpoints_leaves_a_gap(tmp_path):
    source = counter_source(f"for _ in range({MAX_POINTS}): q['con'].execute('SELECT 1')")
    result = check_source(tmp_path, source, Check("kill", "add"))
    assert (result.status, result.stats[KILLS]) == (Status.SKIPPED, MAX_POINTS)
    assert result.message == "only the first 500 points were tried; --effort raises that limit"


class Dial(Model):
    empty = 0

    def actions(self, _state):
        return [Call("turn", (position,)) for position in range(50)]

    def turn(self, _state, position):
        return position, None


@pytest.mark.parametrize(("effort", "trial_cost", "expected"), [(1, 1, 1000), (1, 4, 250), (2, 1, 2000), (3, 1, 2500)])
def test_a_large_model_is_sampled_but_keeps_each_kind_of_transition(effort, trial_cost, expected):
    space = StateSpace(Dial())
    context = SimpleNamespace(
        random=Random(0),
        effort=effort,
        exploration=SimpleNamespace(spaces=[space]),
        target=SimpleNamespace(storage=SimpleNamespace(trial_cost=trial_cost)),
    )
    chooser = TransitionChooser(context, space, limit=1000)
    chosen = [scenario for index in range(len(space.states)) for scenario in chooser.choose(space.scenarios(index))]
    assert len(chosen) == pytest.approx(expected, rel=0.15)
    assert {scenario.kind for scenario in chosen} == space.kinds.keys()
