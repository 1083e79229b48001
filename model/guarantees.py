"""What the two programs guarantee, whichever operations they have.

A comparison shows that a program agrees with its model. But one person usually writes both, and can make the same
mistake twice. These guarantees come from the exercises instead. They look at what a call is given, what it changes and
what it returns, so they also bind an operation that is added later. They know only two by name: ``claim`` polls for any
job, and ``redrive`` brings one back. Who makes a call, and what its arguments mean, is declared in ``operations.py``.

The model check and the state machines check each guarantee after each call.
"""

import re
from collections.abc import Callable, Iterator
from typing import NamedTuple

from . import client, results, worker
from .arguments import RESPONSE, TTLS
from .columns import Write, begins_a_life
from .operations import OPERATIONS, Caller, has_written
from .transitions import Transition, find_job, is_new_lease, leased_ids
from .worker import STATUSES, UNFINISHED, Audit, Error, Job, ticket_of

Check = Callable[[Transition], Iterator[str]]
"""Yields each way in which a call breaks a guarantee, as a phrase that follows the name of the call."""

QUEUE_GUARANTEES: dict[str, Check] = {}
RECEIVER_GUARANTEES: dict[str, Check] = {}
ABOUT_OLD_TICKETS: dict[str, Check] = {}
"""The guarantees that read ``step.history.tickets``. Any other must depend only on the rows, the clock and the call."""


class Breach(NamedTuple):
    """A guarantee that a call has broken, and how."""

    guarantee: str
    evidence: str


def find_breach(step: Transition, *, about_old_tickets: bool = False) -> Breach | None:
    """Return the first guarantee that the call breaks, among all or only among those about old tickets."""
    guarantees = RECEIVER_GUARANTEES
    if isinstance(step.after, worker.State):
        guarantees = ABOUT_OLD_TICKETS if about_old_tickets else QUEUE_GUARANTEES
    for sentence, check in guarantees.items():
        for evidence in check(step):
            return Breach(sentence, evidence)
    return None


def guarantee(
    guarantees: dict[str, Check], sentence: str, *, about_old_tickets: bool = False
) -> Callable[[Check], Check]:
    def register(check: Check) -> Check:
        guarantees[sentence] = check
        if about_old_tickets:
            ABOUT_OLD_TICKETS[sentence] = check
        return check

    return register


def _is_held(job: Job, now_ms: int) -> bool:
    return job.lease_until is not None and now_ms < job.lease_until


def _is_due(job: Job, now_ms: int) -> bool:
    """Return whether the backoff or the lease of an unfinished job has ended, and its deadline has not come."""
    return job.status in UNFINISHED and (job.lease_until or job.available_at) <= now_ms < job.deadline


# The lease queue: who may act on a job


@guarantee(QUEUE_GUARANTEES, "only the newest ticket of a job has any effect")
def _old_tickets_are_void(step: Transition) -> Iterator[str]:
    for ticket in step.accepted_tickets():
        job = find_job(step.before, ticket.id)
        if job is None:
            yield f"accepts a ticket for {ticket.id!r}, which is not in the queue"
        elif ticket.token != job.token:
            yield f"accepts token {ticket.token}, but the newest token of {job.id!r} is {job.token}"


@guarantee(QUEUE_GUARANTEES, "a ticket has an effect only while its lease lasts")
def _ended_leases_are_void(step: Transition) -> Iterator[str]:
    for ticket in step.accepted_tickets():
        job = find_job(step.before, ticket.id)
        if job and not _is_held(job, step.now_ms):
            ending = f"ended at {job.lease_until} ms" if job.status == "leased" else f"is over: the job is {job.status}"
            yield f"accepts a ticket at {step.now_ms} ms, but the lease of {job.id!r} {ending}"


