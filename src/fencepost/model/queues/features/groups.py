"""Jobs of one group, or with one lock, run one at a time. What sequential calls show must also hold in races and kills.

Two jobs that are put with the same values are in a group if the second stays away while the first is held, and comes
as soon as that is done. The second half tells a group from a worker that prefetches, and from a limit on the rate.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import ClassVar

from fencepost.model.base import Call
from fencepost.model.conventions import Guarantee
from fencepost.model.queues.calls import JOB_NAMES, put
from fencepost.model.queues.case import Case, Cause
from fencepost.model.queues.features.base import Feature, Laboratory
from fencepost.model.queues.guarantees import IN_ORDER, ONE_AT_A_TIME
from fencepost.model.queues.jobs import Jobs, JobState, Outcome
from fencepost.model.queues.roles import ACK
from fencepost.model.queues.terms import Terms

LOOKS = 3  # a sweep may move only one job at a time
ORDER_TRIALS = 10  # a queue that chooses at random passes them all once in a thousand runs


@dataclass(frozen=True)
class Groups(Feature):
    guarantees: ClassVar[tuple[Guarantee, ...]] = (ONE_AT_A_TIME, IN_ORDER)
    is_about_pairs: ClassVar[bool] = True

    is_exclusive: bool = False
    is_ordered: bool = False
    """Whether the jobs of an exclusive group also start in the order of their puts."""

    def measured(self, lab: Laboratory) -> Feature:
        if not _keeps_a_job_back(lab):
            return self
        orders = [JOB_NAMES, JOB_NAMES[::-1]] * (ORDER_TRIALS // 2)  # a queue may sort its jobs by name
        is_ordered = all(
            lab.empty().follow([*map(put, names), *lab.behavior.after_put]).claim() == names[0] for names in orders
        )
        return replace(self, is_exclusive=True, is_ordered=is_ordered)

    def outcomes(self, terms: Terms, jobs: Jobs, call: Call, plain: list[Outcome]) -> list[Outcome]:
        group = {job.name: job for job in jobs if job.name in JOB_NAMES and not job.is_repeated}
        if not (self.is_exclusive and call.ticket and len(group) == len(JOB_NAMES)):
            return plain
        first, second = group.values()
        breaks = {first.name: self._broken_by(first, beside=second), second.name: self._broken_by(second, beside=first)}
        return [
            each._replace(breaks=breaks[each.result]) if isinstance(each.result, str) and not each.breaks else each
            for each in plain
        ]

    def _broken_by(self, job: JobState, *, beside: JobState) -> tuple[Guarantee, ...]:
        """Return what is broken if a job is handed out. Only first starts have an order, since a retry may go last."""
        if beside.is_held:
            return (ONE_AT_A_TIME, *beside.fences)
        is_untouched = not any(each.attempts.claims or each.is_done or each.is_changed for each in (job, beside))
        return (IN_ORDER,) if self.is_ordered and is_untouched and beside.number < job.number and beside.life_s else ()

    def needs_a_kill(self, jobs: Jobs) -> bool:
        return self.is_exclusive and len(jobs) > 1

    def phrases(self) -> Iterator[str]:
        if self.is_exclusive:
            yield "jobs run one at a time" + (" and in order" if self.is_ordered else "")

    def why_impossible(self, terms: Terms, guarantee: Guarantee) -> str:
        if not self.is_exclusive:
            return "a held job keeps no other back"
        return "the jobs start in another order" if guarantee == IN_ORDER and not self.is_ordered else ""

    def cause(self, case: Case) -> Cause | None:
        return Cause(case.wrong, case.guarantee) if case.guarantee in self.guarantees else None


def _keeps_a_job_back(lab: Laboratory) -> bool:
    behavior = lab.behavior
    experiment = lab.empty().follow([*map(put, JOB_NAMES), *behavior.after_put])
    if not experiment.claim() or any(experiment.follow(behavior.sweeps).claim() for _ in range(LOOKS)):
        return False
    experiment.after(ACK)
    return any(experiment.follow(behavior.sweeps).claims_at_once() for _ in range(LOOKS))
