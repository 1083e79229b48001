"""Arbitrary states of the models, calls to make in them, and real databases that hold such a state.

A state machine starts with no rows. Here the rows are written with plain SQL, so a job can be in its sixteenth attempt,
or at the end of time, from the start.
"""

import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType

from hypothesis import assume
from hypothesis import strategies as st

from chaos.targets import Fault, Target
from model import client as client_model
from model import worker as worker_model
from model.arguments import JOB_IDS, TIMES, History
from model.calls import Call, Transition, predict
from model.operations import QUEUE, Choose, Operation
from model.tables import State
from model.worker import STATUSES
from stateful_tests.call_log import CALL_LOG
from stateful_tests.support import assert_same, result_of, temporary_directory
from stateful_tests.transcript import rows_in_file

_DUE = worker_model.Job(1, "a", 5, "pending", attempts=1, max_attempts=3, token=1, available_at=0, deadline=1000)
BUSY_QUEUE = worker_model.State(
    (
        _DUE,
        _DUE._replace(seq=2, id="b", status="leased", owner="v", lease_until=100),
        _DUE._replace(seq=3, id="c", status="dead", reason="permanent"),
        _DUE._replace(seq=4, id="d", deadline=1),
        _DUE._replace(seq=5, id="e", status="done"),
    )
)
"""At 10 ms, every operation has something to do in this queue."""


@dataclass(frozen=True)
class Scenario:
    """A state, a call to make in it, and a call that another process may make at the same time."""

    state: State
    call: Call
    rival: Call


def chooser(draw: st.DrawFn) -> Choose:
    """Let Hypothesis make the choices of ``model.arguments``. It shrinks each toward the first option."""
    return lambda options: options[draw(st.integers(0, len(options) - 1))]


def times_around(now_ms: int) -> st.SearchStrategy[int]:
    """Times on both sides of every comparison with this one."""
    return st.sampled_from([1, 0, -1, 2, 50, -50]).map(lambda offset: max(0, now_ms + offset))


@st.composite
def jobs(draw: st.DrawFn, seq: int, now_ms: int, statuses: Sequence[str]) -> worker_model.Job:
    status = draw(st.sampled_from(statuses))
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
    return job._replace(
        reason={"pending": "retry" if attempts else None, "dead": "permanent", "done": None}.get(status)
    )


@st.composite
def queue_histories(draw: st.DrawFn, operation: Operation) -> History:
    """Draw some jobs, of which one has a status that the operation needs."""
    now_ms = draw(st.sampled_from([100, 0, TIMES[-1] - 50]))
    count = draw(st.integers(1, len(JOB_IDS)))
    suitable = draw(st.integers(1, count))
    statuses = {suitable: operation.needs or STATUSES}
    rows = tuple(draw(jobs(seq, now_ms, statuses.get(seq, STATUSES))) for seq in range(1, count + 1))
    audits = draw(st.sampled_from([(), (worker_model.Audit(1, rows[0].id, 1, 0, "before"),)]))
    # Each job may have had a lease before, whatever its status is now.
    earlier = (worker_model.Lease(job.id, job.qty, "v", max(1, job.token), max(1, job.attempts), 1) for job in rows)
    return History(worker_model.State(rows, audits), now_ms, tuple(earlier))


@st.composite
def store_histories(draw: st.DrawFn) -> History:
    state = client_model.State()
    for seq, delta in enumerate(draw(st.lists(st.sampled_from([7, -7, 0]), max_size=3))):
        state, _ = client_model.apply_event(state, seq, delta)
    return History(state)


@st.composite
def scenarios(draw: st.DrawFn, operation: Operation) -> Scenario:
    """Draw a state and a call of this operation. Its rival is the same call, a similar one, or a later claim."""
    history = draw(queue_histories(operation) if operation in QUEUE else store_histories())
    assume(operation.can_be_called(history))
    call = Call.pick(operation, history, chooser(draw))
    rivals = [call, Call.pick(operation, history, chooser(draw))]
    if operation in QUEUE:
        rivals.append(Call("claim", "w", history.now_ms + 50, 50))
    return Scenario(history.state, call, draw(st.sampled_from(rivals)))


def plain_calls(operation: Operation, history: History) -> Iterator[Call]:
    """Yield the call that has the first option for each argument, and then those that differ from it in one."""
    if operation.can_be_called(history):
        plainest = operation.pick_arguments(history, lambda options: options[0])
        for arguments in [plainest, *operation.variations(history, plainest)]:
            yield Call(operation.name, *arguments)


def typical_call(operation: Operation, history: History) -> Call:
    """Return the plainest call that changes the state or, for a query, the plainest call."""
    calls = list(plain_calls(operation, history))
    if not calls:
        raise LookupError(f"an argument of {operation.name} has no option in {history.state}")
    return next((call for call in calls if Transition(history, call).changes_state), calls[0])


# Real databases


@dataclass(frozen=True)
class Program:
    """A file under test, imported."""

    target: Target
    module: ModuleType

    def public_functions(self) -> list[str]:
        """Return the functions that the file exports, or defines without a leading underscore."""
        names = []
        for name, value in vars(self.module).items():
            is_own = getattr(value, "__module__", None) == self.module.__name__ and not name.startswith("_")
            is_public = is_own or name in getattr(self.module, "__all__", ())
            if is_public and callable(value) and not isinstance(value, type):
                names.append(name)
        return names

    @contextmanager
    def database(self, state: State) -> Iterator["Database"]:
        """Open a new database with the program, and put this state into it."""
        CALL_LOG.start_over()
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
        return result_of(lambda: target.perform(self.program.module, self.con, call.real(), fault), target.model.Error)

    def committed(self) -> State:
        return self.program.target.read_committed(self.path)

    def check_call(self, call: Call) -> None:
        """Run a call in the model and in the program. Compare the results, and then the rows."""
        after, expected = predict(self.committed(), call)
        assert_same(self.call(call), expected, f"{call.operation}()")
        self.check_rows(after)

    def check_rows(self, expected: State) -> None:
        """Assert that the connection is open, that no transaction is, and that these rows are committed."""
        assert not self.con.in_transaction, "a transaction is left open"
        assert_same(self.committed(), expected, "rows")


def run_sql(path: Path, statement: str) -> None:
    """Run a statement on a separate connection, as an operator would."""
    with closing(sqlite3.connect(path, timeout=0)) as con, con:
        con.execute(statement)


def write_rows(path: Path, state: State) -> None:
    """Replace all rows, in one transaction of a separate connection. Raise OperationalError if the file is locked."""
    with closing(sqlite3.connect(path, timeout=0)) as con, con:
        for table, rows in state._asdict().items():
            # A file with the exercise's own schema lacks the tables and columns that were added to the model later.
            stored = {name for _, name, *_ in con.execute(f"PRAGMA table_info({table})")}
            if stored:
                con.execute(f"DELETE FROM {table}")  # noqa: S608 - the names are the model's
            if rows:
                columns = [name for name in rows[0]._fields if name in stored]
                insert = f"INSERT INTO {table} ({', '.join(columns)}) VALUES (:{', :'.join(columns)})"  # noqa: S608 - likewise
                con.executemany(insert, (row._asdict() for row in rows))
    for line in rows_in_file(state):
        CALL_LOG.comment(line)
