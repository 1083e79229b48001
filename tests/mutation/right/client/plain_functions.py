"""Receiver for an ordered stream of stock changes that survives a restart.

The total and the processing cursor live in one SQLite file and always change
in the same transaction. An ACK is only sent once that transaction has been
committed, so an event whose ACK got lost can safely be delivered again.
"""

import asyncio
import sqlite3

MAX_LINE = 64  # bytes, including the LF
MAX_DELTA = 1000
MAX_LOG = 128
MAX_BATCH = 16


class Conflict(Exception):
    """A sequence number came back with a different delta."""


class Gap(Exception):
    """An event arrived before the ones that precede it."""


class ResyncRequired(Exception):
    """The log no longer holds the events that follow the cursor."""


class BadLine(ValueError):
    """The bytes are not a valid EVENT line."""


def parse_number(text):
    """Read a decimal integer written in its only allowed form."""
    digits = text.removeprefix(b"-")
    if not digits.isdigit():
        raise BadLine(f"not a number: {text!r}")
    if digits.startswith(b"0") and text != b"0":
        raise BadLine(f"leading zero or negative zero: {text!r}")
    return int(text)


def parse_line(data):
    """Turn b"EVENT 0 7\\n" into (0, 7)."""
    if len(data) > MAX_LINE:
        raise BadLine(f"line is longer than {MAX_LINE} bytes")
    if not data.endswith(b"\n"):
        raise BadLine(f"line has no LF: {data!r}")

    parts = data[:-1].split(b" ")
    if len(parts) != 3 or parts[0] != b"EVENT":
        raise BadLine(f"not an EVENT line: {data!r}")

    seq = parse_number(parts[1])
    delta = parse_number(parts[2])
    if seq < 0:
        raise BadLine(f"negative sequence number: {seq}")
    if not -MAX_DELTA <= delta <= MAX_DELTA:
        raise BadLine(f"delta out of range: {delta}")
    return seq, delta


def open_store(path):
    """Open the store, creating the tables and the first row if missing."""
    # isolation_level=None: sqlite3 never issues a BEGIN of its own.
    con = sqlite3.connect(path, isolation_level=None)
    try:
        con.execute(
            "CREATE TABLE IF NOT EXISTS checkpoint ("
            " id INTEGER PRIMARY KEY CHECK (id = 1),"
            " last INTEGER NOT NULL,"
            " total INTEGER NOT NULL)"
        )
        con.execute(
            "CREATE TABLE IF NOT EXISTS ledger ("
            " seq INTEGER PRIMARY KEY,"
            " delta INTEGER NOT NULL)"
        )
        # An existing row is the memory of the previous process: keep it.
        con.execute(
            "INSERT OR IGNORE INTO checkpoint (id, last, total) VALUES (1, -1, 0)"
        )
    except BaseException:
        con.close()
        raise
    return con


def read_checkpoint(con):
    """Return (last, total)."""
    return con.execute("SELECT last, total FROM checkpoint WHERE id = 1").fetchone()


def check_duplicate(con, seq, delta):
    """Raise Conflict unless the event was processed with the same delta."""
    row = con.execute("SELECT delta FROM ledger WHERE seq = ?", (seq,)).fetchone()
    if row is None or row[0] != delta:
        raise Conflict(f"event {seq} with delta {delta} does not match the ledger")


def rollback(con):
    """Undo the open transaction without hiding the error that led here."""
    try:
        con.execute("ROLLBACK")
    except sqlite3.Error:
        pass  # SQLite has already ended the transaction itself


def apply_event(con, seq, delta, fault=None):
    """Process one event. True if it was new, False if it was a duplicate."""
    con.execute("BEGIN IMMEDIATE")
    try:
        last, _ = read_checkpoint(con)
        if seq > last + 1:
            raise Gap(f"expected event {last + 1}, got {seq}")
        if seq <= last:
            check_duplicate(con, seq, delta)
            con.execute("ROLLBACK")  # nothing was written
            return False

        con.execute("INSERT INTO ledger (seq, delta) VALUES (?, ?)", (seq, delta))
        con.execute("UPDATE checkpoint SET total = total + ? WHERE id = 1", (delta,))
        if fault is not None:
            fault("after-total")
        con.execute("UPDATE checkpoint SET last = ? WHERE id = 1", (seq,))
        con.execute("COMMIT")
    except BaseException:
        rollback(con)
        raise

    # From here on the event is stored, whatever happens to the process.
    if fault is not None:
        fault("after-commit")
    return True


def replay(log, cursor, limit):
    """Return up to `limit` log entries that come after `cursor`."""
    if not 1 <= len(log) <= MAX_LOG:
        raise ValueError(f"the log must have 1 to {MAX_LOG} entries")
    if not 1 <= limit <= MAX_BATCH:
        raise ValueError(f"limit must be 1 to {MAX_BATCH}")
    first = log[0][0]
    for position, (seq, _) in enumerate(log):
        if seq != first + position:
            raise ValueError(f"the log is not consecutive at {seq}")

    if cursor + 1 < first:
        raise ResyncRequired(f"event {cursor + 1} is gone, the log starts at {first}")
    newer = [entry for entry in log if entry[0] > cursor]
    return newer[:limit]


def consume_line(con, data, fault=None):
    """Process one line and return the ACK to send for it."""
    seq, delta = parse_line(data)
    apply_event(con, seq, delta, fault)
    return b"ACK %d\n" % seq


async def read_line(reader, timeout):
    """Read one line; b"" once the publisher has closed the connection."""
    try:
        return await asyncio.wait_for(reader.readline(), timeout)
    except ValueError as error:  # readline() ran over the StreamReader limit
        raise BadLine(f"line is longer than {MAX_LINE} bytes") from error


async def send(writer, data, timeout):
    writer.write(data)
    await asyncio.wait_for(writer.drain(), timeout)


async def close(writer, timeout):
    """Close the connection; a failure here must not hide an earlier error."""
    writer.close()
    try:
        await asyncio.wait_for(writer.wait_closed(), timeout)
    except OSError:  # includes TimeoutError
        writer.transport.abort()


async def run_client(path, host, port, timeout, fault=None):
    """Handle one connection until the publisher closes it.

    `timeout` limits each single network wait, not the whole session. There is
    no retry in here: to reconnect, call run_client again.
    """
    con = open_store(path)
    try:
        reader, writer = await asyncio.wait_for(
            asyncio.open_connection(host, port, limit=MAX_LINE), timeout
        )
        try:
            last, _ = read_checkpoint(con)
            await send(writer, b"RESUME %d\n" % last, timeout)
            while line := await read_line(reader, timeout):
                ack = consume_line(con, line, fault)
                await send(writer, ack, timeout)
        finally:
            await close(writer, timeout)
        return read_checkpoint(con)
    finally:
        con.close()
