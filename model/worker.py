"""The lease queue of ``worker.py``, row by row: what each operation answers, and what it leaves in both tables.

All times are whole milliseconds that the caller names. Written from the contract, not from an implementation.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property, lru_cache
from itertools import combinations, product, repeat
from math import floor
from typing import Any, NamedTuple

from fencepost.model.base import Call, Invariant, Model, Raised, Step

CONFLICT, REFUSED = Raised("Conflict"), Raised("ValueError")
OUTCOMES = ("ok", "retry", "permanent")
START_MS = 1000


class Job(NamedTuple):
    """One row of ``jobs``, column by column."""

    seq: int
    id: str
    qty: int
    status: str
    attempts: int
    max_attempts: int
    token: int
    available_at: int
    deadline: int
    owner: str | None = None
    lease_until: int | None = None
    reason: str | None = None


class Audit(NamedTuple):
    """One row of ``redrives``, column by column."""

    seq: int
    id: str
    token: int
    at_ms: int
    note: str


class State(NamedTuple):
    """All rows of both tables."""

    jobs: tuple[Job, ...] = ()
    redrives: tuple[Audit, ...] = ()


class Lease(NamedTuple):
    """What a claim returns and a finish must show: six keys, of which each must agree with the row."""

    id: str
    qty: int
    owner: str
    token: int
    attempt: int
    lease_until: int


remembered = lru_cache(maxsize=1 << 16)
"""For functions of one row: a search asks for the same few rows over and over."""
_call = remembered(Call)


@dataclass(frozen=True)
class Queue(Model):
    """A finite world: so many jobs, and these budgets of attempts, milliseconds to live and to lease, and redrives."""

    jobs: int = 1
    budgets: tuple[int, ...] = (1, 2)
    ttls: tuple[int, ...] = (3,)
    leases: tuple[int, ...] = (2,)
    redrives: int = 2
    owners: tuple[str, ...] = ("v", "w")
    runs: bool = False
    """Whether ``run_once`` may be asked too."""
    skips: bool = False
    """Whether a claim may leave out the jobs that somebody else is just changing."""
    smaller: Sequence[Model] = field(default=(), repr=False)

    empty = State()

    @cached_property
    def large(self) -> Model:
        return Queue(3, (1, 3, 16), (9, 60_000), (5, 1000), redrives=9, runs=True, skips=self.skips)

    @cached_property
    def hooks(self) -> dict[str, dict[str, bool]]:
        return {
            "claim": {"after-claim": False, "after-commit": True},
            "finish": {"after-finish": False, "after-commit": True},
            "redrive": {"after-audit": False, "after-redrive": False, "after-commit": True},
        }

    @property
    def invariants(self) -> dict[str, Invariant]:
        return {
            "a token is issued once": _issued_once,
            "a done job stays as it is": lambda before, _call, after, _reply: (
                after is before or all(job in after.jobs for job in before.jobs if job.status == "done")
            ),
            "a live lease is left alone by others": _lease_stays,
            "every redrive has its audit": lambda before, call, after, reply: (
                len(after.redrives) - len(before.redrives) == (call.function == "redrive" and reply is True)
            ),
        }

    # --- one method for each operation --------------------------------------------------------------------------------

    def enqueue(self, state: State, job_id: str, qty: int, now_ms: int, ttl_ms: int, max_attempts: int) -> Step:
        for job in state.jobs:
            if job.id == job_id:
                return state, (False if job.qty == qty else CONFLICT)
        new = Job(len(state.jobs) + 1, job_id, qty, "pending", 0, max_attempts, 0, now_ms, now_ms + ttl_ms)
        return State((*state.jobs, new), state.redrives), True

    def claim(self, state: State, owner: str, now_ms: int, lease_ms: int) -> Step:
        for job in state.jobs:
            if (buried := _buried(job, now_ms)) is not job:
                state = _put(state, buried)
        for job in state.jobs:
            if _is_free(job, now_ms) and (job.status == "leased" or job.available_at <= now_ms):
                held, ticket = _leased(job, owner, min(now_ms + lease_ms, job.deadline))
                return _put(state, held), ticket
        return state, None

    def finish(self, state: State, ticket: Lease, outcome: str, now_ms: int, delay_ms: int) -> Step:
        for job in state.jobs:
            holds = (job.id, job.qty, job.owner, job.token, job.attempts, job.lease_until) == ticket
            if holds and now_ms < min(ticket.lease_until, job.deadline):
                after = _settled(job, outcome, now_ms, delay_ms)
                return _put(state, after), after.status
        return state, False

    def redrive(self, state: State, job_id: str, now_ms: int, ttl_ms: int, note: str) -> Step:
        for job in state.jobs:
            if job.id == job_id and job.status == "dead":
                again = Job(*job[:3], "pending", 0, job.max_attempts, job.token, now_ms, now_ms + ttl_ms)
                audit = Audit(len(state.redrives) + 1, job.id, job.token, now_ms, note)
                return State(_put(state, again).jobs, (*state.redrives, audit)), True
        return state, REFUSED

    def run_once(  # first and second are the two readings of the clock; answer is what send returns, or raises
        self, state: State, owner: str, first: int, answer: object, second: int, jitter: float, lease_ms: int
    ) -> Step:
        state, ticket = self.claim(state, owner, first, lease_ms)
        if not isinstance(ticket, Lease):
            return state, None
        if answer is not True and answer not in ("Retryable", "Permanent"):
            return state, Raised("KeyError" if answer == "KeyError" else "BadAck")
        outcome = {"Retryable": "retry", "Permanent": "permanent"}.get(str(answer), "ok")
        if second < first:
            return state, REFUSED
        delay = retry_delay(ticket.attempt, 100, 1000, jitter) if outcome == "retry" else 0
        state, status = self.finish(state, ticket, outcome, second, delay)
        return state, {"id": ticket.id, "token": ticket.token, "status": status or "stale"}

    def between(self, state: State, call: Call) -> Sequence[State]:
        """``run_once`` commits its claim, then its finish."""
        if call.function != "run_once":
            return ()
        owner, first, _, _, _, lease_ms = call.arguments
        return (self.claim(state, owner, first, lease_ms)[0],)

    def beside(self, state: State, call: Call) -> Iterator[Step]:
        """A claim that has not seen some of the jobs."""
        if not self.skips or call.function not in ("claim", "run_once"):
            return
        for count in range(len(state.jobs)):
            for seen in combinations(state.jobs, count):
                after, reply = getattr(self, call.function)(state._replace(jobs=seen), *call.arguments)
                changed = {job.seq: job for job in after.jobs}
                yield State(tuple([changed.get(job.seq, job) for job in state.jobs]), state.redrives), reply

    # --- what may be asked --------------------------------------------------------------------------------------------

    def key(self, state: State) -> State:
        """A shift of all times changes nothing, nor do other names for the owners."""
        times = [job.available_at for job in state.jobs] + [audit.at_ms for audit in state.redrives]
        by = START_MS - min(times, default=START_MS)
        held = tuple(dict.fromkeys([job.owner for job in state.jobs if job.owner]))
        if by == 0 and held == self.owners[: len(held)]:
            return state
        names = dict(zip(held, self.owners, strict=False))
        jobs = tuple([_moved(job, by, names[job.owner] if job.owner else None) for job in state.jobs])
        return State(jobs, tuple([audit._replace(at_ms=audit.at_ms + by) for audit in state.redrives]))

    def actions(self, state: State) -> Iterator[Call]:
        """At each instant at which a row changes its meaning, one millisecond before and one after."""
        times = _times(state)
        ids = [job.id for job in state.jobs]
        if len(ids) < self.jobs:
            fresh = next(name for name in "abcdefgh" if name not in ids)
            yield from _calls("enqueue", (fresh,), (5,), times, self.ttls, self.budgets)
        yield from _calls("enqueue", tuple(ids), (5, 6), times[-1:], (9,), (16,))
        held = {job.owner for job in state.jobs}
        new = next((owner for owner in self.owners if owner not in held), None)  # all who hold nothing are alike
        yield from _calls("claim", tuple([each for each in self.owners if each in {*held, new}]), times, self.leases)
        for first in times if self.runs else ():
            yield from _runs(first, self.leases)
        for job in state.jobs:
            yield from _finishes(job, times, self.owners)
            if job.status != "dead":
                yield Call("redrive", (job.id, times[0], self.ttls[0], "why"))
            elif len(state.redrives) < self.redrives:
                yield from _calls("redrive", (job.id,), times, self.ttls, ("why",))


@remembered
def _calls(function: str, *choices: tuple[Any, ...]) -> tuple[Call, ...]:
    """The function with every combination of these arguments."""
    return tuple(map(_call, repeat(function), product(*choices)))


def _times(state: State) -> tuple[int, ...]:
    """Before, at and after each instant at which a claim or a finish begins to answer otherwise."""
    live = [job for job in state.jobs if job.status in ("pending", "leased")]
    instants = {instant for job in live for instant in (job.deadline, job.lease_until or job.available_at)}
    instants = instants or {max((job.available_at for job in state.jobs), default=START_MS)}
    return tuple(sorted({instant + by for instant in instants for by in (-1, 0, 1)}))


@remembered
def _runs(first: int, leases: tuple[int, ...]) -> tuple[Call, ...]:
    """With each answer, with clocks that stand still, go on and go back, and with a lease that ends meanwhile."""
    answers = (True, 1), (False, 1), ((True,), 1), ("Retryable", 0.5), ("Retryable", 1), ("Permanent", 1)
    choices = product((-1, 0, 1, leases[0]), (*answers, ("KeyError", 1)), leases)
    return tuple(Call("run_once", ("v", first, answer, first + by, jitter, ms)) for by, (answer, jitter), ms in choices)


@remembered
def _finishes(job: Job, times: tuple[int, ...], owners: tuple[str, ...]) -> tuple[Call, ...]:
    """With the ticket that holds the job: each outcome at each time, and a retry around the deadline; and with each
    field of the ticket changed. For a job that nobody holds, with what may have been its last ticket.
    """
    if job.lease_until is None or job.owner is None:
        old = Lease(job.id, job.qty, owners[0], max(job.token, 1), max(job.attempts, 1), job.deadline)
        return (Call("finish", (old, "ok", job.deadline - 1, 0)),)
    ticket = Lease(job.id, job.qty, job.owner, job.token, job.attempts, job.lease_until)
    in_time = job.lease_until - 1
    delays = (job.deadline - in_time + by for by in (-1, 0, 1))
    return (
        *_calls("finish", (ticket,), OUTCOMES, times, (0,)),
        *(Call("finish", (ticket, "retry", in_time, delay)) for delay in delays),
        *(Call("finish", (other, "ok", in_time, 0)) for other in _falsified(ticket, owners)),
    )


def _falsified(ticket: Lease, owners: Iterable[str]) -> Iterator[Lease]:
    """The ticket with a single field changed, each number to both sides."""
    yield ticket._replace(owner=next(owner for owner in (*owners, "nobody") if owner != ticket.owner))
    for name, by in product(("qty", "token", "attempt", "lease_until"), (-1, 1)):
        if value := getattr(ticket, name) + by:
            yield ticket._replace(**{name: value})


def retry_delay(attempt: int, base_ms: int, cap_ms: int, jitter: float) -> int:
    """Doubled with each attempt, then capped, then the share ``jitter`` of it, then rounded down; ms."""
    doubled: int = base_ms * 2 ** (attempt - 1)
    return floor(min(cap_ms, doubled) * jitter)


def _put(state: State, new: Job) -> State:
    return State(tuple([new if job.seq == new.seq else job for job in state.jobs]), state.redrives)


def _is_free(job: Job, now_ms: int) -> bool:
    """Nobody holds it. At ``lease_until`` itself the lease is over."""
    return job.status == "pending" or (job.lease_until is not None and job.lease_until <= now_ms)


@remembered
def _buried(job: Job, now_ms: int) -> Job:
    """Dead, if nobody holds it and its time or its attempts are used up; otherwise the same object."""
    late = job.deadline <= now_ms
    if _is_free(job, now_ms) and (late or job.attempts >= job.max_attempts):
        return _dead(job, "deadline" if late else "exhausted")
    return job


def _dead(job: Job, reason: str) -> Job:
    return job._replace(status="dead", owner=None, lease_until=None, reason=reason)


@remembered
def _leased(job: Job, owner: str, until: int) -> tuple[Job, Lease]:
    held = job._replace(status="leased", owner=owner, lease_until=until, reason=None)
    held = held._replace(attempts=job.attempts + 1, token=job.token + 1)
    return held, Lease(job.id, job.qty, owner, held.token, held.attempts, until)


@remembered
def _settled(job: Job, outcome: str, now_ms: int, delay_ms: int) -> Job:
    """After its holder's outcome; a retry needs an attempt first, then time."""
    free = job._replace(owner=None, lease_until=None, available_at=now_ms)
    if outcome == "ok":
        return free._replace(status="done", reason=None)
    if outcome == "permanent":
        return _dead(free, "permanent")
    if job.attempts >= job.max_attempts:
        return _dead(free, "exhausted")
    if now_ms + delay_ms >= job.deadline:
        return _dead(free, "deadline")
    return free._replace(status="pending", available_at=now_ms + delay_ms, reason="retry")


