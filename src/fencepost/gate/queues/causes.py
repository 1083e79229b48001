"""Finds the call that has done the harm in a shrunk sequence, and words the finding for it.

Each call of such a sequence is needed. So a late ticket is the cause, if there is one, and otherwise the last call that
can have changed the harmed job. Experiments decide where that would mislead: a sweep only acts on what an earlier call
has written, and a job may be lost long before a claim misses it.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import count, dropwhile

from fencepost.gate.engine.session import Session
from fencepost.gate.engine.trial import Trial
from fencepost.gate.queues.discrepancies import discrepancies
from fencepost.gate.queues.judges import judge_of, judged_by
from fencepost.gate.queues.sequences import breach_by, calls_of, make
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import Call, Ticket
from fencepost.model.conventions import Guarantee
from fencepost.model.history import Operation, in_sequence
from fencepost.model.linearizability import final_states
from fencepost.model.queries import first_by_repr
from fencepost.model.queues.calls import JOB_NAMES, PLAIN_JOB, POLL, Calls, claim, presented_ticket
from fencepost.model.queues.drain import has_claimed
from fencepost.model.queues.guarantees import (
    AS_STATED,
    EQUAL_JOBS,
    EXTEND_HOLDS,
    GUARANTEES,
    HOLDER_ACCEPTED,
    LEASE_ENDS,
    NO_EXCEPTIONS,
    NO_JOB_LOST,
    NOT_EARLY,
    ONE_HOLDER,
    ONLY_WHAT_WAS_PUT,
    STALE_NACK,
)
from fencepost.model.queues.habits import MIN_LEASE_S, Effect
from fencepost.model.queues.jobs import Jobs, is_timely, job_of
from fencepost.model.queues.judge import QueueJudge
from fencepost.model.queues.roles import ACK, CANCEL, CLAIM, EXTEND, PUT, SWEEP, Role

FIRST_SPARE_WORKER = 500  # no sequence has so many
ENDS_AT_ONCE = "each lease ends at once; check the units and the time zones of the times that are compared"


@dataclass(frozen=True, eq=False)
class Step:
    """A call of a role, and the jobs before it."""

    operation: Operation
    role: Role
    jobs: Jobs

    @property
    def job(self) -> str | None:
        """The name of the job that the call is about."""
        call = self.operation.call
        if job := job_of(self.jobs, presented_ticket(call)):
            return job.name
        name = call.arguments[0] if call.arguments else self.operation.result
        return name if isinstance(name, str) else None

    @property
    def is_late(self) -> bool:
        ticket = presented_ticket(self.operation.call)
        return ticket is not None and not is_timely(self.jobs, ticket)


def steps_of(judge: QueueJudge, operations: Sequence[Operation]) -> list[Step]:
    """Return the calls of roles in a sequence of which only the last result may be wrong."""
    steps = []
    states = {judge.empty}
    for operation in operations:
        if role := judge.roles.get(operation.call.function):
            steps.append(Step(operation, role, first_by_repr(states).jobs))
        states = final_states(judge, [operation], states)
    return steps


def with_cause(session: Session, violation: Violation) -> Violation:
    if violation.guarantee is None:
        return violation
    inquest = _Inquest(session, violation, violation.guarantee)
    culprit, guarantee = inquest.cause()
    terms = judge_of(session.target).terms
    notes = [each.text for each in discrepancies(terms) if each.guarantee == AS_STATED]
    if terms.habits.lease_s == MIN_LEASE_S:
        notes.append(ENDS_AT_ONCE)
    return replace(violation, guarantee=guarantee, culprit=culprit.operation, notes=[*notes, *inquest.notes()])


class _Inquest:
    def __init__(self, session: Session, violation: Violation, guarantee: Guarantee) -> None:
        self._session = session
        self._judge = judge_of(session.target)
        self._guarantee = guarantee
        self._operations = violation.operations
        *self._earlier, self._wrong = steps_of(self._judge, violation.operations)
        self._harmed = self._harmed_job()

    def _harmed_job(self) -> str | None:
        wrong = self._wrong
        held = [job.name for job in wrong.jobs if job.is_held]
        if wrong.is_late and held:  # its ticket may have fitted another job
            return wrong.job if wrong.job in held else held[0]
        return wrong.job or next((job.name for job in wrong.jobs if self._judge.terms.is_owed(job)), None)

    def cause(self) -> tuple[Step, Guarantee]:
        """Return the culprit, and the guarantee in the words that fit it."""
        guarantee = self._guarantee
        if guarantee in (NO_EXCEPTIONS, ONLY_WHAT_WAS_PUT) or not self._earlier:
            return self._wrong, guarantee
        if guarantee == EQUAL_JOBS:
            return self._cause_among_equal_jobs()
        if guarantee == NO_JOB_LOST and (cause := self._why_never_within_reach()):
            return cause
        culprit = self._culprit()
        if culprit.job not in (None, self._harmed) and culprit.role is not PUT and guarantee != LEASE_ENDS:
            return culprit, self._for_another_job(culprit)
        if guarantee == NO_JOB_LOST and culprit.role is CANCEL:
            guarantee = replace(guarantee, breach="cancel() refuses a job, which is then never handed out")
        if guarantee == STALE_NACK and not any(job.is_held for job in culprit.jobs):
            breach = "a worker gives back a job that it no longer holds, and two workers then get it at once"
            return culprit, replace(guarantee, breach=breach)
        return culprit, replace(guarantee, remedy=culprit.role.remedies.get(guarantee, guarantee.remedy))

    def _why_never_within_reach(self) -> tuple[Step, Guarantee] | None:
        """Return the cause of a loss, if the job never had a chance."""
        first = self._earlier[0]
        if first.role is CANCEL:
            breach = "cancel() refuses a job that does not exist, but takes it once it is put"
            return first, replace(NO_JOB_LOST, breach=breach, remedy=CANCEL.remedies[NO_JOB_LOST])
        if self._is_never_due():
            breach = "a delayed job is never handed out"
            remedy = "check the unit of the delay, and that claim() or sweep() takes up a job whose time has come"
            return self._since_the_put[0], replace(NO_JOB_LOST, breach=breach, remedy=remedy)
        if self._is_blocked():
            breach = f"{self._harmed!r} is never handed out, because an earlier job is in its way"
            remedy = "let claim() skip a job that it cannot hand out, or take such a job out of the queue"
            return self._wrong, replace(NO_JOB_LOST, breach=breach, remedy=remedy)
        return None

    def _cause_among_equal_jobs(self) -> tuple[Step, Guarantee]:
        """Say what goes wrong, in the words of the guarantee that distinct jobs would break."""
        others = [guarantee for guarantee in GUARANTEES if guarantee != EQUAL_JOBS]
        harm, *_ = self._judge.breaches_among(others, in_sequence(self._operations))
        guarantee = replace(self._guarantee, breach=f"if an equal job is put, {harm.breach}")
        if harm in (NO_EXCEPTIONS, ONLY_WHAT_WAS_PUT):
            return self._wrong, guarantee
        put = self._last(PUT)
        if put and self._disturbs_a_holder(put):
            return put, guarantee
        return next(step for step in reversed(self._earlier) if step.role not in (CLAIM, SWEEP)), guarantee

    def notes(self) -> Iterator[str]:
        if self._guarantee == NO_JOB_LOST:
            yield f"{self._harmed!r} is the missing job; sweeps and claims for another day and a half miss it, too"
        values = self._judge.terms.values
        if values.chosen and PUT(PLAIN_JOB) in calls_of(self._operations):
            yield f"{PLAIN_JOB!r} is put with the usual values, not with {values.label}"

    def _culprit(self) -> Step:
        guarantee = self._guarantee
        late = [step for step in (*self._earlier, self._wrong) if step.is_late]
        if guarantee == NO_JOB_LOST:
            return self._culprit_of_loss()
        if guarantee in (EXTEND_HOLDS, LEASE_ENDS):
            return self._culprit_of_extension()
        if guarantee == NOT_EARLY:
            return self._culprit_of_early_start()
        if late:
            return next((step for step in reversed(late) if guarantee == step.role.fence), late[-1])

        # A claim of another job often only clears the way for that of the harmed one.
        since_claim = self._earlier[self._earlier.index(self._claim_of_harmed or self._earlier[0]) :]
        last = next((step for step in reversed(since_claim) if step.role not in (CLAIM, PUT)), since_claim[-1])
        if guarantee == HOLDER_ACCEPTED and last is self._claim_of_harmed:
            return self._wrong
        if guarantee in (ONE_HOLDER, HOLDER_ACCEPTED) and last.role is SWEEP:
            return self._writer_of_a_wrong_lease(since_claim[: since_claim.index(last)]) or last
        return last

    def _culprit_of_extension(self) -> Step:
        """A sweep is at fault if it does not respect even a plain lease, or the plainest extension."""
        sweep = self._last(SWEEP)
        renewals = [step for step in self._earlier if step.role.effect is Effect.RENEWS]
        if not renewals:
            return self._wrong
        takes_leases = any(breach.guarantee in (ONE_HOLDER, HOLDER_ACCEPTED) for breach in self._judge.known)
        plainest = self._extension(renewals[-1].role)
        if sweep and self._guarantee == EXTEND_HOLDS and (takes_leases or not self._passes(plainest)):
            return sweep
        return renewals[-1]

    def _culprit_of_loss(self) -> Step:
        """Return the first call after which the job is out of reach."""
        put, *_ = suspects = self._since_the_put
        culprit = next((step for step in suspects if not self._is_within_reach(self._calls_up_to(step))), self._wrong)
        if culprit.role is not CLAIM and culprit is not put:
            return culprit
        # That call has probably done what it should, so the harm comes from the calls that look for the job.
        rivals = [step for step in self._earlier if has_claimed(step.operation) and step.job != self._harmed]
        return rivals[-1] if rivals and self._claim_of_harmed is None else self._last(SWEEP) or culprit

    def _culprit_of_early_start(self) -> Step:
        """Return the first call after which the job can be claimed. If that takes only time, its put is at fault."""
        put, *_ = suspects = self._since_the_put
        return next((step for step in suspects if self._is_handed_out(self._calls_up_to(step), (POLL,))), put)

    def _for_another_job(self, culprit: Step) -> Guarantee:
        breach = f"{culprit.role}() for {culprit.job!r} also changes {self._harmed!r}, so {self._guarantee.breach}"
        remedy = "let each statement match only the job of its ticket"
        if culprit.role is CLAIM:
            harm = self._guarantee.breach
            if self._guarantee == NO_JOB_LOST and self._claim_of_harmed is None:
                harm = f"{self._harmed!r} uses up its attempts, and is lost without ever having been handed out"
            breach = f"claim() returns {culprit.job!r}, but also takes {self._harmed!r}, so {harm}"
            remedy = "take only the job that is returned; if jobs are prefetched, count no attempt until one is started"
        elif culprit.role is CANCEL:
            remedy = "let each statement match only the job that is named"
        elif any(job.name == culprit.job and job.is_done for job in culprit.jobs):
            breach = f"an old ticket of {culprit.job!r} fits {self._harmed!r}, so {self._guarantee.breach}"
            remedy = "never give a new job the id of an old one; in SQLite, declare the key with AUTOINCREMENT"
        return replace(self._guarantee, breach=breach, remedy=remedy)

    def _last(self, role: Role) -> Step | None:
        return next((step for step in reversed(self._earlier) if step.role is role), None)

    @cached_property
    def _claim_of_harmed(self) -> Step | None:
        claims = [step for step in self._earlier if step.role is CLAIM and step.job == self._harmed]
        return claims[-1] if claims else None

    @property
    def _since_the_put(self) -> Sequence[Step]:
        return list(dropwhile(lambda step: step.role is not PUT or step.job != self._harmed, self._earlier))

    def _calls_up_to(self, step: Step) -> Calls:
        end = next(index for index, operation in enumerate(self._operations) if operation is step.operation)
        return calls_of(self._operations[: end + 1])

    # Experiments

    def _passes(self, calls: Calls) -> bool:
        with judged_by(self._session.target, QueueJudge(self._judge.terms)):  # no known breach excuses them
            return breach_by(self._session, calls) is None

    def _is_within_reach(self, calls: Calls) -> bool:
        return self._is_handed_out(calls, self._judge.terms.patience)

    def _is_handed_out(self, calls: Calls, recipe: Calls) -> bool:
        """Return whether new workers get the harmed job after these calls, if none of them finishes a job."""
        workers = map(Ticket, count(FIRST_SPARE_WORKER))
        probes: list[Call] = []
        for call in recipe:
            probes += [claim(next(workers)) for _ in JOB_NAMES] if call.ticket else [call]
        with judged_by(self._session.target, self._judge.waiving(GUARANTEES)):
            trial = Trial(self._session)
            made = len(make(trial, calls).operations)
            return any(operation.result == self._harmed for operation in make(trial, probes).operations[made:])

    def _is_never_due(self) -> bool:
        put = PUT(self._harmed)
        return self._judge.terms.values.delay_of(str(self._harmed)) > 0 and not self._is_within_reach((put,))

    def _disturbs_a_holder(self, step: Step) -> bool:
        acks = [ACK(job.holder) for job in step.jobs if job.is_held]
        calls = (*self._calls_up_to(step), *acks)
        with judged_by(self._session.target, QueueJudge(self._judge.terms)):
            return bool(acks) and breach_by(self._session, calls, drains=False) is not None

    def _is_blocked(self) -> bool:
        """Return whether the job is also lost if it is put last, when no call can have changed it."""
        calls = calls_of(self._operations)
        put = PUT(self._harmed)
        others = tuple(call for call in calls if call != put)
        return self._is_within_reach((put,)) and not self._is_within_reach((*others, put))

    def _extension(self, role: Role) -> Calls:
        terms = self._judge.terms
        ticket = Ticket(1)
        start = (PUT(JOB_NAMES[0]), *terms.habits.after_put, claim(ticket))
        return (*start, terms.short_wait(terms.lease_s), role(ticket))

    def _writer_of_a_wrong_lease(self, suspects: Sequence[Step]) -> Step | None:
        """Return the first call after which an extend, which writes the lease anew, makes the sweep respect it."""
        if self._claim_of_harmed is None or EXTEND.name not in self._judge.terms.habits.roles:
            return None
        repair = EXTEND(self._claim_of_harmed.operation.call.ticket)
        for step in suspects:
            before = self._calls_up_to(step)
            if self._passes((*before, repair, *calls_of(self._operations)[len(before) :])):
                return step
        return None
