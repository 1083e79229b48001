"""Stock event receiver whose rules live in SQL.

The database decides whether an event is the next one, a duplicate, a conflict
or a gap; Python only moves bytes and turns the decision into a return value.
"""
import asyncio
import re
import sqlite3
from contextlib import closing, suppress

LINE_LIMIT = 64
INT64_MAX = 2**63 - 1

EVENT = re.compile(rb"EVENT (0|[1-9][0-9]*) (0|-?[1-9][0-9]{0,2}|-?1000)\n")

SCHEMA = """
BEGIN IMMEDIATE;

CREATE TABLE IF NOT EXISTS checkpoint (
    id    INTEGER PRIMARY KEY CHECK (id = 1),
    last  INTEGER NOT NULL DEFAULT -1 CHECK (last >= -1),
    total INTEGER NOT NULL DEFAULT 0
);

CREATE TABLE IF NOT EXISTS ledger (
    seq   INTEGER PRIMARY KEY CHECK (seq >= 0),
    delta INTEGER NOT NULL CHECK (delta BETWEEN -1000 AND 1000)
);

-- Only a new file gets the initial row.
INSERT INTO checkpoint (id) VALUES (1) ON CONFLICT (id) DO NOTHING;

COMMIT;
"""

# Inserts (and returns) a row only if the event is the next one.
RECORD_IF_NEXT = """
INSERT INTO ledger (seq, delta)
SELECT :seq, :delta FROM checkpoint WHERE id = 1 AND last + 1 = :seq
RETURNING seq
"""

# Why was the event not recorded?
EXPLAIN = """
SELECT CASE
         WHEN :seq > last + 1 THEN 'gap'
         WHEN EXISTS (SELECT 1 FROM ledger WHERE seq = :seq AND delta = :delta)
              THEN 'duplicate'
         ELSE 'conflict'
       END,
       last
  FROM checkpoint
 WHERE id = 1
"""

ADD_TO_TOTAL = """
UPDATE checkpoint
   SET total = total + (SELECT delta FROM ledger WHERE seq = :seq)
 WHERE id = 1
"""

ADVANCE_LAST = "UPDATE checkpoint SET last = last + 1 WHERE id = 1"

STATE = "SELECT last, total FROM checkpoint WHERE id = 1"


class Conflict(Exception):
    pass


class Gap(Exception):
    pass


class ResyncRequired(Exception):
    pass


class BadLine(ValueError):
    pass


def parse_line(data):
    match = EVENT.fullmatch(data) if len(data) <= LINE_LIMIT else None
    if match is None:
        raise BadLine(f"not an event line: {data[:LINE_LIMIT]!r}")
    return int(match[1]), int(match[2])


def open_store(path):
    con = sqlite3.connect(path, isolation_level=None)
    try:
        con.executescript(SCHEMA)
    except BaseException:
        con.close()
        raise
    return con


def apply_event(con, seq, delta, fault=None):
    """Return True for a new event and False for a repeated one."""
    # A line may carry a number that SQLite cannot hold. It is a gap in any
    # case, and still one after clamping.
    event = {"seq": min(seq, INT64_MAX), "delta": delta}

    con.execute("BEGIN IMMEDIATE")
    try:
        # fetchall, because an unfinished RETURNING would block the COMMIT.
        is_new = bool(con.execute(RECORD_IF_NEXT, event).fetchall())
        if is_new:
            con.execute(ADD_TO_TOTAL, event)
            if fault:
                fault("after-total")
            con.execute(ADVANCE_LAST)
        else:
            reason, last = con.execute(EXPLAIN, event).fetchone()
            if reason == "gap":
                raise Gap(f"got event {seq} after {last}")
            if reason == "conflict":
                raise Conflict(f"event {seq} was stored with a different delta")
        con.execute("COMMIT")
    except BaseException:
        # SQLite may have rolled back by itself; the first error matters.
        with suppress(sqlite3.Error):
            con.execute("ROLLBACK")
        raise

    if is_new and fault:
        fault("after-commit")
    return is_new


def replay(log, cursor, limit):
    """Items after the cursor, at most limit, from the publisher's kept log."""
    if not 1 <= len(log) <= 128 or not 1 <= limit <= 16:
        raise ValueError("need 1-128 log items and a limit of 1-16")
    first = log[0][0]
    if [seq for seq, _ in log] != list(range(first, first + len(log))):
        raise ValueError("log items are not consecutive")
    if cursor < first - 1:
        raise ResyncRequired(f"log starts at {first}, cursor is {cursor}")
    start = cursor + 1 - first
    return log[start:start + limit]


def consume_line(con, data, fault=None):
    seq, delta = parse_line(data)
    apply_event(con, seq, delta, fault)
    return f"ACK {seq}\n".encode("ascii")


async def run_client(path, host, port, timeout, fault=None):
    """Handle one connection up to its end and return (last, total)."""

    def limited(awaitable):
        return asyncio.wait_for(awaitable, timeout)

    with closing(open_store(path)) as con:
        reader, writer = await limited(
            asyncio.open_connection(host, port, limit=LINE_LIMIT))
        try:
            (resume,) = con.execute(
                "SELECT 'RESUME ' || last || char(10) FROM checkpoint WHERE id = 1"
            ).fetchone()
            writer.write(resume.encode("ascii"))
            await limited(writer.drain())

            while line := await limited(next_line(reader)):
                writer.write(consume_line(con, line, fault))
                await limited(writer.drain())
        finally:
            writer.close()
            try:
                await limited(writer.wait_closed())
            except OSError:  # includes TimeoutError
                writer.transport.abort()
        return con.execute(STATE).fetchone()


async def next_line(reader):
    try:
        return await reader.readline()
    except ValueError as exc:
        raise BadLine("line too long") from exc
