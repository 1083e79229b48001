"""The other ends of the network: an HTTP service that workers send their jobs to, and a publisher of events."""

import asyncio
import http.client
import json
import queue
import socketserver
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from types import ModuleType
from typing import Any

HOST = "127.0.0.1"
SESSION_TIMEOUT_S = 5.0
RECEIVE_TIMEOUT_S = 10
SHUTDOWN_POLL_S = 0.01  # socketserver can only poll for shutdown, by default twice a second


class Receiver(socketserver.TCPServer):
    """An HTTP server on a free loopback port. As in the exercise, it drops a job whose id and quantity it knows."""

    def __init__(self) -> None:
        super().__init__((HOST, 0), _JobHandler)
        self.port: int = self.server_address[1]
        self.requests = 0
        self.effects: list[dict[str, object]] = []
        """The jobs that it has applied. A worker that sends a job differently the second time causes two."""


class _JobHandler(BaseHTTPRequestHandler):
    server: Receiver  # type: ignore[mutable-override]  # only a Receiver uses this handler

    def do_POST(self) -> None:
        event = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.requests += 1
        job = {"id": event.get("id"), "qty": event.get("qty")}
        if job not in self.server.effects:
            self.server.effects.append(job)
        self.send_response_only(HTTPStatus.NO_CONTENT)  # send_response would also log to stderr
        self.end_headers()


class Publisher(socketserver.TCPServer):
    """A server on a free loopback port. It sends ``lines`` to each client, and waits for an answer to each line."""

    def __init__(self) -> None:
        super().__init__((HOST, 0), _SessionHandler)
        self.port: int = self.server_address[1]
        self.lines: list[bytes] = []
        self.sessions: queue.SimpleQueue[bytes] = queue.SimpleQueue()
        """For each session that has ended, all that the client has sent."""


class _SessionHandler(socketserver.StreamRequestHandler):
    server: Publisher  # type: ignore[mutable-override]  # only a Publisher uses this handler

    def setup(self) -> None:
        self.request.settimeout(SESSION_TIMEOUT_S)
        super().setup()

    def handle(self) -> None:
        received = b""
        with suppress(ConnectionError, TimeoutError):  # the client was killed, or it hangs
            received += self.rfile.readline()
            for line in self.server.lines:
                self.wfile.write(line)
                received += self.rfile.readline()
        self.server.sessions.put(received)


@contextmanager
def running[ServerT: socketserver.TCPServer](server: ServerT) -> Iterator[ServerT]:
    """Serve requests in a thread until the block ends. It is unsafe to fork meanwhile."""
    with server:
        thread = threading.Thread(target=server.serve_forever, args=(SHUTDOWN_POLL_S,), daemon=True)
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()


def post(port: int, event: dict[str, Any]) -> bool:
    """Send an event to the receiver, and return whether it was accepted."""
    with closing(http.client.HTTPConnection(HOST, port)) as connection:
        connection.request("POST", "/", json.dumps(event))
        return connection.getresponse().status == HTTPStatus.NO_CONTENT


def answers_to(
    client: ModuleType, path: Path, lines: list[bytes], fault: Callable[[str], object] | None = None
) -> bytes:
    """Connect ``run_client`` to a publisher that sends these lines. Return everything that the publisher gets back."""

    async def run() -> bytes:
        received: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()

        async def publish(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            # Closing with unread data resets the connection and can discard the ACKs, so send everything at once.
            writer.write(b"".join(lines))
            writer.write_eof()
            with closing(writer):
                received.set_result(await reader.read())

        async with await asyncio.start_server(publish, HOST, 0) as server:
            host, port = server.sockets[0].getsockname()
            with suppress(client.BadLine, client.Conflict, client.Gap):  # each shows as a missing ACK
                await client.run_client(str(path), host, port, RECEIVE_TIMEOUT_S, fault)
            return await asyncio.wait_for(received, RECEIVE_TIMEOUT_S)

    return asyncio.run(run())
