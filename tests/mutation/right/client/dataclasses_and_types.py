"""Resumable receiver for an ordered stream of stock changes.

The module is split into pure functions, which look at values and decide, and
``apply_event``, the only function that changes stored events.  The network part
at the end ties them together for a single connection.
"""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, closing, suppress
from dataclasses import dataclass
from os import PathLike
from typing import Final, NamedTuple, Optional, Union

LINE_LIMIT: Final = 64
DELTA_RANGE: Final = range(-1000, 1001)
LOG_SIZES: Final = range(1, 129)
BATCH_SIZES: Final = range(1, 17)

# Called with the name of a step; used to inject failures.
FaultHook = Optional[Callable[[str], object]]
StorePath = Union[str, "PathLike[str]"]


class Conflict(Exception):
    """A sequence number was reused for a different change."""


class Gap(Exception):
    """Events between the checkpoint and this event are missing."""


class ResyncRequired(Exception):
    """The retained log starts too late for this cursor."""


class BadLine(ValueError):
    """The received bytes do not follow the line protocol."""


class Event(NamedTuple):
    seq: int
    delta: int

    def encode(self) -> bytes:
        return f"EVENT {self.seq} {self.delta}\n".encode("ascii")


@dataclass(frozen=True)
class Checkpoint:
    last: int = -1
    total: int = 0

    @property
    def expected(self) -> int:
        return self.last + 1

    def advanced_by(self, event: Event) -> Checkpoint:
        return Checkpoint(last=event.seq, total=self.total + event.delta)


# --- Decisions: no I/O below this line -------------------------------------


def parse_line(data: bytes) -> Event:
    """Decode one frame.

    There is exactly one spelling for every event, so a frame is valid if
    encoding the result gives the same bytes again.  This rules out leading
    zeros, "+1", "-0", "1_000", CRLF and additional blanks.
    """
    if len(data) > LINE_LIMIT:
        raise BadLine(f"line exceeds {LINE_LIMIT} bytes")
    try:
        _, seq, delta = data.decode("ascii").split(" ")
        event = Event(int(seq), int(delta))
    except ValueError as error:
        raise BadLine(f"malformed line {data!r}") from error
    if event.encode() != data:
        raise BadLine(f"malformed line {data!r}")
    if event.seq < 0 or event.delta not in DELTA_RANGE:
        raise BadLine(f"number out of range in {data!r}")
    return event


def is_new(event: Event, checkpoint: Checkpoint, known_delta: int | None) -> bool:
    """Decide whether to apply the event; `known_delta` is the ledger's entry."""
    if event.seq > checkpoint.expected:
        raise Gap(f"expected event {checkpoint.expected}, received {event.seq}")
    if event.seq == checkpoint.expected:
        return True
    if event.delta != known_delta:
        raise Conflict(f"event {event.seq}: stored {known_delta}, received {event.delta}")
    return False


def replay(log: Sequence[tuple[int, int]], cursor: int, limit: int) -> list[tuple[int, int]]:
    """Select the next batch after `cursor` from the publisher's retained log."""
    if len(log) not in LOG_SIZES:
        raise ValueError(f"log must have 1 to 128 items, not {len(log)}")
    if limit not in BATCH_SIZES:
        raise ValueError(f"limit must be 1 to 16, not {limit}")
    if any(right[0] != left[0] + 1 for left, right in zip(log, log[1:])):
        raise ValueError("log must be contiguous")

    oldest = log[0][0]
    if oldest > cursor + 1:
        raise ResyncRequired(f"event {cursor + 1} needed, oldest retained is {oldest}")
    return [item for item in log if item[0] > cursor][:limit]


def ack(event: Event) -> bytes:
    return f"ACK {event.seq}\n".encode("ascii")


# --- Store ------------------------------------------------------------------


def open_store(path: StorePath) -> sqlite3.Connection:
    """Open or create the store.  The caller closes the connection."""
    con = sqlite3.connect(path, isolation_level=None)
    try:
        con.execute(
            """CREATE TABLE IF NOT EXISTS checkpoint (
                   id INTEGER PRIMARY KEY CHECK (id = 1),
                   last INTEGER NOT NULL,
                   total INTEGER NOT NULL
               )"""
        )
        con.execute(
            """CREATE TABLE IF NOT EXISTS ledger (
                   seq INTEGER PRIMARY KEY,
                   delta INTEGER NOT NULL
               )"""
        )
        start = Checkpoint()
        con.execute(
            "INSERT OR IGNORE INTO checkpoint (id, last, total) VALUES (1, ?, ?)",
            (start.last, start.total),
        )
    except BaseException:
        con.close()
        raise
    return con


