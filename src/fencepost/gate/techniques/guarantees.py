"""Makes random sequences of calls on a file without a model, for the guarantees that it states.

The other techniques compare the code with its own sequential runs, so only this one finds a bug that those have, too.
Each sequence has its own weights for the operations and its own few arguments, as in swarm testing, since a uniform
choice seldom makes the same call often enough to reach a limit. The waits end just before and just after the moments
at which the guarantee would change its verdict.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from random import Random

from fencepost.base.errors import NotApplicable
from fencepost.base.notices import Topic, post
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.monitoring import monitor_for
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.shrink import without_needless_calls
from fencepost.gate.engine.trial import Trial
from fencepost.gate.inference.learned import Operations
from fencepost.gate.results import GuaranteeTable
from fencepost.gate.stats import Stat
from fencepost.gate.target.arguments import combinations, domains_by_operation
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, Technique
from fencepost.gate.violations.timeline import operations_in
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import WAIT, Call
from fencepost.model.history import Operation
from fencepost.model.stated import StatedGuarantee, waits_around

SEQUENCES_PER_GUARANTEE = 200
MIN_SEQUENCES = 40  # at any effort, and on any storage
LENGTH = 20
WEIGHTS = (0, 1, 1, 4)
WAIT_PROBABILITIES = (0, 0.15, 0.4)
RESULTS_PER_FUNCTION = 4  # with which a call is made up, to find its deadlines

SEQUENCES = Stat("stories", plural="call sequences", singular="call sequence")
KEPT = Stat("guarantees kept", singular="guarantee kept")


class Stated(Technique):
    """A part is a guarantee. It is judged by itself, so that one that is broken hides no other."""

    name = "guarantees"
    summary = "Makes random sequences of calls, and judges them by the guarantees that the check file states."
    profile = Profile(injects_faults=False, needs_exploration=False, runs_first=True)

    def parts(self, target: Target) -> Sequence[str]:
        return [each.guarantee.name for each in target.stated if target.is_inferred and not each.is_waived]

    def run(self, context: CheckContext) -> None:
        (stated,) = [each for each in context.target.stated if each.guarantee.name == context.part]
        chooser = _Chooser(context.target, context.random, stated)
        with context.session as session:
            for _ in range(max(MIN_SEQUENCES, context.budget(SEQUENCES_PER_GUARANTEE))):
                try:
                    with self._start(session, stated) as trial:
                        for call, client in chooser.calls(trial, self.clients):
                            trial.check_by_guarantees(self.call(trial, call, client))
                        trial.count_evidence()
                except Violation as violation:
                    raise self._shrunk(session, stated, violation) from None
                context.stats[SEQUENCES] += 1
        if not session.tested[context.part]:
            post(Topic.GAP, stated.gap)
            raise NotApplicable(stated.guarantee.untried)
        context.stats[KEPT] += 1

    # A lock in a handle needs processes, and overrides these.

    clients: Sequence[int] = (0,)

    @contextmanager
    def trial(self, session: Session) -> Iterator[Trial]:
        yield Trial(session)

    def call(self, trial: Trial, call: Call, client: int) -> Operation:
        return trial.call(call, client)

    @contextmanager
    def _start(self, session: Session, stated: StatedGuarantee) -> Iterator[Trial]:
        with self.trial(session) as trial:
            trial.monitor = monitor_for(session.target, [stated])
            yield trial

    def _shrunk(self, session: Session, stated: StatedGuarantee, violation: Violation) -> Violation:
        def attempt(operations: Sequence[Operation]) -> Violation | None:
            try:
                with self._start(session, stated) as trial:
                    for operation in operations:
                        if trial.can_call(operation.call):
                            trial.check_by_guarantees(self.call(trial, operation.call, operation.client))
            except Violation as found:
                return found
            return None

        if violation.guarantee:
            violation = without_needless_calls(attempt, violation.operations, violation)
            return replace(violation, culprit=violation.operations[-1])
        return violation


def table_of_stated(target: Target) -> GuaranteeTable | None:
    if not target.stated:
        return None
    return GuaranteeTable(
        sentences={each.guarantee.name: each.guarantee.sentence for each in target.stated},
        waived=[each.guarantee.name for each in target.stated if each.is_waived],
        untried={each.guarantee.name: each.guarantee.untried for each in target.stated},
    )


class _Chooser:
    """Chooses each call when its turn comes, since it may take the results of earlier ones."""

    def __init__(self, target: Target, random: Random, stated: StatedGuarantee) -> None:
        self._operations = Operations(domains_by_operation(target.module))
        self._random = random
        self._stated = stated
        self._spans_s = [target.options.wait_s] if target.options.wait_s else []
        """The lengths of time that are known to matter."""
        self._results: defaultdict[str, dict[str, object]] = defaultdict(dict)

    def calls(self, trial: Trial, clients: Sequence[int]) -> Iterator[tuple[Call, int]]:
        random = self._random
        weights = {name: random.choice(WEIGHTS) for name in self._operations.names}
        weights[random.choice(self._stated.functions)] += 1
        variety = random.choice((1, 2, None))
        wait_probability = random.choice(WAIT_PROBABILITIES)
        favorites: defaultdict[str, list[Call]] = defaultdict(list)
        for _ in range(LENGTH):
            offers = {name: calls for name in weights if (calls := self._offers(trial, name))}
            (name,) = random.choices(list(offers), [weights[name] or 0.01 for name in offers])
            call = random.choice(offers[name])
            if not self._operations.issuers_for(name):
                if len(favorites[name]) == variety:
                    call = call._replace(arguments=random.choice(favorites[name]).arguments)
                else:
                    favorites[name].append(call)
            if random.random() < wait_probability and (waits_s := self._waits_before(trial, call)):
                yield Call(WAIT, (random.choice(waits_s),)), clients[0]
            yield call, random.choice(clients)
            self._note(operations_in(trial.steps)[-1])

    def _offers(self, trial: Trial, name: str) -> list[Call]:
        held = trial.session.call_log.tickets
        calls = [operation.call for operation in operations_in(trial.steps)]
        issuers = {call.ticket: call.function for call in calls if call.ticket is not None and call.ticket in held}
        return self._operations.calls(name, combinations(self._operations.values(name, issuers)), issuers)

    def _waits_before(self, trial: Trial, call: Call) -> list[float]:
        """A part of a known span also lets things begin at different times, as in the middle of a window."""
        assert trial.monitor
        deadlines_s = trial.monitor.deadlines(call, self._results[call.function].values())
        if deadlines_s and max(deadlines_s) > max(self._spans_s, default=0):
            self._spans_s.append(max(deadlines_s))
        spans_s = [round(share * span_s, 2) for span_s in self._spans_s for share in (0.55, 1)]
        return [*(wait_s for deadline_s in deadlines_s for wait_s in waits_around(deadline_s)), *spans_s]

    def _note(self, operation: Operation) -> None:
        results = self._results[operation.call.function]
        if len(results) < RESULTS_PER_FUNCTION:
            results[repr(operation.result)] = operation.result
