"""A copy of the database with one set of rows, on which requests are replayed."""

import contextlib
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Self, cast

from fencepost.findings.secrets import Secrets
from fencepost.findings.traces import EffectCall
from fencepost.model.effects import EffectRules
from fencepost.races.callbacks import Invariant
from fencepost.races.normalization import Normalizer, State
from fencepost.races.observations import Observation
from fencepost.races.secrets import secrets_of
from fencepost.races.statements import Statement, statements_of
from fencepost.schedules.executions import Execution, Inconclusive, Schedule
from fencepost.schedules.independence import Independence
from fencepost.schedules.recall import Recall
from fencepost.schedules.strategies import replay
from fencepost.storage.postgres.database import PostgresSeed
from fencepost.storage.sql.effects import Effects, Regions
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.options import Declarations
from fencepost.web.data.recordings import SESSION_TABLES, TableRows
from fencepost.web.data.rules import Rule
from fencepost.web.execution.actors import ActorPart, ActorResult
from fencepost.web.execution.changes import Change, Changes, ChangeType, changes_of, column_of
from fencepost.web.execution.dates import Dates
from fencepost.web.execution.executor import ReplayExecutor
from fencepost.web.execution.names import is_named_like_log
from fencepost.web.execution.prefixes import Prefixes
from fencepost.web.replay.invariants import Violations
from fencepost.web.replay.messages import Effect

LATER_CLOCK_S = 61
"""A delay after which even a time without seconds has changed, but a login still works."""


class Testbed:
    """A copy of the database with one set of rows, and the runs that were made on it.

    All runs on it begin with the same rows, so what it learns about volatile values holds for all of them.
    """

    def __init__(
        self,
        seed: PostgresSeed,
        rows: Mapping[str, TableRows],
        declarations: Declarations,
        *,
        compares_dates: bool = True,
    ) -> None:
        """Create a testbed. One that is compared with another must leave out dates, whose names are its own."""
        self.seed = seed
        self.rows = rows
        """What was loaded into the copy."""
        self.declarations = declarations
        self._dates = Dates(seed.catalog)
        self.normalizer = Normalizer(seed, self._dates.respell if compares_dates else Dates(seed.catalog).respell)
        self.effect_rules = EffectRules()
        self.contended: frozenset[str] = frozenset()
        """The tables for which two requests compete, if the rows were arranged for that."""
        self.obstacles: list[Exception] = []
        """What has cut an exploration short, and is still to be reported."""
        self.dismissals: Counter[Rule] = Counter()
        """How many outcomes each rule has dismissed that are still to be reported."""
        self.excused: dict[str, str] = {}
        """The invariants that fail on these rows even without a race or a crash, each with its complaint."""
        self._consulted: set[str] = set()
        """The tables that a request reads before it inserts into them, if it does that at all."""
        self._runs: dict[tuple[tuple[ActorPart, ...], Schedule], RequestRun] = {}
        self._recalls: defaultdict[tuple[ActorPart, ...], Recall] = defaultdict(Recall)
        self._prefixes = Prefixes()

    @contextlib.contextmanager
    def executor(
        self, parts: Sequence[ActorPart], invariant: Invariant | None = None, independence: Independence | None = None
    ) -> Iterator[ReplayExecutor]:
        """Yield an executor for these actors. Its methods raise ``NotExamined`` if a replay gives up."""
        self._dates.clocks.update(part.replayer.recording.clock.time for part in parts)
        executor = ReplayExecutor(
            self.seed,
            parts,
            independence or Independence(),
            invariant=invariant,
            prefixes=self._prefixes,
            note_run=self._note_dates,
        )
        try:
            yield executor
        finally:
            for part in parts:
                part.replayer.end_replays()  # one that hangs would keep its locks
            executor.close()

    @contextlib.contextmanager
    def surviving_obstacle(self, parts: Sequence[ActorPart]) -> Iterator[None]:
        """Add to ``obstacles`` instead of raising, so that what other runs have shown is not lost."""
        try:
            yield
        except (NotExamined, Inconclusive) as error:
            self.obstacles.append(error)
            self.recover(parts)

    @contextlib.contextmanager
    def ignoring_obstacle(self, parts: Sequence[ActorPart]) -> Iterator[None]:
        """Suppress an obstacle, for runs that could only have added to what is known."""
        try:
            yield
        except NotExamined, Inconclusive:
            self.recover(parts)

    def recover(self, parts: Sequence[ActorPart]) -> None:
        """Go on after a run has raised an exception."""
        for part in parts:
            part.replayer.end_replays()
        self.seed.restore(self.seed.contents)

    def excuse_invariants(self, part: ActorPart, correct: Sequence[RequestRun]) -> None:
        """Excuse the invariants that fail before any request, or after one of these correct runs."""
        if part.replayer.recording.invariants:
            with self.executor([ActorPart(part.replayer, checks_invariants=True)]) as executor:
                self.excused |= RequestRun(self, executor.observe(replay(()))).results[0].violations
            for run in correct:
                self.excused |= run.violations

    def run(self, *parts: ActorPart, schedule: Schedule = (), may_resume: bool = False) -> RequestRun:
        """Follow the schedule, and then let the remaining parts take their turns. A known run is not repeated.

        With ``may_resume``, all parts but the last may have the random values and the times of an earlier run.
        """
        if known := self._recalls[parts].find(replay(schedule)):
            schedule = known.schedule
        if (parts, schedule) not in self._runs:
            self._runs[parts, schedule] = self.run_anew(*parts, schedule=schedule, may_resume=may_resume)
        return self._runs[parts, schedule]

    def forget_runs(self) -> None:
        self._runs.clear()
        self._recalls.clear()
        self._prefixes.clear()

    def remember(self, parts: Sequence[ActorPart], observation: Observation) -> None:
        """Let ``run`` know an execution of a search, by any schedule that leads to it."""
        self._recalls[tuple(parts)].add(observation.execution)
        self._runs[tuple(parts), observation.execution.schedule] = RequestRun(self, observation)

    def run_anew(self, *parts: ActorPart, schedule: Schedule = (), may_resume: bool = False) -> RequestRun:
        """Like ``run``, but for seeing what differs from an earlier time."""
        with self.executor(parts) as executor:
            executor.may_resume = may_resume
            run = RequestRun(self, executor.observe(replay(schedule)))
        if len(parts) == 1:  # what counts as a log must not change in the middle of a search
            self._consulted |= _read_before_inserting(run.statements)
        return run

    def look_for_dates(self, part: ActorPart) -> None:
        """Run a request twice and with a later clock, if that may show that a time which it stores is a date."""
        once = self.run(part).observation
        if self._dates.learn_deadlines(once, part.replayer.recording.clock):
            with self.ignoring_obstacle([part]):
                self.run(part, part)
                self._dates.learn_fixed(once, self.run(replace(part, delay_s=LATER_CLOCK_S)).observation)
            self.normalizer.forget_states()

    def sets_deadline(self, change: Change) -> bool:
        return change.is_timestamp and (change.table, column_of(change.column)) in self._dates.deadlines

    def _note_dates(self, observation: Observation) -> None:
        if self._dates.add(observation):
            self.normalizer.forget_states()

    def is_log(self, table: str) -> bool:
        """Return whether a table seems to only record what has happened. Nothing may depend on what it holds."""
        return table not in self._consulted and is_named_like_log(self.seed.catalog.tables[table])

    def learn(self, one: RequestRun, other: RequestRun) -> None:
        """Take note of the values that differ between two runs of the same schedule."""
        self._dates.learn(one.observation, other.observation)
        self.normalizer.learn(one.observation, other.observation)
        for ours, theirs in zip(one.effect_calls, other.effect_calls, strict=True):
            self.effect_rules.learn(ours, theirs)


