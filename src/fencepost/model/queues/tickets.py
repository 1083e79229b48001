"""The outcomes of the calls that present a ticket, in the manner of ``outcomes``.

A ticket is *timely* while its lease lasts, and *late* after that. A late ticket is *stale* if its job has another
holder by then, and *spent* if its worker has already finished the job or given it back.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass

from fencepost.model.base import Call, Ticket
from fencepost.model.conventions import Guarantee
from fencepost.model.queues.behavior import Effect
from fencepost.model.queues.guarantees import (
    EXTEND_HOLDS,
    HOLDER_ACCEPTED,
    LEASE_ENDS,
    STALE_ACK,
    STALE_EXTEND,
    STALE_NACK,
)
from fencepost.model.queues.jobs import Jobs, JobState, Outcome, each, including, is_timely, job_of, with_job, without
from fencepost.model.queues.outcomes import ACCEPTANCES, ANY_ANSWER, ANY_ERROR, DENIALS, REFUSALS
from fencepost.model.queues.terms import SURE_SHARE, TIMED_CLAIMS, Terms


@dataclass(frozen=True)
class UseOfTicket:
    """The outcomes of one role."""

    effect: Effect
    fence: Guarantee
    """What is broken if a late ticket harms a holder."""

    def __call__(self, terms: Terms, jobs: Jobs, call: Call) -> Iterator[Outcome]:
        (ticket,) = call.arguments
        before = job_of(jobs, ticket)
        if before is None:  # the claim has broken a guarantee that is waived
            yield from each(jobs, ANY_ANSWER)
            return
        jobs = self._with_side_effects(terms, jobs, before, call)
        job = self._presented(terms, jobs[before.number], call)
        if ticket in before.spent:
            yield from self._repeated(terms, jobs, job, call)
        elif job.is_done:
            yield from self._after_the_end(jobs, job, ticket)
        elif not job.is_held:
            yield from self._late(terms, jobs, job, call)
        elif job.holder != ticket:
            yield from self._stale(terms, jobs, job, call)
        else:
            yield from self._timely(terms, jobs, job, call)

    def _with_side_effects(self, terms: Terms, jobs: Jobs, own: JobState, call: Call) -> Jobs:
        """Note what a broken queue may have done to any job. Ids can be reused, so a ticket may fit another one."""
        (ticket,) = call.arguments
        is_spent = ticket in own.spent
        is_late = not is_timely(jobs, ticket)
        if self.effect is Effect.FINISHES:
            is_stale = is_late and own.is_held and not is_spent
            return with_job(jobs, self._noting_late(own)) if is_stale else jobs
        if self.effect is Effect.RELEASES:
            # The backoff was measured after a first attempt, and often doubles.
            backoff_s = (terms.behavior.further_role(call.function) or terms.behavior).backoff_s
            hidden_s = math.inf if is_spent else 2 * backoff_s
            return tuple(self._noting_late(job)._replace(hidden_s=hidden_s) for job in jobs) if is_late else jobs
        if is_spent:  # a heartbeat may well overlap the end of its own job, so this is no late ticket
            return jobs
        if self.effect is Effect.RENEWS:
            jobs = tuple(_watching_lease(terms, job, ticket) for job in jobs)
        return tuple(map(self._noting_late, jobs)) if is_late else jobs

    def _noting_late(self, job: JobState) -> JobState:
        return job._replace(late=tuple(sorted({self.fence, *job.late}, key=lambda guarantee: guarantee.name)))

    def _presented(self, terms: Terms, job: JobState, call: Call) -> JobState:
        """Return the job after any call with one of its tickets, whatever the queue makes of it."""
        (ticket,) = call.arguments
        job = job._replace(until_owed=terms.patience)
        if self.effect in (Effect.RENEWS, Effect.KEEPS):
            return job if job.kept_by and job.holder != ticket else job._replace(until_due=None, kept_by=None)
        if self.effect is Effect.RELEASES and (further := terms.behavior.further_role(call.function)):
            limit = min(job.attempts.further_limit, further.attempts)
            job = job._replace(attempts=job.attempts._replace(further_limit=limit))
        tickets = without(ticket, job.tickets)
        return job._replace(until_due=None, kept_by=None, tickets=tickets, spent=including(ticket, job.spent))

    def _timely(self, terms: Terms, jobs: Jobs, job: JobState, call: Call) -> Iterator[Outcome]:
        releases = self.effect is Effect.RELEASES
        attempts = job.attempts._replace(failures=job.attempts.failures + 1) if releases else job.attempts
        accepted = self._accepted(terms, job._replace(attempts=attempts), call)
        # Some queues return whether the job will be tried again.
        is_last_failure = releases and not terms.has_attempts_left(accepted)
        would_tell = call.function in terms.behavior.refusing and not is_last_failure
        shows = (STALE_NACK,) if would_tell and job.hidden_s < math.inf else ()
        for result in ANY_ANSWER if is_last_failure else ACCEPTANCES:
            yield Outcome(with_job(jobs, accepted), result, shows=shows)

        refused = HOLDER_ACCEPTED if job.lease_s > 0 else EXTEND_HOLDS
        for after in (job.released(), accepted.released()):
            yield from each(with_job(jobs, after), REFUSALS, refused, *job.fences)
        if job.fences:  # a late ticket may have taken the job away, and the queue need not tell
            yield Outcome(with_job(jobs, job.released()), None, job.fences)

    def _late(self, terms: Terms, jobs: Jobs, job: JobState, call: Call) -> Iterator[Outcome]:
        """Nobody holds the job. An exception says as little as None does: the call may have worked up to there."""
        job = self._having_used_an_attempt(job)
        results = (True,) if self.effect is Effect.RENEWS else (*ACCEPTANCES, ANY_ERROR)
        yield from each(with_job(jobs, self._accepted(terms, job, call)), results)
        yield from each(with_job(jobs, job), self._answers_if_ignored)

    def _stale(self, terms: Terms, jobs: Jobs, job: JobState, call: Call) -> Iterator[Outcome]:
        job = self._having_used_an_attempt(job)
        yield from each(with_job(jobs, job), self._answers_if_ignored)
        if self.effect is Effect.FINISHES:
            yield from each(with_job(jobs, self._accepted(terms, job, call)), (*ACCEPTANCES, ANY_ERROR), self.fence)
        elif self.effect is Effect.RENEWS:
            yield Outcome(with_job(jobs, job), result=True, breaks=(self.fence,))

    def _after_the_end(self, jobs: Jobs, job: JobState, ticket: Ticket) -> Iterator[Outcome]:
        after = with_job(jobs, job)
        yield from each(after, DENIALS)
        is_misled = self.effect is Effect.RENEWS and job.holder != ticket
        yield Outcome(after, result=True, breaks=(self.fence,) if is_misled else ())

    def _repeated(self, terms: Terms, jobs: Jobs, job: JobState, call: Call) -> Iterator[Outcome]:
        """The worker has ended its claim before, so the answer promises nothing. But a job that is done stays done."""
        job = self._having_used_an_attempt(job)
        yield from each(with_job(jobs, job), ANY_ANSWER)
        if self.effect is Effect.FINISHES:
            breaks = (self.fence,) if job.is_held and job.holder not in call.arguments else ()
            yield from each(with_job(jobs, self._accepted(terms, job, call)), ANY_ANSWER, *breaks)

    def _having_used_an_attempt(self, job: JobState) -> JobState:
        if self.effect is not Effect.RELEASES:
            return job
        return job._replace(attempts=job.attempts._replace(used=job.attempts.used + 1))

    @property
    def _answers_if_ignored(self) -> tuple[object, ...]:
        """A worker relies on an ack and on a renewal. Any other call may claim success and do nothing."""
        is_relied_on = self.fence == STALE_ACK or self.effect is Effect.RENEWS
        return DENIALS if is_relied_on else ANY_ANSWER

    def _accepted(self, terms: Terms, job: JobState, call: Call) -> JobState:
        """Return the job after the queue has done what the worker asks for."""
        (ticket,) = call.arguments
        behavior = terms.behavior
        if self.effect is Effect.KEEPS:
            return job
        if self.effect is Effect.RENEWS:
            extension_s = SURE_SHARE * terms.extension_s if job.life_s > 0 else 0
            lease_s = min(job.lease_s, extension_s)
            renewed = job._replace(holder=ticket, lease_s=lease_s, extension_s=extension_s)
            return renewed.claimable_after(behavior.after_crash)
        job = job.released()._replace(holder=None if job.holder == ticket else job.holder)
        if self.effect is Effect.FINISHES:
            return job._replace(is_done=True, is_given_up=self.fence != STALE_ACK).claimable_after(None)
        return job.claimable_after(behavior.after_release(call.function))


def _watching_lease(terms: Terms, job: JobState, extended: Ticket) -> JobState:
    """If another ticket than the holder's is extended, the job must still come back as soon as it does otherwise."""
    if (
        not job.is_held
        or job.holder == extended
        or job.attempts.claims > TIMED_CLAIMS
        or (job.kept_by and job.until_due)
    ):
        return job
    return job._replace(until_due=terms.until_back, kept_by=STALE_EXTEND if extended in job.tickets else LEASE_ENDS)
