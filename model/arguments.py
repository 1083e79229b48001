"""The arguments of the operations: what each means, which values it allows, and which are worth trying after a history.

The first option of an argument is the plainest, and the searches begin with it. An option that is listed twice is
chosen twice as often. The model check tries all combinations of values, so it cannot afford all options. Most arguments
therefore have a second, shorter list for it, which is called ``few``.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from enum import Enum, auto
from itertools import product
from typing import Any, NamedTuple

from . import client, columns, worker
from .columns import Sets, stored_in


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

    def at(self, *times: int) -> History:
        """Return the history after these readings of the clock. A call may have none, or several."""
        return History(self.state, times[-1], self.tickets) if times else self

    def followed_by(self, state: Any) -> History:
        leases = _current_tickets(state) if isinstance(state, worker.State) else []
        new_tickets = [ticket for ticket in leases if ticket not in self.tickets]
        return History(state, self.now_ms, (*new_tickets, *self.tickets))


class Kind(Enum):
    """A set of allowed values that cannot be listed."""

    IDENTIFIER = auto()
    RATIO = auto()
    TICKET_LIST = auto()
    JSON = auto()


class Meaning(Enum):
    """What an argument says about its call."""

    CLOCK = auto()
    """What time it is. Other arguments may hold a time, too, such as the cutoff of a purge."""
    JOB = auto()
    """Which job the call is about: an id, or a list that has ids."""


Allowed = range | tuple[str, ...] | Kind | Mapping[str, "Allowed"]
"""The values that the contract allows: integers, certain strings, a kind, or a dict with these keys."""

Options = Callable[[History], Sequence[Any]]

_FIELD_TYPES: Mapping[str, tuple[Any, str]] = {
    "name": (str, "a string"),
    "allowed": (range | tuple | Kind | Mapping | None, "a range, a tuple of strings, a Kind, a dict or None"),
    "options": (Callable, "a function, such as one_of(1, 2)"),
    "few": (Callable | None, "a function, such as one_of(1)"),
    "means": (Meaning | None, "Meaning.CLOCK or Meaning.JOB"),
    "sets": (Sets | None, 'a column with its rule, such as stored_in("qty")'),
}
"""For each field of an ``Argument``, its types for ``isinstance``, and the same in words."""


class Argument(NamedTuple):
    """A parameter of an operation. A name with a dot, such as ``event.id``, stands for a key of a dict."""

    name: str
    allowed: Allowed | None
    """None if the program has no such parameter, or need not validate it."""
    options: Options
    few: Options | None = None
    """The few small values that the model check tries in place of the options. By default, it tries all options."""
    means: Meaning | None = None
    sets: Sets | None = None
    """The column in which the call must store the argument, and how."""

    @property
    def is_ticket(self) -> bool:
        return self.allowed is TICKETS

    @property
    def is_ticket_list(self) -> bool:
        return self.allowed is Kind.TICKET_LIST or self.name == "tickets"

    def wrong_types(self) -> Iterator[str]:
        """Describe each field whose value has the wrong type."""
        for name, value in self._asdict().items():
            types, expected = _FIELD_TYPES[name]
            if not isinstance(value, types):
                yield f"`{name}` must be {expected}"

    def few_options(self, history: History) -> Sequence[Any]:
        return self.few(history) if self.few else distinct(self.options(history))


def distinct(options: Sequence[Any]) -> list[Any]:
    """Return each option once. A set would take 1 for True, and could not hold a list."""
    return list({repr(option): option for option in options}.values())


def one_of(*options: object) -> Options:
    return lambda _history: options


# The lease queue

TIMES = range(10**15 - 60_000 + 1)
TTLS = range(1, 60_001)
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
JOB_IDS = ("a", "A", "7", "qty")  # as SQL, the last two would be a number and a column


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
    return current * 16 + old * 3 + forged  # so that about half of the random calls have a current ticket


def _ticket_lists(history: History) -> list[list[worker.Lease]]:
    """Return all current tickets, each ticket alone, a ticket twice, and current tickets around an old one."""
    current = _current_tickets(history.state)
    old = [ticket for ticket in history.tickets if ticket not in current][:1]
    if not current and not old:
        return []
    alone = [[ticket] for ticket in distinct(_tickets(history))]
    return [*[current] * 16, *alone, current[:1] * 2, old + current, current + old, []]


def _few_ticket_lists(history: History) -> list[list[worker.Lease]]:
    return [list(tickets) for length in (1, 2) for tickets in product(history.tickets, repeat=length)]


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


def _few_ids_to_enqueue(history: History) -> list[str]:
    """Return the first id that is not in the queue, and those that are. So the id of a removed job is used again."""
    return [_ids_to_enqueue(history)[0], *(job.id for job in history.state.jobs)]


def _few_quantities(history: History) -> list[int]:
    """Return another quantity, for a conflict, only once the queue is full. New jobs with it would add only states."""
    return [5, 6] if len(history.state.jobs) > 1 else [5]


def _ids(history: History) -> list[str]:
    """Return the id of each job, and one that no job has."""
    return [*(job.id for job in history.state.jobs), "id"]


def _ids_to_redrive(history: History) -> list[str]:
    """Return mostly the ids of dead jobs."""
    return [job.id for job in history.jobs("dead")] * 4 + _ids(history)


def _few_owners(history: History) -> list[str]:
    """Return the names of two workers. Until one of them has had a lease, the two are interchangeable."""
    return ["v", "w"] if history.tickets else ["v"]


def _few_responses(history: History) -> list[object]:
    """Return a retry, too, only after a redrive. Earlier, that shortcut to a dead job would double the states."""
    return [True, "Retryable"] if history.state.redrives else [True]


def _present(history: History) -> list[int]:
    return [history.now_ms]


def _ends_of_sending(history: History) -> list[int]:
    """Return times around the claim, and around the end of the plainest lease."""
    return [max(0, history.now_ms + elapsed_ms) for elapsed_ms in (0, 1, -1, 4, 5)]


def _edits(history: History) -> list[tuple[str, str, int]]:
    """Return changes that move a deadline into a lease, or leave a pending job no attempt. No call does either."""
    edits = []
    for job in history.jobs("pending", "leased"):
        edits.append((job.id, "deadline", max(1, (job.lease_until or job.deadline) - 1)))
        if job.status == "pending" and job.attempts > 0:
            edits.append((job.id, "max_attempts", job.attempts))
    return edits


def _lease_durations(history: History) -> list[int]:
    return [5, 1, DURATIONS[-1], *_durations(history, DURATIONS)]


def _delays(history: History) -> list[int]:
    return [0, 2, DELAYS[-1], *_durations(history, DELAYS)]


NEW_ID = Argument("event.id", Kind.IDENTIFIER, _ids_to_enqueue, _few_ids_to_enqueue, Meaning.JOB, stored_in("id"))
QTY = Argument("event.qty", QUANTITIES, one_of(5, 1000), few=_few_quantities, sets=stored_in("qty"))
NOW = Argument("now_ms", TIMES, _moments, few=_present, means=Meaning.CLOCK, sets=stored_in("at_ms"))
TTL = Argument("ttl_ms", TTLS, one_of(20, TTLS[-1], 1), few=one_of(3), sets=columns.DEADLINE)
MAX_ATTEMPTS = Argument("max_attempts", ATTEMPTS, one_of(2, 1, 16, 4), few=one_of(2), sets=stored_in("max_attempts"))
OWNER = Argument("owner", Kind.IDENTIFIER, one_of("v", "w"), few=_few_owners, sets=columns.HOLDER)
LEASE = Argument("lease_ms", DURATIONS, _lease_durations, few=one_of(1, 2), sets=columns.END_OF_LEASE)
TICKET = Argument("ticket", TICKETS, _tickets, few=lambda past: past.tickets)
TICKET_LIST = Argument("tickets", Kind.TICKET_LIST, _ticket_lists, few=_few_ticket_lists)
OUTCOME = Argument("outcome", OUTCOMES, one_of("retry", "ok", "permanent"), sets=columns.STATUS)
DELAY = Argument("delay_ms", DELAYS, _delays, few=one_of(0, 1), sets=columns.END_OF_DELAY)
JOB_ID = Argument("job_id", Kind.IDENTIFIER, _ids, means=Meaning.JOB)
DEAD_ID = Argument("job_id", Kind.IDENTIFIER, _ids_to_redrive, few=_ids, means=Meaning.JOB)
NOTE = Argument("note", Kind.IDENTIFIER, one_of("why", "other"), few=one_of("why"), sets=stored_in("note"))
# The model check is about the program, and not about an operator's SQL.
CHANGE = Argument("change", None, _edits, few=one_of(), means=Meaning.JOB)
# With the small ones, the backoff ends before a deadline.
JITTER = Argument("jitter", Kind.RATIO, one_of(0.01, 0, 0.02, 1), few=one_of(1), sets=columns.END_OF_BACKOFF)

# What the two callbacks of run_once return. A string is the name of an exception.
RESPONSES = (True, None, 1, False, "Retryable", "Permanent", "KeyError")
CLAIM_TIME = Argument("claim_ms", TIMES, _moments, few=_present, means=Meaning.CLOCK)
RESPONSE = Argument("response", None, one_of(*RESPONSES), few=_few_responses)
FINISH_TIME = Argument("finish_ms", TIMES, _ends_of_sending, few=_present, means=Meaning.CLOCK)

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
