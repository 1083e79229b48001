"""The outcomes of each kind of call: all that any queue could do, each with the guarantees that it would break.

Among the outcomes of a call, the first is that of a plain queue. If a call does not tell its caller what it has done,
there is an outcome for each possibility, and later results decide between them.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum, auto

from fencepost.model.base import Call, Raised, Ticket
from fencepost.model.comparison import AnyAnswer, Wildcard
from fencepost.model.conventions import Guarantee
from fencepost.model.queues.calls import seconds_in
from fencepost.model.queues.guarantees import (
    ACK_IS_FINAL,
    AS_STATED,
    CRASH_USES_ATTEMPT,
    EXTEND_HOLDS,
    HOLDER_ACCEPTED,
    LEASE_ENDS,
    NO_JOB_LOST,
    ONE_HOLDER,
    ONLY_WHAT_WAS_PUT,
    STALE_ACK,
    STALE_EXTEND,
    STALE_NACK,
)
from fencepost.model.queues.habits import UNLIMITED
from fencepost.model.queues.jobs import Job, Jobs, Outcome, each, including, is_timely, job_of, with_job, without
from fencepost.model.queues.terms import SURE_SHARE, TIMED_CLAIMS, Terms

ANY_ERROR = AnyAnswer(Raised.__name__)
ACCEPTANCES = (True, None)
REFUSALS = (False, ANY_ERROR)
DENIALS = (*REFUSALS, None)
"""The answers that do not tell a worker that its ticket is good."""
ANY_ANSWER = (True, *DENIALS)


def of_put(terms: Terms, jobs: Jobs, call: Call) -> Iterator[Outcome]:
    (name,) = call.arguments
    job = Job(name, terms.patience, terms.habits.after_put, SURE_SHARE * terms.life_s)
    yield Outcome((*jobs, job._replace(may_have_old_id=any(other.is_done for other in jobs))), None)


def of_chore(_terms: Terms, jobs: Jobs, _call: Call) -> Iterator[Outcome]:
    yield Outcome(jobs, None)


# Claims


@dataclass(frozen=True, eq=False)
class _UnknownJob(AnyAnswer):
    known: tuple[str, ...]

    __hash__ = Wildcard.__hash__

    def __eq__(self, other: object) -> bool:
        return other is not None and not isinstance(other, Raised) and other not in self.known


def no_job(terms: Terms) -> tuple[object, ...]:
    """Return the results with which a claim says that it has found nothing."""
    error = terms.habits.empty_error
    return (None, Raised(error)) if error else (None,)


def of_claim(terms: Terms, jobs: Jobs, call: Call) -> Iterator[Outcome]:
    assert call.ticket
    renewed = tuple(_forgetting(call.ticket, job) for job in jobs)
    for job in renewed:
        after = with_job(renewed, _claimed(terms, job, call.ticket))
        yield Outcome(after, job.name, _broken_by_handing_out(terms, job), _shown_by_handing_out(terms, job))
    for result in no_job(terms):
        yield Outcome(jobs, result, _broken_by_finding_nothing(terms, jobs), _shown_by_finding_nothing(terms, jobs))
    yield Outcome(renewed, _UnknownJob("job", tuple(job.name for job in jobs)), (ONLY_WHAT_WAS_PUT,))


def _forgetting(ticket: Ticket, job: Job) -> Job:
    """The ticket now stands for the new object that its worker has got."""
    holder = None if job.holder == ticket else job.holder
    return job._replace(holder=holder, tickets=without(ticket, job.tickets), spent=without(ticket, job.spent))


def _claimed(terms: Terms, job: Job, ticket: Ticket) -> Job:
    return job._replace(
        is_done=False,
        holder=ticket,
        lease_s=SURE_SHARE * terms.lease_s if job.life_s > 0 else 0,
        extension_s=0,
        todo=terms.patience,
        way_back=terms.habits.after_crash,
        until_due=None if job.claims else terms.until_overdue,  # a later attempt may have a long backoff
        kept_by=None,
        tickets=including(ticket, job.tickets),
        claims=job.claims + 1,
        # Only a broken queue revives a job that is done, and nobody can tell what it then owes.
        used=max(UNLIMITED, terms.options.attempts or 0) if job.is_done else job.used + 1,
    )


def _broken_by_handing_out(terms: Terms, job: Job) -> tuple[Guarantee, ...]:
    if job.is_done:
        return (ACK_IS_FINAL,)
    if job.is_held:
        return (ONE_HOLDER if job.lease_s > 0 else EXTEND_HOLDS, *job.fences)
    if (job.failures if terms.counts_crashes_apart else job.claims) >= (terms.options.attempts or math.inf):
        return (AS_STATED, *job.fences)
    if job.claims >= UNLIMITED - 1 and terms.limits_failures:
        return (CRASH_USES_ATTEMPT, *job.fences)
    return ()


def _shown_by_handing_out(terms: Terms, job: Job) -> tuple[Guarantee, ...]:
    """Had the job been lost, or finished by a stale ticket, the drain would have missed it before it expired."""
    if not terms.is_owed(job) or job.life_s <= seconds_in(job.todo):
        return ()
    shown = [NO_JOB_LOST, STALE_ACK] if STALE_ACK in job.late else [NO_JOB_LOST]
    if job.kept_by and job.until_due is not None and not seconds_in(job.until_due):
        shown.append(job.kept_by)
    return tuple(shown)


def _broken_by_finding_nothing(terms: Terms, jobs: Jobs) -> tuple[Guarantee, ...]:
    """A queue may run one job at a time, so a job that is not yet due excuses the absence of any other."""
    unfinished = [job for job in jobs if not job.is_done]
    owed = [job for job in unfinished if terms.is_owed(job)]
    if owed and not any(job.todo for job in unfinished):
        return (NO_JOB_LOST,)
    for job in owed:
        if job.until_due == () and job.kept_by:
            return (job.kept_by, *job.fences, NO_JOB_LOST)
    if owed and all(job.until_due == () for job in unfinished):
        return (AS_STATED,)
    return ()


def _shown_by_finding_nothing(terms: Terms, jobs: Jobs) -> tuple[Guarantee, ...]:
    shown = []
    for job in jobs:
        if job.is_held and job.hidden_s == 0:
            shown.append(STALE_NACK)
        has_only_crashed = job.claims > 1 and not (job.is_done or job.failures)
        if has_only_crashed and terms.limits_failures and job.claims >= terms.crash_limit and not job.todo:
            shown.append(CRASH_USES_ATTEMPT)
    return tuple(shown)


# Calls with a ticket


class Effect(Enum):
    """What a call does to the job of a good ticket."""

    FINISHES = auto()
    RELEASES = auto()
    KEEPS = auto()


@dataclass(frozen=True)
class UseOfTicket:
    """The outcomes of a call that presents a ticket."""

    effect: Effect

    def __call__(self, terms: Terms, jobs: Jobs, call: Call) -> Iterator[Outcome]:
        (ticket,) = call.arguments
        before = job_of(jobs, ticket)
        if before is None:  # the claim has broken a guarantee that is waived
            yield from each(jobs, ANY_ANSWER)
            return
        jobs = self._with_side_effects(terms, jobs, before, ticket)
        job = self._presented(terms, next(job for job in jobs if job.name == before.name), ticket)
        if ticket in before.spent:
            yield from self._repeated(terms, jobs, job, ticket)
        elif job.is_done:
            yield from self._after_the_end(jobs, job, ticket)
        elif not job.is_held:
            yield from self._late(terms, jobs, job, ticket)
        elif job.holder != ticket:
            yield from self._stale(terms, jobs, job, ticket)
        else:
            yield from self._timely(terms, jobs, job, call)

    def _with_side_effects(self, terms: Terms, jobs: Jobs, own: Job, ticket: Ticket) -> Jobs:
        """Note what a broken queue may have done to any job. Ids can be reused, so a ticket may fit another one."""
        is_spent = ticket in own.spent
        is_late = not is_timely(jobs, ticket)
        if self.effect is Effect.FINISHES:
            is_stale = is_late and own.is_held and not is_spent
            return with_job(jobs, _noting_late(own, STALE_ACK)) if is_stale else jobs
        if self.effect is Effect.RELEASES:
            # The backoff was measured after a first attempt, and often doubles.
            hidden_s = math.inf if is_spent else 2 * terms.habits.backoff_s
            return tuple(_noting_late(job, STALE_NACK)._replace(hidden_s=hidden_s) for job in jobs) if is_late else jobs
        if is_spent:  # a heartbeat may well overlap the end of its own job, so this is no late ticket
            return jobs
        jobs = tuple(_watching_lease(terms, job, ticket) for job in jobs)
        return tuple(_noting_late(job, STALE_EXTEND) for job in jobs) if is_late else jobs

    def _presented(self, terms: Terms, job: Job, ticket: Ticket) -> Job:
        """Return the job after any call with one of its tickets, whatever the queue makes of it."""
        job = job._replace(todo=terms.patience)
        if self.effect is Effect.KEEPS:
            return job if job.kept_by and job.holder != ticket else job._replace(until_due=None, kept_by=None)
        tickets = without(ticket, job.tickets)
        return job._replace(until_due=None, kept_by=None, tickets=tickets, spent=including(ticket, job.spent))

    def _timely(self, terms: Terms, jobs: Jobs, job: Job, call: Call) -> Iterator[Outcome]:
        releases = self.effect is Effect.RELEASES
        accepted = self._accepted(terms, job._replace(failures=job.failures + releases), *call.arguments)
        # Some queues return whether the job will be tried again.
        is_last_failure = releases and not terms.has_attempts_left(accepted)
        would_tell = call.function in terms.habits.refusing and not is_last_failure
        shows = (STALE_NACK,) if would_tell and job.hidden_s < math.inf else ()
        for result in ANY_ANSWER if is_last_failure else ACCEPTANCES:
            yield Outcome(with_job(jobs, accepted), result, shows=shows)

        refused = HOLDER_ACCEPTED if job.lease_s > 0 else EXTEND_HOLDS
        for after in (job.released(), accepted.released()):
            yield from each(with_job(jobs, after), REFUSALS, refused, *job.fences)
        if job.fences:  # a late ticket may have taken the job away, and the queue need not tell
            yield Outcome(with_job(jobs, job.released()), None, job.fences)

    def _late(self, terms: Terms, jobs: Jobs, job: Job, ticket: Ticket) -> Iterator[Outcome]:
        """Nobody holds the job. An exception says as little as None does: the call may have worked up to there."""
        job = self._having_used_an_attempt(job)
        results = (True,) if self.effect is Effect.KEEPS else (*ACCEPTANCES, ANY_ERROR)
        yield from each(with_job(jobs, self._accepted(terms, job, ticket)), results)
        yield from each(with_job(jobs, job), self._answers_if_ignored)

    def _stale(self, terms: Terms, jobs: Jobs, job: Job, ticket: Ticket) -> Iterator[Outcome]:
        """Another worker holds the job."""
        job = self._having_used_an_attempt(job)
        yield from each(with_job(jobs, job), self._answers_if_ignored)
        if self.effect is Effect.FINISHES:
            yield from each(with_job(jobs, self._accepted(terms, job, ticket)), (*ACCEPTANCES, ANY_ERROR), STALE_ACK)
        elif self.effect is Effect.KEEPS:
            yield Outcome(with_job(jobs, job), result=True, breaks=(STALE_EXTEND,))

    def _after_the_end(self, jobs: Jobs, job: Job, ticket: Ticket) -> Iterator[Outcome]:
        after = with_job(jobs, job)
        yield from each(after, DENIALS)
        is_misled = self.effect is Effect.KEEPS and job.holder != ticket
        yield Outcome(after, result=True, breaks=(STALE_EXTEND,) if is_misled else ())

    def _repeated(self, terms: Terms, jobs: Jobs, job: Job, ticket: Ticket) -> Iterator[Outcome]:
        """The worker has ended its claim before, so the answer promises nothing. But a job that is done stays done."""
        job = self._having_used_an_attempt(job)
        yield from each(with_job(jobs, job), ANY_ANSWER)
        if self.effect is Effect.FINISHES:
            breaks = (STALE_ACK,) if job.is_held and job.holder != ticket else ()
            yield from each(with_job(jobs, self._accepted(terms, job, ticket)), ANY_ANSWER, *breaks)

    def _having_used_an_attempt(self, job: Job) -> Job:
        return job._replace(used=job.used + (self.effect is Effect.RELEASES))

    @property
    def _answers_if_ignored(self) -> tuple[object, ...]:
        """To give a job back promises nothing to the caller, so such a call may claim success and do nothing."""
        return ANY_ANSWER if self.effect is Effect.RELEASES else DENIALS

    def _accepted(self, terms: Terms, job: Job, ticket: Ticket) -> Job:
        """Return the job after the queue has done what the worker asks for."""
        habits = terms.habits
        if self.effect is Effect.KEEPS:
            extension_s = SURE_SHARE * terms.extension_s if job.life_s > 0 else 0
            lease_s = min(job.lease_s, extension_s)
            return job._replace(holder=ticket, lease_s=lease_s, extension_s=extension_s, way_back=habits.after_crash)
        job = job.released()._replace(holder=None if job.holder == ticket else job.holder)
        if self.effect is Effect.FINISHES:
            return job._replace(is_done=True, way_back=None)
        return job._replace(way_back=habits.after_nack)


def _noting_late(job: Job, guarantee: Guarantee) -> Job:
    return job._replace(late=tuple(sorted({guarantee, *job.late}, key=lambda each: each.name)))


def _watching_lease(terms: Terms, job: Job, extended: Ticket) -> Job:
    """If another ticket than the holder's is extended, the job must still come back as soon as it does otherwise."""
    if not job.is_held or job.holder == extended or job.claims > TIMED_CLAIMS or (job.kept_by and job.until_due):
        return job
    return job._replace(until_due=terms.until_back, kept_by=STALE_EXTEND if extended in job.tickets else LEASE_ENDS)
