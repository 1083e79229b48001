"""The arguments of the operations: which values each allows, and which of them are worth trying after a history.

The first option of an argument is the plainest, so a failure shrinks toward it. An option that is listed twice is
chosen twice as often.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from enum import Enum, auto
from typing import Any, NamedTuple

from . import client, worker


class History(NamedTuple):
    """Where a sequence of calls has led."""

    state: Any
    """A ``worker.State`` or a ``client.State``."""
    now_ms: int = 0
    """The time of the latest call. Within a call, it is the time that has been picked for that call."""
    tickets: tuple[worker.Lease, ...] = ()
    """The tickets of all leases so far, the latest first."""

    def jobs(self, *statuses: str) -> list[worker.Job]:
        return [job for job in self.state.jobs if job.status in statuses]

    def at(self, now_ms: int | None) -> "History":
        """Return the history at the time of a call, which need not have one."""
        return self if now_ms is None else self._replace(now_ms=now_ms)

    def followed_by(self, state: Any) -> "History":
        leases = _current_tickets(state) if isinstance(state, worker.State) else []
        new_tickets = [ticket for ticket in leases if ticket not in self.tickets]
        return History(state, self.now_ms, (*new_tickets, *self.tickets))


class Kind(Enum):
    """A set of allowed values that cannot be listed."""

    IDENTIFIER = auto()
    RATIO = auto()


Allowed = range | tuple[str, ...] | Kind | Mapping[str, "Allowed"]
"""The values that the contract allows: integers, certain strings, a kind, or a dict with these keys."""


class Argument(NamedTuple):
    """A parameter of an operation. A name with a dot, such as ``event.id``, stands for a key of a dict."""

    name: str
    allowed: Allowed | None
    """None if the program has no such parameter, or need not validate it."""
    options: Callable[[History], Sequence[Any]]


def one_of(*options: object) -> Callable[[History], Sequence[Any]]:
    return lambda _history: options


# The lease queue

TIMES = range(10**15 - 60_000 + 1)
DURATIONS = range(1, 60_001)
DELAYS = range(60_001)
QUANTITIES = range(1, 1001)
ATTEMPTS = range(1, 17)
COUNTERS = range(1, 10**15 + 1)
OUTCOMES = ("ok", "retry", "permanent")
TICKETS: Mapping[str, Allowed] = {
    "id": Kind.IDENTIFIER,
    "qty": QUANTITIES,
    "owner": Kind.IDENTIFIER,
    "token": COUNTERS,
    "attempt": ATTEMPTS,
    "lease_until": COUNTERS,
}
JOB_IDS = ("a", "A", "qty", "7")  # as SQL, the last two would be a column and a number


def _moments(history: History) -> list[int]:
    """Return the present, each coming moment at which a job changes, and the millisecond before each."""
    moments = [history.now_ms]  # so time can go backward a little, as when the clocks of two workers differ
    for job in history.jobs("pending", "leased"):
        moments += [job.lease_until or job.available_at, job.deadline]
    times = [max(moment, history.now_ms) + offset for moment in moments for offset in (0, -1)]
    return [history.now_ms, *(min(max(time, 0), TIMES[-1]) for time in times)]


def _durations(history: History, allowed: range) -> list[int]:
    """Return the durations that end around a deadline, or when the first lease of a redriven job once did."""
    ends = []
    for job in history.jobs("pending", "leased"):
        ends += [job.deadline - 1, job.deadline, job.deadline + 1]
        if job.attempts == 0:
            ends += [ticket.lease_until for ticket in history.tickets if (ticket.id, ticket.attempt) == (job.id, 1)]
    return [end - history.now_ms for end in ends if end - history.now_ms in allowed]


def _tickets(history: History) -> list[worker.Lease]:
    """Return the tickets of the current leases, older ones, and forgeries that differ from a ticket in one field."""
    current = _current_tickets(history.state)
    old = [ticket for ticket in history.tickets if ticket not in current][:4]  # the latest are the most alike
    forged = [forgery for ticket in (current or old)[:1] for forgery in _forgeries(ticket)]
    return current * 16 + old + forged  # so that about half of the random calls have a current ticket


def _current_tickets(state: worker.State) -> list[worker.Lease]:
    return [ticket for ticket in map(worker.ticket_of, state.jobs) if ticket is not None]


def _forgeries(ticket: worker.Lease) -> Iterator[worker.Lease]:
    for name, value in ticket._asdict().items():
        allowed = TICKETS[name]
        others: list[Any] = ["other"]
        if isinstance(allowed, range):
            others = [number for number in (value - 1, value + 1) if number in allowed]
        for other in others:
            yield ticket._replace(**{name: other})


def _ids_to_enqueue(history: History) -> list[str]:
    """Return two new ids, and those of the latest jobs."""
    known = [job.id for job in history.state.jobs]
    unused = [job_id for job_id in (*JOB_IDS, f"job{len(known)}", f"other{len(known)}") if job_id not in known]
    return [*unused[:2], *known[-2:]]


def _ids_to_redrive(history: History) -> list[str]:
    """Return mostly the ids of dead jobs, but also those of the other jobs, and one that no job has."""
    return [job.id for job in history.jobs("dead")] * 4 + [job.id for job in history.state.jobs] + ["id"]


def _edits(history: History) -> list[tuple[str, str, int]]:
    """Return changes that move a deadline into a lease, or leave a pending job no attempt. No call does either."""
    edits = []
    for job in history.jobs("pending", "leased"):
        edits.append((job.id, "deadline", max(1, (job.lease_until or job.deadline) - 1)))
        if job.status == "pending" and job.attempts > 0:
            edits.append((job.id, "max_attempts", job.attempts))
    return edits


NEW_ID = Argument("event.id", Kind.IDENTIFIER, _ids_to_enqueue)
QTY = Argument("event.qty", QUANTITIES, one_of(5, 1000))
NOW = Argument("now_ms", TIMES, _moments)
TTL = Argument("ttl_ms", DURATIONS, one_of(20, 60_000, 1))
MAX_ATTEMPTS = Argument("max_attempts", ATTEMPTS, one_of(2, 1, 3, 16))
OWNER = Argument("owner", Kind.IDENTIFIER, one_of("v", "w"))
LEASE = Argument("lease_ms", DURATIONS, lambda history: [5, 1, 60_000, *_durations(history, DURATIONS)])
TICKET = Argument("ticket", TICKETS, _tickets)
OUTCOME = Argument("outcome", OUTCOMES, one_of("retry", "ok", "permanent"))
DELAY = Argument("delay_ms", DELAYS, lambda history: [0, 2, 60_000, *_durations(history, DELAYS)])
DEAD_ID = Argument("job_id", Kind.IDENTIFIER, _ids_to_redrive)
NOTE = Argument("note", Kind.IDENTIFIER, one_of("why", "other"))
CHANGE = Argument("change", None, _edits)
JITTER = Argument("jitter", Kind.RATIO, one_of(0, 0.01, 0.02, 1))  # the small ones end before a deadline

# What the two callbacks of run_once return.
CLAIM_TIME = Argument("claim_ms", TIMES, _moments)
RESPONSE = Argument("response", None, one_of(True, None, 1, "Retryable", "Permanent", "KeyError"))
FINISH_TIME = Argument("finish_ms", TIMES, lambda history: [max(0, history.now_ms + ms) for ms in (0, 1, -1, 4, 5)])

# The event receiver

DELTAS = (0, 7, -7, client.MAX_DELTA, -client.MAX_DELTA)
HUGE_SEQ = 10**50  # fits into a line, but not into an SQLite integer
LONGEST_LINE = client.format_line(10**54, 0)
MALFORMED_LINES = (
    b"",
    b"\n",
    b"EVENT 0 0",
    b"EVENT 0 0\r\n",
    b"EVENT 0 0\n\n",
    b"EVENT 0 0 \n",
    b"EVENT  0 0\n",
    b"event 0 0\n",
    b"EVENT 00 0\n",
    b"EVENT -1 0\n",
    b"EVENT 0 -0\n",
    b"EVENT 0 +7\n",
    b"EVENT 0 07\n",
    b"EVENT 0 1001\n",
    b"EVENT 0 -1001\n",
)


def _seqs(history: History) -> list[int]:
    """Return the seq of the next event, those of the latest ones and the first one, and two after a gap."""
    count = len(history.state.ledger)
    return [count, count, count, *reversed(range(count)[-3:]), 0, count + 1, HUGE_SEQ]


def _lines(history: History) -> list[bytes]:
    events = [client.format_line(seq, delta) for seq in _seqs(history) for delta in DELTAS]
    return [*events, LONGEST_LINE, *MALFORMED_LINES]


def _streams(history: History) -> list[bytes]:
    """Return what a publisher may send: any line, either alone or between the next two events."""
    first, second = (client.format_line(len(history.state.ledger) + ahead, 7) for ahead in (0, 1))
    lines = dict.fromkeys(_lines(history))
    return [*lines, *(first + line + second for line in lines)]


SEQ = Argument("seq", None, _seqs)
DELTA = Argument("delta", None, one_of(*DELTAS))
LINE = Argument("line", None, _lines)
SENT = Argument("sent", None, _streams)
