"""Decides whether an execution is correct: by the serial orders of its actors, or by the user's invariant."""

from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass, field
from enum import Enum, auto
from itertools import combinations, permutations
from typing import Protocol

from fencepost.base.verdicts import Weight
from fencepost.races.doubts import Doubt
from fencepost.races.normalization import Normalizer
from fencepost.races.observations import RAISED, Observation
from fencepost.races.overwrites import overwrites_in
from fencepost.races.refusals import is_routine, refusal_behind
from fencepost.races.times import Mismatch, Times
from fencepost.races.volatility import Place
from fencepost.schedules.executions import ACTOR_NAMES, Diverged, Refusal
from fencepost.storage.sql.catalog import Catalog

ROUNDS_AGAINST_CHANCE = 10

Order = tuple[int, ...]
"""Some actors, in the order in which they run one after the other."""

Reason = Refusal | type[Exception]
"""Why an actor has given up: an error of the database, or the exception with which it reports a conflict."""


class Problem(Enum):
    NOT_SERIALIZABLE = auto()
    BROKEN_INVARIANT = auto()
    UNEXPECTED_ERROR = auto()
    """An actor has failed an assertion, or has raised an exception that no serial order raises."""
    FORBIDDEN_REFUSAL = auto()
    DEADLOCK = auto()
    """The actors would wait forever, since the database does not see the whole cycle."""


@dataclass(frozen=True)
class ExecutionVerdict:
    problem: Problem | None = None
    actor: int | None = None
    """The actor that has the problem, if it is that of one actor."""
    refused: dict[int, Reason] = field(default_factory=dict)
    """The actors that were refused, and have told their callers."""
    unaffected: Collection[int] = ()
    """The actors whose last refusal explains nothing, since they get over it in a serial order, too."""


class Oracle(Protocol):
    @property
    def masked(self) -> list[str]:
        """The places that are not compared exactly, in words."""

    def references(self, actors: Collection[int], /) -> list[Observation]:
        """Return observations of the serial orders of just these actors."""

    def calibrate(self, order: Order, one: Observation, other: Observation, /) -> None:
        """Take note of two executions of a serial order."""

    def scrutinize(self, observation: Observation, catalog: Catalog, /) -> None:
        """Look for what a mask may hide in an execution. That makes its verdict stricter, or leads to ``doubts``."""

    def doubts(self) -> list[Doubt]:
        """Return the reasons to doubt the verdicts on the executions that were scrutinized."""

    def verdict(self, observation: Observation) -> ExecutionVerdict: ...

    def reconsider(self, failure: Observation, replay: Observation) -> None:
        """Learn what can be learned from the replay of a failure, before the verdict is final."""


def is_failed_assertion(error: BaseException | None) -> bool:
    """Return whether the error comes from ``assert`` or from ``pytest.fail``, without importing pytest."""
    return isinstance(error, AssertionError) or (not isinstance(error, Exception) and type(error).__name__ == "Failed")


def describe_order(order: Order) -> str:
    return " then ".join(ACTOR_NAMES[actor] for actor in order)


def describe_reason(reason: Reason) -> str:
    return reason.value if isinstance(reason, Refusal) else reason.__name__


class InvariantOracle:
    """The user's ``check`` decides. Since that may not look at the results, an actor must not crash, either."""

    def __init__(self, tolerated: Collection[Reason]) -> None:
        self._tolerated = tolerated
        self._serial: list[Observation] = []

    @property
    def masked(self) -> list[str]:
        return []

    def references(self, _actors: Collection[int], /) -> list[Observation]:
        """Every actor takes part in each order, since none is ever excused from the invariant."""
        return self._serial

    def calibrate(self, _order: Order, one: Observation, other: Observation, /) -> None:
        self._serial += [one, other]

    def scrutinize(self, _observation: Observation, _catalog: Catalog, /) -> None:
        """Nothing is masked."""

    def doubts(self) -> list[Doubt]:
        return []

    def verdict(self, observation: Observation) -> ExecutionVerdict:
        if verdict := _failure_in_any_case(observation):
            return verdict
        crashed = _crashed(observation, _error_types(self._serial))
        refused = _reasons(observation, crashed, self._tolerated, self._serial)
        if observation.broken_invariant:
            unaffected = _unaffected(observation, self._serial)
            return ExecutionVerdict(Problem.BROKEN_INVARIANT, refused=refused, unaffected=unaffected)
        for actor in crashed:
            if actor not in refused:
                return ExecutionVerdict(Problem.UNEXPECTED_ERROR, actor, refused)
        return _verdict_on_refusals(refused, self._tolerated)

    def reconsider(self, failure: Observation, replay: Observation) -> None:
        """An invariant leaves no doubt."""


