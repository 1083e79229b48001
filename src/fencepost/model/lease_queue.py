"""A built-in model of a job queue that leases each job to one worker at a time.

It is also an example of a complete model. Start with ``Job`` and ``Queue``, which make up a state, and then read
``LeaseQueue.actions`` and the operations.

A state records how many seconds a lease has left, not when it ends. That keeps the number of states finite, and it
fits a queue that reads the system clock as well as one that receives the time as an argument.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, fields, replace
from typing import Any, Literal, NamedTuple, get_args

from fencepost.model.base import WAIT, Call, Invariant, Model, Step, Ticket

JOB_NAMES = "abcdefgh"
"""The payloads that ``put`` is called with."""

MAX_EXPLORED_TRIES = 20
"""A higher limit on tries takes too many claims to reach, so it is treated as no limit."""

CLAIMS_WITHOUT_LIMIT = 7
"""How often one job is claimed if there is no limit: enough to expose a common built-in limit, such as 3 or 5."""

TicketEnd = Literal["with its lease", "at the next claim", "when claimed again", "never"]
Order = Literal["oldest first", "newest first", "any"]
Position = Literal["place", "end"]

VARIANT_OPTIONS: Mapping[str, Sequence[Any]] = {
    "ticket_ends": get_args(TicketEnd),
    "order": get_args(Order),
    "back_to": get_args(Position),
    "silent": (False, True),
    "misses": (False, True),
    "tries": (1, 2, 3, 5, 10, 99),
    "lease_s": (None, 5, 10, 30, 60, 300, 600, 3600),
}
"""The values of each option that are common enough to be suggested after a failure."""


class Job(NamedTuple):
    """One job in the queue. A job that is done stays in the state, because an old ticket may still refer to it."""

    number: int
    """Tells jobs of the same name apart."""
    name: str
    status: Literal["ready", "held", "done"] = "ready"
    ticket: Ticket | None = None
    """The ticket of the claim that holds the job."""
    left: int = 0
    """The seconds until the lease expires."""
    tries: int = 0
    """How often the job has been claimed."""


class Queue(NamedTuple):
    """A state of the model."""

    jobs: tuple[Job, ...] = ()
    tickets: tuple[tuple[Ticket, int], ...] = ()
    """Every ticket issued so far, with the number of its job. A worker may present an old ticket at any time."""


@dataclass(frozen=True, repr=False)
class LeaseQueue(Model):
    """A job queue with leases. The options describe how your queue differs from the default.

    The check file defines these functions:

    - ``open(path)`` returns a handle ``q``.
    - ``put(q, job)`` adds a job, which is a short string. The same string may be added twice.
    - ``claim(q)`` returns None, or a pair of the job and a ticket. The ticket is whatever ``ack`` and ``nack`` need.
      The call must not block, so set its timeout to 0.
    - ``ack(q, ticket)`` marks the job as done, and returns whether the queue accepted the ticket.
    - ``nack(q, ticket)`` releases the job, and returns whether the queue accepted the ticket.
    """

    lease_s: int | None = 30
    """The seconds after which a claimed job can be claimed again, or None if leases never expire."""
    ticket_ends: TicketEnd = "when claimed again"
    """When ``ack`` and ``nack`` stop accepting a ticket whose lease has expired.

    - ``"with its lease"``: immediately.
    - ``"at the next claim"``: once any worker has called ``claim``.
    - ``"when claimed again"``: once the same job has been claimed again.
    - ``"never"``: the ticket is always accepted, even when the job is done.
    """
    tries: int = 99
    """How often a job can be claimed in total."""
    order: Order = "oldest first"
    """Which of the available jobs ``claim`` returns."""
    back_to: Position = "place"
    """Whether ``nack`` returns a job to its original position or to the end of the queue."""
    sweeps: bool = False
    """Whether a job with an expired lease becomes available only through a call of ``sweep(q)``."""
    extends: bool = False
    """Whether there is an ``extend(q, ticket)``, which restarts the lease and returns the same as ``ack``."""
    silent: bool = False
    """Whether ``ack`` and ``nack`` return None instead of reporting whether they accepted the ticket."""
    misses: bool = False
    """Whether ``claim`` may skip available jobs while other clients are active, as with ``SKIP LOCKED``."""
    acks: bool = True
    """Whether there are ``ack`` and ``nack``. Without them, a job is done as soon as it is claimed."""
    jobs: int = 2
    """The maximum number of jobs that are put during exploration."""
    claims: int = 3
    """The maximum number of successful claims during exploration."""

    empty = Queue()

    def __repr__(self) -> str:
        changed = [option.name for option in fields(self) if getattr(self, option.name) != option.default]
        arguments = ", ".join(f"{name}={getattr(self, name)!r}" for name in changed)
        return f"LeaseQueue({arguments})"

    # What to call

    def actions(self, state: Queue) -> Iterator[Call]:
        if len(state.jobs) < self.jobs:
            used_names = {job.name for job in state.jobs}
            unused_name = next(name for name in JOB_NAMES if name not in used_names)
            yield Call("put", (unused_name,))
        if len(state.tickets) < self.claims:
            yield Call("claim", ticket=Ticket(len(state.tickets) + 1))
        if self.acks:
            for ticket, _ in state.tickets:
                yield Call("ack", (ticket,))
                yield Call("nack", (ticket,))
                if self.extends:
                    yield Call("extend", (ticket,))
        if self.sweeps and any(job.status == "held" for job in state.jobs):
            yield Call("sweep")
        if self.lease_s and any(job.left > 0 for job in state.jobs):
            # Just before and just after a new lease expires. At the exact second, either result would be correct.
            yield Call(WAIT, (self.lease_s - 1,))
            yield Call(WAIT, (self.lease_s + 1,))

    @property
    def operations(self) -> list[str]:
        """The operations that the options enable. The check file needs no functions for the others."""
        enabled = {"ack": self.acks, "nack": self.acks, "sweep": self.sweeps, "extend": self.extends}
        return [name for name in super().operations if enabled.get(name, True)]

    @property
    def smaller(self) -> Sequence[Model]:  # type: ignore[override]  # a property, because it depends on the options
        """A queue with a single job, which is claimed often enough to exceed its limit on tries."""
        claims = self.tries + 1 if self.tries <= MAX_EXPLORED_TRIES else CLAIMS_WITHOUT_LIMIT
        if self.jobs > 1 and claims > self.claims:
            return [replace(self, jobs=1, claims=claims)]
        return []

    @property
    def probes(self) -> tuple[Call, ...]:
        """Calls that drain the queue twice: now, and again after all leases have expired."""
        claims_per_drain = self.jobs + 1  # the last one must find nothing
        first_unused = self.claims + 1
        claims = [Call("claim", ticket=Ticket(first_unused + offset)) for offset in range(2 * claims_per_drain)]
        expire = [Call(WAIT, (self._full_lease_s + 1,))]
        if self.sweeps:
            expire.append(Call("sweep"))
        return (*claims[:claims_per_drain], *expire, *claims[claims_per_drain:])

    # The operations

    def put(self, state: Queue, name: str) -> Step:
        job = Job(number=len(state.jobs) + 1, name=name)
        return Queue((*state.jobs, job), state.tickets), None

    def claim(self, state: Queue, ticket: Ticket) -> list[Step]:
        if self.ticket_ends == "at the next claim":
            state, _ = self.sweep(state)
        available = [job for job in state.jobs if self._is_available(job)]
        if not available:
            return [(state, None)]
        if self.order == "oldest first":
            return [self._lease(state, available[0], ticket)]
        if self.order == "newest first":
            return [self._lease(state, available[-1], ticket)]
        return [self._lease(state, job, ticket) for job in available]

    def ack(self, state: Queue, ticket: Ticket) -> Step:
        return self._update_held_job(state, ticket, _finished)

    def nack(self, state: Queue, ticket: Ticket) -> Step:
        return self._update_held_job(state, ticket, _released, move_to_end=self.back_to == "end")

    def extend(self, state: Queue, ticket: Ticket) -> Step:
        return self._update_held_job(state, ticket, self._renewed)

    def sweep(self, state: Queue) -> Step:
        jobs = tuple(_released(job) if self._has_expired(job) else job for job in state.jobs)
        return Queue(jobs, state.tickets), None

    def wait(self, state: Queue, seconds: int) -> Step:
        jobs = tuple(job._replace(left=max(job.left - seconds, 0)) for job in state.jobs)
        return Queue(jobs, state.tickets), None

    # What else is correct while other clients are active

    def beside(self, state: Queue, call: Call) -> Sequence[Step]:
        """With ``misses``, let a claim return any available job."""
        if self.misses and call.function == "claim" and call.ticket is not None:
            return replace(self, order="any").claim(state, call.ticket)
        return ()

    def excused(self, call: Call, reply: object) -> bool:
        """With ``misses``, let a claim return nothing."""
        if self.misses and call.function == "claim" and reply is None:
            return True
        return super().excused(call, reply)

    # Diagnostics

    @property
    def variants(self) -> Sequence[Model]:
        """This queue with one option changed, in each of the common ways."""
        return [
            replace(self, **{option: value})
            for option, values in VARIANT_OPTIONS.items()
            for value in values
            if value != getattr(self, option)
        ]

    @property
    def invariants(self) -> Mapping[str, Invariant]:
        if self.ticket_ends == "never":  # a nack with an old ticket revives a job that is done
            return {}
        return {"a job that is done stays done": _done_jobs_stay_done}

    # Helpers

    @property
    def _full_lease_s(self) -> int:
        """The seconds that a new lease has left. It is 0 if leases never expire, so that waiting changes nothing."""
        return self.lease_s or 0

    def _has_expired(self, job: Job) -> bool:
        return self.lease_s is not None and job.status == "held" and job.left == 0

    def _is_available(self, job: Job) -> bool:
        if job.tries >= self.tries:
            return False
        return job.status == "ready" or (self._has_expired(job) and not self.sweeps)

    def _lease(self, state: Queue, job: Job, ticket: Ticket) -> Step:
        """Return the step in which a claim returns this job."""
        if self.acks:
            claimed = Job(job.number, job.name, "held", ticket, left=self._full_lease_s, tries=job.tries + 1)
        else:
            claimed = _finished(job)
        # Sorted, so that the order of concurrent claims does not make otherwise equal states differ.
        tickets = tuple(sorted((*state.tickets, (ticket, job.number))))
        return Queue(_with_job(state.jobs, claimed), tickets), job.name

    def _renewed(self, job: Job) -> Job:
        return job._replace(left=self._full_lease_s) if job.status == "held" else job

    def _update_held_job(
        self, state: Queue, ticket: Ticket, update: Callable[[Job], Job], *, move_to_end: bool = False
    ) -> Step:
        """Return the step that updates the job of the ticket, or that rejects the ticket."""
        job = self._held(state, ticket)
        accepted = job is not None
        result = None if self.silent else accepted
        if job is None:
            return state, result
        if move_to_end:
            others = [other for other in state.jobs if other != job]
            jobs = (*others, update(job))
        else:
            jobs = _with_job(state.jobs, update(job))
        return Queue(jobs, state.tickets), result

    def _held(self, state: Queue, ticket: Ticket) -> Job | None:
        """Return the job for which the queue still accepts the ticket, if there is one.

        Keep this name: subclasses in check files call it, as ``examples/findings/dbos.py`` does.
        """
        for job in state.jobs:
            if self.ticket_ends == "never" and (ticket, job.number) in state.tickets:
                return job
            if job.ticket == ticket and not (self.ticket_ends == "with its lease" and self._has_expired(job)):
                return job
        return None


def _with_job(jobs: tuple[Job, ...], updated: Job) -> tuple[Job, ...]:
    """Return the jobs, with ``updated`` in place of the job that has its number."""
    return tuple(updated if job.number == updated.number else job for job in jobs)


def _released(job: Job) -> Job:
    return Job(job.number, job.name, "ready", tries=job.tries)


def _finished(job: Job) -> Job:
    return Job(job.number, job.name, "done")


def _done_jobs_stay_done(before: Queue, _call: Call, after: Queue, _result: object) -> bool:
    return all(job in after.jobs for job in before.jobs if job.status == "done")
