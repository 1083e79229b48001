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

from fencepost.gate.exercises.model import arguments as arg
from fencepost.gate.exercises.model import operations
from fencepost.gate.exercises.model import worker as reference
from fencepost.gate.exercises.model.guarantees import QUEUE_GUARANTEES
from fencepost.gate.exercises.model.operations import Operation
from fencepost.gate.exercises.model.worker import Job, Lease, State
from fencepost.gate.exercises.reference import ReferenceModel, as_step, few_values
from fencepost.model.base import Call, Model, Step

JOB_IDS = "abcdefgh"

QTY = 5
"""The payload of a job: an arbitrary quantity."""

NOTE = "why"
"""The note that a redrive writes into its audit row."""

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

Choices = dict[str, tuple[object, ...]]
"""The values to try for some parameters, by name."""

# Exploration meets the same few rows and calls in thousands of states, so they are built once and shared.
_memoize = lru_cache(maxsize=1 << 16)
_shared_call = _memoize(Call)


@dataclass(frozen=True)
class Queue(ReferenceModel):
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

    table = tuple(each for each in operations.QUEUE if each.is_transaction or each.name == "run_once")
    guarantees = QUEUE_GUARANTEES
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

    def _steps(self, state: State, call: Call) -> Sequence[Step]:
        if call.function == "_send_and_finish":
            return [as_step(*reference.send_and_finish(state, *call.arguments))]
        return super()._steps(state, call)

    def beside(self, state: State, call: Call) -> Iterator[Step]:
        """Yield the outcomes of a claim that sees only some of the jobs, because other clients locked the rest."""
        if not self.skips_locked or call.function not in ("claim", "run_once"):
            return
        for count in range(len(state.jobs)):
            for visible in combinations(state.jobs, count):
                ((after, result),) = self._steps(state._replace(jobs=visible), call)
                changed = {job.id: job for job in after.jobs}
                jobs = tuple(changed.get(job.id, job)._replace(seq=job.seq) for job in state.jobs)
                yield after._replace(jobs=jobs), result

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
        return state._replace(jobs=tuple(jobs), redrives=tuple(audits))

    def actions(self, state: State) -> Iterator[Call]:
        """Yield each operation just before, at and just after each time at which its result changes."""
        times = _boundary_times(state)
        usual: Choices = {
            "now_ms": times,
            "owner": self._distinct_owners(state),
            "event.qty": (QTY,),
            "ttl_ms": self.ttls,
            "max_attempts": self.attempt_limits,
            "lease_ms": self.lease_durations,
            "delay_ms": (NO_DELAY_MS,),
            "note": (NOTE,),
        }
        history = arg.History(state, times[0])
        for operation in self.table:
            if operation.is_transaction:
                declared = {each.name: _values(operation, each, usual, history) for each in operation.arguments}
                for special in self._special_choices(operation, state, times):
                    yield from _calls(operation.name, *[special.get(name, declared[name]) for name in declared])
            elif self.calls_run_once:
                for claim_ms in times:
                    yield from _runs(self.owners[0], claim_ms, self.lease_durations)

    def _special_choices(self, operation: Operation, state: State, times: tuple[int, ...]) -> Iterator[Choices]:
        """Yield the values that replace the usual ones, for each group of calls. They depend on how a job is named."""
        if arg.NEW_ID in operation.arguments:
            yield from self._choices_to_enqueue(state, times)
        elif arg.TICKET in operation.arguments:
            for job in state.jobs:
                yield from _choices_with_tickets(job, self.owners, has_delay=arg.DELAY in operation.arguments)
        elif lists := [each.name for each in operation.arguments if each.is_ticket_list]:
            yield from _choices_with_ticket_lists(lists[0], state, self.owners)
        elif arg.DEAD_ID in operation.arguments:
            for job in state.jobs:
                if job.status != "dead":  # a redrive is then refused, whatever its arguments, so one call is enough
                    yield {"job_id": (job.id,), "now_ms": times[:1], "ttl_ms": self.ttls[:1]}
                elif len(state.redrives) < self.max_redrives:
                    yield {"job_id": (job.id,)}
        else:
            yield {}

    def _choices_to_enqueue(self, state: State, times: tuple[int, ...]) -> Iterator[Choices]:
        known_ids = tuple(job.id for job in state.jobs)
        if len(known_ids) < self.max_jobs:
            yield {"event.id": (next(job_id for job_id in JOB_IDS if job_id not in known_ids),)}
        yield {
            "event.id": known_ids,
            "event.qty": (QTY, QTY + 1),  # a duplicate and a conflict
            "now_ms": times[-1:],  # neither depends on the time
            "ttl_ms": (UNUSUAL_TTL_MS,),
            "max_attempts": (UNUSUAL_MAX_ATTEMPTS,),
        }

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
        if job.status in reference.UNFINISHED:
            boundaries.add(job.deadline)
            boundaries.add(job.lease_until or job.available_at)
    if not boundaries:
        boundaries.add(max((job.available_at for job in state.jobs), default=START_MS))
    return tuple(sorted({boundary + offset for boundary in boundaries for offset in AROUND}))


