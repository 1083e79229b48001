"""Arbitrary states of the models, and calls to make in them.

A state machine starts with no rows. Here the rows are written with plain SQL, so a job can be in its sixteenth attempt,
or at the end of time, from the start.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from hypothesis import strategies as st

from model import client as client_model
from model import worker as worker_model
from model.arguments import JOB_IDS, TIMES, History
from model.calls import Call
from model.operations import QUEUE, Choose, Operation
from model.tables import State
from model.transitions import Transition
from model.worker import STATUSES

COPIES = 1001
"""Of each row that a call changes. A program that commits in batches is likely to have at most 1,000 rows in each."""

_DUE = worker_model.Job(1, "a", 5, "pending", attempts=1, max_attempts=3, token=1, available_at=0, deadline=1000)
BUSY_QUEUE = worker_model.State(
    (
        _DUE,
        _DUE._replace(seq=2, id="b", status="leased", owner="v", lease_until=100),
        _DUE._replace(seq=3, id="c", status="dead", reason="permanent"),
        _DUE._replace(seq=4, id="d", deadline=1),
        _DUE._replace(seq=5, id="e", status="done"),
        _DUE._replace(seq=6, id="f", status="leased", owner="v", lease_until=100, attempts=3, token=3),
        _DUE._replace(seq=7, id="g", status="leased", owner="v", lease_until=5, attempts=3, token=3),
        _DUE._replace(seq=8, id="h", status="leased", owner="v", lease_until=1, deadline=1),
    )
)
BUSY_HISTORY = History(BUSY_QUEUE, now_ms=10)
"""Every operation has something to do here."""


@dataclass(frozen=True)
class Scenario:
    """A state, and a call to make in it."""

    state: State
    call: Call

    @cached_property
    def prediction(self) -> Transition:
        return Transition(History(self.state), self.call)

    @cached_property
    def hooks(self) -> Mapping[str, int]:
        return self.call.hooks(self.state)

    @property
    def has_many_rows(self) -> bool:
        return len(self.prediction.jobs.moves()) >= COPIES

    def state_at(self, hook: str) -> State:
        """Return what the call has committed when it first reaches a hook."""
        return self.prediction.operation.state_at(hook, self.state, self.call.arguments)


def chooser(draw: st.DrawFn) -> Choose:
    """Let Hypothesis make the choices of ``model.arguments``. It shrinks each toward the first option."""
    return lambda options: options[draw(st.integers(0, len(options) - 1))]


def _times_around(now_ms: int) -> list[int]:
    """Times on both sides of every comparison with this one."""
    return [max(0, now_ms + offset) for offset in (1, 0, -1, 2, 50, -50)]


def _job(choose: Choose, seq: int, now_ms: int, statuses: Sequence[str]) -> worker_model.Job:
    status = choose(statuses)
    max_attempts = choose([2, 1, 16])
    attempts = choose([1, max_attempts, max_attempts - 1])
    times = _times_around(now_ms)
    job = worker_model.Job(
        seq=seq,
        id=JOB_IDS[seq - 1],
        qty=choose([5, 1000]),
        status=status,
        attempts=attempts,
        max_attempts=max_attempts,
        token=attempts + choose([0, 20]),  # it is ahead after a redrive
        available_at=choose(choose([times, [0]])),
        deadline=choose(choose([[now_ms + 60_000], times])),
    )
    if status == "leased":
        lease_until = max(1, choose(times))
        return job._replace(attempts=max(1, attempts), token=max(1, job.token), owner="v", lease_until=lease_until)
    return job._replace(
        reason={"pending": "retry" if attempts else None, "dead": "permanent", "done": None}.get(status)
    )


@st.composite
def queue_histories(draw: st.DrawFn, operation: Operation) -> History:
    """Draw some jobs, of which one has a status that the operation needs."""
    choose = chooser(draw)
    now_ms = choose([100, 0, TIMES[-1] - 50])
    count = draw(st.integers(1, len(JOB_IDS)))
    statuses = {draw(st.integers(1, count)): operation.needs or STATUSES}
    rows = tuple(_job(choose, seq, now_ms, statuses.get(seq, STATUSES)) for seq in range(1, count + 1))
    audits = choose([(), (worker_model.Audit(1, rows[0].id, 1, 0, "before"),)])
    # Each job may have had a lease before, whatever its status is now.
    earlier = (worker_model.Lease(job.id, job.qty, "v", max(1, job.token), max(1, job.attempts), 1) for job in rows)
    return History(worker_model.State(rows, audits), now_ms, tuple(earlier))


@st.composite
def store_histories(draw: st.DrawFn) -> History:
    state = client_model.State()
    for seq, delta in enumerate(draw(st.lists(st.sampled_from([7, -7, 0]), max_size=3))):
        state, _ = client_model.apply_event(state, seq, delta)
    return History(state)


def _histories(operation: Operation) -> st.SearchStrategy[History]:
    return (queue_histories(operation) if operation in QUEUE else store_histories()).filter(operation.can_be_called)


@st.composite
def scenarios(draw: st.DrawFn, operation: Operation) -> Scenario:
    history = draw(_histories(operation))
    return Scenario(history.state, Call.pick(operation, history, chooser(draw)))


@st.composite
def scenarios_with_a_rival(draw: st.DrawFn, operation: Operation) -> tuple[Scenario, Call]:
    """The rival is the same call, a similar one, or a later claim."""
    history = draw(_histories(operation))
    call = Call.pick(operation, history, chooser(draw))
    rivals = [call, Call.pick(operation, history, chooser(draw))]
    if operation in QUEUE:
        rivals.append(Call("claim", "w", history.now_ms + 50, 50))
    return Scenario(history.state, call), draw(st.sampled_from(rivals))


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
