"""Replays the history of the event receivers on ``model/client.py``.

The feed never changes an event, so a world is just a checkpoint. The model gets only the end of the ledger, with the
events numbered from there. For example, event 1000 after event 999 is event 1 after event 0.
"""

import re
import zlib
from collections.abc import Iterator, Sequence

from chaos.fleet.history import Event, Record
from chaos.fleet.system import Step, breach_in, require_same
from model.arguments import History
from model.calls import REOPEN, Call
from model.client import MAX_DELTA, Checkpoint, Entry, State, format_line
from model.operations import OPERATIONS
from model.transitions import Transition


def delta_of(seq: int) -> int:
    return zlib.crc32(b"%d" % seq) % (2 * MAX_DELTA + 1) - MAX_DELTA


class FeedReplay:
    initial = Checkpoint()

    def __init__(self) -> None:
        self._offered = 0
        self._acknowledged: dict[str, int] = {}
        """By session. Its receiver reads the next RESUME from the store only after that ACK."""

    def step(self, world: Checkpoint, record: Record) -> Step[Checkpoint]:
        if record.function == "run_client":
            latest_events = range(world.last - 3, world.last + 1)  # for the report; a session names no event
            return Step(world, None, [world.last, world.total], latest_events)
        if record.function == "resume":
            # The receiver may have read the store long before the feed has accepted its connection.
            told = record.end and record.end["result"]
            is_true = isinstance(told, int) and self._acknowledged.get(record.who, -1) <= told <= world.last
            return Step(world, None, told if is_true else world.last, [world.last])

        (seq,) = record.arguments
        first = max(0, min(seq, world.last))
        ledger = (Entry(0, delta_of(first)),) if world.last >= 0 else ()
        before = State((Checkpoint(last=len(ledger) - 1, total=sum(entry.delta for entry in ledger)),), ledger)
        transition = Transition(History(before), Call("consume_line", format_line(seq - first, delta_of(seq))))
        (old,), (new,) = before.checkpoint, transition.after.checkpoint
        after = world._replace(last=world.last + new.last - old.last, total=world.total + new.total - old.total)
        result = f"ACK {seq}\n" if transition.result == b"ACK %d\n" % (seq - first) else transition.result
        call = Call("consume_line", format_line(seq, delta_of(seq)))
        return Step(after, call, result, [seq], transition.changes_state, breach_in(transition))

    def compare(self, world: Checkpoint, audit: Event) -> None:
        actual = State(tuple(map(Checkpoint._make, audit["checkpoint"])), tuple(map(Entry._make, audit["ledger"])))
        expected = State((world,), tuple(Entry(seq, delta_of(seq)) for seq in range(audit["first"], world.last + 1)))
        items = sorted({entry.seq for entry in {*actual.ledger} ^ {*expected.ledger}})
        recent = [entry.seq for entry in expected.ledger] or [world.last]
        require_same(actual, expected, "the rows are not what the calls explain: rows", items or recent)

    def settle(self, world: Checkpoint) -> Checkpoint:
        return world

    def note(self, event: Event) -> None:
        if event["kind"] == "offer":
            self._offered += 1
        elif ack := re.fullmatch(r"ACK (\d+)\n", str(event.get("result"))):
            self._acknowledged[event["who"]] = int(ack[1])

    def backlog(self, world: Checkpoint) -> int:
        return self._offered - 1 - world.last

    def conclude(self, world: Checkpoint) -> int:  # noqa: ARG002 - the rows are the effects, and no event is given up
        return 0

    def sequences(self, calls: Sequence[tuple[Record, Step[Checkpoint]]]) -> Iterator[list[Call]]:
        """Yield the lines, numbered from 0, and then the same with the store reopened before each."""
        lines = [record for record, step in calls if step.call]
        first = min((record.arguments[0] for record in lines), default=0)
        plain = []
        for record in lines:
            (seq,) = record.arguments
            call = Call("consume_line", format_line(seq - first, delta_of(seq)))
            plain.append(call.with_kill(record.hook) if record.hook in OPERATIONS[call.operation].hooks else call)
        yield plain
        yield [each for call in plain for each in (REOPEN, call)]
