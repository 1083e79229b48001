"""The stream receiver ``client.py``: what it answers to an event, a line or a whole session, and the rows it leaves."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import cache, cached_property, lru_cache
from itertools import product, starmap
from typing import NamedTuple

from fencepost.model.base import Call, Invariant, Model, Raised, Step

BAD_LINE, CONFLICT, GAP = Raised("BadLine"), Raised("Conflict"), Raised("Gap")
EVENT = re.compile(rb"EVENT (0|[1-9][0-9]*) (0|-?[1-9][0-9]*)\n")
FAR = 10**50
"""A seq that fits into a line, and into no column."""
NO_NUMBERS = b"00 0", b"0 -0", b"0 +7", b"0 07", b"0 1001", b"0 -1001", b"-1 0", b" 0 0", b"0 0 ", b"0 0\n"
NO_LINES = b"", b"\n", b"EVENT 0 0", b"EVENT 0 0\r\n", *(b"EVENT %b\n" % each for each in NO_NUMBERS), b"event 0 0\n"


class Checkpoint(NamedTuple):
    """The one row of ``checkpoint``: the last event that was processed, and the sum of all."""

    id: int = 1
    last: int = -1
    total: int = 0


class Entry(NamedTuple):
    """One row of ``ledger``: an event that was processed."""

    seq: int
    delta: int


class State(NamedTuple):
    """All rows of both tables."""

    checkpoint: tuple[Checkpoint, ...] = (Checkpoint(),)
    ledger: tuple[Entry, ...] = ()


@dataclass(frozen=True)
class Stream(Model):
    """A finite world: so many events, from 0 on, each with one of these deltas."""

    events: int = 5
    deltas: tuple[int, ...] = (7, 0, -1000)
    sessions: bool = False
    """Whether ``receive`` may be asked too."""
    smaller: Sequence[Model] = field(default=(), repr=False)

    empty = State()

    @cached_property
    def large(self) -> Model:
        return Stream(40, (7, 0, -1000, 1000, 1), sessions=True)

    @cached_property
    def hooks(self) -> dict[str, dict[str, bool]]:
        return {name: {"after-total": False, "after-commit": True} for name in ("apply_event", "consume_line")}

    @property
    def invariants(self) -> dict[str, Invariant]:
        return {
            "the total is the sum of the ledger": lambda _before, _call, after, _reply: (
                after.checkpoint == (Checkpoint(1, len(after.ledger) - 1, sum(delta for _, delta in after.ledger)),)
            ),
            "what was processed stays": lambda before, _call, after, _reply: (
                after.ledger[: len(before.ledger)] == before.ledger
            ),
            "an event is acknowledged once it is in the ledger": lambda _before, call, after, reply: (
                call.function != "consume_line" or isinstance(reply, Raised) or parsed(*call.arguments) in after.ledger
            ),
        }

    # --- one method for each operation --------------------------------------------------------------------------------

    def apply_event(self, state: State, seq: int, delta: int) -> Step:
        ((_, last, total),) = state.checkpoint
        if seq > last + 1:
            return state, GAP
        if seq <= last:
            return state, (False if state.ledger[seq].delta == delta else CONFLICT)
        return State((Checkpoint(1, seq, total + delta),), (*state.ledger, Entry(seq, delta))), True

    def consume_line(self, state: State, line: bytes) -> Step:
        if not (event := parsed(line)):
            return state, BAD_LINE
        after, reply = self.apply_event(state, *event)
        return after, (reply if isinstance(reply, Raised) else b"ACK %d\n" % event[0])

    def receive(self, state: State, sent: bytes) -> Step:
        """A session with a publisher that sends this and then ends. The reply is all that he hears."""
        steps = list(self._session(state, sent))
        return steps[-1][0], b"".join(answer for _, answer in steps)

    def _session(self, state: State, sent: bytes) -> Iterator[tuple[State, bytes]]:
        """What is said, and the state by then: first where the store is, then the ACK of each line until one is bad."""
        yield state, b"RESUME %d\n" % state.checkpoint[0].last
        *lines, rest = sent.split(b"\n")
        for line in (*(line + b"\n" for line in lines), rest):  # no rest is no line either
            state, answer = self.consume_line(state, line)
            if not isinstance(answer, bytes):
                return
            yield state, answer

    def between(self, state: State, call: Call) -> Sequence[State]:
        """A session commits event by event. One that ends at a gap goes on if others have filled it."""
        if call.function != "receive":
            return ()
        (sent,) = call.arguments
        states = [after for after, _ in self._session(state, sent)]
        lines = sent.split(b"\n")[:-1]
        gap = len(states) <= len(lines) and self.consume_line(states[-1], lines[len(states) - 1] + b"\n")[1] == GAP
        return states if gap else states[:-1]

    def beside(self, state: State, call: Call) -> Iterator[Step]:
        """A session that said where the store was before others went on there."""
        if call.function == "receive":
            steps = list(self._session(state, *call.arguments))
            answers = b"".join(answer for _, answer in steps[1:])
            for last in range(-1, state.checkpoint[0].last):
                yield steps[-1][0], b"RESUME %d\n%b" % (last, answers)

    # --- what may be asked --------------------------------------------------------------------------------------------

    def actions(self, state: State) -> Iterator[Call]:
        """Each known event and the next, with each delta; the one after that, a far one, and what is no line."""
        following = len(state.ledger)
        known = product(range(min(following + 1, self.events)), self.deltas)
        yield from _calls(*known, (following + 1, 7), (FAR, 0))
        if self.sessions and following + 2 <= self.events:
            yield from (Call("receive", (sent,)) for sent in _sessions(following))


@cache
def _calls(*events: tuple[int, int]) -> list[Call]:
    lines = [*starmap(written, events), *NO_LINES]
    return [Call("apply_event", event) for event in events] + [Call("consume_line", (line,)) for line in lines]


def _sessions(following: int) -> Iterator[bytes]:
    """What a publisher may send: nothing, an event again, two new ones, and each thing that ends a session too soon."""
    new, newer = written(following, 7), written(following + 1, 0)
    yield from (b"", new, new + new + newer)
    for bad in (b"EVENT 0  7\n", written(following, 8), written(following + 2, 7)):
        yield new + bad + newer
    yield new + newer[:-1]


def written(seq: int, delta: int) -> bytes:
    """The one line that says this event."""
    return b"EVENT %d %d\n" % (seq, delta)


@lru_cache(maxsize=1 << 12)
def parsed(line: bytes) -> tuple[int, int] | None:
    """``(seq, delta)``, if these bytes are the one way to write an event; otherwise None."""
    found = EVENT.fullmatch(line) if len(line) <= 64 else None
    return (int(found[1]), int(found[2])) if found and abs(int(found[2])) <= 1000 else None


SESSIONS = Stream(events=3, deltas=(7,), sessions=True)
STORE = Stream(smaller=(SESSIONS,))