@guarantee(QUEUE_GUARANTEES, "a live lease changes only through its ticket, unless an operator gives the job up")
def _live_leases_are_kept(step: Transition) -> Iterator[str]:
    """``cancel(job_id)`` passes, and ``fail(job_id, owner)`` fails."""
    for old, new in step.jobs.updated:
        if _is_held(old, step.now_ms) and not step.has_ticket(old) and ticket_of(new) != ticket_of(old):
            is_given_up = new.status not in (*UNFINISHED, "done")
            if not (is_given_up and step.is_by_operator):
                yield f"has no ticket for {old.id!r}, which {old.owner!r} holds until {old.lease_until} ms"


@guarantee(QUEUE_GUARANTEES, "no token is issued twice", about_old_tickets=True)
def _tokens_are_new(step: Transition) -> Iterator[str]:
    """A holder may get its own token back, as from a heartbeat."""
    if not step.result and not step.changes_state:
        return
    for ticket in (*results.tickets_in(step.result), *step.written_leases()):
        job = find_job(step.before, ticket.id)
        if job and step.has_ticket(job) and (job.token, job.owner) == (ticket.token, ticket.owner):
            continue
        for earlier in (*step.history.tickets, *step.before.jobs):
            if (earlier.id, earlier.token) == (ticket.id, ticket.token):
                yield f"issues token {ticket.token} of {ticket.id!r} again, so an old ticket can pass for the new one"


@guarantee(QUEUE_GUARANTEES, "the token of a job never decreases")
def _tokens_only_grow(step: Transition) -> Iterator[str]:
    for old, new in step.jobs.updated:
        if new.token < old.token:
            yield f"lowers the token of {old.id!r} from {old.token} to {new.token}"


@guarantee(QUEUE_GUARANTEES, "only the holder of a lease marks its job as done")
def _done_means_delivered(step: Transition) -> Iterator[str]:
    for job in step.jobs.written:
        old = find_job(step.before, job.id)
        if job.status == "done" and (old is None or (old.status != "done" and not step.is_by_holder(old))):
            yield f"marks {job.id!r} as done, but has no ticket for it"


# What the rows may hold


@guarantee(QUEUE_GUARANTEES, "a job has one row, keeps its quantity, and stays in the queue until it has ended")
def _no_job_is_lost(step: Transition) -> Iterator[str]:
    ids = [job.id for job in step.after.jobs]
    for job in step.jobs.written:
        if ids.count(job.id) > 1:
            yield f"stores {job.id!r} twice"
    for job in step.jobs.removed:
        if job.status in UNFINISHED:
            yield f"removes {job.id!r}, which is {job.status}"
    for old, new in step.jobs.updated:
        if new.qty != old.qty:
            yield f"changes the quantity of {old.id!r} from {old.qty} to {new.qty}"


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


@guarantee(QUEUE_GUARANTEES, "each lease uses one attempt of a budget, which only a redrive renews")
def _attempts_are_counted(step: Transition) -> Iterator[str]:
    """The holder may return that one attempt, as a worker that shuts down might, if the operation declares that."""
    for job in step.jobs.written:
        if not 0 <= job.attempts <= job.max_attempts:
            yield f"leaves {job.id!r} with {job.attempts} of {job.max_attempts} attempts"
        old = find_job(step.before, job.id)
        if old is None or begins_a_life(old, job):
            allowed = [int(job.status == "leased")]
        else:
            expected = old.attempts + is_new_lease(old, job)
            may_refund = step.has_ticket(old) and "attempts" in step.operation.writes
            allowed = [expected, expected - 1] if may_refund else [expected]
        if job.attempts not in allowed:
            yield f"leaves {job.id!r} with attempts={job.attempts}, expected {allowed[0]}"


@guarantee(QUEUE_GUARANTEES, "a job that is done never changes")
def _done_is_final(step: Transition) -> Iterator[str]:
    for old, new in step.jobs.updated:
        if old.status == "done":
            yield f"changes {old.id!r}, which was done and is now {new.status}"


