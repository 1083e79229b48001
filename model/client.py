"""The reference model of the event receiver in ``client.py``.

A publisher sends numbered events, and the receiver must apply each exactly once and in order. The model is written
from the contract (``docs/contracts/client.md``), not from an implementation.
"""

import re
from collections.abc import Iterator
from enum import Enum
from typing import NamedTuple

# The protocol allows one spelling of each number: no leading zeros, no "+", no "-0".
EVENT_LINE = re.compile(rb"EVENT (0|[1-9][0-9]*) (0|-?[1-9][0-9]*)\n")
MAX_LINE_BYTES = 64
MAX_DELTA = 1000


class Checkpoint(NamedTuple):
    """The only row of the table ``checkpoint``: the last event that was applied, and the sum of all deltas."""

    id: int = 1
    last: int = -1
    total: int = 0


class Entry(NamedTuple):
    """A row of the table ``ledger``: an event that was applied."""

    seq: int
    delta: int


class State(NamedTuple):
    """The rows of both tables. ``State()`` is a new store."""

    checkpoint: tuple[Checkpoint, ...] = (Checkpoint(),)
    ledger: tuple[Entry, ...] = ()


class Error(Enum):
    """The result of a call that raises. The value is the name of the exception class."""

    BAD_LINE = "BadLine"
    CONFLICT = "Conflict"
    GAP = "Gap"


# Operations


def apply_event(state: State, seq: int, delta: int) -> tuple[State, bool | Error]:
    """Apply the next event. A known event changes nothing, and is a conflict if its delta differs."""
    (checkpoint,) = state.checkpoint
    if seq > checkpoint.last + 1:
        return state, Error.GAP
    if seq <= checkpoint.last:
        return state, (False if state.ledger[seq].delta == delta else Error.CONFLICT)
    advanced = Checkpoint(last=seq, total=checkpoint.total + delta)
    return State((advanced,), (*state.ledger, Entry(seq, delta))), True


def consume_line(state: State, line: bytes) -> tuple[State, bytes | Error]:
    """Apply the event of a line and return its acknowledgment. A duplicate is acknowledged, too."""
    event = parse_line(line)
    if event is None:
        return state, Error.BAD_LINE
    state, result = apply_event(state, event.seq, event.delta)
    if isinstance(result, Error):
        return state, result
    return state, b"ACK %d\n" % event.seq


def receive(state: State, sent: bytes) -> tuple[State, bytes]:
    """Run a session with a publisher that sends these bytes and closes. Return everything that it gets back."""
    messages = []
    final = state
    for after, message in session(state, sent):
        messages.append(message)
        final = after
    return final, b"".join(messages)


def session(state: State, sent: bytes) -> Iterator[tuple[State, bytes]]:
    """Yield each message of the receiver with the state at that time: RESUME, then an ACK per line until an error."""
    yield state, b"RESUME %d\n" % state.checkpoint[0].last
    for line in complete_lines(sent):
        state, result = consume_line(state, line)
        if isinstance(result, Error):
            return
        yield state, result


def first_line_of_a_session(state: State, sent: bytes) -> State:
    """Return the state after the first transaction of ``receive``."""
    return receive(state, b"".join(complete_lines(sent)[:1]))[0]


def migrated(state: State) -> State:
    """Return what ``open_store`` makes of an old file. Any column or table that the file lacks has its default here."""
    return state


def seen_at(hook: str, before: State, after: State) -> State:
    """Return the rows that a call's own connection sees at a prescribed hook. The cursor advances last."""
    if hook == "after-total":
        return State((after.checkpoint[0]._replace(last=before.checkpoint[0].last),), after.ledger)
    return after


# The line protocol


def complete_lines(data: bytes) -> list[bytes]:
    """Split after every LF, and drop what follows the last one."""
    return [line + b"\n" for line in data.split(b"\n")[:-1]]


def format_line(seq: int, delta: int) -> bytes:
    """Return the line that carries this event."""
    return b"EVENT %d %d\n" % (seq, delta)


def parse_line(line: bytes) -> Entry | None:
    """Return the event of a line, or None if the line is malformed."""
    match = EVENT_LINE.fullmatch(line)
    if match is None or len(line) > MAX_LINE_BYTES:
        return None
    event = Entry(seq=int(match[1]), delta=int(match[2]))
    return event if abs(event.delta) <= MAX_DELTA else None
