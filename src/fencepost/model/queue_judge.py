"""The judge of a lease queue: a model that allows every outcome which breaks no guarantee.

Design
------
A state holds what the *callers* know about each job, not what the queue stores. For each call, the judge lists every
outcome that any queue could have, each with the guarantees that it would break. A model step is an outcome that breaks
only waived ones. So a history fails like that of any other model, in any technique. The guarantees to blame are
those whose waiver would let the history pass.

Invariants:

- A state understates what is owed. ``lease_s`` is the time that a lease *surely* has left, ``used`` the *most* attempts
  that can have been counted. A queue may therefore hand jobs out in any order, late, or with any backoff.
- If a call does not tell its caller what it has done, both states remain, and later results decide between them.
- "No job is lost" cannot fail in finite time. It becomes a matter of one result through ``Job.todo``: the waits, chores
  and claims after which the job must be back. The ``drain`` that ends each trial makes all of them.
- Among the outcomes of a call, the first is that of a plain queue. Scenarios are planned along it.
"""

import math
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import cached_property
from itertools import combinations
from typing import Generic, NamedTuple, TypeVar

from fencepost.model.base import LOCKED, RESTART, WAIT, Call, Model, Raised, Step, Ticket
from fencepost.model.comparison import AnyAnswer, Wildcard
from fencepost.model.history import Operation
from fencepost.model.linearizability import final_states
from fencepost.model.queue_guarantees import (
    ACK_IS_FINAL,
    AS_STATED,
    CRASH_USES_ATTEMPT,
    EXTEND_HOLDS,
    GUARANTEES,
    HOLDER_ACCEPTED,
    NO_EXCEPTIONS,
    NO_JOB_LOST,
    ONE_HOLDER,
    ONLY_WHAT_WAS_PUT,
    STALE_ACK,
    STALE_EXTEND,
    STALE_NACK,
    TICKET_ROLES,
    Guarantee,
    QueueGuarantees,
    Role,
)
from fencepost.model.queue_habits import POLL, SWEEP, UNLIMITED, Calls, Habits, wait

JOB_NAMES = ("a", "b")
WORKERS = 3
"""Enough for a stale worker, its successor, and a third one that must not get the job."""
FIRST_DRAIN_TICKET = 100

SURE_SHARE = 0.95  # of a lease or a life; calls take time, too, and a clock may count whole seconds
SHORT_SHARE = 2 / 3  # a lease outlasts one short wait, but not two
OVERDUE_SHARE = 1.5  # a lease that is this much longer than stated is no matter of rounding, or of a short backoff
ASSUMED_LEASE_S = 30  # for a queue that never takes a job back


@dataclass(frozen=True, eq=False)
class _UnknownJob(AnyAnswer):
    known: tuple[str, ...]

    __hash__ = Wildcard.__hash__

    def __eq__(self, other: object) -> bool:
        return other is not None and not isinstance(other, Raised) and other not in self.known


ANY_ERROR = AnyAnswer(Raised.__name__)
ACCEPTANCES = (True, None)
REFUSALS = (False, ANY_ERROR)
DENIALS = (*REFUSALS, None)
"""The answers that do not tell a worker that its ticket is good."""
ANY_ANSWER = (True, *DENIALS)
STALE_GUARANTEES = {Role.ACK: STALE_ACK, Role.NACK: STALE_NACK, Role.EXTEND: STALE_EXTEND}


class Status(StrEnum):
    OPEN = "open"
    DONE = "done"
    UNDEFINED = "undefined"
    """A worker has ended one claim twice, so the queue owes nothing for this job any more."""


class Job(NamedTuple):
    """What the callers know about a job."""

    name: str
    todo: Calls
    """The calls that are still to be made before the job must have been handed out."""
    life_s: float
    """How long the job surely does not expire."""
    status: Status = Status.OPEN
    holder: Ticket | None = None
    """The ticket of the latest claim, until its worker gives the job back."""
    lease_s: float = 0
    """How long the lease of that claim surely lasts."""
    extension_s: float = 0
    """How long it surely lasts because of an extend."""
    until_due: Calls | None = None
    """If the lease is stated and the job has only been claimed: the calls after which the job must be back."""
    tickets: tuple[Ticket, ...] = ()
    """The tickets whose workers are still at work."""
    spent: tuple[Ticket, ...] = ()
    """The tickets whose workers have called ack or nack, or are dead."""
    claims: int = 0
    failures: int = 0
    """How often a holder has called nack in time."""
    used: int = 0

    @property
    def is_held(self) -> bool:
        return self.lease_s > 0 or self.extension_s > 0

    def released(self) -> "Job":
        return self._replace(lease_s=0, extension_s=0)


