"""Arbitrary states of the models, calls to make in them, and real databases that hold such a state.

A state machine reaches only the states that a few calls lead to. Here the rows are written with plain SQL, so a job
can be in its last attempt, or a millisecond from its deadline, from the start.
"""

import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType

from hypothesis import strategies as st

from chaos.targets import Call, Fault, State, Target
from model import client as client_model
from model import worker as worker_model
from stateful_tests.support import assert_same, result_of, temporary_directory

LAST_TIME_MS = 10**15 - 60_000
JOB_IDS = ("a", "A", "qty", "7")  # as SQL, the last two would be a column and a number


@dataclass(frozen=True)
class Scenario:
    """A state, a call to make in it, and a call that another process may make at the same time."""

    state: State
    call: Call
    rival: Call


# The lease queue


def times_around(now_ms: int) -> st.SearchStrategy[int]:
    """Times on both sides of every comparison with this one."""
    return st.sampled_from([1, 0, -1, 2, 50, -50]).map(lambda offset: max(0, now_ms + offset))


@st.composite
def jobs(draw: st.DrawFn, seq: int, now_ms: int) -> worker_model.Job:
    status = draw(st.sampled_from(["leased", "pending", "dead", "done"]))
    max_attempts = draw(st.sampled_from([2, 1, 16]))
    attempts = draw(st.sampled_from([1, max_attempts, max_attempts - 1]))
    job = worker_model.Job(
        seq=seq,
        id=JOB_IDS[seq - 1],
        qty=draw(st.sampled_from([5, 1000])),
        status=status,
        attempts=attempts,
        max_attempts=max_attempts,
        token=attempts + draw(st.sampled_from([0, 20])),  # it is ahead after a redrive
        available_at=draw(times_around(now_ms) | st.just(0)),
        deadline=draw(st.just(now_ms + 60_000) | times_around(now_ms)),
    )
    if status == "leased":
        lease_until = max(1, draw(times_around(now_ms)))
        return job._replace(attempts=max(1, attempts), token=max(1, job.token), owner="v", lease_until=lease_until)
    return job._replace(reason={"pending": "retry" if attempts else None, "dead": "permanent", "done": None}[status])


@st.composite
def tickets(draw: st.DrawFn, job: worker_model.Job) -> worker_model.Lease:
    """Draw the ticket of the job's current lease, or one that differs from it in a single field."""
    ticket = worker_model.Lease(job.id, job.qty, "v", max(1, job.token), max(1, job.attempts), job.lease_until or 1)
    field = draw(st.none() | st.sampled_from(ticket._fields))
    if field is None:
        return ticket
    if field in ("id", "owner"):
        return ticket._replace(**{field: "other"})
    value = getattr(ticket, field)
    return ticket._replace(**{field: value - 1 if value > 1 else value + 1})


@st.composite
def queue_calls(draw: st.DrawFn, operation: str, job: worker_model.Job, now_ms: int) -> Call:
    """Draw a call that is likely to concern this job."""
    durations = st.sampled_from([1, 2, 50, 60_000])
    job_id = draw(st.sampled_from([job.id, "new", "id"]))
    match operation:
        case "enqueue":
            qty = draw(st.sampled_from([5, 1000]))
            return Call(operation, job_id, qty, now_ms, draw(durations), draw(st.integers(1, 16)))
        case "claim":
            return Call(operation, draw(st.sampled_from("vw")), now_ms, draw(durations))
        case "finish":
            outcome = draw(st.sampled_from(["retry", "ok", "permanent"]))
            return Call(operation, draw(tickets(job)), outcome, now_ms, draw(st.just(0) | durations))
        case _:
            return Call(operation, job_id, now_ms, draw(durations), "why")


@st.composite
def queue_scenarios(draw: st.DrawFn, operation: str) -> Scenario:
    now_ms = draw(st.sampled_from([100, 0, LAST_TIME_MS - 50]))
    rows = tuple(draw(jobs(seq, now_ms)) for seq in range(1, draw(st.integers(1, len(JOB_IDS))) + 1))
    audits = draw(st.sampled_from([(), (worker_model.Audit(1, rows[0].id, 1, 0, "before"),)]))
    # Most calls change nothing unless a job has the right status, so prefer such a job.
    wanted = {"finish": "leased", "redrive": "dead"}.get(operation)
    job = draw(st.sampled_from([job for job in rows if job.status == wanted] or rows) | st.sampled_from(rows))
    call = draw(queue_calls(operation, job, now_ms))
    rival = st.just(call) | queue_calls("claim", job, now_ms + 50) | queue_calls(operation, job, now_ms)
    return Scenario(worker_model.State(rows, audits), call, draw(rival))


# The event receiver


@st.composite
def store_calls(draw: st.DrawFn, operation: str, next_seq: int) -> Call:
    """Draw a call with the next event, a known one, or one after a gap."""
    seq = draw(st.just(next_seq) | st.integers(0, next_seq + 1))
    delta = draw(st.sampled_from([7, -7, 0]))
    if operation == "apply_event":
        return Call(operation, seq, delta)
    return Call(operation, client_model.format_line(seq, delta))


@st.composite
def store_scenarios(draw: st.DrawFn, operation: str) -> Scenario:
    state = client_model.State()
    for seq, delta in enumerate(draw(st.lists(st.sampled_from([7, -7, 0]), max_size=3))):
        state, _ = client_model.apply_event(state, seq, delta)
    calls = store_calls(operation, len(state.ledger))
    return Scenario(state, draw(calls), draw(calls))


# Real databases


@dataclass(frozen=True)
class Program:
    """A file under test, imported."""

    target: Target
    module: ModuleType

    @contextmanager
    def database(self, state: State) -> Iterator["Database"]:
        """Open a new database with the program, and put this state into it."""
        with temporary_directory() as directory:
            path = Path(directory, "data.db")
            with closing(self.target.open(self.module, path)) as con:
                con.execute("PRAGMA busy_timeout = 0")  # a test that holds a lock does not release it in time
                write_rows(path, state)
                yield Database(self, path, con)


@dataclass(frozen=True)
class Database:
    """A file, and the connection that the program has opened to it."""

    program: Program
    path: Path
    con: sqlite3.Connection

    def call(self, call: Call, fault: Fault | None = None) -> object:
        """Run a call, and return its result as the model would give it."""
        target = self.program.target
        return result_of(lambda: target.perform(self.program.module, self.con, call, fault), target.model.Error)

    def committed(self) -> State:
        return self.program.target.read_committed(self.path)

    def check_call(self, call: Call) -> None:
        """Run a call in the model and in the program. Compare the results, and then the rows."""
        after, expected = self.program.target.predict(self.committed(), call)
        assert_same(self.call(call), expected, f"{call.operation}()")
        self.check_rows(after)

    def check_rows(self, expected: State) -> None:
        """Assert that the connection is open, that no transaction is, and that these rows are committed."""
        assert not self.con.in_transaction
        assert_same(self.committed(), expected, "rows")


def write_rows(path: Path, state: State) -> None:
    """Replace all rows, in one transaction of a separate connection. Raise OperationalError if the file is locked."""
    with closing(sqlite3.connect(path, timeout=0)) as con, con:
        for table, rows in state._asdict().items():
            con.execute(f"DELETE FROM {table}")  # noqa: S608 - the names are the model's
            for row in rows:
                columns = ", ".join(row._fields)
                placeholders = ", ".join("?" * len(row))
                con.execute(f"INSERT INTO {table} ({columns}) VALUES ({placeholders})", row)  # noqa: S608 - likewise
