"""A string that is put twice is either dropped the second time, or a job of its own."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace
from typing import ClassVar

from fencepost.model.base import Call, Raised
from fencepost.model.conventions import Guarantee
from fencepost.model.queues.calls import JOB_NAMES, Calls, presented_ticket, put
from fencepost.model.queues.case import Case, Cause, RoleCall
from fencepost.model.queues.features.base import Feature, Laboratory
from fencepost.model.queues.guarantees import EQUAL_JOBS, NO_EXCEPTIONS, NO_JOB_LOST, ONLY_WHAT_WAS_PUT
from fencepost.model.queues.jobs import Jobs, Outcome, each, is_timely
from fencepost.model.queues.moves import JobMix, Move, Rival
from fencepost.model.queues.outcomes import ANY_ERROR
from fencepost.model.queues.roles import ACK, CLAIM, PUT, SWEEP
from fencepost.model.queues.terms import Terms


@dataclass(frozen=True)
class EqualJobs(Feature):
    guarantees: ClassVar[tuple[Guarantee, ...]] = (EQUAL_JOBS,)
    is_about_pairs: ClassVar[bool] = True

    are_dropped: bool = False
    """Whether a second put of a waiting job adds no job."""
    are_dropped_while_held: bool = False
    """The same if the first job has a holder."""

    def measured(self, lab: Laboratory) -> Feature:
        if EQUAL_JOBS in lab.terms.options.waived or not _is_dropped(lab, while_held=False):
            return self
        return replace(self, are_dropped=True, are_dropped_while_held=_is_dropped(lab, while_held=True))

    def outcomes(self, terms: Terms, jobs: Jobs, call: Call, plain: list[Outcome]) -> Iterator[Outcome]:
        is_equal_put = call.function == PUT.name and any(job.name in call.arguments for job in jobs)
        for outcome in self._of_equal_put(jobs, call, plain) if is_equal_put and self.are_dropped else plain:
            if outcome.breaks and _has_equal_jobs(outcome.jobs):
                # Like a fence, the guarantee stands for all that goes wrong after its cause.
                yield outcome._replace(breaks=(*outcome.breaks, EQUAL_JOBS))
            elif NO_JOB_LOST in outcome.shows and any(job.is_repeated for job in jobs if job.name == outcome.result):
                yield outcome._replace(shows=(*outcome.shows, EQUAL_JOBS))
            else:
                yield outcome

    def _of_equal_put(self, jobs: Jobs, call: Call, plain: list[Outcome]) -> list[Outcome]:
        added, *failed = plain
        dropped = each(added.jobs[:-1], (None, ANY_ERROR))
        # Only as much as was measured is owed, since a job may be unique only for a while.
        equal = [job for job in jobs if job.name in call.arguments]
        is_as_measured = any(job.is_new and (self.are_dropped_while_held or not job.attempts.claims) for job in equal)
        return [*dropped, *([] if is_as_measured else [added]), *failed]

    def excuses_a_loss(self, jobs: Jobs, excused: Collection[Guarantee]) -> bool:
        return EQUAL_JOBS in excused and _has_equal_jobs(jobs)

    def moves(self, terms: Terms, jobs: Jobs) -> Iterator[Move]:
        if again := _equal_put(terms, jobs):
            yield Move("equal put", (again,), mix=JobMix.EQUAL)

    def rivals(self, terms: Terms, jobs: Jobs, call: Call, takeover: Calls) -> Iterator[Rival]:
        if call.function == PUT.name and not jobs and EQUAL_JOBS not in terms.options.waived:
            yield Rival((call,), is_likely=True)
            if takeover:
                yield Rival((call, *takeover), is_likely=self.are_dropped)
        ticket = presented_ticket(call)
        is_suitable = is_timely(jobs, ticket) if ticket else not call.arguments
        if is_suitable and (again := _equal_put(terms, jobs)):
            yield Rival((again,), is_likely=self.are_dropped)

    def without_it(self, calls: Calls) -> Calls:
        first, second = map(put, JOB_NAMES)
        return tuple(second if call == first and first in calls[:index] else call for index, call in enumerate(calls))

    def phrases(self) -> Iterator[str]:
        if self.are_dropped:
            yield "an equal job is dropped" + ("" if self.are_dropped_while_held else " until the first starts")

    def cause(self, case: Case) -> Cause | None:
        """Say what goes wrong in the words of the guarantee that distinct jobs would break."""
        if case.guarantee != EQUAL_JOBS:
            return None
        harm = case.reruns.breach_apart_from(EQUAL_JOBS, case.operations)
        guarantee = replace(EQUAL_JOBS, breach=f"if an equal job is put, {harm.breach}")
        if harm in (NO_EXCEPTIONS, ONLY_WHAT_WAS_PUT):
            return Cause(case.wrong, guarantee)
        second_put = case.last(PUT)
        if second_put and _disturbs_a_holder(case, second_put):
            return Cause(second_put, guarantee)
        return Cause(next(each for each in reversed(case.earlier) if each.role not in (CLAIM, SWEEP)), guarantee)


def _is_dropped(lab: Laboratory, *, while_held: bool) -> bool:
    first, other = JOB_NAMES

    def comes_second(job: str) -> bool:
        experiment = lab.held() if while_held else lab.empty().follow([put(first)])
        if isinstance(experiment.call(put(job)).result, Raised):
            return False
        experiment.follow(lab.behavior.after_put)
        if not (while_held or experiment.claim()):
            return False
        if experiment.claim():  # before the first job is done, since its ack might take an equal one along
            return True
        return experiment.after(ACK).seconds_until_claimed(lab.behavior.chores) is not None

    return not comes_second(first) and comes_second(other)


def _has_equal_jobs(jobs: Jobs) -> bool:
    return any(job.is_repeated for job in jobs)


def _equal_put(terms: Terms, jobs: Jobs) -> Call | None:
    """Return a second put of the only job, if that is to be tried.

    A check file often uses the name of a job as its id, so that an old ticket would fit the new job through no fault of
    the queue. Equal jobs therefore meet no late tickets.
    """
    if len(jobs) != 1 or EQUAL_JOBS in terms.options.waived:
        return None
    (job,) = jobs
    return None if job.is_repeated or job.is_withdrawn or job.stale_tickets or job.late else put(job.name)


def _disturbs_a_holder(case: Case, suspect: RoleCall) -> bool:
    acks = [ACK(job.holder) for job in suspect.jobs if job.is_held]
    return bool(acks) and not case.reruns.passes((*case.calls_up_to(suspect), *acks), drains=False)
