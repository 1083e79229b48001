"""What the two programs guarantee, whichever operations they have.

A comparison shows that a program agrees with its model. But one person usually writes both, and can make the same
mistake twice. These guarantees come from the exercises instead. They look at what a call is given, what it changes and
what it returns, and never at its name, so they also bind an operation that is added later.

The model check, the state machines and Fencepost's engine all check these two lists.
"""

import re
from collections.abc import Callable, Iterator
from typing import NamedTuple

from . import client, worker
from .calls import Transition
from .operations import OPERATIONS
from .worker import UNFINISHED, Job, Lease, ticket_of

Check = Callable[[Transition], Iterator[str]]
"""Yields each way in which a call breaks a guarantee, as a phrase that follows the name of the call."""

QUEUE_GUARANTEES: dict[str, Check] = {}
RECEIVER_GUARANTEES: dict[str, Check] = {}


class Breach(NamedTuple):
    """A guarantee that a call has broken, and how."""

    guarantee: str
    evidence: str


def find_breach(step: Transition) -> Breach | None:
    """Return the first guarantee that the call breaks."""
    guarantees = QUEUE_GUARANTEES if isinstance(step.after, worker.State) else RECEIVER_GUARANTEES
    for sentence, check in guarantees.items():
        for evidence in check(step):
            return Breach(sentence, evidence)
    return None


def guarantee(guarantees: dict[str, Check], sentence: str) -> Callable[[Check], Check]:
    def register(check: Check) -> Check:
        guarantees[sentence] = check
        return check

    return register


# The lease queue


@guarantee(QUEUE_GUARANTEES, "only the newest ticket of a job has any effect")
def _old_tickets_are_void(step: Transition) -> Iterator[str]:
    if step.changes_state and (ticket := step.call.ticket):
        job = _find(step.before, ticket.id)
        if job is None:
            yield f"accepts a ticket for {ticket.id!r}, which is not in the queue"
        elif ticket.token != job.token:
            yield f"accepts token {ticket.token}, but the newest token of {job.id!r} is {job.token}"


@guarantee(QUEUE_GUARANTEES, "a ticket has an effect only while its lease lasts")
def _ended_leases_are_void(step: Transition) -> Iterator[str]:
    if step.changes_state and (ticket := step.call.ticket):
        job = _find(step.before, ticket.id)
        if job and not _is_held(job, step.now_ms):
            ending = f"ended at {job.lease_until} ms" if job.status == "leased" else f"is over: the job is {job.status}"
            yield f"accepts a ticket at {step.now_ms} ms, but the lease of {job.id!r} {ending}"


@guarantee(QUEUE_GUARANTEES, "a live lease changes only through its ticket, unless an operator gives the job up")
def _live_leases_are_kept(step: Transition) -> Iterator[str]:
    """A call with a ticket or an owner is a worker's. ``cancel(job_id)`` passes, and ``fail(job_id, owner)`` fails."""
    for old, new in step.jobs.updated:
        if _is_held(old, step.now_ms) and not _has_ticket(step, old) and ticket_of(new) != ticket_of(old):
            names_a_worker = "owner" in step.call.by_name() or old.owner in step.call.arguments
            is_operator = step.call.ticket is None and not names_a_worker
            is_given_up = new.status not in (*UNFINISHED, "done")
            if not (is_operator and is_given_up):
                yield f"has no ticket for {old.id!r}, which {old.owner!r} holds until {old.lease_until} ms"


@guarantee(QUEUE_GUARANTEES, "no token is issued twice")
def _tokens_are_new(step: Transition) -> Iterator[str]:
    """A holder may get its own token back, as from a heartbeat."""
    for ticket in _issued_tickets(step):
        job = _find(step.before, ticket.id)
        if job and _has_ticket(step, job) and (job.token, job.owner) == (ticket.token, ticket.owner):
            continue
        for earlier in (*step.history.tickets, *step.before.jobs):
            if (earlier.id, earlier.token) == (ticket.id, ticket.token):
                yield f"issues token {ticket.token} of {ticket.id!r} again, so an old ticket can pass for the new one"


@guarantee(QUEUE_GUARANTEES, "the token of a job never decreases")
def _tokens_only_grow(step: Transition) -> Iterator[str]:
    for old, new in step.jobs.updated:
        if new.token < old.token:
            yield f"lowers the token of {old.id!r} from {old.token} to {new.token}"


@guarantee(QUEUE_GUARANTEES, "the columns of a row fit its status")
def _columns_fit(step: Transition) -> Iterator[str]:
    for job in step.jobs.written:
        is_leased = job.status == "leased"
        if (job.owner is not None, job.lease_until is not None) != (is_leased, is_leased):
            yield f"leaves {job.id!r} {job.status}, with owner={job.owner!r} and lease_until={job.lease_until}"
        if (job.status == "dead" and not job.reason) or (job.status in ("leased", "done") and job.reason):
            yield f"leaves {job.id!r} {job.status}, with reason={job.reason!r}"


@guarantee(QUEUE_GUARANTEES, "no lease is granted beyond the deadline of its job")
def _leases_end_in_time(step: Transition) -> Iterator[str]:
    for old, new in step.jobs.updated:
        if new.lease_until and new.lease_until != old.lease_until and new.lease_until > new.deadline:
            yield f"leases {new.id!r} until {new.lease_until} ms, but its deadline is at {new.deadline} ms"


