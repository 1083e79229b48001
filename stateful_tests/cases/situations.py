"""The situations that the state machines must reach, as with QuickCheck's ``cover``.

A situation is a condition on one call in the model. A boundary has two, since a comparison can be off by one in either
direction. Each also requires that the boundary has decided the outcome: a claim 1 ms before ``available_at`` shows
nothing if it leases an earlier job anyway.
"""

from collections.abc import Callable, Container
from dataclasses import dataclass
from functools import cache, cached_property, partial
from typing import Any

from chaos.targets import Target
from model import client, worker
from model.arguments import HUGE_SEQ, QUANTITIES, TICKET, TICKET_LIST, History
from model.operations import OPERATIONS
from model.tables import State
from model.transitions import Transition

CONFLICT = client.Error.CONFLICT


@dataclass(frozen=True)
class Case:
    """A call in the model. For the queue, it is seen from one job."""

    history: History
    """What came before the call."""
    after: State
    result: Any
    arguments: dict[str, Any]
    now_ms: int
    ticket: Any
    """The ticket of the call, or the first of its list."""
    job: Any = None
    """The job's row before the call or, if the call has added the job, after it."""
    new: Any = None
    """The job's row after the call."""

    def moves(self, old_status: str, new_status: str, reason: str | None = None) -> bool:
        """Return whether the call has changed the job in this way."""
        change = (self.job.status, self.new.status, self.new.reason)
        return self.new != self.job and change == (old_status, new_status, reason)

    def leaves(self, status: str) -> bool:
        """Return whether the job has this status, and the call has found nothing to do with it."""
        return self.new == self.job and self.job.status == status and not self.result

    def is_at(self, column: str, offset_ms: int = 0, *, plus: str | None = None) -> bool:
        """Return whether the call is this far from a time of the job. ``plus`` adds a duration to the call's time."""
        moment = getattr(self.job, column)
        return moment is not None and self.now_ms + (self.arguments[plus] if plus else 0) == moment + offset_ms

    @property
    def attempts_left(self) -> int:
        return self.job.max_attempts - self.job.attempts

    @property
    def was_redriven(self) -> bool:
        return any(audit.id == self.job.id for audit in self.history.state.redrives)

    @cached_property
    def differences(self) -> list[str] | None:
        """How the call's ticket differs from that of the job's live lease, as in "a lower token". None without one."""
        current = worker.ticket_of(self.job)
        if current is None or self.ticket is None or self.now_ms >= min(current.lease_until, self.job.deadline):
            return None
        differences = []
        for name, value in current._asdict().items():
            given = getattr(self.ticket, name)
            if given != value:
                how = "another" if isinstance(value, str) else "a lower" if given < value else "a higher"
                differences.append(f"{how} {name}")
        return differences

    @property
    def has_ticket(self) -> bool:
        """Whether the call has the ticket of the job's lease, which may have expired."""
        return self.ticket is not None and self.ticket == worker.ticket_of(self.job)

    @property
    def has_old_ticket(self) -> bool:
        """Whether the call has the real ticket of an earlier lease of the job."""
        return self.ticket in self.history.tickets and self.ticket.id == self.job.id and not self.has_ticket

    @property
    def last_seq(self) -> int:
        """The last event that the receiver had applied before the call."""
        return len(self.history.state.ledger) - 1


Situations = dict[str, Callable[[Case], object]]

DIFFERENCES = (
    *("another id", "another owner"),
    *(f"a {how} {name}" for name in ("qty", "token", "attempt", "lease_until") for how in ("lower", "higher")),
)
WITH_A_TICKET_AND_A_TIME: Situations = {
    "1 ms before the lease ends": lambda c: c.differences == [] and c.is_at("lease_until", -1),
    "1 ms before the deadline": lambda c: c.differences == [] and c.is_at("deadline", -1),
    "exactly when the lease ends": lambda c: c.has_ticket and c.is_at("lease_until") and c.now_ms < c.job.deadline,
    "exactly at the deadline": lambda c: c.has_ticket and c.is_at("deadline") and c.now_ms < c.job.lease_until,
}
WITH_A_TICKET: Situations = {
    "an old ticket against a newer lease": lambda c: c.has_old_ticket and c.differences and c.job.attempts > 1,
    "after a redrive, an old ticket that differs only in its token": (
        lambda c: c.has_old_ticket and c.differences == ["a lower token"]
    ),
    "an old ticket for a job without a lease": lambda c: c.has_old_ticket and c.job.status != "leased",
    **{f"a ticket with {each}": lambda c, each=each: c.differences == [each] for each in DIFFERENCES},
}
"""These two groups apply to every operation that takes a ticket, or a list of tickets."""

