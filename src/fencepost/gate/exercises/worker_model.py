"""The model of the lease queue, the exercise whose solution is called ``worker.py``.

An *owner* claims a job and gets a *lease*, with which it can finish the job until the lease expires. A job
that runs out of attempts or passes its deadline is *dead*, until a *redrive* makes it pending again. ``run_once``
claims a job, passes it to a ``send`` callback, and finishes it. The caller passes the time to every operation.

The reference model, ``fencepost.gate.exercises.model.worker``, defines what each operation does. This module wraps it
in a ``Model``, and adds which calls to try in each state, which states are equivalent, and which additional outcomes
are correct under concurrency.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property, lru_cache
from itertools import combinations, product

from fencepost.gate.exercises.model import worker as reference
from fencepost.gate.exercises.model.operations import OPERATIONS
from fencepost.gate.exercises.model.worker import Job, Lease, State
from fencepost.gate.exercises.reference_errors import as_step
from fencepost.model.base import Call, Invariant, Model, Step

JOB_IDS = "abcdefgh"

QTY = 5
"""The payload of a job: an arbitrary quantity."""

NOTE = "why"
"""The note that a redrive writes into its audit row."""

OUTCOMES = ("ok", "retry", "permanent")
NO_DELAY_MS = 0

UNUSUAL_TTL_MS = 9
UNUSUAL_MAX_ATTEMPTS = 16
"""The arguments with which a known job is enqueued again. They reveal a solution that overwrites the job's row."""

START_MS = 1000
"""The time of the first call. It is above zero so that earlier times are valid, too."""

AROUND = (-1, 0, 1)
"""The offsets at which a boundary is tested."""

RESPONSES_AND_JITTERS = (
    (True, 1),
    (False, 1),
    ((True,), 1),  # truthy, but not True
    ("Retryable", 0.5),
    ("Retryable", 1),
    ("Permanent", 1),
    ("KeyError", 1),
)
"""What ``send`` returns or raises in ``run_once``. The jitter matters only for a retry."""

# Exploration meets the same few rows and calls in thousands of states, so they are built once and shared.
_memoize = lru_cache(maxsize=1 << 16)
_shared_call = _memoize(Call)


