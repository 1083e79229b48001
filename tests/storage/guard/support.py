"""What the tests of the guard share. They connect only to servers that they have started themselves."""

import contextlib
import os
import socket
import socketserver
import ssl
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import trustme

from fencepost.sandbox.permit import Permit
from fencepost.sandbox.policy import Policy
from fencepost.storage.guard import installed
from tests.cli.helpers import gate
from tests.sandbox.support import sandbox_in_this_process

NOTES = """
from pathlib import Path
def open(path): return Path(path)
def note(file): file.touch()
def noted(file): return file.exists()
"""
"""A check file that is correct, and connects to nothing."""

NOTES_IN_FILES = f'STORAGE = "files"\n{NOTES}'
"""For a check file that also imports a driver, from which another storage would be inferred."""

REDIS_DELETE = b"*2\r\n$3\r\nDEL\r\n$4\r\njobs\r\n"

EXIT_VALID = 0
EXIT_INVALID = 1
EXIT_UNKNOWN = 2


@contextlib.contextmanager
def guarded(*allowed_hosts: str) -> Iterator[None]:
    """Install the guard in this process, in a sandbox to which the servers that it has opened earlier do not belong."""
    sandbox = sandbox_in_this_process(Permit(directory=os.devnull, policy=Policy.of(allowed_hosts)))
    with sandbox.watching(), installed(sandbox):
        yield


@contextlib.contextmanager
def listener(*, tls: bool = False) -> Iterator[tuple[int, list[bytes]]]:
    """Listen on a free port. Yield the port, and a list that receives the first packet of each connection."""
    received = []
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    if tls:
        trustme.CA().issue_cert("localhost").configure_cert(context)

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with contextlib.suppress(OSError), self.unwrapped() as connection:
                if packet := connection.recv(1000):
                    received.append(packet)

        def unwrapped(self) -> socket.socket:
            return context.wrap_socket(self.request, server_side=True) if tls else self.request

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}).start()
        try:
            yield server.server_address[1], received
        finally:
            server.shutdown()


def check(directory: Path, text: str, *options: str) -> subprocess.CompletedProcess[str]:
    """Write the check file ``mine.py``, and run a short ``fencepost gate`` on it."""
    (directory / "mine.py").write_text(text)
    return gate(directory, "mine.py", "--seed", 1, "--effort", 0.1, *options)
