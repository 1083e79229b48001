"""A cancel withdraws a job by its name. The queue may refuse that, but if it says yes, the job must not start."""

import math
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property
from typing import ClassVar

from fencepost.model.base import Call, Ticket
from fencepost.model.conventions import Answer, Guarantee
from fencepost.model.queues.calls import JOB_NAMES, Calls, put
from fencepost.model.queues.case import Case, Cause
from fencepost.model.queues.features.base import Experiment, Feature, Laboratory
from fencepost.model.queues.guarantees import CANCEL_IS_FINAL, HOLDER_ACCEPTED, NO_JOB_LOST, ONE_HOLDER
from fencepost.model.queues.jobs import Embargo, Jobs, JobState, Outcome, each, with_job
from fencepost.model.queues.moves import Move
from fencepost.model.queues.outcomes import ACCEPTANCES, ANY_ANSWER, DENIALS
from fencepost.model.queues.roles import Role, Takes
from fencepost.model.queues.terms import Terms

NAME = "cancel"
JOB = JOB_NAMES[0]


@dataclass(frozen=True)
class Cancel(Feature):
    guarantees: ClassVar[tuple[Guarantee, ...]] = (CANCEL_IS_FINAL,)

    name: str = NAME
    takes_held_jobs: bool = True
    """Whether it can return a true value for a job that has a holder."""
    refuses_unknown_jobs: bool = False

    @cached_property
    def role(self) -> Role:
        leave_it = "if a running job cannot be cancelled, leave it as it is"
        return Role(
            name=self.name,
            is_required=False,
            takes=Takes.JOB,
            answer=Answer.YES_OR_NO,
            outcomes=self._outcomes,
            work=_with_each_job,
            guarantees=self.guarantees,
            remedies={
                NO_JOB_LOST: "change only the job that is named, and only if the function returns a true value",
                ONE_HOLDER: leave_it,
                HOLDER_ACCEPTED: f"{leave_it}; if it can, return a true value",
            },
            contract=(
                "if the queue can, withdraw the job that was put as `job`."
                " Return True only if it will not be handed out."
            ),
            example="return queue.cancel(job)",
        )

    def measured(self, lab: Laboratory) -> Feature:
        return replace(
            self,
            takes_held_jobs=lab.held().call(self.role(JOB)).result in ACCEPTANCES,
            refuses_unknown_jobs=lab.empty().call(self.role(JOB)).result not in ACCEPTANCES,
        )

    def starts(self, lab: Laboratory) -> Iterator[Experiment]:
        """A queue may cancel only a job that runs, or only one that waits."""
        yield lab.held()
        yield lab.empty().follow([put(JOB)])

    def _outcomes(self, _terms: Terms, jobs: Jobs, call: Call) -> Iterator[Outcome]:
        job = next((job for job in jobs if job.name in call.arguments and not job.is_done), None)
        if job is None:
            yield from each(jobs, ANY_ANSWER)
            return
        # A queue that cancels no running job says that the job has not started. In a race, that can be untrue.
        has_started = job.is_held and not self.takes_held_jobs
        breaks = (CANCEL_IS_FINAL, *job.fences) if has_started else ()
        withdrawn = job.released()._replace(is_done=True, embargo=Embargo(CANCEL_IS_FINAL, math.inf), until_due=None)
        yield Outcome(with_job(jobs, withdrawn), result=True, breaks=breaks)
        yield Outcome(with_job(jobs, withdrawn), None)
        yield from each(jobs, DENIALS)

    def ending(self, jobs: Jobs, call: Call) -> list[JobState]:
        return [job for job in jobs if job.name in call.arguments and self.takes_held_jobs]

    def moves(self, terms: Terms, jobs: Jobs) -> Iterator[Move]:
        if self.refuses_unknown_jobs and not jobs:
            yield Move((self.name, "too early"), (self.role(JOB), put(JOB)), leads_on=False)

    def needs_a_kill(self, jobs: Jobs) -> bool:
        return any(job.is_withdrawn for job in jobs)

    def phrases(self) -> Iterator[str]:
        if self.name != NAME:
            yield f"{self.name}() cancels a job"
        if not self.takes_held_jobs:
            yield f"{self.name}() refuses a running job"

    def cause(self, case: Case) -> Cause | None:
        first = case.earlier[0]
        if case.guarantee != NO_JOB_LOST or first.role.name != self.name:
            return None
        breach = f"{self.name}() refuses a job that does not exist, but takes it once it is put"
        return Cause(first, replace(NO_JOB_LOST, breach=breach, remedy=self.role.remedies[NO_JOB_LOST]))

    def reworded(self, case: Case, cause: Cause) -> Guarantee:
        if cause.guarantee == NO_JOB_LOST:
            return replace(cause.guarantee, breach=f"{self.name}() refuses a job, which is then never handed out")
        return cause.guarantee


def _with_each_job(role: Role, jobs: Jobs, _free: Ticket) -> Calls:
    """A name does not say which of two equal jobs is meant."""
    return tuple(role(job.name) for job in jobs if not (job.is_withdrawn or job.is_repeated))