@dataclass(frozen=True)
class Queue(Model):
    """A finite part of the lease queue's state space. The fields bound the calls that are made."""

    max_jobs: int = 1
    attempt_limits: tuple[int, ...] = (1, 2)
    """The values of ``max_attempts``."""
    ttls: tuple[int, ...] = (3,)
    """The values of ``ttl_ms``."""
    lease_durations: tuple[int, ...] = (2,)
    """The values of ``lease_ms``."""
    max_redrives: int = 2
    owners: tuple[str, ...] = ("v", "w")
    calls_run_once: bool = False
    skips_locked: bool = False
    """Whether a claim may skip jobs that another client is changing, as with ``SKIP LOCKED``."""
    smaller: Sequence[Model] = field(default=(), repr=False)

    empty = State()

    @cached_property
    def large(self) -> Model:
        """The same model with wider bounds, for random call sequences."""
        return Queue(
            max_jobs=3,
            attempt_limits=(1, 3, 16),
            ttls=(9, 60_000),
            lease_durations=(5, 1000),
            max_redrives=9,
            calls_run_once=True,
            skips_locked=self.skips_locked,
        )

    @property
    def hooks(self) -> dict[str, dict[str, bool]]:
        # The harness may declare further operations, which the engine does not call.
        return {name: dict(OPERATIONS[name].hooks) for name in ("claim", "finish", "redrive")}

    @property
    def invariants(self) -> dict[str, Invariant]:
        return {
            "a token is issued only once": _token_is_issued_once,
            "a done job never changes": _done_job_is_final,
            "a claim never changes a job with a valid lease": _live_lease_is_kept,
            "every redrive adds an audit row": _redrive_is_audited,
        }

    # Operations

    def enqueue(self, state: State, job_id: str, qty: int, now_ms: int, ttl_ms: int, max_attempts: int) -> Step:
        return as_step(*reference.enqueue(state, job_id, qty, now_ms, ttl_ms, max_attempts))

    def claim(self, state: State, owner: str, now_ms: int, lease_ms: int) -> Step:
        return reference.claim(state, owner, now_ms, lease_ms)

    def finish(self, state: State, lease: Lease, outcome: str, now_ms: int, delay_ms: int) -> Step:
        return reference.finish(state, lease, outcome, now_ms, delay_ms)

    def redrive(self, state: State, job_id: str, now_ms: int, ttl_ms: int, note: str) -> Step:
        return as_step(*reference.redrive(state, job_id, now_ms, ttl_ms, note))

    def run_once(
        self, state: State, owner: str, claim_ms: int, response: object, finish_ms: int, jitter: float, lease_ms: int
    ) -> Step:
        return as_step(*reference.run_once(state, owner, claim_ms, response, finish_ms, jitter, lease_ms))

    # Concurrency: see ``Model.between`` and ``Model.beside``

    def between(self, state: State, call: Call) -> Sequence[State]:
        """Return the state after the claim of ``run_once``, which is committed before the finish."""
        if call.function != "run_once":
            return ()
        owner, claim_ms, _response, _finish_ms, _jitter, lease_ms = call.arguments
        claimed, _lease = reference.claim(state, owner, claim_ms, lease_ms)
        return (claimed,)

    def _splits(self, state: State, call: Call) -> Sequence[tuple[State, Call]]:
        """Split ``run_once`` after its claim."""
        if call.function != "run_once":
            return ()
        owner, claim_ms, response, finish_ms, jitter, lease_ms = call.arguments
        claim = Call("claim", (owner, claim_ms, lease_ms))
        return [
            (claimed, Call("_send_and_finish", (lease, claim_ms, response, finish_ms, jitter)))
            for claimed, lease in (*self._steps(state, claim), *self.beside(state, claim))
            if lease is not None
        ]

    def _send_and_finish(
        self, state: State, lease: Lease, claim_ms: int, response: object, finish_ms: int, jitter: float
    ) -> Step:
        return as_step(*reference.send_and_finish(state, lease, claim_ms, response, finish_ms, jitter))

    def beside(self, state: State, call: Call) -> Iterator[Step]:
        """Yield the outcomes of a claim that sees only some of the jobs, because other clients locked the rest."""
        if not self.skips_locked or call.function not in ("claim", "run_once"):
            return
        operation = getattr(self, call.function)
        for count in range(len(state.jobs)):
            for visible in combinations(state.jobs, count):
                after, result = operation(state._replace(jobs=visible), *call.arguments)
                changed = {job.seq: job for job in after.jobs}
                jobs = tuple(changed.get(job.seq, job) for job in state.jobs)
                yield State(jobs, state.redrives), result

    # Exploration

    def key(self, state: State) -> State:
        """Return the equivalent state that starts at ``START_MS`` and names the owners in order of appearance."""
        times = []
        holders = []
        for job in state.jobs:
            times.append(job.available_at)
            if job.owner and job.owner not in holders:
                holders.append(job.owner)
        for audit in state.redrives:
            times.append(audit.at_ms)  # noqa: PERF401 - faster than a comprehension for a few rows
        shift_ms = START_MS - min(times) if times else 0
        if shift_ms == 0 and tuple(holders) == self.owners[: len(holders)]:
            return state

        new_names: dict[str | None, str] = dict(zip(holders, self.owners, strict=False))
        jobs = [_shifted(job, shift_ms, new_names.get(job.owner)) for job in state.jobs]
        audits = [audit._replace(at_ms=audit.at_ms + shift_ms) for audit in state.redrives]
        return State(tuple(jobs), tuple(audits))

    def actions(self, state: State) -> Iterator[Call]:
        """Yield each operation just before, at and just after each time at which its result changes."""
        times = _boundary_times(state)
        yield from self._enqueues(state, times)
        yield from _calls("claim", self._distinct_owners(state), times, self.lease_durations)
        if self.calls_run_once:
            for claim_ms in times:
                yield from _runs(self.owners[0], claim_ms, self.lease_durations)
        for job in state.jobs:
            yield from _finishes(job, times, self.owners)
            if job.status != "dead":  # a redrive must then be refused, whatever its arguments, so one call is enough
                yield _shared_call("redrive", (job.id, times[0], self.ttls[0], NOTE))
            elif len(state.redrives) < self.max_redrives:
                yield from _calls("redrive", (job.id,), times, self.ttls, (NOTE,))

    def _enqueues(self, state: State, times: tuple[int, ...]) -> Iterator[Call]:
        known_ids = tuple(job.id for job in state.jobs)
        if len(known_ids) < self.max_jobs:
            new_id = next(job_id for job_id in JOB_IDS if job_id not in known_ids)
            yield from _calls("enqueue", (new_id,), (QTY,), times, self.ttls, self.attempt_limits)
        quantities = (QTY, QTY + 1)  # a duplicate and a conflict; neither depends on the time, so one time is enough
        yield from _calls("enqueue", known_ids, quantities, times[-1:], (UNUSUAL_TTL_MS,), (UNUSUAL_MAX_ATTEMPTS,))

    def _distinct_owners(self, state: State) -> tuple[str, ...]:
        """Return the owners that hold a job, and one idle owner, since all idle owners are interchangeable."""
        holders = {job.owner for job in state.jobs}
        idle = [owner for owner in self.owners if owner not in holders]
        redundant = idle[1:]
        return tuple(owner for owner in self.owners if owner not in redundant)