@guarantee(QUEUE_GUARANTEES, "only an operator redrives a job, and each redrive is audited")
def _redrives_are_audited(step: Transition) -> Iterator[str]:
    added = step.added_audits()
    for old, new in step.jobs.updated:
        if old.status == "dead" and new.status != "dead":
            if not step.is_by_operator:
                yield f"makes the dead job {old.id!r} {new.status}, but is the call of a worker or a producer"
            if (old.id, old.token) not in [(audit.id, audit.token) for audit in added]:
                yield f"makes the dead job {old.id!r} {new.status}, and adds no audit row with its token"
    if step.after.redrives != step.before.redrives:
        kept = [audit._replace(seq=0) for audit in step.after.redrives]
        for audit in step.before.redrives:
            if audit._replace(seq=0) not in kept and find_job(step.after, audit.id):
                yield f"changes or removes an audit row of {audit.id!r}"


@guarantee(QUEUE_GUARANTEES, "a job dies only for the reason that its row gives")
def _reasons_are_true(step: Transition) -> Iterator[str]:
    """A further reason, such as "canceled", is the order of an operator or the report of the holder."""
    for old, new in step.jobs.updated:
        if new.status != "dead" or (old.status, old.reason) == ("dead", new.reason):
            continue
        is_by_holder = step.is_by_holder(old)
        match new.reason:
            case "exhausted":
                is_true = new.attempts >= new.max_attempts
            case "deadline" if is_by_holder:
                # Without an argument for the delay, the operation has a backoff of its own.
                due_times = step.requests(new._replace(status="pending")).get("available_at", [new.deadline])
                is_true = max(due_times) >= new.deadline
            case "deadline":
                is_true = step.now_ms >= new.deadline
            case "permanent" if is_by_holder:
                is_true = step.value_for("status") in (None, "permanent")
            case "permanent":
                is_true = step.is_by_operator and old.id in step.named_ids()
            case _:
                is_true = new.reason != "retry" and (is_by_holder or step.is_by_operator)
        if not is_true:
            facts = f"{new.attempts} of {new.max_attempts} attempts, and a deadline at {new.deadline} ms"
            yield f"gives {new.id!r} up at {step.now_ms} ms with reason={new.reason!r}, but the job has {facts}"


@guarantee(QUEUE_GUARANTEES, "only an operator who names a job changes its deadline, its budget or its backoff")
def _limits_are_kept(step: Transition) -> Iterator[str]:
    """A backoff begins when a lease ends. A redrive sets a new deadline, and keeps the budget by default."""
    for old, new in step.jobs.updated:
        columns = ["deadline", "max_attempts"]
        if begins_a_life(old, new):
            columns = [] if "max_attempts" in step.requests(new) else ["max_attempts"]
        elif step.is_by_operator and old.id in step.named_ids():
            columns = []
        elif old.status == new.status == "pending" and not is_new_lease(old, new):
            columns.append("available_at")
        for column in columns:
            if getattr(new, column) != getattr(old, column):
                yield f"changes {column} of {old.id!r} from {getattr(old, column)} to {getattr(new, column)}"


@guarantee(QUEUE_GUARANTEES, "a call stores the values that it is given")
def _arguments_are_stored(step: Transition) -> Iterator[str]:
    """A job that is enqueued or redriven is due at once, unless an argument sets the time."""
    if not step.changes_state:
        return
    rows: list[Job | Audit] = [*step.jobs.written, *step.added_audits()]
    for row in rows:
        requests = step.requests(row)
        if isinstance(row, Job) and begins_a_life(find_job(step.before, row.id), row):
            at_once = {"available_at": [step.now_ms]} if step.times else {}
            requests = {"status": UNFINISHED, **at_once, **requests}
        for column, allowed in requests.items():
            if getattr(row, column) not in allowed:
                yield f"stores {column}={getattr(row, column)!r} for {row.id!r}, expected {allowed[0]!r}"


# What must happen


@guarantee(QUEUE_GUARANTEES, "no job is handed out before its time, or after its deadline")
def _only_due_jobs_are_leased(step: Transition) -> Iterator[str]:
    for old, new in step.jobs.updated:
        is_claimed = is_new_lease(old, new) and not step.has_ticket(old)
        if is_claimed and old.status in UNFINISHED and not _is_due(old, step.now_ms):
            span = f"from {old.lease_until or old.available_at} ms until {old.deadline} ms"
            yield f"leases {old.id!r} at {step.now_ms} ms, but the job is due only {span}"


