"""A ``client.py``: how each operation of the model is a call of its functions."""

import asyncio
import contextlib
import socket
import sqlite3
from pathlib import Path
from typing import Any

from fencepost.exercises.client_model import STORE
from fencepost.exercises.model.client import Checkpoint, Entry, State
from fencepost.exercises.tables import Tables
from fencepost.failpoints import reach

MODEL = STORE
TABLES = Tables(State, checkpoint=Checkpoint, ledger=Entry)
CONTRACT = Path(__file__).parent / "contracts" / "client.md"
POWER_CUT = "durable"
client: Any = None
"""The module under test."""
latest = ["127.0.0.1", 0]
"""Where this process has listened."""


def open(path: str) -> sqlite3.Connection:
    return client.open_store(path)


def apply_event(con: sqlite3.Connection, seq: int, delta: int) -> bool:
    return client.apply_event(con, seq, delta, fault=reach)


def consume_line(con: sqlite3.Connection, line: bytes) -> bytes:
    return client.consume_line(con, line, fault=reach)


def receive(con: sqlite3.Connection, sent: bytes) -> bytes:
    return asyncio.run(session(con, sent))


async def session(con: sqlite3.Connection, sent: bytes) -> bytes:
    """All that ``run_client`` says, on the same file, to a publisher that sends this and then ends."""
    cursor = con.cursor()
    cursor.row_factory = None
    _, _, path = cursor.execute("PRAGMA database_list").fetchall()[0]
    loop, heard = asyncio.get_running_loop(), b""
    with listen() as server, contextlib.ExitStack() as stack:

        def publish() -> None:
            """Send all at once: whoever reads a bad line has read what follows, so no reset takes away his answers."""
            loop.remove_reader(server.fileno())
            connected.set_result(peer := stack.enter_context(server.accept()[0]))
            peer.settimeout(0)
            peer.sendall(sent)
            peer.shutdown(socket.SHUT_WR)

        connected = loop.create_future()
        loop.add_reader(server.fileno(), publish)
        with contextlib.suppress(client.Conflict, client.Gap, ValueError, EOFError):
            await client.run_client(path, *server.getsockname(), 5, fault=reach)
        async with asyncio.timeout(5):
            with contextlib.suppress(ConnectionError):
                while piece := await loop.sock_recv(await connected, 4096):
                    heard += piece
    return heard


def listen() -> socket.socket:
    """On the port of the last time. To find a free one takes long, as each that was used is kept for a minute."""
    try:
        server = socket.create_server(tuple(latest))
    except OSError:  # another process listens there
        server = socket.create_server((latest[0], 0))
    latest[:] = server.getsockname()
    server.settimeout(0)
    return server
