"""Runs each serial order until it repeats itself, and makes sure that the actors are fit for a race."""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import pairwise, permutations

from fencepost.base.text import one_line
from fencepost.base.verdicts import Weight
from fencepost.races.doubts import Doubt
from fencepost.races.executor import Executor
from fencepost.races.observations import Observation, mirrored
from fencepost.races.oracle import Order, describe_order
from fencepost.races.statements import statements_of
from fencepost.races.values import error_text
from fencepost.schedules.executions import ACTOR_NAMES, Diverged, Execution, Gap, Inconclusive
from fencepost.schedules.strategies import require_repeated

MAX_WARM_UPS = 2
"""How many pairs of runs may differ for each order, which may take a branch of its own and fill another cache."""
STEADY_RUNS = 5
"""After any divergence, this many runs of each order must agree. That tells a cache from a random choice."""

REPETITION_HELP = (
    "only the database is reset between runs, so clear any state in memory with reset=, and seed random choices"
)
CONNECTION_HELP = (
    "it must query a table, through a connection that is opened after Fencepost has taken control, and with the URL or "
    "the path that Fencepost controls"
)
ORDER_HELP = (
    "run them one after the other, and neither at once (as asyncio.gather and threads do) nor in the order of a set"
)


class Calibration:
    def __init__(self, executor: Executor, first: Observation | None = None) -> None:
        """``first`` is a run of all actors in their order, if the caller has one already."""
        self._executor = executor
        self._first = first or executor.observe_serially(executor.actors)
        self._has_diverged = False
        self.pairs: dict[Order, tuple[Observation, Observation]] = {}
        """For each serial order, two executions with the same steps. The invariant was checked after the first one."""

    def run(self, *, symmetric: bool = False, alike: bool = False) -> None:
        """If two actors are ``symmetric``, one order stands for the other.

        If they are ``alike``, they run the same code with other values. Repeating one order then shows what varies.
        """
        for order in permutations(self._executor.actors):
            if symmetric and order == (1, 0):
                one, other = self.pairs[0, 1]
                self.pairs[order] = mirrored(one), mirrored(other)
            elif alike and order == (1, 0):
                only = self._executor.observe_serially(order)
                self.pairs[order] = only, only
            else:
                self.pairs[order] = self._repeat(order)
        if self._has_diverged:
            self.require_steady()
        observations = [observation for pair in self.pairs.values() for observation in pair]
        for actor in self._executor.actors:
            self._require_return(actor, observations)
            self._require_statements(actor, observations)
        self._executor.require_no_unseen_writes()

    def require_steady(self) -> None:
        """Raise unless the actors repeat themselves now that their caches are warm."""
        for order in self.pairs:
            first = self._executor.observe_serially(order, checks=False)
            for _ in range(STEADY_RUNS - 1):
                later = self._executor.observe_serially(order, checks=False)
                if divergence := _divergence(first, later):
                    raise not_repeated(divergence, first.execution, later.execution, order=order)

    def doubts(self) -> Iterator[Doubt]:
        """Yield a doubt for each write that no race can involve, because it is not repeated or not committed."""
        observations = [observation for pair in self.pairs.values() for observation in pair]
        later, _ = self.pairs[tuple(self._executor.actors)]
        for table in sorted(self._first.changed_tables - later.changed_tables):
            text = f"only the first run changed {table}, so that write was not explored: {REPETITION_HELP}"
            yield Doubt(Weight.GAP, text, subject=table)
        for actor in self._executor.actors:
            yield from _doubts_about_commits(actor, observations)

    def _repeat(self, order: Order) -> tuple[Observation, Observation]:
        is_first_order = order == tuple(self._executor.actors)
        earlier = self._first if is_first_order else self._executor.observe_serially(order)
        warm_ups = 0
        while True:
            later = self._executor.observe_serially(order, checks=False)
            divergence = _divergence(earlier, later)
            if divergence is None and (warm_ups or _outline(earlier) == _outline(later)):
                return earlier, later
            if divergence is not None and warm_ups == MAX_WARM_UPS:
                raise not_repeated(divergence, earlier.execution, later.execution, order=order)
            earlier = self._executor.observe_serially(order)
            warm_ups += 1
            self._has_diverged = True

    def _require_return(self, actor: int, observations: Sequence[Observation]) -> None:
        errors = [observation.error_of(actor) for observation in observations]
        if errors[0] is None or None in errors or any(each.execution.deadlocked for each in observations):
            return
        message = f"actor {ACTOR_NAMES[actor]} raises in every serial order: {one_line(error_text(errors[0]))}"
        if self._first.error_of(actor) is None:
            message += f"; it returned in its first run, but {REPETITION_HELP}"
        raise Inconclusive(message) from errors[0]

    def _require_statements(self, actor: int, observations: Sequence[Observation]) -> None:
        if any(has_statements(observation, actor) for observation in observations):
            return
        name = ACTOR_NAMES[actor]
        if has_statements(self._first, actor):
            raise Inconclusive(f"actor {name} reached the database only in its first run: {REPETITION_HELP}")
        raise Inconclusive(f"actor {name} never reached the database: {CONNECTION_HELP}")


