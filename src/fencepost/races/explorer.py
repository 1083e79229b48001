"""Explores the schedules of a race: first the serial orders, then all others, and then the simplest failing one."""

from collections import Counter
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass

from fencepost.races.calibration import CONNECTION_HELP, Calibration, has_statements, not_repeated
from fencepost.races.callbacks import Invariant
from fencepost.races.doubts import Doubt, doubts_about
from fencepost.races.executor import Executor
from fencepost.races.normalization import Normalizer
from fencepost.races.notices import note_raised_refusals
from fencepost.races.observations import Observation
from fencepost.races.oracle import ExecutionVerdict, InvariantOracle, Oracle, Reason, SerialOracle
from fencepost.races.pins import format_schedule
from fencepost.races.reports import Failure, NoFailure
from fencepost.races.sharing import Sharing
from fencepost.races.times import Times
from fencepost.schedules.executions import Diverged, Execution, Inconclusive, Refusal, Schedule
from fencepost.schedules.hosts import Host
from fencepost.schedules.independence import Independence
from fencepost.schedules.recall import Recall
from fencepost.schedules.search import Coverage, Search, simplest, with_restarts
from fencepost.schedules.strategies import Chooser, replay
from fencepost.storage.database import Database

DEFAULT_BUDGET = 2_000


@dataclass(frozen=True, kw_only=True)
class Options:
    """See ``fencepost.race``."""

    check: Callable[..., object] | None = None
    reset: Callable[[], object] | None = None
    tolerate: Collection[Reason] = tuple(Refusal)
    budget: int = DEFAULT_BUDGET
    max_preemptions: int | None = None
    schedule: Schedule | None = None
    unchecked: Collection[str] = ()
    is_retry: bool = False
    """Whether the second actor retries the first one, and so begins only when that has ended."""


def explore(
    database: Database, hosts: Sequence[Host], options: Options, sharing: Sharing, raise_if_refused: Callable[[], None]
) -> NoFailure | Failure:
    """Explore the actors of these hosts. Raise ``Inconclusive`` if that is impossible. Always restore the database."""
    with database.seed() as seed:
        invariant = Invariant(options.check) if options.check else None
        executor = Executor(
            seed,
            hosts,
            Independence(),
            invariant=invariant,
            reset=options.reset,
            raise_if_refused=raise_if_refused,
            after_execution=sharing.end_execution,
        )
        oracle: Oracle
        if invariant:
            oracle = InvariantOracle(options.tolerate)
        else:
            normalizer = Normalizer(seed)
            oracle = SerialOracle(normalizer, executor.observe_serially, options.tolerate, Times(normalizer))
        explorer = _Explorer(executor, oracle, options, sharing)
        result = explorer.check_retry() if options.is_retry else explorer.explore()
        executor.require_no_unseen_writes()
        return result