State = tuple[Job, ...]
AfterT = TypeVar("AfterT", State, Job)


class _Outcome(NamedTuple, Generic[AfterT]):
    """What a call can do: the state or the job afterwards, the result, and the guarantees that this breaks."""

    after: AfterT
    result: object
    breaks: tuple[Guarantee, ...] = ()


@dataclass(frozen=True, kw_only=True)
class QueueJudge(Model):
    """The model behind ``QueueGuarantees``."""

    options: QueueGuarantees = field(default_factory=QueueGuarantees)
    habits: Habits = field(default_factory=Habits)
    reported: frozenset[Guarantee] = frozenset()
    """The guarantees that are known to be broken. They are waived, so that they do not hide the others."""
    offers_tickets: bool = False
    """Whether ``actions`` has all calls. Otherwise it has those that any process can make, also after a kill."""

    empty = ()

    # What is owed

    @cached_property
    def waived(self) -> frozenset[Guarantee]:
        return self.options.waived | self.reported

    def waiving(self, guarantees: Iterable[Guarantee]) -> "QueueJudge":
        return replace(self, reported=self.reported | frozenset(guarantees))

    def breaches(self, history: Sequence[Operation], initial: Collection[State] | None = None) -> tuple[Guarantee, ...]:
        """Return the fewest guarantees whose waiver lets a history pass. Specific ones come first."""
        kept = [guarantee for guarantee in reversed(GUARANTEES) if guarantee not in self.waived]
        if final_states(self, history, initial):
            return ()
        for count in range(1, len(kept)):
            for waivers in combinations(kept, count):
                if final_states(self.waiving(waivers), history, initial):
                    return waivers
        return tuple(kept)

    @property
    def lease_s(self) -> float:
        """The length of a lease. It is infinite if only a restart ends one."""
        without_clock = math.inf if self.habits.restart_ends_leases else ASSUMED_LEASE_S
        return self.options.lease_s or self.habits.lease_s or without_clock

    @property
    def extension_s(self) -> float:
        return min(self.lease_s, self.habits.extension_s or math.inf)

    def short_wait(self, lease_s: float) -> Call:
        """Return a wait that a lease of this length outlasts once, but not twice."""
        return wait(rounded(SHORT_SHARE * (lease_s if lease_s < math.inf else ASSUMED_LEASE_S)))

    @cached_property
    def overdue_calls(self) -> Calls | None:
        """If the lease is stated, the calls after which the job of a dead worker must be back."""
        if self.options.lease_s is None or self.habits.after_crash is None:
            return None
        _, *rest = self.habits.after_crash or (SWEEP,)
        return (wait(math.ceil(OVERDUE_SHARE * self.options.lease_s) + 1), *rest, POLL)

    def _attempts_owed(self, job: Job) -> int:
        """Return how often the job must be handed out. A single attempt is no limit but a lost job, unless stated."""
        habits = self.habits
        stated = self.options.attempts
        crash_limit = habits.crash_attempts if habits.crash_attempts > 1 else stated or UNLIMITED
        failure_limit = stated or (habits.failure_attempts if habits.failure_attempts > 1 else UNLIMITED)
        if stated and Role.NACK not in habits.roles:  # otherwise, crashes may have a limit of their own
            crash_limit = stated
        limits = [habits.covered_attempts]
        if job.claims > job.failures:
            limits.append(crash_limit)
        if job.failures or job.used > job.claims:
            limits.append(failure_limit)
        return min(limits)

    # What to call

    @cached_property
    def operations(self) -> list[str]:
        return [*self.habits.roles, WAIT]

    @property
    def worlds(self) -> Sequence[Model]:
        """None: the states are not explored. ``fencepost.gate.queues.situations`` lists those that matter."""
        return ()

    @cached_property
    def large(self) -> Model:
        return replace(self, offers_tickets=True)

    def actions(self, state: State) -> Iterator[Call]:
        tickets = [ticket for job in state for ticket in job.tickets]
        if ticket := self._next_ticket(state, busy=tickets if self.offers_tickets else ()):
            yield Call(Role.CLAIM.value, ticket=ticket)
        if Role.SWEEP in self.habits.roles:
            yield SWEEP
        if not self.offers_tickets:
            return
        if len(state) < len(JOB_NAMES):
            yield Call(Role.PUT.value, (JOB_NAMES[len(state)],))
        for role in self.habits.roles:
            if role in TICKET_ROLES:
                yield from (Call(role, (ticket,)) for ticket in tickets)
        yield self.short_wait(self.lease_s)
        yield wait(self.habits.long_s)

    def _next_ticket(self, state: State, busy: Collection[Ticket]) -> Ticket | None:
        """Return an unused ticket of a worker that is not busy, if there is one."""
        issued = [ticket.number for job in state for ticket in (*job.tickets, *job.spent)]
        last = max((number for number in issued if number < FIRST_DRAIN_TICKET), default=0)
        taken = {ticket.number % WORKERS for ticket in busy}
        numbers = range(last + 1, last + 1 + WORKERS)
        return next((Ticket(number) for number in numbers if number % WORKERS not in taken), None)

    def worker_of(self, call: Call, default: int = 0) -> int:
        """Return the client that makes a call. A worker has one job at a time, and presents only its own tickets.

        A queue may rely on both, as by fencing with a name that each handle makes up. So t1, t4 and t7 belong to client
        0, t2 and t5 to client 1, and so on.
        """
        if self.habits.has_one_process:
            return 0
        ticket = call.arguments[0] if call.function in TICKET_ROLES else call.ticket
        return default if ticket is None else (ticket.number - 1) % WORKERS

    @cached_property
    def probes(self) -> Calls:
        """The *drain*: two workers finish whatever they get, now and after each wait. At last, nothing may be left."""
        habits = self.habits
        pauses = [(wait(seconds), *habits.chores) for seconds in habits.waits_s]
        start = (RESTART,) if habits.restart_ends_leases else ()  # the handles of the trial have been closed
        calls = []
        number = FIRST_DRAIN_TICKET
        for pause in [(*start, *(call for call in habits.chores if call != RESTART)), *pauses]:
            tickets = [Ticket(number), Ticket(number + 1)]
            calls += [*pause, *(Call(Role.CLAIM.value, ticket=ticket) for ticket in tickets)]
            calls += [Call(Role.ACK.value, (ticket,)) for ticket in tickets]
            number += WORKERS
        return (*calls, Call(Role.CLAIM.value, ticket=Ticket(number)))

    @cached_property
    def _patience(self) -> Calls:
        """The calls after which any job must have been handed out."""
        return tuple(call for seconds in self.habits.waits_s for call in (wait(seconds), *self.habits.chores, POLL))

    # What else is correct while other clients are active, or if a call is killed

    def excused(self, call: Call, reply: object) -> bool:
        """A claim may miss a job, a sweep may leave its work to another, and a ticket may be refused."""
        if call.function == Role.CLAIM and reply in self._no_job:
            return True
        if call.function in TICKET_ROLES and reply in REFUSALS:
            return True
        return call.function == Role.SWEEP or super().excused(call, reply)

    def beside(self, state: State, call: Call) -> list[Step]:
        """A call may take effect and yet fail: in a later transaction, or in a retry after a lost response."""
        failures = REFUSALS if call.function in TICKET_ROLES else (LOCKED,)
        afters = dict.fromkeys(after for after, _ in self._steps(state, call))
        return [(after, failure) for after in afters for failure in failures]

    def between(self, state: State, call: Call) -> Sequence[State]:
        """An ack may end the lease before it marks the job as done."""
        if call.function != Role.ACK:
            return ()
        return [_with(state, job.released()) for job in state if job.holder == call.arguments[0] and job.is_held]

    # The outcomes of each call

    def _steps(self, state: State, call: Call) -> Sequence[Step]:
        if (state, call) not in self._known_steps:
            outcomes = [outcome for outcome in self._outcomes(state, call) if self.waived.issuperset(outcome.breaks)]
            outcomes.sort(key=lambda outcome: len(outcome.breaks))
            self._known_steps[state, call] = [(outcome.after, outcome.result) for outcome in outcomes]
        return self._known_steps[state, call]

    @cached_property
    def _known_steps(self) -> dict[tuple[State, Call], Sequence[Step]]:
        return {}

    def _outcomes(self, state: State, call: Call) -> Iterator[_Outcome[State]]:
        if call.function in TICKET_ROLES:
            yield from self._uses_of_ticket(state, Role(call.function), *call.arguments)
            return
        advanced = tuple(self._advanced(job, call) for job in state)
        if call.function == Role.PUT:
            life_s = SURE_SHARE * (self.habits.life_s or math.inf)
            outcomes = [_Outcome((*advanced, Job(call.arguments[0], self._patience, life_s)), None)]
        elif call.ticket is not None:
            outcomes = list(self._claims(advanced, call.ticket))
        else:
            outcomes = [_Outcome(advanced, None)]
        yield from outcomes
        for after in (state, *(outcome.after for outcome in outcomes if not outcome.breaks)):
            yield _Outcome(after, ANY_ERROR, (NO_EXCEPTIONS,))

    def _advanced(self, job: Job, call: Call) -> Job:
        """Return the job after a call that is not about this job in particular."""
        until_due = job.until_due and _without_step(job.until_due, call)
        job = job._replace(todo=_without_step(job.todo, call), until_due=until_due)
        if call == RESTART and self.habits.restart_ends_leases:
            return job.released()._replace(tickets=(), spent=_sorted(*job.spent, *job.tickets))
        if call.function != WAIT:
            return job
        (seconds,) = call.arguments
        if seconds >= job.life_s:
            return job.released()._replace(life_s=0)
        return job._replace(
            lease_s=max(job.lease_s - seconds, 0),
            extension_s=max(job.extension_s - seconds, 0),
            life_s=job.life_s - seconds,
        )

    @cached_property
    def _no_job(self) -> tuple[object, ...]:
        """The results with which a claim says that it has found nothing."""
        return (None, Raised(self.habits.empty_error)) if self.habits.empty_error else (None,)

    def _claims(self, state: State, ticket: Ticket) -> Iterator[_Outcome[State]]:
        # A killed claim, or an earlier drain, may have had the same ticket. It now stands for the new object.
        renewed = tuple(job._replace(tickets=_but(ticket, job.tickets), spent=_but(ticket, job.spent)) for job in state)
        for job in renewed:
            yield _Outcome(_with(renewed, self._claimed(job, ticket)), job.name, self._broken_by_handing_out(job))
        for result in self._no_job:
            yield _Outcome(state, result, self._broken_by_finding_nothing(state))
        yield _Outcome(renewed, _UnknownJob("job", tuple(job.name for job in state)), (ONLY_WHAT_WAS_PUT,))

    def _claimed(self, job: Job, ticket: Ticket) -> Job:
        is_promising = job.status is not Status.UNDEFINED and job.life_s > 0
        return job._replace(
            status=Status.OPEN if job.status is Status.DONE else job.status,
            holder=ticket,
            lease_s=SURE_SHARE * self.lease_s if is_promising else 0,
            extension_s=0,
            todo=self._patience,
            until_due=None if job.claims else self.overdue_calls,  # a later attempt may have a long backoff
            tickets=_sorted(*job.tickets, ticket),
            claims=job.claims + 1,
            # Only a broken queue revives a job that is done, and nobody can tell what it then owes.
            used=UNLIMITED if job.status is Status.DONE else job.used + 1,
        )

    def _broken_by_handing_out(self, job: Job) -> tuple[Guarantee, ...]:
        if job.status is not Status.OPEN:
            return (ACK_IS_FINAL,) if job.status is Status.DONE else ()
        if job.is_held:
            return (ONE_HOLDER,) if job.lease_s > 0 else (EXTEND_HOLDS,)
        has_nack = Role.NACK in self.habits.roles
        if (job.failures if has_nack else job.claims) >= (self.options.attempts or math.inf):
            return (AS_STATED,)
        if job.claims >= UNLIMITED - 1 and 1 < self.habits.failure_attempts < UNLIMITED:
            return (CRASH_USES_ATTEMPT,)
        return ()

    def _broken_by_finding_nothing(self, state: State) -> tuple[Guarantee, ...]:
        """A queue may run one job at a time, so a job that is not yet due excuses the absence of any other."""
        unfinished = [job for job in state if job.status is not Status.DONE]
        owed = [job for job in unfinished if job.status is Status.OPEN and job.life_s > 0]
        owed = [job for job in owed if job.used < self._attempts_owed(job)]
        if owed and not any(job.todo for job in unfinished):
            return (NO_JOB_LOST,)
        if owed and all(job.until_due == () for job in unfinished):
            return (AS_STATED,)
        return ()

    def _uses_of_ticket(self, state: State, role: Role, ticket: Ticket) -> Iterator[_Outcome[State]]:
        job = next((job for job in state if ticket in (*job.tickets, *job.spent)), None)
        if job is None:  # the claim has broken a guarantee that is waived
            yield from _each(state, ANY_ANSWER)
            return
        for outcome in self._answers(job._replace(todo=self._patience, until_due=None), role, ticket):
            yield _Outcome(_with(state, outcome.after), outcome.result, outcome.breaks)

    def _answers(self, job: Job, role: Role, ticket: Ticket) -> list[_Outcome[Job]]:
        """Return what can become of a job, and what its worker can be told."""
        if ticket in job.spent:  # a heartbeat may well overlap the end of its own job
            return _each(job if role is Role.EXTEND else job.released()._replace(status=Status.UNDEFINED), ANY_ANSWER)
        is_stale = job.holder != ticket
        if role is not Role.EXTEND:
            job = job._replace(tickets=_but(ticket, job.tickets), spent=_sorted(*job.spent, ticket))
        if job.status is Status.DONE and is_stale and role is Role.EXTEND:
            return _each(job, DENIALS) + _each(job, [True], STALE_EXTEND)
        if job.status is not Status.OPEN:
            return _each(job, ANY_ANSWER)
        if job.is_held and not is_stale:
            return self._answers_to_holder(job, role, ticket)

        # A nack promises nothing to its caller, so it may claim success and do nothing. But it may use an attempt.
        job = job._replace(used=job.used + (role is Role.NACK))
        ignored = _each(job, ANY_ANSWER if role is Role.NACK else DENIALS)
        if not job.is_held:
            return _each(self._accepted(job, role, ticket), ACCEPTANCES) + ignored
        taken_away = self._accepted(job, role, ticket).released()
        return ignored + _each(taken_away._replace(holder=job.holder), ACCEPTANCES, STALE_GUARANTEES[role])

    def _answers_to_holder(self, job: Job, role: Role, ticket: Ticket) -> list[_Outcome[Job]]:
        accepted = self._accepted(job._replace(failures=job.failures + (role is Role.NACK)), role, ticket)
        # Some queues return whether the job will be tried again.
        is_last_failure = role is Role.NACK and accepted.used >= self._attempts_owed(accepted)
        outcomes = _each(accepted, ANY_ANSWER if is_last_failure else ACCEPTANCES)
        for after in (job.released(), accepted.released()):
            outcomes += _each(after, REFUSALS, HOLDER_ACCEPTED if job.lease_s > 0 else EXTEND_HOLDS)
        return outcomes

    def _accepted(self, job: Job, role: Role, ticket: Ticket) -> Job:
        """Return the job after the queue has done what the worker asks for."""
        if role is Role.EXTEND:
            extension_s = SURE_SHARE * self.extension_s if job.life_s > 0 else 0
            return job._replace(holder=ticket, lease_s=min(job.lease_s, extension_s), extension_s=extension_s)
        job = job.released()._replace(holder=None if job.holder == ticket else job.holder)
        return job._replace(status=Status.DONE) if role is Role.ACK else job


def rounded(seconds: float) -> float:
    """Return a duration that reads well: 40 for 40.2, and 0.67 for 0.666."""
    return round(seconds) if seconds >= 10 else round(seconds, 2)


def _each(after: AfterT, results: Iterable[object], *breaks: Guarantee) -> list[_Outcome[AfterT]]:
    return [_Outcome(after, result, breaks) for result in results]


def _with(state: State, changed: Job) -> State:
    return tuple(changed if job.name == changed.name else job for job in state)


def _sorted(*tickets: Ticket) -> tuple[Ticket, ...]:
    """Sorted, so that the order of concurrent claims does not make otherwise equal states differ."""
    return tuple(sorted(tickets))


def _but(ticket: Ticket, tickets: Iterable[Ticket]) -> tuple[Ticket, ...]:
    return tuple(other for other in tickets if other != ticket)


def _without_step(todo: Calls, call: Call) -> Calls:
    """Return the calls that remain to be made after this one. A longer wait counts for a shorter one."""
    if todo and todo[0].function == call.function and todo[0].arguments <= call.arguments:
        return todo[1:]
    return todo
