"""The reference model of ``client.py`` as a ``Model`` that the engine can explore.

``model/client.py`` defines what each operation does. This module adds what to call in each state, and what else is
correct under concurrency.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import cache, cached_property
from itertools import product

from fencepost.exercises.model import client as reference
from fencepost.exercises.model.client import Error, State, format_line
from fencepost.model.base import Call, Invariant, Model, Raised, Step

HUGE_SEQ = 10**50
"""A seq that fits into a line, but not into an SQLite integer."""

MALFORMED_LINES = (
    b"",
    b"\n",
    b"EVENT 0 0",
    b"EVENT 0 0\r\n",
    b"EVENT 00 0\n",
    b"EVENT 0 -0\n",
    b"EVENT 0 +7\n",
    b"EVENT 0 07\n",
    b"EVENT 0 1001\n",
    b"EVENT 0 -1001\n",
    b"EVENT -1 0\n",
    b"EVENT  0 0\n",
    b"EVENT 0 0 \n",
    b"EVENT 0 0\n\n",
    b"event 0 0\n",
)

_RAISED = {error: Raised(error.value) for error in Error}


@dataclass(frozen=True)
class Stream(Model):
    """A finite part of the event receiver's state space. The fields bound the calls that are made."""

    events: int = 5
    """The number of events that are applied."""
    deltas: tuple[int, ...] = (7, 0, -1000)
    sessions: bool = False
    """Whether ``receive`` is called."""
    smaller: Sequence[Model] = field(default=(), repr=False)

    empty = State()

    @cached_property
    def large(self) -> Model:
        """The bounds for random call sequences."""
        return Stream(events=40, deltas=(7, 0, -1000, 1000, 1), sessions=True)

    @property
    def hooks(self) -> dict[str, dict[str, bool]]:
        return reference.HOOKS

    @property
    def invariants(self) -> dict[str, Invariant]:
        return {
            "the total is the sum of the ledger": _total_is_sum_of_ledger,
            "what was processed stays": _ledger_only_grows,
            "an event is acknowledged once it is in the ledger": _acknowledged_event_is_stored,
        }

    # --- Operations ---------------------------------------------------------------------------------------------------

    def apply_event(self, state: State, seq: int, delta: int) -> Step:
        return _as_step(*reference.apply_event(state, seq, delta))

    def consume_line(self, state: State, line: bytes) -> Step:
        return _as_step(*reference.consume_line(state, line))

    def receive(self, state: State, sent: bytes) -> Step:
        return reference.receive(state, sent)

    # --- Concurrency --------------------------------------------------------------------------------------------------

    def between(self, state: State, call: Call) -> Sequence[State]:
        """Return the states that a session passes through, as it commits one event at a time."""
        if call.function != "receive":
            return ()
        (sent,) = call.arguments
        states = [after for after, _message in reference.session(state, sent)]
        acknowledged = len(states) - 1  # the first message is RESUME
        remaining_lines = reference.complete_lines(sent)[acknowledged:]
        if remaining_lines:
            _after, result = reference.consume_line(states[-1], remaining_lines[0])
            if result is Error.GAP:
                # The last state need not be final: the session continues if another client fills the gap.
                return states
        return states[:-1]

    def beside(self, state: State, call: Call) -> Iterator[Step]:
        """Yield the steps of a session that sent RESUME before other clients applied more events."""
        if call.function != "receive":
            return
        (sent,) = call.arguments
        after, messages = reference.receive(state, sent)
        _resume, _newline, acknowledgements = messages.partition(b"\n")
        for last in range(-1, state.checkpoint[0].last):
            yield after, b"RESUME %d\n" % last + acknowledgements

    # --- Exploration --------------------------------------------------------------------------------------------------

    def actions(self, state: State) -> Iterator[Call]:
        """Yield every known event and the next one with every delta, two gaps, malformed lines, and sessions."""
        next_seq = len(state.ledger)
        seqs = range(min(next_seq + 1, self.events))
        gaps = ((next_seq + 1, 7), (HUGE_SEQ, 0))
        yield from _calls((*product(seqs, self.deltas), *gaps))
        if self.sessions and next_seq + 2 <= self.events:  # a session applies up to two events
            for sent in _sessions(next_seq):
                yield Call("receive", (sent,))


def _as_step(state: State, result: object) -> Step:
    """Translate an error of the reference model into the engine's ``Raised``."""
    if isinstance(result, Error):
        return state, _RAISED[result]
    return state, result


@cache
def _calls(events: tuple[tuple[int, int], ...]) -> list[Call]:
    """Return calls that apply each event directly and as a line, and calls with the malformed lines."""
    calls = [Call("apply_event", event) for event in events]
    calls += [Call("consume_line", (format_line(seq, delta),)) for seq, delta in events]
    calls += [Call("consume_line", (line,)) for line in MALFORMED_LINES]
    return calls


def _sessions(next_seq: int) -> list[bytes]:
    """Return what a publisher sends: three valid sessions, and one for each error that ends a session early."""
    first = format_line(next_seq, 7)
    second = format_line(next_seq + 1, 0)
    malformed = b"EVENT 0  7\n"
    conflict = format_line(next_seq, 8)
    gap = format_line(next_seq + 2, 7)
    return [
        b"",
        first,
        first + first + second,
        first + malformed + second,
        first + conflict + second,
        first + gap + second,
        first + second.removesuffix(b"\n"),
    ]


# --- The reference model's invariants, in the form that the engine calls ----------------------------------------------


def _total_is_sum_of_ledger(before: State, _call: Call, after: State, _result: object) -> bool:
    return after is before or reference.checkpoint_matches_ledger(after)


def _ledger_only_grows(before: State, _call: Call, after: State, _result: object) -> bool:
    return reference.ledger_only_grows(before, after)


def _acknowledged_event_is_stored(_before: State, call: Call, after: State, result: object) -> bool:
    if call.function != "consume_line" or isinstance(result, Raised):
        return True
    (line,) = call.arguments
    return reference.is_in_ledger(after, line)


STORE = Stream(smaller=(Stream(events=3, deltas=(7,), sessions=True),))
"""Five events with three deltas. The smaller state space adds whole sessions."""