@guarantee(QUEUE_GUARANTEES, "a job that is due is handed out, the oldest first")
def _due_jobs_are_leased(step: Transition) -> Iterator[str]:
    """An operation may choose among the jobs, as by id or priority. An experiment shows which of them it asks for.

    The same call is made in a queue that has only the due jobs, as if each had just been enqueued. Whatever it leases
    there, it must lease here: a retry or a near deadline is no reason to pass a job over. Neither is an expired lease,
    unless the operation never takes one over, and leaves that to ``claim``.
    """
    if step.operation.caller is not Caller.WORKER or step.tickets or step.call.killed_at:
        return
    due = [job for job in step.before.jobs if _is_due(job, step.now_ms) and job.attempts < job.max_attempts]
    if step.call.operation != "claim":
        due = [job for job in due if job.status == "pending" or _would_take_over(step, job)]
    if not due:
        return
    leased = leased_ids(step.before, step.after)
    as_new = step.before._replace(jobs=tuple(map(_as_new, due)), redrives=())
    after, _ = step.operation.model(as_new, *step.call.arguments)
    for job_id in leased_ids(as_new, after):
        if job_id not in leased:
            yield f"does not lease {job_id!r}, which is due at {step.now_ms} ms, but would if the job were new"
    for position, newer in enumerate(as_new.jobs):
        if newer.id in leased and newer.id not in step.named_ids():
            for older in as_new.jobs[:position]:
                is_alike = older._replace(seq=newer.seq, id=newer.id, deadline=newer.deadline) == newer
                if is_alike and older.id not in leased:
                    yield f"leases {newer.id!r}, although the older job {older.id!r} is due, too"


def _would_take_over(step: Transition, job: Job) -> bool:
    """Return whether the call leases the job if that is the only one, and its first lease has ended long ago."""
    before = step.before._replace(jobs=(job._replace(attempts=1, token=1, lease_until=-1),), redrives=())
    after, _ = step.operation.model(before, *step.call.arguments)
    return bool(leased_ids(before, after))


def _as_new(job: Job) -> Job:
    without_a_past = job._replace(status="pending", attempts=0, token=0, owner=None, lease_until=None, reason=None)
    return without_a_past._replace(available_at=0, deadline=job.deadline + TTLS[-1])


@guarantee(QUEUE_GUARANTEES, "the holder of a live lease is not refused")
def _holders_are_served(step: Transition) -> Iterator[str]:
    """A call may have nothing to do, as a heartbeat at the deadline. An experiment tells that from a refusal.

    The same call is made as if the lease were the first of the only job, and then also as if it had more time left.
    """
    if not step.tickets or step.call.killed_at:
        return
    held = [job for job in step.before.jobs if ticket_of(job) in step.tickets and step.now_ms < _end_of_lease(job)]
    if len(held) < len(step.tickets):  # a batch may be refused as a whole
        return
    for job in held:
        if find_job(step.after, job.id) != job:
            continue
        for lease_until in (_end_of_lease(job), job.deadline):
            first = job._replace(seq=1, attempts=1, token=1, lease_until=lease_until)
            call = step.call.with_only(ticket_of(first))
            after, _ = step.operation.model(step.before._replace(jobs=(first,), redrives=()), *call.arguments)
            if any(each.status != "leased" or _end_of_lease(each) > lease_until for each in after.jobs):
                yield f"does nothing with the ticket of {job.id!r}, whose lease lasts until {job.lease_until} ms"


def _end_of_lease(job: Job) -> int:
    """An operator can move the deadline into a lease."""
    return min(job.lease_until or 0, job.deadline)