SITUATIONS: dict[str, Situations] = {
    "enqueue": {
        "a new job": lambda c: c.result is True,
        # These three lead to the claims that concern two jobs.
        "a job that outlives a pending one": lambda c: (
            c.result is True and c.job.status == "pending" and c.job.deadline < c.after.jobs[-1].deadline
        ),
        "a job behind one that is due": lambda c: (
            c.result is True
            and c.job.status == "pending"
            and c.job.available_at == c.now_ms
            and c.job != c.after.jobs[-1]
        ),
        "a job that is due before the only other one": lambda c: (
            c.result is True
            and c.history.state.jobs == (c.job,)
            and c.job.status == "pending"
            and c.now_ms < c.job.available_at < c.job.deadline
        ),
        "a new job with the greatest quantity": lambda c: c.result is True and c.new.qty == QUANTITIES[-1],
        "a known job": lambda c: c.result is False,
        "a known id with another quantity": lambda c: c.result is worker.Error.CONFLICT,
        "the id of a job that is done": lambda c: c.arguments["event"]["id"] == c.job.id and c.job.status == "done",
        "the id of a job that is dead": lambda c: c.arguments["event"]["id"] == c.job.id and c.job.status == "dead",
        "another quantity for a job that is done": lambda c: (
            c.result is worker.Error.CONFLICT and c.arguments["event"]["id"] == c.job.id and c.job.status == "done"
        ),
    },
    "claim": {
        "a job with the greatest quantity": lambda c: c.moves("pending", "leased") and c.job.qty == QUANTITIES[-1],
        "a retry, exactly when it is due": lambda c: (
            c.moves("pending", "leased") and c.job.attempts > 0 and c.is_at("available_at")
        ),
        "1 ms before a job is due": lambda c: c.leaves("pending") and c.is_at("available_at", -1),
        "a retry that is the last attempt": lambda c: (
            c.moves("pending", "leased") and c.job.attempts > 0 and c.attempts_left == 1
        ),
        "a pending job without attempts": lambda c: c.moves("pending", "dead", "exhausted") and c.attempts_left == 0,
        "a pending job, 1 ms before its deadline": lambda c: c.moves("pending", "leased") and c.is_at("deadline", -1),
        "a pending job, exactly at its deadline": lambda c: (
            c.moves("pending", "dead", "deadline") and c.is_at("deadline")
        ),
        "1 ms before a lease ends": lambda c: c.leaves("leased") and c.is_at("lease_until", -1),
        "a takeover, exactly when the lease ends": lambda c: c.moves("leased", "leased") and c.is_at("lease_until"),
        "a takeover, 1 ms before the deadline": lambda c: c.moves("leased", "leased") and c.is_at("deadline", -1),
        "a takeover that is the last attempt": lambda c: c.moves("leased", "leased") and c.attempts_left == 1,
        "an expired lease, exactly at the deadline": lambda c: (
            c.moves("leased", "dead", "deadline") and c.is_at("deadline") and c.attempts_left > 0
        ),
        "a lease and its deadline end at once": lambda c: (
            c.moves("leased", "dead", "deadline") and c.is_at("lease_until") and c.attempts_left > 0
        ),
        "a live lease, at or after the deadline": lambda c: (
            c.leaves("leased") and c.is_at("lease_until", -1) and c.now_ms >= c.job.deadline
        ),
        "the last lease, 1 ms before it ends": lambda c: (
            c.leaves("leased") and c.is_at("lease_until", -1) and c.attempts_left == 0
        ),
        "the last lease, exactly when it ends": lambda c: (
            c.moves("leased", "dead", "exhausted") and c.is_at("lease_until")
        ),
        "no attempt left, 1 ms before the deadline": lambda c: (
            c.moves("leased", "dead", "exhausted") and c.is_at("deadline", -1)
        ),
        "no attempt left, exactly at the deadline": lambda c: (
            c.moves("leased", "dead", "deadline") and c.is_at("deadline") and c.attempts_left == 0
        ),
        "a lease that ends 1 ms before the deadline": lambda c: (
            c.new.token > c.job.token and c.is_at("deadline", -1, plus="lease_ms")
        ),
        "a lease that the deadline cuts by 1 ms": lambda c: (
            c.new.token > c.job.token and c.is_at("deadline", 1, plus="lease_ms")
        ),
        "after a redrive, a ticket that differs from an old one only in its token": lambda c: (
            c.new.token > c.job.token
            and any(old._replace(token=c.new.token) == worker.ticket_of(c.new) for old in c.history.tickets)
        ),
        "a job is passed over, 1 ms before it is due": lambda c: (
            c.result
            and c.new.status == "pending"
            and c.is_at("available_at", -1)
            and c.result["id"] == c.after.jobs[-1].id
        ),
        "a job dies, and another is leased": lambda c: c.result and c.new != c.job and c.new.status == "dead",
        "a later job is due, too": lambda c: (
            c.result and c.new == c.job and c.job.status == "pending" and c.job.available_at <= c.now_ms
        ),
    },
    "finish": {
        "ok": lambda c: c.moves("leased", "done"),
        "ok, with the greatest quantity": lambda c: c.moves("leased", "done") and c.job.qty == QUANTITIES[-1],
        "permanent": lambda c: c.moves("leased", "dead", "permanent"),
        "a retry with one attempt left": lambda c: c.moves("leased", "pending", "retry") and c.attempts_left == 1,
        "after a redrive, a retry whose token has reached max_attempts": lambda c: (
            c.moves("leased", "pending", "retry") and c.job.token >= c.job.max_attempts
        ),
        "a retry with no attempt left": lambda c: c.moves("leased", "dead", "exhausted"),
        "a retry with neither attempts nor time left": lambda c: (
            c.moves("leased", "dead", "exhausted") and c.now_ms + c.arguments["delay_ms"] >= c.job.deadline
        ),
        "a retry that is due 1 ms before the deadline": lambda c: (
            c.moves("leased", "pending", "retry") and c.is_at("deadline", -1, plus="delay_ms")
        ),
        "a retry that is due exactly at the deadline": lambda c: (
            c.moves("leased", "dead", "deadline") and c.is_at("deadline", plus="delay_ms")
        ),
    },
    "redrive": {
        "a dead job": lambda c: c.moves("dead", "pending"),
        "before an old lease would have ended": lambda c: (
            c.moves("dead", "pending")
            and any(old.id == c.job.id and c.now_ms < old.lease_until for old in c.history.tickets)
        ),
        "a job that was redriven before": lambda c: (
            c.moves("dead", "pending") and c.was_redriven and c.job.attempts > 0
        ),
        "a job that is not dead": lambda c: c.arguments["job_id"] == c.job.id and c.job.status != "dead",
        "an unknown id": lambda c: all(job.id != c.arguments["job_id"] for job in c.after.jobs),
    },
    "run_once": {
        "no job is due": lambda c: c.result is None,
        **{
            f"the job is {status}": lambda c, status=status: isinstance(c.result, dict) and c.result["status"] == status
            for status in ("done", "pending", "dead", "stale")
        },
        "send returns no True": lambda c: c.result is worker.Error.BAD_ACK,
        "send raises another error": lambda c: c.result is worker.Error.KEY_ERROR,
        "the clock goes back by 1 ms": lambda c: (
            c.result is worker.Error.VALUE_ERROR and c.arguments["finish_ms"] == c.now_ms - 1
        ),
    },
    "edit": {
        "a deadline before the end of the lease": lambda c: c.new.deadline < (c.new.lease_until or 0) <= c.job.deadline,
        "no attempt left for a pending job": lambda c: c.new.max_attempts < c.job.max_attempts,
    },
    "apply_event": {
        "the first event": lambda c: c.result is True and c.arguments["seq"] == 0,
        "the next event": lambda c: c.result is True and c.arguments["seq"] > 0,
        "a delta on top of an earlier one": lambda c: (
            c.result is True and c.arguments["delta"] != 0 and c.history.state.checkpoint[0].total != 0
        ),
        "a first delta that is not 0": lambda c: c.result is True and c.last_seq < 0 and c.arguments["delta"] != 0,
        "the greatest delta": lambda c: c.result is True and c.arguments["delta"] == client.MAX_DELTA,
        "the least delta": lambda c: c.result is True and c.arguments["delta"] == -client.MAX_DELTA,
        "the last event again": lambda c: c.result is False and c.arguments["seq"] == c.last_seq,
        "an older event again": lambda c: c.result is False and c.arguments["seq"] < c.last_seq,
        "a conflict with the last event": lambda c: c.result is CONFLICT and c.arguments["seq"] == c.last_seq,
        "a conflict with an older event": lambda c: c.result is CONFLICT and c.arguments["seq"] < c.last_seq,
        "a gap of one event": lambda c: c.arguments["seq"] == c.last_seq + 2,
        "a seq that SQLite cannot store": lambda c: c.arguments["seq"] == HUGE_SEQ,
    },
    "consume_line": {
        "a duplicate": lambda c: isinstance(c.result, bytes) and c.after == c.history.state,
        "a conflict": lambda c: c.result is CONFLICT,
        "a gap": lambda c: c.result is client.Error.GAP,
        "a line of the greatest length": lambda c: len(c.arguments["line"]) == client.MAX_LINE_BYTES,
        "a malformed line": lambda c: c.result is client.Error.BAD_LINE,
        "a delta that is too great by 1": lambda c: c.arguments["line"].endswith(b" 1001\n"),
        "a delta that is too small by 1": lambda c: c.arguments["line"].endswith(b" -1001\n"),
    },
    "receive": {
        "no line": lambda c: not c.arguments["sent"],
        "a resumed session with several events": lambda c: c.last_seq >= 0 and c.result.count(b"ACK") > 1,
        "lines after an error": lambda c: c.result.count(b"ACK") + 1 < c.arguments["sent"].count(b"\n"),
        "the end in the middle of a line": lambda c: c.arguments["sent"][-1:] not in (b"", b"\n"),
    },
}


