"""Receiver for the stock events of one ordered stream.

A publisher sends lines such as ``EVENT 0 7``.  Every event is stored in SQLite
together with the cursor, in one transaction, and acknowledged only after the
commit.  A new process that opens the same file continues where the old one
stopped.
"""

import asyncio
import sqlite3

MAX_LINE = 64  # bytes, the LF included
MAX_DELTA = 1000
MAX_LOG = 128
MAX_BATCH = 16


class Conflict(Exception):
    """A known sequence number came again with another delta."""


class Gap(Exception):
    """At least one event before this one is missing."""


class ResyncRequired(Exception):
    """The log no longer holds the event that follows the cursor."""


class BadLine(ValueError):
    """The bytes are not exactly one EVENT line."""


def parse_number(digits):
    """Read a decimal number without sign and without leading zeros."""
    if not digits:
        raise BadLine("number is missing")
    if len(digits) > 1 and digits[0] == ord("0"):
        raise BadLine("leading zero")
    value = 0
    for byte in digits:
        if not ord("0") <= byte <= ord("9"):
            raise BadLine("not a digit: %r" % chr(byte))
        value = value * 10 + byte - ord("0")
    return value


def parse_line(data):
    """Return (seq, delta) of one line, or raise BadLine."""
    if len(data) > MAX_LINE:
        raise BadLine("line is longer than %d bytes" % MAX_LINE)
    if not data.endswith(b"\n"):
        raise BadLine("line does not end with LF")

    # A second LF, a CR or a doubled space all end up inside one of the fields
    # or change their number, so they are refused below.
    fields = data[:-1].split(b" ")
    if len(fields) != 3 or fields[0] != b"EVENT":
        raise BadLine("expected EVENT, sequence number and delta")

    seq = parse_number(fields[1])
    if fields[2].startswith(b"-"):
        delta = -parse_number(fields[2][1:])
        if delta == 0:
            raise BadLine("-0 is not allowed")
    else:
        delta = parse_number(fields[2])
    if abs(delta) > MAX_DELTA:
        raise BadLine("delta is out of range")
    return seq, delta


def open_store(path):
    """Open the store and create what is missing; existing rows stay as they are.

    The caller owns the connection and has to close it.
    """
    # isolation_level=None: sqlite3 never begins a transaction on its own.
    con = sqlite3.connect(path, isolation_level=None)
    try:
        con.execute(
            "CREATE TABLE IF NOT EXISTS checkpoint"
            " (id INTEGER PRIMARY KEY, last INTEGER NOT NULL, total INTEGER NOT NULL)"
        )
        con.execute(
            "CREATE TABLE IF NOT EXISTS ledger"
            " (seq INTEGER PRIMARY KEY, delta INTEGER NOT NULL)"
        )
        con.execute("INSERT OR IGNORE INTO checkpoint (id, last, total) VALUES (1, -1, 0)")
    except BaseException:
        con.close()
        raise
    return con


def read_checkpoint(con):
    return con.execute("SELECT last, total FROM checkpoint WHERE id = 1").fetchone()


def roll_back(con):
    """Undo the open transaction; never hide the error that led here."""
    try:
        if con.in_transaction:
            con.execute("ROLLBACK")
    except sqlite3.Error:
        pass


def apply_event(con, seq, delta, fault=None):
    """Apply one event.  True if it was new, False if it was already applied."""
    con.execute("BEGIN IMMEDIATE")
    try:
        last, _ = read_checkpoint(con)

        if seq > last + 1:
            raise Gap("expected %d, got %d" % (last + 1, seq))

        if seq <= last:
            row = con.execute("SELECT delta FROM ledger WHERE seq = ?", (seq,)).fetchone()
            if row is None or row[0] != delta:
                raise Conflict("event %d is already known with another delta" % seq)
            con.execute("ROLLBACK")  # nothing was written
            return False

        con.execute("INSERT INTO ledger (seq, delta) VALUES (?, ?)", (seq, delta))
        con.execute("UPDATE checkpoint SET total = total + ? WHERE id = 1", (delta,))
        if fault is not None:
            fault("after-total")
        con.execute("UPDATE checkpoint SET last = ? WHERE id = 1", (seq,))
        con.execute("COMMIT")
    except BaseException:
        roll_back(con)
        raise

    # Outside the try: the event is durable now and there is nothing to undo.
    if fault is not None:
        fault("after-commit")
    return True


def replay(log, cursor, limit):
    """Return at most `limit` items of the publisher's log that follow `cursor`."""
    if not 1 <= len(log) <= MAX_LOG:
        raise ValueError("log must hold 1 to %d items" % MAX_LOG)
    if not 1 <= limit <= MAX_BATCH:
        raise ValueError("limit must be 1 to %d" % MAX_BATCH)
    if cursor < -1:
        raise ValueError("cursor must be -1 or more")
    first = log[0][0]
    for offset, item in enumerate(log):
        if item[0] != first + offset:
            raise ValueError("log is not contiguous")

    if cursor + 1 < first:
        raise ResyncRequired("event %d is gone, the log starts at %d" % (cursor + 1, first))

    batch = []
    for item in log:
        if item[0] > cursor and len(batch) < limit:
            batch.append(item)
    return batch


def consume_line(con, data, fault=None):
    """Apply one line and return its ACK.  Duplicates are acknowledged as well."""
    seq, delta = parse_line(data)
    apply_event(con, seq, delta, fault)
    return b"ACK %d\n" % seq


async def read_line(reader, timeout):
    """Return the next line, b"" at the end of the stream."""
    try:
        return await asyncio.wait_for(reader.readline(), timeout)
    except ValueError as error:  # readline's way to say that the limit was hit
        raise BadLine("line is longer than %d bytes" % MAX_LINE) from error


async def close_writer(writer, timeout):
    """Close the connection without hiding the result or error of the session."""
    writer.close()
    try:
        await asyncio.wait_for(writer.wait_closed(), timeout)
    except asyncio.TimeoutError:
        writer.transport.abort()
    except OSError:
        pass  # the peer was faster


async def run_client(path, host, port, timeout, fault=None):
    """Serve one connection until the publisher closes it; return (last, total).

    `timeout` limits each single network wait, not the whole session.  There is
    no retry in here: to reconnect, call run_client again.
    """
    con = open_store(path)
    try:
        reader, writer = await asyncio.wait_for(
            asyncio.open_connection(host, port, limit=MAX_LINE), timeout
        )
        try:
            last, _ = read_checkpoint(con)
            writer.write(b"RESUME %d\n" % last)
            await asyncio.wait_for(writer.drain(), timeout)

            while True:
                line = await read_line(reader, timeout)
                if not line:
                    break
                # Any error ends the connection: going on with the next line
                # could hide a lost event.
                writer.write(consume_line(con, line, fault))
                await asyncio.wait_for(writer.drain(), timeout)
        finally:
            await close_writer(writer, timeout)
        return read_checkpoint(con)
    finally:
        con.close()