def not_repeated(divergence: Diverged, *executions: Execution, order: Order | None = None) -> Inconclusive:
    """Return the error for a divergence, with the advice that fits the executions in which it showed."""
    advice = REPETITION_HELP
    if actors := _unordered_actors(executions):
        advice = f"actor {ACTOR_NAMES[min(actors)]} sends its statements in a changing order: {ORDER_HELP}"
    detail = f"as {describe_order(order)}, {divergence}" if order else str(divergence)
    return Diverged(f"the actors do not repeat themselves: {one_line(detail)}; {advice}", divergence.requests)


def _unordered_actors(executions: Sequence[Execution]) -> set[int]:
    """Return the actors that have run statements at once, or have taken the same steps in different orders."""
    actors = {each.gaps[Gap.PARALLEL_REQUESTS].actor for each in executions if Gap.PARALLEL_REQUESTS in each.gaps}
    for one, other in pairwise(executions):
        for actor in one.outcomes:
            before = [step.shape for step in one.steps if step.actor == actor]
            after = [step.shape for step in other.steps if step.actor == actor]
            if before != after and Counter(before) == Counter(after):
                actors.add(actor)
    return actors


def _divergence(one: Observation, other: Observation) -> Diverged | None:
    """Return how the steps of two executions differ, if they do."""
    try:
        require_repeated(one.execution.steps, other.execution.steps)
        require_repeated(other.execution.steps, one.execution.steps)
    except Diverged as error:
        return error
    return None


def _outline(observation: Observation) -> object:
    """Return what no mask can make equal. If the first run differs from the second in that, it was a warm-up."""
    paths = [[leaf.path for leaf in leaves] for leaves in observation.results.values()]
    return paths, [row.table for row in observation.added], [row.table for row in observation.removed]


def has_statements(observation: Observation, actor: int) -> bool:
    return any(step.actor == actor and step.action.request and step.footprint for step in observation.execution.steps)


def _doubts_about_commits(actor: int, observations: Sequence[Observation]) -> Iterator[Doubt]:
    """An actor that commits in another order only backs out, as when it finds the last item sold. That is checked."""
    abandoned: set[str] = set()
    committed: set[str] = set()
    for observation in observations:
        for statement in statements_of(observation.execution, actor):
            if statement.has_committed_writes:
                committed.update(statement.effects.written_tables)
            elif statement.is_abandoned and observation.error_of(actor) is None:
                abandoned.update(statement.effects.written_tables)
    for table in sorted(abandoned):
        text = (
            f"actor {ACTOR_NAMES[actor]} returns without committing its writes to {table}, so no other actor sees "
            "them; let it commit or roll back"
        )
        yield Doubt(Weight.ADVICE if table in committed else Weight.GAP, text, subject=table)