class _Explorer:
    def __init__(self, executor: Executor, oracle: Oracle, options: Options, sharing: Sharing) -> None:
        self._executor = executor
        self._oracle = oracle
        self._options = options
        self._sharing = sharing

    def explore(self) -> NoFailure | Failure:
        calibration = Calibration(self._executor)
        calibration.run()
        for order, (one, other) in calibration.pairs.items():
            self._oracle.calibrate(order, one, other)

        serial = [checked for checked, _ in calibration.pairs.values()]
        known = list(serial)
        if self._options.schedule is not None:
            known.append(self._executor.observe(replay(self._options.schedule)))
        for observation in known:
            if failure := self._confirmed(observation):
                return self._explain(failure)

        def start_over() -> None:
            serial.clear()
            calibration.require_steady()

        try:
            return with_restarts(lambda: self._search(serial, list(calibration.doubts())), start_over)
        except Diverged as error:
            raise not_repeated(error, self._executor.latest.execution) from None

    def check_retry(self) -> NoFailure | Failure:
        """There is only one schedule. The first actor is meant to fail, so it may raise.

        The two never overlap, so they cannot race for any state that they share.
        """
        order = tuple(self._executor.actors)
        observation = self._executor.observe_serially(order)
        self._oracle.calibrate(order, observation, observation)
        if failure := self._confirmed(observation):
            return self._explain(failure)
        if not any(has_statements(observation, actor) for actor in order):
            raise Inconclusive(f"the actor never reached the database, even in its retry: {CONNECTION_HELP}")
        return NoFailure(coverage=Coverage(schedules=1, is_exhausted=True))

    def _search(self, known: Sequence[Observation], doubts: Sequence[Doubt]) -> NoFailure | Failure:
        """The schedules of the ``known`` observations count, but do not run again."""
        executor = self._executor
        options = self._options
        known_by_schedule = {observation.execution.schedule: observation for observation in known}
        recall = Recall()
        for observation in known:
            recall.add(observation.execution)

        def run(choose: Chooser) -> Execution:
            return recall.find(choose) or executor.run(choose)

        search = Search(run, executor.independence, budget=options.budget, max_preemptions=options.max_preemptions)
        refusals: Counter[Reason] = Counter()
        for execution in search:
            if search.coverage.schedules == 1:  # the search may start over
                refusals.clear()
            observation = known_by_schedule[execution.schedule] if execution.is_recalled else executor.latest
            self._oracle.scrutinize(observation, executor.seed.catalog)
            verdict = self._verdict(observation)
            if verdict.problem is None:
                refusals.update(set(verdict.refused.values()))
            elif failure := self._simplest_confirmed(observation):
                return self._explain(failure)
        shared = self._sharing.doubts
        doubts = [*doubts_about(search.coverage), *shared, *doubts, *self._oracle.doubts()]
        return NoFailure(
            coverage=search.coverage,
            doubts=[doubt.given(options.unchecked) for doubt in doubts],
            refusals=refusals,
            masked=self._oracle.masked,
            has_shared_state=bool(shared),
        )

    def _explain(self, failure: Observation) -> Failure:
        from fencepost.races.explanation import explain  # noqa: PLC0415 - slow to import, and most races pass

        return explain(failure, self._oracle, self._executor.seed, is_retry=self._options.is_retry)

    def _verdict(self, observation: Observation) -> ExecutionVerdict:
        verdict = self._oracle.verdict(observation)
        if verdict.problem is None:
            raising = [actor for actor in verdict.refused if observation.error_of(actor) is not None]
            note_raised_refusals(verdict.refused[actor] for actor in raising)
        return verdict

    def _fails(self, observation: Observation) -> bool:
        return self._verdict(observation).problem is not None

    def _confirmed(self, observation: Observation) -> Observation | None:
        """Return the replay of a failure, or None if this is no failure after all."""
        if not self._fails(observation):
            return None
        schedule = observation.execution.schedule
        replayed = self._executor.observe(replay(schedule))
        self._oracle.reconsider(observation, replayed)
        if not self._fails(observation):
            return None
        if not self._fails(replayed):
            failure = self._explain(observation)
            raise Inconclusive(
                f"schedule {format_schedule(schedule)} failed once, but not when it was replayed, so the outcome "
                f"depends on more than the schedule and the database; this is the run that failed:\n\n{failure.text}"
            )
        return replayed

    def _simplest_confirmed(self, failure: Observation) -> Observation | None:
        """Like ``_confirmed``, for the simplest failure. Whatever goes wrong with that one, the given one stands."""
        executor = self._executor
        candidate = failure

        def fails(_execution: Execution) -> bool:
            nonlocal candidate
            observation = executor.latest
            if not self._fails(observation):
                return False
            candidate = observation
            return True

        try:
            simplest(executor.run, executor.independence, failure.execution, fails, min_preemptions=1)
            if candidate is not failure and (confirmed := self._confirmed(candidate)):
                return confirmed
        except Inconclusive:
            executor.restore_everything()
        return self._confirmed(failure)