@remembered
def _moved(job: Job, by: int, owner: str | None) -> Job:
    until = job.lease_until and job.lease_until + by
    return job._replace(available_at=job.available_at + by, deadline=job.deadline + by, owner=owner, lease_until=until)


def _issued_once(before: State, _call: Call, after: State, reply: object) -> bool:
    if not isinstance(reply, Lease):
        return after is before or all(new.token >= old.token for old, new in zip(before.jobs, after.jobs, strict=False))
    return all(job.token < reply.token for job in before.jobs if job.id == reply.id)


def _lease_stays(before: State, call: Call, after: State, _reply: object) -> bool:
    """A claim changes no job whose lease still runs."""
    if call.function != "claim" or after is before:
        return True
    return all(job in after.jobs for job in before.jobs if job.lease_until and call.arguments[1] < job.lease_until)


QUEUE = Queue(
    ttls=(2, 4),
    smaller=(
        Queue(budgets=(2,), ttls=(4,), redrives=0, runs=True),
        Queue(jobs=2, budgets=(1,), ttls=(1,), leases=(1,), redrives=1),
        Queue(jobs=2, budgets=(2,), ttls=(2,), leases=(1,), redrives=0),
    ),
)
"""One job that is redriven twice. The smaller worlds: a job and whole runs of a worker; and two jobs, twice."""