@guarantee(QUEUE_GUARANTEES, "every job can still end, and every dead job can be redriven")
def _no_job_is_stranded(step: Transition) -> Iterator[str]:
    """Even if its holder dies and no operator steps in, a job ends once its time is up and some worker polls."""
    for job in step.jobs.written:
        alone = step.after._replace(jobs=(job,))
        if job.status in UNFINISHED:
            polled, _ = OPERATIONS["claim"].model(alone, "poller", max(job.deadline, job.lease_until or 0), 1)
            if any(each.status in UNFINISHED for each in polled.jobs):
                yield f"leaves {job.id!r} {job.status}, and not even a claim after its deadline ends the job"
        elif job.status == "dead":
            redriven, _ = OPERATIONS["redrive"].model(alone, job.id, step.now_ms, 1, "note")
            if any(each.status == "dead" for each in redriven.jobs):
                yield f"leaves {job.id!r} dead, and a redrive does not bring the job back"


# What a worker makes of the response of ``send``. Only True confirms a delivery, and only two errors a failure.

OUTCOMES = {"True": "ok", "'Retryable'": "retry", "'Permanent'": "permanent"}
"""By the ``repr`` of the response, since 1 would pass for True."""


@guarantee(QUEUE_GUARANTEES, "a job is done if send returns True, retried on Retryable, and dead on Permanent")
def _known_outcomes_are_recorded(step: Transition) -> Iterator[str]:
    """A retry may find no attempt or no time left. A clock that goes back, or an expired lease, records nothing."""
    for response, job in _deliveries(step):
        outcome = OUTCOMES.get(repr(response))
        if outcome is None:
            continue
        (lease_until,) = step.requests(job._replace(status="leased"))["lease_until"]
        allowed: list[tuple[str, str | None]]
        if not step.times[0] <= step.times[-1] < lease_until:
            allowed = [("leased", None)]
        elif outcome == "retry":
            allowed = [("pending", "retry"), ("dead", "exhausted"), ("dead", "deadline")]
        else:
            allowed = [("done", None) if outcome == "ok" else ("dead", "permanent")]
        if (job.status, job.reason) not in allowed:
            yield f"leaves {job.id!r} {job.status}, with reason={job.reason!r}, after {_sending(response, step)}"
        if isinstance(step.result, Error) != (step.times[-1] < step.times[0]):
            yield f"{results.told(step.result)} after {_sending(response, step)}"
        if isinstance(step.result, dict) and step.result["status"] == "stale" and step.times[-1] < lease_until:
            yield f"{results.told(step.result)}, but its lease has lasted until {lease_until} ms"


@guarantee(QUEUE_GUARANTEES, "after any other result or error of send, the job stays leased, and the call raises")
def _unknown_outcomes_are_raised(step: Transition) -> Iterator[str]:
    for response, job in _deliveries(step):
        if repr(response) not in OUTCOMES:
            if job.status != "leased":
                yield f"leaves {job.id!r} {job.status} after {_sending(response, step)}"
            expected = response if isinstance(response, str) else Error.BAD_ACK.value
            if not (isinstance(step.result, Error) and step.result.value == expected):
                yield f"{results.told(step.result)} after {_sending(response, step)}, expected {expected}"


def _deliveries(step: Transition) -> Iterator[tuple[object, Job]]:
    """Yield the response of ``send``, with the new row of each job that the call has leased and sent."""
    if step.changes_state and not step.operation.is_transaction and not step.call.killed_at:
        for argument, response in step.call.declared():
            if argument.name == RESPONSE.name:
                yield from ((response, new) for old, new in step.jobs.updated if is_new_lease(old, new))


def _sending(response: object, step: Transition) -> str:
    ending = f"raised {response}" if isinstance(response, str) else f"returned {response}"
    return f"send has {ending} at {step.times[-1]} ms"


# What a caller is told. A call that is killed tells nothing.