class SerialOracle:
    """The results and the final rows must be those of a serial order.

    An actor that has given up after a refusal may count as not having run, if it has told its caller: it raises, or
    returns something that it never returns in a serial order. The rows and the other results must then be those of a
    serial order without it. So half a request is a failure, and so is a swallowed error.
    """

    def __init__(
        self,
        normalizer: Normalizer,
        run_serially: Callable[[Order], Observation],
        tolerated: Collection[Reason],
        times: Times | None = None,
    ) -> None:
        """Without ``times``, a masked time counts only to the hour. With it, a failure needs ``reconsider``."""
        self.normalizer = normalizer
        self._times = times
        self._run_serially = run_serially
        self._tolerated = tolerated
        self._serial: dict[Order, Observation] = {}
        self._overwritten_after_stale_read: set[Place] = set()

    @property
    def masked(self) -> list[str]:
        return self.normalizer.masked

    def calibrate(self, order: Order, one: Observation, other: Observation) -> None:
        if not self.normalizer.learn(one, other):
            raise Diverged(
                f"two runs of {describe_order(order)} differ in the number or the structure of their rows or results, "
                "so there is nothing to compare with: make the actors deterministic, or state an invariant with check="
            )
        if self._times:
            self._times.learn(one, other)
        self._serial.setdefault(order, one)

    def scrutinize(self, observation: Observation, catalog: Catalog) -> None:
        """This includes the columns that are not masked, since the replay of a failure may yet show them to vary."""
        for overwrite in overwrites_in(observation, catalog):
            self.normalizer.measured.add(overwrite.column)
            if overwrite.follows_stale_read:
                self._overwritten_after_stale_read.add(overwrite.column)

    def doubts(self) -> list[Doubt]:
        texts = [
            f"an update of {column.owner}.{column.path} may be lost unnoticed: one actor reads that column, another "
            "changes it, and the first overwrites it, but its values differ from run to run and cannot be compared; "
            "read it under a lock, or state what must hold with check="
            for column in sorted(self._overwritten_after_stale_read)
            if self.normalizer.hides_words_in(column)
        ]
        # Masks are a limit of the method, and correct code does the same when it replaces a random token.
        return [Doubt(Weight.ADVICE, text) for text in texts]

    def verdict(self, observation: Observation) -> ExecutionVerdict:
        if verdict := _failure_in_any_case(observation):
            return verdict
        actors = observation.results.keys()
        if self._is_explained(observation, actors):
            return ExecutionVerdict()
        telling = [actor for actor in actors if self._has_told(observation, actor)]
        serial = self.references(actors)
        refused = _reasons(observation, telling, self._tolerated, serial)
        for absent in _subsets(refused):
            if self._is_explained(observation, actors - absent):
                return _verdict_on_refusals({actor: refused[actor] for actor in absent}, self._tolerated)
        for actor in _crashed(observation, _error_types(serial)):
            if actor not in refused:
                return ExecutionVerdict(Problem.UNEXPECTED_ERROR, actor, refused)
        return ExecutionVerdict(Problem.NOT_SERIALIZABLE, refused=refused, unaffected=_unaffected(observation, serial))

    def reconsider(self, failure: Observation, replay: Observation) -> None:
        """Run the serial orders again: a clock in seconds may have ticked since, for the first time.

        If values are random, one of them or their order may also have been repeated by chance, which takes several
        rounds to rule out.
        """
        actors = failure.results.keys()
        is_random = self.normalizer.state(failure, actors) != self.normalizer.state(replay, actors)
        for _ in range(ROUNDS_AGAINST_CHANCE if is_random or self.normalizer.masked else 1):
            for order, first in self._serial.items():
                self.calibrate(order, first, self._run_serially(order))
            if self.verdict(failure).problem is None:
                return
        if self.verdict(replay).problem is None:
            self.normalizer.reconcile(failure, replay)
        if self._times:
            self._times.learn(failure, replay)

    def references(self, actors: Collection[int]) -> list[Observation]:
        """Return an observation of each serial order of just these actors."""
        orders = list(permutations(sorted(actors)))
        for order in orders:
            if order not in self._serial:
                self.calibrate(order, self._run_serially(order), self._run_serially(order))
        return [self._serial[order] for order in orders]

    def mismatches(self, observation: Observation, actors: Collection[int]) -> Iterator[Mismatch | None]:
        """For each serial order that has the same state, yield a time in which it differs nonetheless, or None."""
        references = self.references(actors)  # first, since this may widen the masks
        state = self.normalizer.state(observation, actors)
        for reference in references:
            if self.normalizer.state(reference, actors) == state:
                yield self._times.mismatch(observation, reference, actors) if self._times else None

    def _is_explained(self, observation: Observation, actors: Collection[int]) -> bool:
        return None in self.mismatches(observation, actors)

    def _has_told(self, observation: Observation, actor: int) -> bool:
        def result(of: Observation) -> object:
            return self.normalizer.state(of, [actor], names_identifiers=False).results

        if observation.results[actor][0].path == RAISED:
            return True
        return all(result(reference) != result(observation) for reference in self.references(observation.results))