@guarantee(QUEUE_GUARANTEES, "attempts stay within their budget, which only a redrive renews")
def _attempts_are_counted(step: Transition) -> Iterator[str]:
    """Each lease uses an attempt. Its holder may return that one attempt, as a worker that shuts down might."""
    for job in step.jobs.written:
        if not 0 <= job.attempts <= job.max_attempts:
            yield f"leaves {job.id!r} with {job.attempts} of {job.max_attempts} attempts"
    for old, new in step.jobs.updated:
        least = old.attempts
        if new.status == "leased" and new.token > old.token:  # a new lease
            least += 1
        if _has_ticket(step, old):
            least -= 1
        if old.status != "dead" and new.attempts < least:
            yield f"leaves {new.id!r} with attempts={new.attempts}, expected at least {least}"


@guarantee(QUEUE_GUARANTEES, "only the holder of a lease marks its job as done")
def _done_means_delivered(step: Transition) -> Iterator[str]:
    """The call has the ticket or, like ``run_once``, takes a lease itself."""
    for old, new in step.jobs.updated:
        becomes_done = old.status != "done" and new.status == "done"
        if becomes_done and new.token == old.token and not _has_ticket(step, old):
            yield f"marks {old.id!r} as done, but has no ticket for it"


@guarantee(QUEUE_GUARANTEES, "a job that is done never changes")
def _done_is_final(step: Transition) -> Iterator[str]:
    for old, new in step.jobs.updated:
        if old.status == "done":
            yield f"changes {old.id!r}, which was done and is now {new.status}"


@guarantee(QUEUE_GUARANTEES, "a job keeps its quantity, and stays in the queue until it has ended")
def _no_job_is_lost(step: Transition) -> Iterator[str]:
    for job in step.jobs.removed:
        if job.status in UNFINISHED:
            yield f"removes {job.id!r}, which is {job.status}"
    for old, new in step.jobs.updated:
        if new.qty != old.qty:
            yield f"changes the quantity of {old.id!r} from {old.qty} to {new.qty}"


@guarantee(QUEUE_GUARANTEES, "each redrive is audited")
def _redrives_are_audited(step: Transition) -> Iterator[str]:
    for old, new in step.jobs.updated:
        if old.status == "dead" and new.status != "dead":
            added = step.after.redrives[len(step.before.redrives) :]
            if (old.id, old.token) not in [(audit.id, audit.token) for audit in added]:
                yield f"makes the dead job {old.id!r} {new.status}, and adds no audit row with its token"
    if step.after.redrives != step.before.redrives:
        kept = [audit._replace(seq=0) for audit in step.after.redrives]
        for audit in step.before.redrives:
            if audit._replace(seq=0) not in kept and _find(step.after, audit.id):
                yield f"changes or removes an audit row of {audit.id!r}"


@guarantee(QUEUE_GUARANTEES, "every job can still end")
def _no_job_is_stranded(step: Transition) -> Iterator[str]:
    """Even if its holder dies and no operator steps in, a job ends once its time is up and some worker polls."""
    for job in step.jobs.written:
        if job.status in UNFINISHED:
            late_ms = max(job.deadline, job.lease_until or 0)
            alone = step.after._replace(jobs=(job,))
            polled, _ = OPERATIONS["claim"].model(alone, "poller", late_ms, 1)
            if any(each.status in UNFINISHED for each in polled.jobs):
                yield f"leaves {job.id!r} {job.status}, and not even a claim after its deadline ends the job"


def _find(state: worker.State, job_id: str) -> Job | None:
    return next((job for job in state.jobs if job.id == job_id), None)


def _is_held(job: Job, now_ms: int) -> bool:
    return job.lease_until is not None and now_ms < job.lease_until


def _has_ticket(step: Transition, job: Job) -> bool:
    ticket = step.call.ticket
    return ticket is not None and (ticket.id, ticket.token) == (job.id, job.token)


def _issued_tickets(step: Transition) -> Iterator[Lease]:
    """Yield the ticket that the call returns, and that of each lease which it writes."""
    if isinstance(step.result, dict) and step.result.keys() == set(Lease._fields):
        yield Lease(**step.result)
    for job in step.jobs.written:
        old = _find(step.before, job.id)
        if (ticket := ticket_of(job)) and (old is None or ticket != ticket_of(old)):
            yield ticket


# The event receiver


@guarantee(RECEIVER_GUARANTEES, "the total is the sum of a ledger without gaps")
def _checkpoint_matches_ledger(step: Transition) -> Iterator[str]:
    if step.changes_state:
        seqs = [entry.seq for entry in step.after.ledger]
        if seqs != list(range(len(seqs))):
            yield f"leaves the events {seqs} in the ledger"
        expected = client.Checkpoint(last=len(seqs) - 1, total=sum(entry.delta for entry in step.after.ledger))
        if [(row.last, row.total) for row in step.after.checkpoint] != [(expected.last, expected.total)]:
            yield f"leaves {', '.join(map(str, step.after.checkpoint)) or 'no checkpoint'}, expected {expected}"


@guarantee(RECEIVER_GUARANTEES, "a stored event is never changed or removed")
def _ledger_only_grows(step: Transition) -> Iterator[str]:
    if step.changes_state:
        for entry in step.before.ledger:
            if entry not in step.after.ledger:
                yield f"loses {entry}"


@guarantee(RECEIVER_GUARANTEES, "nothing is acknowledged before it is stored")
def _acknowledged_events_are_stored(step: Transition) -> Iterator[str]:
    if isinstance(step.result, bytes):
        received = b"".join(value for value in step.call.arguments if isinstance(value, bytes))
        events = [client.parse_line(line) for line in client.complete_lines(received)]
        # If the call was given lines, then an ACK is for one of those events, and not for another with the same seq.
        stored = [entry.seq for entry in step.after.ledger if entry in events or not received]
        for seq in map(int, re.findall(rb"ACK (\d+)", step.result)):
            if seq not in stored:
                yield f"acknowledges event {seq}, which the ledger does not have as it was sent"