@_memoize
def _shifted(job: Job, shift_ms: int, owner: str | None) -> Job:
    return job._replace(
        available_at=job.available_at + shift_ms,
        deadline=job.deadline + shift_ms,
        owner=owner,
        lease_until=job.lease_until + shift_ms if job.lease_until else job.lease_until,
    )


# The calls to explore


def _boundary_times(state: State) -> tuple[int, ...]:
    """Return the times around each point at which an unfinished job becomes due or runs out of time."""
    boundaries = set()
    for job in state.jobs:
        if job.status in ("pending", "leased"):
            boundaries.add(job.deadline)
            boundaries.add(job.lease_until or job.available_at)
    if not boundaries:
        boundaries.add(max((job.available_at for job in state.jobs), default=START_MS))
    return tuple(sorted({boundary + offset for boundary in boundaries for offset in AROUND}))


@_memoize
def _calls(function: str, *choices: tuple[object, ...]) -> tuple[Call, ...]:
    """Return a call for every combination of arguments, given the choices for each parameter."""
    return tuple(_shared_call(function, arguments) for arguments in product(*choices))


@_memoize
def _runs(owner: str, claim_ms: int, leases: tuple[int, ...]) -> tuple[Call, ...]:
    """Return calls of ``run_once`` with a clock that goes backward, stops, advances, or passes the first lease."""
    calls = []
    for elapsed_ms in (*AROUND, leases[0]):
        for response, jitter in RESPONSES_AND_JITTERS:
            for lease_ms in leases:
                arguments = (owner, claim_ms, response, claim_ms + elapsed_ms, jitter, lease_ms)
                calls.append(Call("run_once", arguments))
    return tuple(calls)


@_memoize
def _finishes(job: Job, times: tuple[int, ...], owners: tuple[str, ...]) -> tuple[Call, ...]:
    """Return the calls of ``finish`` for one job, with valid, stale and forged leases."""
    if job.lease_until is None or job.owner is None:  # the job is not leased, so every lease is stale
        # A token or an attempt of zero would make the lease malformed.
        stale = Lease(job.id, job.qty, owners[0], max(job.token, 1), max(job.attempts, 1), job.deadline)
        return (Call("finish", (stale, "ok", job.deadline - 1, NO_DELAY_MS)),)

    lease = Lease(job.id, job.qty, job.owner, job.token, job.attempts, job.lease_until)
    last_valid_ms = job.lease_until - 1
    delays_around_deadline = [job.deadline - last_valid_ms + offset for offset in AROUND]
    return (
        *_calls("finish", (lease,), OUTCOMES, times, (NO_DELAY_MS,)),
        *(Call("finish", (lease, "retry", last_valid_ms, delay_ms)) for delay_ms in delays_around_deadline),
        *(Call("finish", (forged, "ok", last_valid_ms, NO_DELAY_MS)) for forged in _forgeries(lease, owners)),
    )


def _forgeries(lease: Lease, owners: tuple[str, ...]) -> Iterator[Lease]:
    """Yield the leases that differ from this one in the owner, or by one in a single number."""
    other_owner = next(owner for owner in (*owners, "nobody") if owner != lease.owner)
    yield lease._replace(owner=other_owner)
    for name in ("qty", "token", "attempt", "lease_until"):
        for offset in (-1, 1):
            value = getattr(lease, name) + offset
            if value != 0:  # zero would make the lease malformed, not stale
                yield lease._replace(**{name: value})


# The reference model's invariants, in the form that the engine calls
# Most transitions return the same state object, so ``after is before`` is a shortcut that saves comparing the rows.


def _token_is_issued_once(before: State, _call: Call, after: State, result: object) -> bool:
    if isinstance(result, Lease):
        return reference.token_is_new(before, result)
    return after is before or reference.tokens_never_decrease(before, after)


def _done_job_is_final(before: State, _call: Call, after: State, _result: object) -> bool:
    return after is before or reference.done_jobs_never_change(before, after)


def _live_lease_is_kept(before: State, call: Call, after: State, _result: object) -> bool:
    if after is before or call.function != "claim":
        return True
    _owner, now_ms, _lease_ms = call.arguments
    return reference.live_leases_are_kept(before, after, now_ms)


def _redrive_is_audited(before: State, call: Call, after: State, result: object) -> bool:
    if after is before:
        return not (call.function == "redrive" and result is True)
    return reference.redrives_are_audited(before, after)


QUEUE = Queue(
    ttls=(2, 4),
    smaller=(
        Queue(attempt_limits=(2,), ttls=(4,), max_redrives=0, calls_run_once=True),
        Queue(max_jobs=2, attempt_limits=(1,), ttls=(1,), lease_durations=(1,), max_redrives=1),
        Queue(max_jobs=2, attempt_limits=(2,), ttls=(2,), lease_durations=(1,), max_redrives=0),
    ),
)
"""One job with up to two redrives. The smaller models trade some of that for ``run_once`` or two jobs."""