def _values(operation: Operation, argument: arg.Argument, usual: Choices, history: arg.History) -> tuple[object, ...]:
    """Return the values that the bounds give for a parameter, or else those of the harness's model check."""
    if isinstance(argument.allowed, tuple):
        return argument.allowed
    return usual.get(argument.name) or few_values(operation, argument, history)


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
def _choices_with_tickets(job: Job, owners: tuple[str, ...], *, has_delay: bool) -> list[Choices]:
    """Return the choices for an operation that takes a ticket of this job: a valid one, a stale one, or a forgery."""
    lease = reference.ticket_of(job)
    if lease is None:  # the job is not leased, so every lease is stale
        # A token or an attempt of zero would make the lease malformed.
        stale = Lease(job.id, job.qty, owners[0], max(job.token, 1), max(job.attempts, 1), job.deadline)
        return [{"ticket": (stale,), "outcome": ("ok",), "now_ms": (job.deadline - 1,)}]

    last_valid_ms = lease.lease_until - 1
    choices: list[Choices] = [{"ticket": (lease,)}]
    if has_delay:
        delays = tuple(job.deadline - last_valid_ms + offset for offset in AROUND)
        choices.append({"ticket": (lease,), "outcome": ("retry",), "now_ms": (last_valid_ms,), "delay_ms": delays})
    choices.append({"ticket": tuple(_forgeries(lease, owners)), "outcome": ("ok",), "now_ms": (last_valid_ms,)})
    return choices


def _choices_with_ticket_lists(name: str, state: State, owners: tuple[str, ...]) -> Iterator[Choices]:
    """Yield the choices for each ticket alone, and all current tickets together. A call must be hashable."""
    for job in state.jobs:
        for choices in _choices_with_tickets(job, owners, has_delay=False):
            yield choices | {name: tuple((ticket,) for ticket in choices["ticket"])}
    current = tuple(filter(None, map(reference.ticket_of, state.jobs)))
    if len(current) > 1:
        yield {name: (current,)}


def _forgeries(lease: Lease, owners: tuple[str, ...]) -> Iterator[Lease]:
    """Yield the leases that differ from this one in the owner, or by one in a single number."""
    other_owner = next(owner for owner in (*owners, "nobody") if owner != lease.owner)
    yield lease._replace(owner=other_owner)
    for name in ("qty", "token", "attempt", "lease_until"):
        for offset in (-1, 1):
            value = getattr(lease, name) + offset
            if value != 0:  # zero would make the lease malformed, not stale
                yield lease._replace(**{name: value})


QUEUE = Queue(
    ttls=(2, 4),
    smaller=(
        Queue(attempt_limits=(2,), ttls=(4,), max_redrives=0, calls_run_once=True),
        Queue(max_jobs=2, attempt_limits=(1,), ttls=(1,), lease_durations=(1,), max_redrives=1),
        Queue(max_jobs=2, attempt_limits=(2,), ttls=(2,), lease_durations=(1,), max_redrives=0),
    ),
)
"""One job with up to two redrives. The smaller models trade some of that for ``run_once`` or two jobs."""
