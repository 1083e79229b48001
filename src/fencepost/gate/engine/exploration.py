"""The state spaces of a target's model, and the scenarios that are chosen from them.

A model has one or more *worlds*: versions of itself that are small enough to visit all of their states. Scenarios of
the same *kind* (see ``Scenario.kind``) are so alike that only the first is tried.
"""

from collections.abc import Hashable, Sequence
from functools import cached_property
from itertools import islice
from random import Random

from fencepost.gate.engine.probes import ProbedModel
from fencepost.gate.results import SHORT
from fencepost.gate.target.target import Target
from fencepost.model.base import WAIT, Call
from fencepost.model.explore import Scenario, StateSpace, random_writes

SHORT_STATES = 50  # the short scenarios start in this many states, so that they need no full exploration


class Exploration:
    """Explores the model of a target on demand. The runner does so before it forks, once for all checks."""

    def __init__(self, target: Target, *, checks_invariants: bool = True) -> None:
        self.target = target
        self._checks_invariants = checks_invariants

    @cached_property
    def spaces(self) -> Sequence[StateSpace]:
        """The complete state space of each world of the model."""
        return [StateSpace(world, checks_invariants=self._checks_invariants) for world in self.target.model.worlds]

    @cached_property
    def scenarios(self) -> Sequence[Scenario]:
        """The first scenario of each kind."""
        first_by_kind: dict[Hashable, Scenario] = {}
        for space in self.spaces:
            for kind, scenario in space.kinds.items():
                first_by_kind.setdefault(kind, scenario)
        for scenario in self.searched_scenarios:
            first_by_kind.setdefault(scenario.kind, scenario)
        return list(first_by_kind.values())

    @cached_property
    def searched_scenarios(self) -> Sequence[Scenario]:
        """Without a model, ``spaces`` ends early. These are the scenarios of the behaviors that it lacks."""
        model = self.target.model
        if not isinstance(model, ProbedModel):
            return []
        known = {model.behavior_of(scenario) for space in self.spaces for scenario in space.kinds.values()}
        return [scenario for behavior, scenario in model.scenarios_by_behavior().items() if behavior not in known]

    def behavior_of(self, scenario: Scenario) -> Hashable:
        """Return a key that is equal for scenarios that probably take the same path through the code."""
        model = self.target.model
        if isinstance(model, ProbedModel):
            return model.behavior_of(scenario)
        return scenario.outcome

    @cached_property
    def short_scenarios(self) -> Sequence[Scenario]:
        """A shortest scenario for each outcome of each operation."""
        first_by_outcome: dict[Hashable, Scenario] = {}
        for world in self.target.model.worlds:
            for scenario in StateSpace(world, SHORT_STATES).kinds.values():
                first_by_outcome.setdefault(scenario.outcome, scenario)
        return list(first_by_outcome.values())

    def explore_for(self, part: str) -> Sequence[Scenario]:
        """Explore as much as this part of a technique needs, and return the scenarios that it chooses from."""
        if part == SHORT:
            return self.short_scenarios
        return self.scenarios

    def scenarios_of(self, operation: str) -> list[Scenario]:
        """Return the first scenario of each kind that calls this operation."""
        return [scenario for scenario in self.scenarios if scenario.call.function == operation]

    def writes(self, random: Random, limit: int) -> list[Call]:
        """Return about this many calls, which start on a new storage and change the state."""
        return list(islice(random_writes(self.target.model.large, random.choice), limit))

    def is_writer(self, part: str) -> bool:
        """Return whether a part of a technique names an operation that can change the state."""
        if part == SHORT or part not in self.target.model.operations:
            return False
        return any(scenario.changes_state for scenario in self.scenarios_of(part))


def operation_parts(target: Target, *, coroutines: bool | None = None) -> list[str]:
    """Return the usual parts of a technique: ``SHORT``, and then one for each operation.

    ``coroutines`` restricts them to the operations that are coroutines, or to those that are not.
    """
    operations = [name for name in target.model.operations if name != WAIT]
    if coroutines is not None:
        operations = [name for name in operations if target.is_coroutine(name) == coroutines]
    return [SHORT, *operations] if operations else []