@guarantee(QUEUE_GUARANTEES, "a call that is refused changes nothing, except that it may quarantine jobs")
def _refusals_are_true(step: Transition) -> Iterator[str]:
    """``run_once`` is several transactions, and keeps its claim after an error."""
    if step.operation.is_transaction and not step.call.killed_at and results.is_refusal(step.result):
        quarantined = [new for _, new in step.jobs.updated if new.reason in ("deadline", "exhausted")]
        rows: list[Job | Audit] = [*step.jobs.written, *step.jobs.removed, *step.added_audits()]
        for row in rows:
            if row not in quarantined or step.tickets:
                yield f"{results.told(step.result)}, but has written a row for {row.id!r}"


@guarantee(QUEUE_GUARANTEES, "what a call returns is true of the rows")
def _answers_are_true(step: Transition) -> Iterator[str]:
    if step.call.killed_at:
        return
    for untruths in (_about_leases, _about_the_new_job, _about_the_status, _about_the_change):
        for fact in untruths(step):
            yield f"{results.told(step.result)}, but {fact}"


def _about_leases(step: Transition) -> Iterator[str]:
    """A ticket is that of the stored lease, and a worker gets the ticket of each lease that it takes."""
    returned = results.tickets_in(step.result)
    for ticket in returned:
        job = find_job(step.after, ticket.id)
        if job is None or ticket != ticket_of(job):
            yield f"the stored lease of {ticket.id!r} is {job and ticket_of(job)}"
    if step.operation.is_transaction and not step.tickets:
        for ticket in step.written_leases():
            if ticket not in returned:
                yield f"has also stored {ticket}, which nobody can finish"


def _about_the_new_job(step: Transition) -> Iterator[str]:
    """True says that the job is new, False that the call is a duplicate, and a conflict that it is none."""
    if not step.operation.duplicate:
        return
    job_id = step.named_ids()[0]
    known = find_job(step.before, job_id)
    stored = find_job(step.after, job_id)
    is_same = stored is not None and _is_duplicate_of(stored, step)
    names = " and ".join(argument.name for argument in step.operation.duplicate)
    if step.result is True and known:
        yield f"{job_id!r} was already in the queue"
    if isinstance(step.result, bool) and not is_same:
        yield f"no row has {job_id!r} with that {names}"
    if step.result is Error.CONFLICT and known is None:
        yield f"{job_id!r} was not in the queue"
    if step.result is Error.CONFLICT and is_same:
        yield f"{job_id!r} has the same {names}, which is declared to make a duplicate"


def _is_duplicate_of(job: Job, step: Transition) -> bool:
    for argument, value in step.call.declared():
        if argument.sets and argument in step.operation.duplicate:
            allowed = argument.sets.allowed(Write(value, [step.now_ms], old=None, new=job))
            if getattr(job, argument.sets.column) not in allowed:
                return False
    return True


def _about_the_status(step: Transition) -> Iterator[str]:
    """What a query returns may be anybody's data, such as a payload that happens to be "done"."""
    if not step.result or not step.operation.writes:
        return
    for job_id, status in results.reported_statuses(step):
        job = find_job(step.after, job_id)
        if job is None or job.status != status:
            yield f"{job_id!r} is {job.status if job else 'not in the queue'}"


def _about_the_change(step: Transition) -> Iterator[str]:
    """Except from a query, True says that the call has written, and a number what it has written."""
    if not step.result or not step.operation.prescribed_hooks:
        return
    if step.result is True or (step.result in STATUSES and step.tickets):
        if not has_written(step.before, step.after, step.result):
            yield "has written nothing"
    elif (number := results.reported_number(step.result)) and number not in results.true_numbers(step):
        yield f"the number of jobs that it has changed is {len(step.jobs.written) + len(step.jobs.removed)}"


# The frame condition comes last, because any other guarantee says better what is wrong with a change.


@guarantee(QUEUE_GUARANTEES, "a call writes only the columns and tables that its operation declares")
def _only_declared_writes(step: Transition) -> Iterator[str]:
    if step.changes_state and (undeclared := [name for name in step.writes() if name not in step.operation.writes]):
        names = ", ".join(dict.fromkeys(undeclared))
        yield f"changes {names}, which is not among the `writes` of {step.operation.name}"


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