def _failure_in_any_case(observation: Observation) -> ExecutionVerdict | None:
    if observation.execution.deadlocked:
        return ExecutionVerdict(Problem.DEADLOCK)
    for actor in observation.results:
        if is_failed_assertion(observation.error_of(actor)):
            return ExecutionVerdict(Problem.UNEXPECTED_ERROR, actor)
    return None


def _error_types(observations: Iterable[Observation]) -> set[type[BaseException]]:
    errors = [observation.error_of(actor) for observation in observations for actor in observation.results]
    return {type(error) for error in errors if error is not None}


def _crashed(observation: Observation, expected: Collection[type[BaseException]]) -> list[int]:
    errors = {actor: observation.error_of(actor) for actor in observation.results}
    return [actor for actor, error in errors.items() if error is not None and type(error) not in expected]


def _reasons(
    observation: Observation, actors: Collection[int], tolerated: Collection[Reason], serial: Collection[Observation]
) -> dict[int, Reason]:
    """Return why each of these actors was refused. Leave out those that were not."""
    error_types = [reason for reason in tolerated if isinstance(reason, type)]
    reasons: dict[int, Reason] = {}
    for actor in actors:
        raised = [error_type for error_type in error_types if isinstance(observation.error_of(actor), error_type)]
        if raised:
            reasons[actor] = raised[-1]
        elif refusal := refusal_behind(observation, actor, serial):
            reasons[actor] = refusal
    return reasons


def _unaffected(observation: Observation, serial: Collection[Observation]) -> list[int]:
    return [actor for actor in observation.results if is_routine(observation, actor, serial)]


def _verdict_on_refusals(refused: dict[int, Reason], tolerated: Collection[Reason]) -> ExecutionVerdict:
    for actor, reason in refused.items():
        if reason not in tolerated:
            return ExecutionVerdict(Problem.FORBIDDEN_REFUSAL, actor, refused)
    return ExecutionVerdict(refused=refused)


def _subsets(actors: Collection[int]) -> Iterator[set[int]]:
    """Yield the subsets that are not empty, the smallest first."""
    for size in range(1, len(actors) + 1):
        yield from map(set, combinations(actors, size))
