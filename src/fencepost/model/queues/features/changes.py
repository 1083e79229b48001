"""A further function that takes a job, such as ``replace`` or ``run_now``. It must yield no second copy or holder.

Its name says nothing, so its effect is measured. If a waiting job never comes after it, it is a cancel. Otherwise that
job must still come exactly once, however the function has moved it. For a job that runs or is done, the function may
have any effect that the measurement has seen, such as to add the job anew. One thing is never learned: that a running
job goes to a second worker, although the ticket of the first still finishes it.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property

from fencepost.model.base import Call, Ticket
from fencepost.model.conventions import Answer, Guarantee
from fencepost.model.queues.calls import JOB_NAMES, POLL, Calls, put
from fencepost.model.queues.case import Case, Cause
from fencepost.model.queues.features.base import Experiment, Feature, Laboratory
from fencepost.model.queues.features.cancel import Cancel
from fencepost.model.queues.guarantees import ACK_IS_FINAL, HOLDER_ACCEPTED, NO_JOB_LOST, ONE_HOLDER
from fencepost.model.queues.jobs import Jobs, JobState, Outcome, each, with_job
from fencepost.model.queues.outcomes import ANY_ANSWER, with_new_job
from fencepost.model.queues.roles import ACK, NACK, Role, Takes, declaration_of
from fencepost.model.queues.terms import Terms

JOB = JOB_NAMES[0]
ONE_COPY = "remove the old entry from every place where a job can wait, in the same atomic step that adds the new one"


@dataclass(frozen=True)
class Change(Feature):
    name: str
    recipe: Calls | None = None
    """The calls after which a waiting job that it has changed can be claimed."""
    repeats_held_jobs: bool = False
    """Whether a running job comes again, even if its worker goes on to finish it."""
    ends_held_jobs: bool = False
    repeats_done_jobs: bool = False

    @cached_property
    def role(self) -> Role:
        return Role(
            name=self.name,
            is_required=False,
            takes=Takes.JOB,
            answer=Answer.YES_OR_NO,
            outcomes=self._outcomes,
            work=_with_each_job,
            guarantees=(ONE_HOLDER,),
            remedies={
                ONE_HOLDER: f"leave a running job alone, and {ONE_COPY}",
                ACK_IS_FINAL: ONE_COPY,
                HOLDER_ACCEPTED: "leave a running job alone",
                NO_JOB_LOST: "remove the old entry in the same atomic step that adds the new one",
            },
            contract="change the job that was put as `job`.",
            example=f"return queue.{self.name}(job)",
        )

    def measured(self, lab: Laboratory) -> Feature:
        call = self.role(JOB)

        def changed() -> Experiment:
            return lab.waiting().follow([call])

        def comes(experiment: Experiment) -> bool:
            return experiment.seconds_until_claimed(lab.behavior.chores) is not None

        seconds = changed().seconds_until_claimed(lab.behavior.chores)
        if seconds is None:
            return Cancel(self.name).measured(lab)
        lab.cover([seconds])
        is_ack_final = not comes(lab.held().after(ACK))
        return replace(
            self,
            recipe=lab.recipe(changed, needs_time=False),
            repeats_held_jobs=is_ack_final and comes(lab.held().follow([call]).after(ACK)),
            ends_held_jobs=lab.behavior.after_crash is not None and not comes(lab.held().follow([call])),
            repeats_done_jobs=is_ack_final and comes(lab.held().after(ACK).follow([call])),
        )

    def starts(self, lab: Laboratory) -> Iterator[Experiment]:
        """A ``retry`` may only work on a dead letter, and a ``resume`` only after another function."""
        behavior = lab.behavior
        yield lab.empty().follow([put(JOB)])
        yield lab.waiting()
        yield lab.held()
        yield lab.held().after(ACK)
        if behavior.after_nack is not None:
            yield lab.held().after(NACK)
            dead = lab.held().after(NACK)
            for _ in range(behavior.failure_attempts - 1):
                dead.follow([*behavior.after_nack, POLL]).after(NACK)
            yield dead
        for further in behavior.further_roles:
            yield lab.held().after(declaration_of(further))
        for other in behavior.features:
            if isinstance(other, Cancel):
                yield lab.waiting().follow([other.role(JOB)])

    def _outcomes(self, terms: Terms, jobs: Jobs, call: Call) -> Iterator[Outcome]:
        """The answer says nothing, since the function may or may not tell what it has done."""
        (name,) = call.arguments
        job = next((job for job in reversed(jobs) if job.name == name), None)
        afters = list(self._effects(terms, jobs, job)) if job else [jobs, with_new_job(terms, jobs, name)]
        for after in afters:
            yield from each(after, ANY_ANSWER)

    def _effects(self, terms: Terms, jobs: Jobs, job: JobState) -> Iterator[Jobs]:
        if job.is_done:
            yield jobs
            if self.repeats_done_jobs or job.is_withdrawn or job.is_given_up:
                yield with_new_job(terms, jobs, job.name)
            return
        until_claimable = job.hints.until_claimable if job.holder else self.recipe or job.hints.until_claimable
        job = job._replace(is_changed=True, embargo=None, until_owed=terms.patience, until_due=None)
        job = job.claimable_after(until_claimable)
        yield with_job(jobs, job)
        # After its lease, the queue may still take the job to be running.
        if job.holder and self.repeats_held_jobs:
            yield with_job(jobs, job.released()._replace(holder=None).claimable_after(self.recipe))
            yield with_new_job(terms, with_job(jobs, job), job.name)
        if job.holder and self.ends_held_jobs:
            yield with_job(jobs, job.released()._replace(is_done=True))

    def ending(self, jobs: Jobs, call: Call) -> list[JobState]:
        return [job for job in jobs if job.name in call.arguments and (self.repeats_held_jobs or self.ends_held_jobs)]

    def phrases(self) -> Iterator[str]:
        effects = ["keeps a waiting job"]
        if self.repeats_held_jobs or self.ends_held_jobs:
            effects.append("repeats a running one" if self.repeats_held_jobs else "ends a running one")
        if self.repeats_done_jobs:
            effects.append("repeats a finished one")
        yield f"{self.name}() {' and '.join(effects)}"

    def cause(self, case: Case) -> Cause | None:
        """A second copy only shows later, when two claims get it."""
        own = [each for each in case.earlier if each.role.name == self.name and each.job == case.harmed]
        if not own or case.guarantee in (NO_JOB_LOST, HOLDER_ACCEPTED):  # reruns find their culprits
            return None
        if case.guarantee not in (ONE_HOLDER, ACK_IS_FINAL) or any(each.is_late for each in case.earlier):
            breach = f"after {self.name}(), {case.guarantee.breach}"
            remedy = f"keep the token and the attempts of the job, and {ONE_COPY}"
            return Cause(own[-1], replace(case.guarantee, breach=breach, remedy=remedy, waiver=""))
        if any(job.is_held for job in own[-1].jobs if job.name == case.harmed):
            breach = f"{self.name}() gives a running job to a second worker"
            return Cause(own[-1], replace(case.guarantee, breach=breach, remedy="leave a running job alone"))
        breach = f"{self.name}() leaves a second copy of a job, so that it is handed out twice"
        waiver = f"if {self.name}() is another way to put a job, call it in put(), for one of its offered values"
        return Cause(own[-1], replace(case.guarantee, breach=breach, remedy=ONE_COPY, waiver=waiver))

    def reworded(self, case: Case, cause: Cause) -> Guarantee:
        if cause.guarantee == NO_JOB_LOST:
            return replace(cause.guarantee, breach=f"a job is never handed out after {self.name}()")
        return cause.guarantee


def _with_each_job(role: Role, jobs: Jobs, _free: Ticket) -> Calls:
    """A name does not say which of two equal jobs is meant, and an old ticket might fit a job that is added anew."""
    return tuple(role(job.name) for job in jobs if not (job.is_repeated or job.stale_tickets))