def load_checkpoint(con: sqlite3.Connection) -> Checkpoint:
    row = con.execute("SELECT last, total FROM checkpoint WHERE id = 1").fetchone()
    return Checkpoint(*row)


def load_delta(con: sqlite3.Connection, seq: int) -> int | None:
    row = con.execute("SELECT delta FROM ledger WHERE seq = ?", (seq,)).fetchone()
    return None if row is None else row[0]


def apply_event(
    con: sqlite3.Connection, seq: int, delta: int, fault: FaultHook = None
) -> bool:
    """Store a new event with its effect, all or nothing.

    Returns False, and changes nothing, if the same event is already stored.
    """
    event = Event(seq, delta)
    notify = fault or (lambda step: None)

    con.execute("BEGIN IMMEDIATE")
    try:
        before = load_checkpoint(con)
        # Only look up what can be there: seq may be too large for SQLite.
        known_delta = load_delta(con, seq) if seq <= before.last else None
        new = is_new(event, before, known_delta)
        if new:
            after = before.advanced_by(event)
            con.execute("INSERT INTO ledger (seq, delta) VALUES (?, ?)", event)
            con.execute("UPDATE checkpoint SET total = ? WHERE id = 1", (after.total,))
            notify("after-total")
            con.execute("UPDATE checkpoint SET last = ? WHERE id = 1", (after.last,))
        con.execute("COMMIT")
    except BaseException:
        with suppress(sqlite3.Error):  # the original error is the one to report
            con.execute("ROLLBACK")
        raise

    if new:
        notify("after-commit")
    return new


def consume_line(con: sqlite3.Connection, data: bytes, fault: FaultHook = None) -> bytes:
    """Process one frame and return the ACK, which is valid only after the commit."""
    event = parse_line(data)
    apply_event(con, event.seq, event.delta, fault)
    return ack(event)


# --- Network ----------------------------------------------------------------


@dataclass(frozen=True)
class Connection:
    """A line connection on which every single wait is limited by `timeout`."""

    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    timeout: float

    async def send(self, data: bytes) -> None:
        self.writer.write(data)
        async with asyncio.timeout(self.timeout):
            await self.writer.drain()

    async def receive(self) -> bytes | None:
        """Return a line with its LF, or None after the last one."""
        try:
            async with asyncio.timeout(self.timeout):
                return await self.reader.readuntil(b"\n")
        except asyncio.IncompleteReadError as error:
            if error.partial:
                raise BadLine(f"stream ended inside a line: {error.partial!r}") from error
            return None
        except asyncio.LimitOverrunError as error:
            raise BadLine(f"line exceeds {LINE_LIMIT} bytes") from error

    async def close(self) -> None:
        self.writer.close()
        try:
            async with asyncio.timeout(self.timeout):
                await self.writer.wait_closed()
        except TimeoutError:
            self.writer.transport.abort()
        except OSError:
            pass  # already gone


@asynccontextmanager
async def connect(host: str, port: int, timeout: float) -> AsyncIterator[Connection]:
    async with asyncio.timeout(timeout):
        reader, writer = await asyncio.open_connection(host, port, limit=LINE_LIMIT)
    connection = Connection(reader, writer, timeout)
    try:
        yield connection
    finally:
        await connection.close()


async def run_client(
    path: StorePath, host: str, port: int, timeout: float, fault: FaultHook = None
) -> tuple[int, int]:
    """Receive events until the publisher closes the connection.

    Returns the stored (last, total).  Errors end the connection and reach the
    caller, who reconnects by calling this function again.
    """
    with closing(open_store(path)) as con:
        async with connect(host, port, timeout) as connection:
            await connection.send(f"RESUME {load_checkpoint(con).last}\n".encode("ascii"))
            while (line := await connection.receive()) is not None:
                await connection.send(consume_line(con, line, fault))
        final = load_checkpoint(con)
        return final.last, final.total