@dataclass(frozen=True)
class RequestRun:
    """An execution in the terms of requests."""

    testbed: Testbed
    observation: Observation
    includes_logs: bool = False
    """Whether ``changes`` has the new rows of the tables that seem to be logs."""

    def with_logs(self) -> Self:
        return replace(self, includes_logs=True)

    @property
    def execution(self) -> Execution:
        return self.observation.execution

    @cached_property
    def results(self) -> list[ActorResult]:
        """The result of each actor, in their order."""
        outcomes = sorted(self.execution.outcomes.items())
        return [cast("ActorResult", outcome.value) for _, outcome in outcomes]

    @property
    def outlines(self) -> list[str]:
        return [result.outline for result in self.results]

    @property
    def logins(self) -> int:
        return sum(result.logins for result in self.results)

    @property
    def violations(self) -> Violations:
        """The broken invariants, without those that fail even without a race or a crash."""
        return {name: text for name, text in self.observation.violations.items() if name not in self.testbed.excused}

    @property
    def effect_calls(self) -> list[list[EffectCall]]:
        return [[effect.call for effect in result.effects] for result in self.results]

    def effect_of(self, call: EffectCall) -> Effect:
        return next(effect for result in self.results for effect in result.effects if effect.call == call)

    @property
    def state(self) -> State:
        """The added and removed rows. It is not cached, since the testbed may learn of further volatile values."""
        return self.testbed.normalizer.state(self.observation, (), names_identifiers=False)

    @property
    def changes(self) -> Changes:
        """The changed rows and cells, without sessions and without what the user has declared not to matter."""
        return self._relevant(self.state)

    @property
    def linked_changes(self) -> Changes:
        """Like ``changes``, but a reference to a new row also tells which of them it is."""
        return self._relevant(self.testbed.normalizer.state(self.observation, ()))

    def _relevant(self, state: State) -> Changes:
        changes = changes_of(state, self.testbed.seed.catalog).elements()
        return Counter(change for change in changes if not self._is_declared(change) and not self._is_logged(change))

    @property
    def declared_changes(self) -> Changes:
        return Counter(filter(self._is_declared, changes_of(self.state, self.testbed.seed.catalog).elements()))

    @property
    def data_tables(self) -> set[str]:
        """The tables in which anything has changed, even just a time, apart from sessions and logs."""
        testbed = self.testbed
        tables = self.observation.changed_tables - SESSION_TABLES
        return {table for table in tables if not testbed.is_log(table) and not testbed.declarations.has_log(table)}

    def _is_declared(self, change: Change) -> bool:
        declarations = self.testbed.declarations
        return declarations.has_log(change.table) or declarations.has_statistic(change.table, change.column)

    def _is_logged(self, change: Change) -> bool:
        return not self.includes_logs and change.verb is ChangeType.INSERT and self.testbed.is_log(change.table)

    @cached_property
    def secrets(self) -> Secrets:
        return secrets_of(self.testbed.seed, [self.observation])

    @cached_property
    def statements(self) -> list[Statement]:
        """The statements of all actors, in the order in which they began."""
        found = [each for actor in self.execution.outcomes for each in statements_of(self.execution, actor)]
        return sorted(found, key=lambda statement: statement.began)


def queried_by(effects: Effects) -> Regions:
    """Return what a statement reads. A write by itself is atomic, whatever condition it has."""
    return effects.reads if effects.writes else effects.regions


def _read_before_inserting(statements: Sequence[Statement]) -> set[str]:
    read: set[str] = set()
    inserted: set[str] = set()
    for statement in statements:
        effects = statement.effects
        read |= {region.name for region in queried_by(effects)} - inserted
        inserted |= {region.name for region in effects.inserts}
    return read
