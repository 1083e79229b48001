"""A copy of the database with one set of rows, on which requests are replayed."""

import contextlib
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property, partial
from typing import cast

from fencepost.backends.database import Seed
from fencepost.model.effects import EffectRules
from fencepost.races.callbacks import Invariant
from fencepost.races.executor import Executor
from fencepost.races.normalization import Normalizer, State
from fencepost.races.observations import Observation
from fencepost.races.statements import Statement, statements_of
from fencepost.schedules.executions import Execution, Inconclusive, Schedule
from fencepost.schedules.independence import Independence
from fencepost.schedules.strategies import Chooser, replay
from fencepost.schedules.threads import ThreadHost
from fencepost.traces import EffectCall
from fencepost.web.examination.actors import Part, Relay, Served, SharedState
from fencepost.web.examination.changes import Changes, changes_of
from fencepost.web.obstacles import NotExamined


class Stage:
    """All runs on it begin with the same rows, so what it learns about volatile values holds for all of them."""

    def __init__(self, seed: Seed) -> None:
        self.seed = seed
        self.normalizer = Normalizer(seed)
        self.effect_rules = EffectRules()
        self.contested: frozenset[str] = frozenset()
        """If its rows were arranged so that two requests compete: the tables for which they do."""
        self.obstacles: list[Exception] = []
        """What has cut an exploration short, and is still to be reported."""

    @contextlib.contextmanager
    def executor(self, parts: Sequence[Part], invariant: Invariant | None = None) -> Iterator[Executor]:
        """Its methods raise ``NotExamined`` if a replay gives up."""
        executor = _ReplayExecutor(self.seed, parts, invariant)
        try:
            yield executor
        finally:
            for part in parts:
                part.replayer.end_replays()  # one that hangs would keep its locks
            executor.close()

    @contextlib.contextmanager
    def surviving_obstacle(self, parts: Sequence[Part]) -> Iterator[None]:
        """Add to ``obstacles`` instead of raising, so that what other runs have shown is not lost."""
        try:
            yield
        except (NotExamined, Inconclusive) as error:
            self.obstacles.append(error)
            for part in parts:
                part.replayer.end_replays()
            self.seed.restore(self.seed.contents)

    def run(self, *parts: Part, schedule: Schedule = ()) -> "Run":
        """Follow the schedule, and then let the remaining parts take their turns."""
        with self.executor(parts) as executor:
            return Run(self, executor.observe(replay(schedule)))

    def learn(self, one: "Run", other: "Run") -> None:
        """Take note of the values that differ between two runs of the same schedule."""
        self.normalizer.learn(one.observation, other.observation)
        for ours, theirs in zip(one.effect_calls, other.effect_calls, strict=True):
            self.effect_rules.learn(ours, theirs)


@dataclass(frozen=True)
class Run:
    """An execution in the terms of requests."""

    stage: Stage
    observation: Observation

    @property
    def execution(self) -> Execution:
        return self.observation.execution

    @cached_property
    def results(self) -> list[Served]:
        """In the order of the actors."""
        outcomes = sorted(self.execution.outcomes.items())
        return [cast("Served", outcome.value) for _, outcome in outcomes]

    @property
    def outlines(self) -> list[str]:
        return [result.outline for result in self.results]

    @property
    def effect_calls(self) -> list[list[EffectCall]]:
        return [[effect.call for effect in result.effects] for result in self.results]

    @property
    def state(self) -> State:
        """Not cached, since the stage may learn of further volatile values."""
        return self.stage.normalizer.state(self.observation, (), names_identifiers=False)

    @property
    def changes(self) -> Changes:
        return changes_of(self.state, self.stage.seed.catalog)

    @cached_property
    def statements(self) -> list[Statement]:
        """Those of all actors, in the order in which they began."""
        found = [each for actor in self.execution.outcomes for each in statements_of(self.execution, actor)]
        return sorted(found, key=lambda statement: statement.began)


class _ReplayExecutor(Executor):
    def __init__(self, seed: Seed, parts: Sequence[Part], invariant: Invariant | None) -> None:
        self._shared = SharedState()
        self._thread_hosts = [ThreadHost(partial(self._act, part)) for part in parts]
        super().__init__(seed, self._thread_hosts, Independence(), invariant=invariant)

    def close(self) -> None:
        for host in self._thread_hosts:
            host.close()

    def run(self, choose: Chooser, only: Collection[int] | None = None, *, checks: bool = True) -> Execution:
        self._shared = SharedState()
        execution = super().run(choose, only, checks=checks)
        for outcome in execution.outcomes.values():
            if outcome.error is not None:  # that of the application is a response
                raise outcome.error
        return execution

    def _act(self, part: Part) -> Served:
        return Relay(part, self._shared).run()
