"""What a technique receives for one check, and where it reports what it has tried.

Every budget is a count, and none depends on the clock. So a seed and an effort give the same coverage on any machine.
A budget only limits variations: each behavior among the chosen scenarios is tried, however much that costs.
"""

import math
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

from fencepost.gate.engine.activity import ActivityMonitor
from fencepost.gate.engine.exploration import Exploration
from fencepost.gate.engine.round_robin import round_robin
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.shrink import shrink_calls
from fencepost.gate.explored import ExploredRace
from fencepost.gate.results import SHORT
from fencepost.gate.settings import RunSettings
from fencepost.gate.stats import SCENARIOS, TOTAL, Stat, Stats
from fencepost.gate.target.target import Target
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import Call
from fencepost.model.explore import Scenario

TRIALS_PER_CHECK = 400  # a few seconds on local files
OPERATIONS_WITH_FULL_BUDGET = 6  # the operations of a larger file share the budget of so many
MAX_POINTS = 500  # each trial repeats the call up to its point, so the work grows with the square of their number


@dataclass
class CheckCoverage:
    """What a check has tried. Without it, a check that passes has shown nothing."""

    stats: Stats = field(default_factory=Stats)
    disturbed: set[str] = field(default_factory=set)
    """The operations that had a fault injected, or a rival call made, in the middle of a call."""
    explored: list[ExploredRace] = field(default_factory=list)
    """The races whose schedules have been explored, completely or in part."""
    limit: str = ""
    """What the method of the technique has left out, if it tried something else."""
    reuse_obstacle: str = ""
    """Why the trials of another process, which this check counts, had to open new handles."""


