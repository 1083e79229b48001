"""Resumable event receiver backed by SQLite.

Everything that has to be given back (the store, a transaction, the network
connection) is wrapped in a context manager, so the functions that use them
only describe the normal course of events.
"""

from __future__ import annotations

import asyncio
import re
import sqlite3
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress

Fault = Callable[[str], object]

LINE_LIMIT = 64

# No leading zeros, no "+", no "-0", and exactly one LF at the end.
EVENT_LINE = re.compile(rb"EVENT (0|[1-9][0-9]*) (0|-?[1-9][0-9]{0,3})\n")

SCHEMA = (
    """
    CREATE TABLE IF NOT EXISTS checkpoint (
        id    INTEGER PRIMARY KEY CHECK (id = 1),
        last  INTEGER NOT NULL,
        total INTEGER NOT NULL
    )
    """,
    """
    CREATE TABLE IF NOT EXISTS ledger (
        seq   INTEGER PRIMARY KEY,
        delta INTEGER NOT NULL
    )
    """,
    # Only fills an empty table; a restart must find its old position again.
    """
    INSERT INTO checkpoint (id, last, total)
    SELECT 1, -1, 0 WHERE NOT EXISTS (SELECT * FROM checkpoint)
    """,
)


class Conflict(Exception):
    """Known sequence number, different content."""


class Gap(Exception):
    """At least one event before this one is missing."""


class ResyncRequired(Exception):
    """The next event needed has already been dropped from the log."""


class BadLine(ValueError):
    """Malformed frame."""


def parse_line(data: bytes) -> tuple[int, int]:
    match = EVENT_LINE.fullmatch(data)
    if match is None or len(data) > LINE_LIMIT:
        raise BadLine(f"malformed line: {bytes(data[:LINE_LIMIT])!r}")
    seq, delta = int(match[1]), int(match[2])
    if abs(delta) > 1000:
        raise BadLine(f"delta {delta} is outside -1000..1000")
    return seq, delta


@contextmanager
def transaction(con: sqlite3.Connection) -> Iterator[None]:
    """Commit at the end of the block, roll back if anything goes wrong."""
    con.execute("BEGIN IMMEDIATE")
    try:
        yield
        con.execute("COMMIT")
    except BaseException:
        # SQLite ends the transaction itself after some errors. The caller
        # should see that first error, not a complaint about the ROLLBACK.
        with suppress(sqlite3.Error):
            con.execute("ROLLBACK")
        raise


def open_store(path) -> sqlite3.Connection:
    """Open (and on first use set up) the store. The caller closes it."""
    con = sqlite3.connect(path, isolation_level=None)
    try:
        with transaction(con):
            for statement in SCHEMA:
                con.execute(statement)
    except BaseException:
        con.close()
        raise
    return con


@contextmanager
def store(path) -> Iterator[sqlite3.Connection]:
    """The store for the length of a block ("with con" would not close it)."""
    con = open_store(path)
    try:
        yield con
    finally:
        con.close()


def checkpoint(con: sqlite3.Connection) -> tuple[int, int]:
    return con.execute("SELECT last, total FROM checkpoint WHERE id = 1").fetchone()


def apply_event(
    con: sqlite3.Connection, seq: int, delta: int, fault: Fault | None = None
) -> bool:
    """Apply an event exactly once; False means it had been applied before."""
    if seq < 0:
        raise ValueError(f"sequence numbers start at 0, got {seq}")
    fault = fault or (lambda point: None)

    with transaction(con):
        last, _ = checkpoint(con)
        if seq > last + 1:
            raise Gap(f"got {seq} while waiting for {last + 1}")
        if seq <= last:
            known = con.execute("SELECT delta FROM ledger WHERE seq = ?", (seq,))
            if known.fetchone() != (delta,):
                raise Conflict(f"event {seq} was processed with another delta")
            return False

        con.execute("INSERT INTO ledger (seq, delta) VALUES (?, ?)", (seq, delta))
        con.execute("UPDATE checkpoint SET total = total + ? WHERE id = 1", (delta,))
        fault("after-total")
        con.execute("UPDATE checkpoint SET last = ? WHERE id = 1", (seq,))

    fault("after-commit")
    return True


def replay(log: list[tuple[int, int]], cursor: int, limit: int) -> list[tuple[int, int]]:
    """The publisher's side: the next entries after `cursor`, at most `limit`."""
    if len(log) not in range(1, 129):
        raise ValueError("log must hold 1 to 128 entries")
    if limit not in range(1, 17):
        raise ValueError("limit must be between 1 and 16")

    start = log[0][0]
    if [seq for seq, _ in log] != list(range(start, start + len(log))):
        raise ValueError("log entries must be consecutive")

    # Index of the first entry the receiver has not seen yet.
    offset = cursor + 1 - start
    if offset < 0:
        raise ResyncRequired(f"log starts at {start}, but {cursor + 1} is needed")
    return log[offset : offset + limit]


def consume_line(
    con: sqlite3.Connection, data: bytes, fault: Fault | None = None
) -> bytes:
    """Handle one frame. Returning at all means that the event is committed."""
    seq, delta = parse_line(data)
    apply_event(con, seq, delta, fault)
    return f"ACK {seq}\n".encode("ascii")


@asynccontextmanager
async def connection(
    host: str, port: int, timeout: float
) -> AsyncIterator[tuple[asyncio.StreamReader, asyncio.StreamWriter]]:
    async with asyncio.timeout(timeout):
        reader, writer = await asyncio.open_connection(host, port, limit=LINE_LIMIT)
    try:
        yield reader, writer
    finally:
        writer.close()
        try:
            async with asyncio.timeout(timeout):
                await writer.wait_closed()
        except OSError:  # TimeoutError included
            # The peer is gone or has stopped reading: drop the socket.
            writer.transport.abort()


async def next_line(reader: asyncio.StreamReader, timeout: float) -> bytes | None:
    """The next line with its LF, or None after a clean end of the stream."""
    try:
        async with asyncio.timeout(timeout):
            return await reader.readuntil(b"\n")
    except asyncio.IncompleteReadError as error:
        if not error.partial:
            return None
        raise BadLine(f"stream ended inside a line: {error.partial!r}") from error
    except asyncio.LimitOverrunError as error:
        raise BadLine(f"line exceeds {LINE_LIMIT} bytes") from error


async def run_client(
    path, host: str, port: int, timeout: float, fault: Fault | None = None
) -> tuple[int, int]:
    """Run one session and return (last, total) when the publisher hangs up.

    Every network wait gets the full `timeout`. Any error ends the session;
    reconnecting is up to the caller.
    """
    with store(path) as con:
        async with connection(host, port, timeout) as (reader, writer):

            async def send(data: bytes) -> None:
                writer.write(data)
                async with asyncio.timeout(timeout):
                    await writer.drain()

            last, _ = checkpoint(con)
            await send(f"RESUME {last}\n".encode("ascii"))
            while (line := await next_line(reader, timeout)) is not None:
                await send(consume_line(con, line, fault))

        return checkpoint(con)
