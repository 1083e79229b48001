"""A job that is put with ``delay_s`` must not be handed out earlier."""

import math
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import ClassVar

from fencepost.model.base import Call
from fencepost.model.conventions import Guarantee
from fencepost.model.queues.calls import DAY_S, JOB_NAMES, POLL, Calls, put, rounded, wait
from fencepost.model.queues.case import Case, Cause
from fencepost.model.queues.features.base import Experiment, Feature, Laboratory
from fencepost.model.queues.guarantees import NO_JOB_LOST, NOT_EARLY
from fencepost.model.queues.jobs import Embargo, Jobs, Outcome, with_job
from fencepost.model.queues.moves import NEARLY_SHARE, Move, Rival
from fencepost.model.queues.roles import PUT, SWEEP
from fencepost.model.queues.terms import SURE_SHARE, Terms
from fencepost.model.queues.values import DELAY, Value


@dataclass(frozen=True)
class Delays(Feature):
    guarantees: ClassVar[tuple[Guarantee, ...]] = (NOT_EARLY,)

    actual_s: float | None = None
    """About how long a delayed job takes to come, if that is many times its delay."""

    def interprets(self, value: Value) -> bool:
        return value.is_delay

    def measured_with(self, lab: Laboratory, value: Value) -> Feature:
        """A delay should change nothing but when a new job can be claimed."""

        def delayed() -> Experiment:
            return lab.empty().follow([put(JOB_NAMES[0])])

        lab.learn(long_s=max(lab.behavior.long_s, math.ceil(2 * value.delay_s)))
        if (recipe := lab.recipe(delayed, needs_time=True)) is not None:
            lab.learn(after_put=recipe)
            return self
        seconds = delayed().seconds_until_claimed(lab.behavior.chores)
        actual_s = seconds if seconds is not None and seconds <= DAY_S else None  # otherwise the job counts as lost
        long_s = max(lab.behavior.long_s, math.ceil(actual_s or 0))
        lab.learn(long_s=long_s, after_put=(wait(long_s), *lab.behavior.chores))
        return replace(self, actual_s=actual_s)

    def outcomes(self, terms: Terms, jobs: Jobs, call: Call, plain: list[Outcome]) -> list[Outcome]:
        delay_s = _delay_of(terms, *call.arguments) if call.function == PUT.name else 0
        sure_s = min(SURE_SHARE * delay_s, delay_s - 1)  # a queue may round its times down to whole seconds
        if sure_s <= 0:
            return plain
        embargo = Embargo(NOT_EARLY, sure_s)
        delayed = with_job(plain[0].jobs, plain[0].jobs[-1]._replace(embargo=embargo))
        return [each._replace(jobs=delayed) if len(each.jobs) > len(jobs) else each for each in plain]

    def moves(self, terms: Terms, jobs: Jobs) -> Iterator[Move]:
        for job in jobs:
            if job.is_withheld and job.is_new:
                nearly = wait(rounded(NEARLY_SHARE * _delay_of(terms, job.name)))
                yield Move(("nearly the delay", job.name), (nearly,), leads_on=False)

    def rivals(self, terms: Terms, jobs: Jobs, call: Call, takeover: Calls) -> Iterator[Rival]:
        """A claim may come before the delay is written."""
        if call.function == PUT.name and not jobs and _delay_of(terms, *call.arguments):
            yield Rival((SWEEP(), POLL) if SWEEP.name in terms.behavior.roles else (POLL,), is_likely=True)

    def discrepancies(self) -> Iterator[str]:
        if self.actual_s:
            yield f"a job is handed out only after about {self.actual_s:g} s"

    def why_impossible(self, terms: Terms, guarantee: Guarantee) -> str:
        is_offered = any(value.delay_s for value in (*terms.values.usual, *terms.values.others))
        return "" if is_offered else f"put() offers no {DELAY}"

    def cause(self, case: Case) -> Cause | None:
        the_put, *_ = suspects = case.since_the_put
        if case.guarantee == NOT_EARLY:
            # The first call after which the job can be claimed. If that takes only time, its put is at fault.
            early = (each for each in suspects if case.reruns.hands_out(case.harmed, case.calls_up_to(each), (POLL,)))
            return Cause(next(early, the_put), NOT_EARLY)
        is_lost = case.guarantee == NO_JOB_LOST and _delay_of(case.terms, str(case.harmed)) > 0
        if is_lost and not case.is_within_reach((PUT(case.harmed),)):
            remedy = "check the unit of the delay, and that claim() or sweep() takes up a job whose time has come"
            return Cause(the_put, replace(NO_JOB_LOST, breach="a delayed job is never handed out", remedy=remedy))
        return None


def _delay_of(terms: Terms, job: str) -> float:
    return max((value.delay_s for value in terms.values.of(put(job)).values()), default=0)