@dataclass(kw_only=True)
class CheckContext:
    """One check: a part of a technique, in a process and a scratch directory of its own."""

    exploration: Exploration
    part: str
    effort: float
    """Scales the budgets. It is 1 for an ordinary run."""
    random: Random
    """The only source of randomness that a technique may use, so that a seed repeats the check."""
    scratch: Path
    settings: RunSettings
    activity: ActivityMonitor
    may_reuse_handles: bool = True
    may_use_threads: bool = True
    """Whether the actors of a race may be threads of one process."""
    pass_over: Callable[[Violation], bool] = lambda _violation: False
    """Returns whether the user has accepted a violation, and then records it. If so, the technique may go on."""
    coverage: CheckCoverage = field(default_factory=CheckCoverage)
    output: list[str] = field(default_factory=list)
    """Lines for the user to read if the check passes."""
    set_aside: Violation | None = None
    """A violation that kept the technique from a trial. It is reported if the other trials find nothing."""
    current_session: Session | None = field(default=None, init=False)
    """The session whose steps are reported if a call hangs."""

    @property
    def target(self) -> Target:
        return self.exploration.target

    @property
    def stats(self) -> Stats:
        return self.coverage.stats

    @property
    def session(self) -> Session:
        """The session of this check, which the technique must enter. It is created on first use."""
        if self.current_session is None:
            self.import_code()
            self.target.storage.randomize(self.random)
            self.current_session = Session(
                self.target, self.scratch, self.activity, may_reuse_handles=self.may_reuse_handles
            )
        return self.current_session

    def import_code(self) -> None:
        """Import the code under test, if that was not done along with the check file. The import may hang."""
        with self.activity.running(f"import {self.target.name}"):
            self.target.import_code()

    def count_fault(self, call: Call, stat: Stat, count: int = 1, *, during_call: bool = True) -> None:
        """Count the faults or rivals of a call. Its operation counts as disturbed only if they came ``during_call``."""
        self.stats[stat] += count
        if count and during_call:
            self.coverage.disturbed.add(call.function)

    def budget(self, trials: int) -> int:
        """Scale a number of trials by the effort and the storage. If there are many operations, they have to share."""
        operations = self.target.model.operations
        share = min(1, OPERATIONS_WITH_FULL_BUDGET / len(operations)) if self.part in operations else 1
        return math.ceil(trials * self.effort * share / self.target.storage.trial_cost)

    @property
    def has_trials_left(self) -> bool:
        """Whether the check can afford further variations of what it has tried."""
        return self.session.trials < self.budget(TRIALS_PER_CHECK)

    def points[ItemT](self, points: Iterable[ItemT], limit: int = MAX_POINTS) -> Iterator[ItemT]:
        """Yield the points at which a fault can hit. If there are too many, stop early and report that limit."""
        limit = round(limit * max(1, self.effort))
        for number, point in enumerate(points):
            if number == limit:
                self.coverage.limit = f"only the first {limit:,} points were tried; --effort raises that limit"
                return
            yield point

    def sample[ItemT](self, items: Sequence[ItemT]) -> list[ItemT]:
        """Return the items in a random order: all of them, or a share if the effort is below 1."""
        return self.random.sample(items, math.ceil(len(items) * min(1, self.effort)))

    def scenarios(self, limit: int) -> Iterator[Scenario]:
        """Yield scenarios for this part, at most ``limit`` at an effort of 1. The session must have been entered."""
        tried: set[Hashable] = set()
        for scenario in self.choose_scenarios(limit):
            behavior = (self.exploration.behavior_of(scenario), scenario.changes_state)
            if (self.has_trials_left or behavior not in tried) and self.set_up(scenario):
                tried.add(behavior)
                yield scenario

    def choose_scenarios(self, limit: int) -> list[Scenario]:
        """Return what ``scenarios`` chooses from. Pass each one to ``set_up`` before its first trial."""
        if self.part == SHORT:
            return self._choose_short_scenarios(limit)
        candidates = self.exploration.scenarios_of(self.part)
        self.stats[TOTAL] += len(candidates)
        chosen = self._shuffled_by_behavior(candidates)[: max(1, round(limit * self.effort))]
        # Short scenarios that write come first: they find the most, and give the best reproducers.
        return sorted(chosen, key=lambda scenario: (not scenario.changes_state, len(scenario.prefix)))

    def reaches(self, scenario: Scenario) -> bool:
        """Return whether the prefix of a scenario leads to its start. If a bug prevents that, set the bug aside."""
        if self.session.verify_prefix(scenario):
            return True
        if self.set_aside is None:
            prefix = self.session.snapshots.after(scenario.prefix).operations
            self.set_aside = shrink_calls(self.session, prefix)
        return False

    def set_up(self, scenario: Scenario) -> bool:
        """Return whether the prefix of a scenario leads to its start. If so, count the scenario."""
        if not self.reaches(scenario):
            return False
        if self.part != SHORT:
            self.stats[SCENARIOS] += 1
        return True

    def short_scenarios(self, limit: int) -> Iterator[Scenario]:
        """Yield the shortest scenarios of all operations, at most half of ``limit`` at an effort of 1."""
        yield from filter(self.reaches, self._choose_short_scenarios(limit))

    def _choose_short_scenarios(self, limit: int) -> list[Scenario]:
        return list(self.exploration.short_scenarios[: max(1, round(limit * self.effort / 2))])

    def _shuffled_by_behavior(self, scenarios: Sequence[Scenario]) -> list[Scenario]:
        """Shuffle the scenarios so that their behaviors take turns. Then even a few of them cover the rare ones."""
        by_behavior: dict[Hashable, list[Scenario]] = {}
        for scenario in self.random.sample(scenarios, len(scenarios)):
            by_behavior.setdefault(self.exploration.behavior_of(scenario), []).append(scenario)
        groups = list(by_behavior.values())
        if self.target.is_inferred:  # its behaviors are finer than outcomes, so there may not be room for all
            groups.sort(key=lambda group: (not group[0].changes_state, min(len(each.prefix) for each in group)))
        return list(round_robin(groups))
