"""A model ready to use: a queue that hands each job to one worker for a limited time. Options say how yours differs.

A state says how many seconds are left to a lease, not when it ends. So there are finitely many states, and a queue that
reads the time of day can be judged as well as one that is told the time.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, fields, replace
from typing import Literal, NamedTuple, get_args, get_origin

from fencepost.model.base import Call, Invariant, Model, Step, Ticket

MOST_TRIES = 20
"""A higher limit is not tried out."""


class Job(NamedTuple):
    """``number`` tells jobs of the same name apart."""

    number: int
    name: str
    status: Literal["ready", "held", "done"] = "ready"
    ticket: Ticket | None = None
    left: int = 0
    tries: int = 0


class Queue(NamedTuple):
    """``tickets``: those that were handed out, each with the number of its job. An old one may come back any time."""

    jobs: tuple[Job, ...] = ()
    tickets: tuple[tuple[Ticket, int], ...] = ()


@dataclass(frozen=True, repr=False)
class LeaseQueue(Model):
    """Your file defines ``open(path)``, ``put(q, job)``, ``claim(q)``, ``ack(q, ticket)`` and ``nack(q, ticket)``.

    ``job`` is a short text, which may come twice. ``claim`` returns None, or the job and a ticket, which is whatever
    ``ack`` and ``nack`` need. ``ack`` says that the job is done, ``nack`` gives it back; they return whether the queue
    accepted that.
    """

    lease_s: int | None = 30
    """Seconds until a job that was claimed can be claimed again; None if it never can."""
    ticket_ends: Literal["with its lease", "at the next claim", "when claimed again", "never"] = "when claimed again"
    """Until when ``ack`` and ``nack`` accept a ticket. Say that worker A holds job 1, and its lease runs out.

    "with its lease": from then on A is refused. "at the next claim": A is refused once anybody has claimed any job.
    "when claimed again": A is refused once somebody else holds job 1. "never": A is always believed.
    """
    tries: int = 99
    """How often a job can be claimed in all."""
    order: Literal["oldest first", "newest first", "any"] = "oldest first"
    """Which job is claimed."""
    back_to: Literal["place", "end"] = "place"
    """Where in the queue a job stands that was given back."""
    sweeps: bool = False
    """A job whose lease is over can be claimed again only after a call of ``sweep(q)``."""
    extends: bool = False
    """There is ``extend(q, ticket)``: the lease begins anew. It returns what ``ack`` returns."""
    silent: bool = False
    """``ack`` and ``nack`` do not say whether they were accepted."""
    misses: bool = False
    """Whether ``claim`` may find nothing, or a job that is not the first, just because somebody else is at work."""
    acks: bool = True
    """Off for a queue that forgets a job when it is claimed."""
    jobs: int = 2
    claims: int = 3
    """How many there are at most in the world that is explored."""

    empty = Queue()

    def __repr__(self) -> str:
        changed = (field for field in fields(self) if getattr(self, field.name) != field.default)
        return f"LeaseQueue({', '.join(f'{field.name}={getattr(self, field.name)!r}' for field in changed)})"

    @property
    def operations(self) -> list[str]:
        """Those that the options leave out need no functions."""
        there = {"ack": self.acks, "nack": self.acks, "sweep": self.sweeps, "extend": self.extends}
        return [name for name in super().operations if there.get(name, True)]

    @property
    def smaller(self) -> Sequence[Model]:  # type: ignore[override]  # what depends on the options
        """One job, which is claimed once more than it may be; or often, if it always may."""
        claims = self.tries + 1 if self.tries <= MOST_TRIES else 7
        return [replace(self, jobs=1, claims=claims)] if claims > self.claims and self.jobs > 1 else []

    @property
    def variants(self) -> Sequence[Model]:
        """The same queue with one option changed."""
        choices = {field.name: get_args(field.type) for field in fields(self) if get_origin(field.type) is Literal}
        choices |= {"silent": (False, True), "misses": (False, True), "tries": (1, 2, 3, 5, 10, 99)}
        choices["lease_s"] = (None, 5, 10, 30, 60, 300, 600, 3600)
        others = (replace(self, **{name: value}) for name, values in choices.items() for value in values)
        return [other for other in others if other != self]

    @property
    def invariants(self) -> Mapping[str, Invariant]:
        return {} if self.ticket_ends == "never" else {"a job that is done stays done": _done_is_done}

    def actions(self, state: Queue) -> Iterator[Call]:
        if len(state.jobs) < self.jobs:
            names = {job.name for job in state.jobs}
            yield Call("put", (next(name for name in "abcdefgh" if name not in names),))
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
            yield Call("wait", (self.lease_s - 1,))
            yield Call("wait", (self.lease_s + 1,))

    @property
    def probes(self) -> tuple[Call, ...]:
        """Which jobs can be claimed, in which order: now, and once all leases are over."""
        count = self.jobs + 1
        claims = [Call("claim", ticket=Ticket(self.claims + 1 + number)) for number in range(2 * count)]
        later = [Call("wait", ((self.lease_s or 0) + 1,)), *([Call("sweep")] if self.sweeps else [])]
        return (*claims[:count], *later, *claims[count:])

    def beside(self, state: Queue, call: Call) -> Sequence[Step]:
        if not self.misses or call.function != "claim" or call.ticket is None:
            return ()
        return replace(self, order="any").claim(state, call.ticket)

    def excused(self, call: Call, reply: object) -> bool:
        return super().excused(call, reply) or (self.misses and call.function == "claim" and reply is None)

    # --- one function for each operation ------------------------------------------------------------------------------

    def put(self, state: Queue, name: str) -> Step:
        return state._replace(jobs=(*state.jobs, Job(len(state.jobs) + 1, name))), None

    def claim(self, state: Queue, ticket: Ticket) -> list[Step]:
        if self.ticket_ends == "at the next claim":
            state, _ = self.sweep(state)
        free = [job for job in state.jobs if job.status == "ready" or (self._is_over(job) and not self.sweeps)]
        free = [job for job in free if job.tries < self.tries]
        free = {"oldest first": free[:1], "newest first": free[-1:], "any": free}[self.order]
        return [self._claimed(state, job, ticket) for job in free] or [(state, None)]

    def _claimed(self, state: Queue, job: Job, ticket: Ticket) -> Step:
        held = Job(job.number, job.name, "held", ticket, self.lease_s or 0, job.tries + 1)
        jobs = _put(state.jobs, held if self.acks else _done(job))
        return Queue(jobs, tuple(sorted((*state.tickets, (ticket, job.number))))), job.name

    def ack(self, state: Queue, ticket: Ticket) -> Step:
        return self._changed(state, ticket, _done)

    def nack(self, state: Queue, ticket: Ticket) -> Step:
        return self._changed(state, ticket, _free, to_end=self.back_to == "end")

    def extend(self, state: Queue, ticket: Ticket) -> Step:
        left = self.lease_s or 0
        return self._changed(state, ticket, lambda job: job._replace(left=left) if job.status == "held" else job)

    def sweep(self, state: Queue) -> Step:
        return state._replace(jobs=tuple(_free(job) if self._is_over(job) else job for job in state.jobs)), None

    def wait(self, state: Queue, seconds: int) -> Step:
        return state._replace(jobs=tuple(job._replace(left=max(job.left - seconds, 0)) for job in state.jobs)), None

    def _is_over(self, job: Job) -> bool:
        return self.lease_s is not None and job.status == "held" and job.left == 0

    def _changed(self, state: Queue, ticket: Ticket, change: Callable[[Job], Job], *, to_end: bool = False) -> Step:
        """Change the job that this ticket still holds, if there is one; the reply says whether there is."""
        if job := self._held(state, ticket):
            jobs = _put(state.jobs, new := change(job))
            state = state._replace(jobs=(*(each for each in jobs if each != new), new) if to_end else jobs)
        return state, None if self.silent else job is not None

    def _held(self, state: Queue, ticket: Ticket) -> Job | None:
        """The job that this ticket still holds."""
        for job in state.jobs:
            if self.ticket_ends == "never" and (ticket, job.number) in state.tickets:
                return job
            if job.ticket == ticket and not (self.ticket_ends == "with its lease" and self._is_over(job)):
                return job
        return None


def _put(jobs: tuple[Job, ...], new: Job) -> tuple[Job, ...]:
    return tuple(new if job.number == new.number else job for job in jobs)


def _free(job: Job) -> Job:
    return Job(job.number, job.name, tries=job.tries)


def _done(job: Job) -> Job:
    return Job(job.number, job.name, "done")


def _done_is_done(before: Queue, _call: Call, after: Queue, _reply: object) -> bool:
    return all(job in after.jobs for job in before.jobs if job.status == "done")