@cache
def _conditions(name: str) -> Situations:
    operation = OPERATIONS[name]
    takes_ticket = TICKET in operation.arguments or TICKET_LIST in operation.arguments
    conditions = {
        **(WITH_A_TICKET_AND_A_TIME if takes_ticket and operation.clock_positions else {}),
        **(WITH_A_TICKET if takes_ticket else {}),
        **SITUATIONS.get(name, {}),
    }
    return {f"{name}: {situation}": holds for situation, holds in conditions.items()}


@cache
def all_situations(target: type[Target]) -> list[str]:
    """Return the names of the situations that must be reached. A kill at each prescribed hook is one."""
    if unknown := SITUATIONS.keys() - OPERATIONS.keys():  # nothing would ever check those situations
        raise LookupError(f"SITUATIONS has {', '.join(sorted(unknown))}, but model/operations.py has no such operation")
    names = []
    for operation in target.operations:
        names += _conditions(operation.name)
        names += [f"{operation.name}: SIGKILL at {hook}" for hook in operation.prescribed_hooks]
    return names


def situations_of(step: Transition, except_for: Container[str] = ()) -> list[str]:
    """Return the names of the situations that a call is in. A killed call has no result, so only its kill counts."""
    call = step.call
    if call.killed_at:
        names = [f"{call.operation}: SIGKILL at {call.killed_at}"]
    else:
        names = [f"{call.operation}: {_effect(step)}"]
        if conditions := [item for item in _conditions(call.operation).items() if item[0] not in except_for]:
            cases = _cases(step)
            names += [name for name, holds in conditions if any(map(holds, cases))]
    return [name for name in names if name not in except_for]


def _effect(step: Transition) -> str:
    """Name what a call does, so that a new operation has some situations even if nobody has listed any."""
    if step.jobs.updated:
        old, new = step.jobs.updated[0]
        return f"from {old.status} to {new.status}"
    if step.changes_state:
        return "a change"
    return "no change, with a result" if step.result else "no change"


def _cases(step: Transition) -> list[Case]:
    ticket = step.tickets[0] if step.tickets else None
    case = partial(Case, step.history, step.after, step.result, step.call.by_name(), step.now_ms, ticket)
    if not isinstance(step.after, worker.State):
        return [case()]
    before = {job.id: job for job in step.before.jobs}
    return [case(job=before.get(new.id, new), new=new) for new in step.after.jobs]
