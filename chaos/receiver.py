"""The HTTP service that workers send their jobs to. It applies each job id once, however often that id arrives."""

import http.client
import json
import socketserver
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from typing import Any

HOST = "127.0.0.1"
SHUTDOWN_POLL_S = 0.01  # socketserver can only poll for shutdown, by default twice a second


class Receiver(socketserver.TCPServer):
    """A server on a free loopback port."""

    def __init__(self) -> None:
        super().__init__((HOST, 0), _Handler)
        self.port: int = self.server_address[1]
        self.requests = 0
        self.inbox: dict[str, int] = {}
        """The effects: the quantity that was recorded for each job id."""


class _Handler(BaseHTTPRequestHandler):
    server: Receiver  # type: ignore[mutable-override]  # only a Receiver uses this handler

    def do_POST(self) -> None:
        event = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.requests += 1
        self.server.inbox.setdefault(event.get("id"), event.get("qty"))
        self.send_response_only(HTTPStatus.NO_CONTENT)  # send_response would also log to stderr
        self.end_headers()


@contextmanager
def running_receiver() -> Iterator[Receiver]:
    """Serve requests in a thread until the block ends."""
    with Receiver() as receiver:
        thread = threading.Thread(target=receiver.serve_forever, args=(SHUTDOWN_POLL_S,), daemon=True)
        thread.start()
        try:
            yield receiver
        finally:
            receiver.shutdown()
            thread.join()


def post(port: int, event: dict[str, Any]) -> bool:
    """Send an event to the receiver, and return whether it was accepted."""
    with closing(http.client.HTTPConnection(HOST, port)) as connection:
        connection.request("POST", "/", json.dumps(event))
        return connection.getresponse().status == HTTPStatus.NO_CONTENT
