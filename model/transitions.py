"""A call in the model, with what it has done to the rows. The guarantees and the situations judge these."""

from collections.abc import Iterator, Sequence
from enum import Enum
from typing import Any, NamedTuple, Self

from . import worker
from .arguments import History, Meaning
from .calls import Call, predict
from .columns import Write
from .operations import OPERATIONS, Caller
from .worker import Audit, Job, Lease, ticket_of


def find_job(state: worker.State, job_id: str) -> Job | None:
    for job in state.jobs:
        if job.id == job_id:
            return job
    return None


def is_new_lease(old: Job, new: Job) -> bool:
    """Return whether a call has leased the job, even if it has also ended that lease. A new token alone is no lease."""
    return new.token > old.token and (new.status == "leased" or new.attempts > old.attempts)


def leased_ids(before: worker.State, after: worker.State) -> list[str]:
    old_rows = {job.id: job for job in before.jobs}
    return [job.id for job in after.jobs if is_new_lease(old_rows.get(job.id, job), job)]


class Move(NamedTuple):
    """An arrow of the state diagram, with the reason that the job then has. A status of None stands for no row."""

    old_status: str | None
    new_status: str | None
    reason: str | None


class JobChanges(NamedTuple):
    """What a call has done to the table of jobs."""

    written: Sequence[Job] = ()
    """The rows that are new or have changed."""
    updated: Sequence[tuple[Job, Job]] = ()
    """The old and the new row of each job that has changed."""
    removed: Sequence[Job] = ()

    @classmethod
    def between(cls, before: worker.State, after: worker.State) -> Self:
        unmatched = {job.id: job for job in before.jobs}
        written = []
        updated = []
        for new in after.jobs:
            old = unmatched.pop(new.id, None)
            if old is None:
                written.append(new)
            elif old[1:] != new[1:]:  # seq alone changes if an earlier job is removed
                written.append(new)
                updated.append((old, new))
        return cls(written, updated, list(unmatched.values()))

    @property
    def has_new_job(self) -> bool:
        return len(self.written) > len(self.updated)

    def moves(self) -> list[Move]:
        old_statuses = {old.id: old.status for old, _ in self.updated}
        moves = [Move(old_statuses.get(job.id), job.status, job.reason) for job in self.written]
        return moves + [Move(job.status, None, None) for job in self.removed]


NO_CHANGES = JobChanges()


class Transition:
    """A call after a history, with the state and the result that the model predicts."""

    is_repeated = False

    def __init__(self, history: History, call: Call) -> None:
        self.history = history
        self.call = call
        self.operation = OPERATIONS[call.operation]
        self.times = call.times
        self.now_ms = self.times[0] if self.times else history.now_ms
        """The time at which the call begins."""
        self.tickets = call.tickets
        self.before = history.state
        self.after, self.result = predict(self.before, call)
        self.changes_state = self.after is not self.before and self.after != self.before
        self.jobs = NO_CHANGES
        if self.changes_state and isinstance(self.after, worker.State):
            self.jobs = JobChanges.between(self.before, self.after)

    def repeated_after(self, history: History) -> Transition:
        """Return the same transition after a history that differs only in its old tickets."""
        repeated = object.__new__(Transition)  # copy.copy would double the time of the model check
        repeated.__dict__ = {**self.__dict__, "history": history, "is_repeated": True}
        return repeated

    def next_history(self) -> History:
        return self.history.at(*self.times).followed_by(self.after)

    @property
    def kind(self) -> tuple[object, ...]:
        """The arrows of the state diagram that the call takes, and the kind of its result, without ids or times."""
        result = self.result if isinstance(self.result, Enum) else (type(self.result), bool(self.result))
        return self.call.operation, frozenset(self.jobs.moves()), self.changes_state, result

    # Who makes a call of the queue

    @property
    def is_by_operator(self) -> bool:
        return self.operation.caller is Caller.OPERATOR

    def has_ticket(self, job: Job) -> bool:
        """Return whether the call has the newest ticket of the job."""
        return any(ticket.id == job.id and ticket.token == job.token for ticket in self.tickets)

    def is_by_holder(self, job: Job) -> bool:
        """Return whether the call has the newest ticket of the job or, like ``run_once``, takes a lease itself."""
        return self.has_ticket(job) or job.id in leased_ids(self.before, self.after)

    def named_ids(self) -> list[str]:
        """Return the ids by which the call names jobs. A sweeper names none, and a ticket is no name."""
        ids: list[str] = []
        for argument, value in self.call.declared():
            if argument.means is Meaning.JOB:
                ids += value if isinstance(value, list | tuple) else [value]
        return ids

    # What it has done

    def writes(self) -> Iterator[str]:
        """Yield what the call has written, in the terms of ``Operation.writes``."""
        for old, new in self.jobs.updated:
            for position in range(1, len(new)):  # all but seq
                if old[position] != new[position]:
                    yield new._fields[position]
        if self.jobs.has_new_job or self.jobs.removed:
            yield "jobs"
        for table, old_rows, new_rows in zip(self.after._fields, self.before, self.after, strict=True):
            if table != "jobs" and old_rows != new_rows:
                yield table

    def added_audits(self) -> Sequence[Audit]:
        audits: Sequence[Audit] = self.after.redrives[len(self.before.redrives) :]
        return audits

    def accepted_tickets(self) -> list[Lease]:
        """Return the tickets to which a change is owed.

        Of a list, those are the newest ticket of each job that has changed, or else any ticket for that job. If no job
        of the list has changed, the call has acted on some other row, and all tickets count.
        """
        if not self.changes_state:
            return []
        changed = [*(old for old, _ in self.jobs.updated), *self.jobs.removed]
        accepted = []
        for job in changed:
            of_job = [ticket for ticket in self.tickets if ticket.id == job.id]
            accepted += [ticket for ticket in of_job if ticket.token == job.token] or of_job
        return accepted or self.tickets

    def written_leases(self) -> Iterator[Lease]:
        """Yield the ticket of each lease that the call has granted or changed."""
        for job in self.jobs.written:
            if ticket := ticket_of(job):
                old = find_job(self.before, job.id)
                if old is None or ticket != ticket_of(old):
                    yield ticket

    # What its arguments ask for

    def value_for(self, column: str) -> Any:
        """Return the value of the argument that sets a column, or None if the call has no such argument."""
        for argument, value in self.call.declared():
            if argument.sets and argument.sets.column == column:
                return value
        return None

    def requests(self, row: Job | Audit) -> dict[str, Sequence[Any]]:
        """Return the values that the arguments allow in a row which the call has written, by column."""
        old = find_job(self.before, row.id) if isinstance(row, Job) else None
        has_ticket = old is not None and self.has_ticket(old)
        is_subject = old is None or not (self.jobs.has_new_job or self._quarantines(old, row))
        requests = {}
        for argument, value in self.call.declared():
            if argument.sets and argument.sets.column in row._fields:
                write = Write(value, self.times or [self.now_ms], old, row, has_ticket, is_subject)
                if allowed := argument.sets.allowed(write):
                    requests[argument.sets.column] = allowed
        return requests

    def _quarantines(self, old: Job, new: Any) -> bool:
        return new.reason in ("deadline", "exhausted") and old.status != "dead" and not self.is_by_holder(old)
