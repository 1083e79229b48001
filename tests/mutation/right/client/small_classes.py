"""Event receiver whose progress outlives the process.

Event       one line of the protocol
Store       total, cursor and ledger in a SQLite file
RetainedLog the part of the publisher's history that can still be replayed
Publisher   the TCP connection to the publisher

The functions at the end of the module are the public interface.
"""

import asyncio
import sqlite3
from typing import NamedTuple


class Conflict(Exception):
    """The same sequence number was used for two different events."""


class Gap(Exception):
    """The event skips over others that have not been processed."""


class ResyncRequired(Exception):
    """Replaying is impossible because older events are no longer retained."""


class BadLine(ValueError):
    """The frame does not follow the line protocol."""


class Event(NamedTuple):
    seq: int
    delta: int

    MAX_BYTES = 64

    @classmethod
    def decode(cls, data):
        if len(data) > cls.MAX_BYTES:
            raise BadLine("line too long")
        try:
            _, seq, delta = data.split(b" ")
            event = cls(int(seq), int(delta))
        except ValueError:
            raise BadLine(f"cannot read {data!r}") from None
        # int() is generous ("+7", "007", "1_0", "7\r\n"). Every event has just
        # one valid spelling, so writing it again has to give the same bytes.
        if event.encode() != data:
            raise BadLine(f"not in the agreed form: {data!r}")
        if event.seq < 0 or abs(event.delta) > 1000:
            raise BadLine(f"value out of range: {data!r}")
        return event

    def encode(self):
        return b"EVENT %d %d\n" % self


class Store:
    """Works on a connection that belongs to the caller; never closes it."""

    def __init__(self, con):
        self.con = con

    def create(self):
        self.con.execute(
            "CREATE TABLE IF NOT EXISTS checkpoint"
            " (id INTEGER PRIMARY KEY, last INTEGER NOT NULL, total INTEGER NOT NULL)"
        )
        self.con.execute(
            "CREATE TABLE IF NOT EXISTS ledger"
            " (seq INTEGER PRIMARY KEY, delta INTEGER NOT NULL)"
        )
        if self.position() is None:
            # OR IGNORE: another process may have been quicker.
            self.con.execute("INSERT OR IGNORE INTO checkpoint VALUES (1, -1, 0)")

    def position(self):
        """(last, total), or None in a store that was never set up."""
        return self.con.execute(
            "SELECT last, total FROM checkpoint WHERE id = 1"
        ).fetchone()

    def apply(self, event, fault):
        """Store a new event and return True; return False for a known one."""
        self.con.execute("BEGIN IMMEDIATE")
        try:
            is_new = self._is_new(event)
            if is_new:
                self._write(event, fault)
            self.con.execute("COMMIT")
        except BaseException:
            self._rollback()
            raise
        if is_new and fault:
            fault("after-commit")
        return is_new

    def _is_new(self, event):
        last, _ = self.position()
        if event.seq == last + 1:
            return True
        if event.seq > last + 1:
            raise Gap(f"event {event.seq} arrived, but {last + 1} is next")
        known = self.con.execute(
            "SELECT seq, delta FROM ledger WHERE seq = ?", (event.seq,)
        ).fetchone()
        if known != event:
            raise Conflict(f"ledger has {known}, received {tuple(event)}")
        return False

    def _write(self, event, fault):
        self.con.execute("INSERT INTO ledger (seq, delta) VALUES (?, ?)", event)
        self.con.execute(
            "UPDATE checkpoint SET total = total + ? WHERE id = 1", (event.delta,)
        )
        if fault:
            fault("after-total")
        self.con.execute("UPDATE checkpoint SET last = ? WHERE id = 1", (event.seq,))

    def _rollback(self):
        try:
            self.con.execute("ROLLBACK")
        except sqlite3.Error:
            pass  # already rolled back by SQLite; the first error matters more


class RetainedLog:
    MAX_ENTRIES = 128
    MAX_BATCH = 16

    def __init__(self, entries):
        # Without entries we cannot tell "nothing happened yet" from
        # "everything was thrown away".
        if not 1 <= len(entries) <= self.MAX_ENTRIES:
            raise ValueError(f"need 1 to {self.MAX_ENTRIES} entries")
        for (before, _), (after, _) in zip(entries, entries[1:]):
            if after != before + 1:
                raise ValueError(f"{after} does not follow {before}")
        self.entries = entries
        self.first = entries[0][0]

    def after(self, cursor, limit):
        if not 1 <= limit <= self.MAX_BATCH:
            raise ValueError(f"a batch has 1 to {self.MAX_BATCH} entries")
        if cursor < self.first - 1:
            raise ResyncRequired(f"nothing retained before {self.first}")
        return [entry for entry in self.entries if entry[0] > cursor][:limit]


class Publisher:
    """One TCP connection; `timeout` applies to every single wait."""

    def __init__(self, reader, writer, timeout):
        self.reader = reader
        self.writer = writer
        self.timeout = timeout

    @classmethod
    async def connect(cls, host, port, timeout):
        opening = asyncio.open_connection(host, port, limit=Event.MAX_BYTES)
        reader, writer = await asyncio.wait_for(opening, timeout)
        return cls(reader, writer, timeout)

    async def send(self, line):
        self.writer.write(line)
        await asyncio.wait_for(self.writer.drain(), self.timeout)

    async def receive(self):
        """The next line, possibly cut off by the end of the stream, or b""."""
        try:
            return await asyncio.wait_for(
                self.reader.readuntil(b"\n"), self.timeout
            )
        except asyncio.IncompleteReadError as end:
            return end.partial
        except asyncio.LimitOverrunError:
            raise BadLine("line too long") from None

    async def close(self):
        self.writer.close()
        try:
            await asyncio.wait_for(self.writer.wait_closed(), self.timeout)
        except OSError:  # also a TimeoutError: stop waiting for the peer
            self.writer.transport.abort()


def parse_line(data):
    """Return (seq, delta) of a frame or raise BadLine."""
    return tuple(Event.decode(data))


def open_store(path):
    """Return a connection to the store at `path`. The caller closes it."""
    con = sqlite3.connect(path, isolation_level=None)
    try:
        Store(con).create()
    except BaseException:
        con.close()
        raise
    return con


def apply_event(con, seq, delta, fault=None):
    """Process an event; False if it had already been processed."""
    return Store(con).apply(Event(seq, delta), fault)


def replay(log, cursor, limit):
    """Return at most `limit` entries of `log` that are newer than `cursor`."""
    return RetainedLog(log).after(cursor, limit)


def consume_line(con, data, fault=None):
    """Process a frame and return its ACK line."""
    event = Event.decode(data)
    Store(con).apply(event, fault)
    return b"ACK %d\n" % event.seq


async def run_client(path, host, port, timeout, fault=None):
    """Serve one connection to its end and return (last, total)."""
    con = open_store(path)
    try:
        store = Store(con)
        publisher = await Publisher.connect(host, port, timeout)
        try:
            last, _ = store.position()
            await publisher.send(b"RESUME %d\n" % last)
            while line := await publisher.receive():
                await publisher.send(consume_line(con, line, fault))
        finally:
            await publisher.close()
        return store.position()
    finally:
        con.close()
