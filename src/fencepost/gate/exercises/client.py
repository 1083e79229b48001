"""The adapter for the event receiver exercise: the check file for any solution that is written like ``client.py``.

``adapters`` adds a function for each transaction of the model. Reproducers show the source of all functions.
"""

import asyncio
import contextlib
import socket
import sqlite3
from typing import Any

from fencepost.gate.exercises.client_model import RECEIVER
from fencepost.gate.exercises.model.client import State
from fencepost.gate.exercises.model.tables import row_types
from fencepost.gate.exercises.tables import Tables
from fencepost.storage.interception.failpoints import reach

MODEL = RECEIVER
MODEL_ON_A_SERVER = RECEIVER
TABLES = Tables(State, row_types(State))

client: Any = None
"""The module of the solution. It is None until ``Exercise.import_code`` sets it."""
last_port = [0]
"""The port on which this process last listened, in a list so that ``listen`` can change it."""


def open(path: str) -> sqlite3.Connection:
    return client.open_store(path)


def receive(con: sqlite3.Connection, sent: bytes) -> bytes:
    return asyncio.run(session(con, sent))


async def session(con: sqlite3.Connection, sent: bytes) -> bytes:
    """Run ``run_client`` on the same file against a publisher that sends these bytes. Return its responses."""
    cursor = con.cursor()
    cursor.row_factory = None  # the solution may have set its own
    _, _, path = cursor.execute("PRAGMA database_list").fetchall()[0]
    loop = asyncio.get_running_loop()
    connected = loop.create_future()
    received = b""
    with listen() as server, contextlib.ExitStack() as stack:

        def publish() -> None:
            """Send everything at once. Unread data would make the client's close a reset, which discards its ACKs."""
            loop.remove_reader(server.fileno())
            peer, _ = server.accept()
            stack.enter_context(peer)
            connected.set_result(peer)
            peer.settimeout(0)
            peer.sendall(sent)
            peer.shutdown(socket.SHUT_WR)

        loop.add_reader(server.fileno(), publish)
        with contextlib.suppress(client.Conflict, client.Gap, ValueError, EOFError):
            await client.run_client(path, *server.getsockname(), 5, fault=reach)
        async with asyncio.timeout(5):
            with contextlib.suppress(ConnectionError):
                while data := await loop.sock_recv(await connected, 4096):
                    received += data
    return received


def listen() -> socket.socket:
    """Listen on the same port as last time. Each used port stays in TIME_WAIT, so finding free ones gets slow."""
    try:
        server = socket.create_server(("127.0.0.1", last_port[0]))
    except OSError:  # another process is listening there
        server = socket.create_server(("127.0.0.1", 0))
    _, last_port[0] = server.getsockname()
    server.settimeout(0)
    return server
