"""The model of the event receiver, the exercise whose solution is called ``client.py``.

A publisher sends the receiver numbered events, as lines ``EVENT <seq> <delta>``. The receiver must add each event to
its ledger exactly once and in order. A *session* is one connection to a publisher: the receiver sends ``RESUME <last>``
with the last seq that it has applied, and then ``ACK <seq>`` for each line. The name of the file refers to this network
role. In the comments below, as everywhere in the engine, a client is one of several concurrent users of the storage.

The reference model, ``fencepost.gate.exercises.model.client``, defines what each operation does. This module wraps it
in a ``Model``, and adds which calls to try in each state and which additional outcomes are correct under concurrency.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import cache, cached_property
from itertools import product

from fencepost.gate.exercises.model import client as reference
from fencepost.gate.exercises.model import operations
from fencepost.gate.exercises.model.arguments import HUGE_SEQ, MALFORMED_LINES, History
from fencepost.gate.exercises.model.client import MAX_DELTA, Checkpoint, Error, State, format_line
from fencepost.gate.exercises.model.guarantees import RECEIVER_GUARANTEES
from fencepost.gate.exercises.reference import ReferenceModel, few_values
from fencepost.model.base import Call, Model, Step

DELTA = 7
"""An arbitrary valid delta."""

NO_SEQ = Checkpoint().last
"""The seq that RESUME reports before the first event."""


@dataclass(frozen=True)
class Receiver(ReferenceModel):
    """A finite part of the event receiver's state space. The fields bound the calls that are made."""

    max_events: int = 5
    """The maximum number of events in the ledger."""
    deltas: tuple[int, ...] = (DELTA, 0, -MAX_DELTA)
    """The deltas to try for each event."""
    calls_receive: bool = False
    """Whether to call ``receive``, which runs a whole session."""
    smaller: Sequence[Model] = field(default=(), repr=False)

    table = tuple(each for each in operations.RECEIVER if each.is_transaction or each.name == "receive")
    guarantees = RECEIVER_GUARANTEES
    empty = State()
    _allows_writes_between_commits = True  # the contract lets sessions overlap, and commits each event on its own

    @cached_property
    def large(self) -> Model:
        """The same model with wider bounds, for random call sequences."""
        return Receiver(max_events=40, deltas=(DELTA, 0, -MAX_DELTA, MAX_DELTA, 1), calls_receive=True)

    # Concurrency: see ``Model.between`` and ``Model.beside``

    def between(self, state: State, call: Call) -> Sequence[State]:
        """Return the intermediate states of a session, which commits one event at a time."""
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
        return states[:-1]  # the last state is the final one, not an intermediate one

    def beside(self, state: State, call: Call) -> Iterator[Step]:
        """Yield the outcomes of a session whose RESUME is out of date, because other clients applied events since."""
        if call.function != "receive":
            return
        (sent,) = call.arguments
        after, messages = reference.receive(state, sent)
        _resume, _newline, acknowledgments = messages.partition(b"\n")
        (checkpoint,) = state.checkpoint
        for earlier_seq in range(NO_SEQ, checkpoint.last):
            yield after, b"RESUME %d\n" % earlier_seq + acknowledgments

    # Exploration

    def actions(self, state: State) -> Iterator[Call]:
        """Yield calls for duplicates, conflicts, the next event, gaps, malformed lines and sessions."""
        next_seq = len(state.ledger)
        seqs = range(min(next_seq + 1, self.max_events))
        gaps = ((next_seq + 1, DELTA), (HUGE_SEQ, 0))
        yield from _calls((*product(seqs, self.deltas), *gaps))
        if self.calls_receive and next_seq + 2 <= self.max_events:  # a session applies up to two events
            for sent in _sessions(next_seq):
                yield Call("receive", (sent,))
        for operation in self.table:
            if operation.name not in ("apply_event", "consume_line", "receive") and next_seq < self.max_events:
                for values in product(*(few_values(operation, each, History(state)) for each in operation.arguments)):
                    yield Call(operation.name, values)


@cache
def _calls(events: tuple[tuple[int, int], ...]) -> list[Call]:
    """Return calls that apply each event directly and as a line, and calls with the malformed lines."""
    calls = [Call("apply_event", event) for event in events]
    calls += [Call("consume_line", (format_line(seq, delta),)) for seq, delta in events]
    calls += [Call("consume_line", (line,)) for line in MALFORMED_LINES]
    return calls


def _sessions(next_seq: int) -> list[bytes]:
    """Return what a publisher sends: three valid sessions, and one for each error that ends a session early."""
    first = format_line(next_seq, DELTA)
    second = format_line(next_seq + 1, 0)
    malformed = b"EVENT 0  7\n"  # two spaces
    conflict = format_line(next_seq, DELTA + 1)  # the same seq as ``first``, with another delta
    gap = format_line(next_seq + 2, DELTA)
    return [
        b"",
        first,
        first + first + second,
        first + malformed + second,
        first + conflict + second,
        first + gap + second,
        first + second.removesuffix(b"\n"),  # the connection ends in the middle of a line
    ]


RECEIVER = Receiver(smaller=(Receiver(max_events=3, deltas=(DELTA,), calls_receive=True),))
"""Up to five events, each with one of three deltas. The smaller model has fewer, so it can afford whole sessions."""
