"""Runs ``run_client`` against a publisher on a real loopback connection."""

import asyncio
import selectors
import socket
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType
from typing import Any

from chaos.targets import Fault

TIMEOUT_S = 10
FOREVER_S = 10_000
IDLE_S = 0.005  # data that was sent over the loopback interface has arrived by then
BUFFER_BYTES = 1024  # so that a publisher which does not read soon blocks the client

Publisher = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]


class _SkippingSelector(selectors.DefaultSelector):
    """Skips to the next timer once nothing happens."""

    skipped_s = 0.0

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        events = super().select(IDLE_S if timeout is None else min(timeout, IDLE_S))
        if timeout and not events:
            self.skipped_s += timeout
        return events


class _Loop(asyncio.SelectorEventLoop):
    """An event loop whose clock stands still, except that it skips all idle time. It records the connections made."""

    def __init__(self, *, reachable: bool) -> None:
        self.selector = _SkippingSelector()
        self.reachable = reachable
        self.sockets: list[socket.socket] = []
        super().__init__(self.selector)

    def time(self) -> float:
        return self.selector.skipped_s

    async def sock_connect(self, sock: socket.socket, address: Any) -> None:
        self.sockets.append(sock)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, BUFFER_BYTES)
        if not self.reachable:
            await self.create_future()
        await super().sock_connect(sock, address)


@dataclass(frozen=True)
class Session:
    """How a call of ``run_client`` has ended."""

    result: object
    """What it returned, or the exception that it raised."""
    elapsed_s: float
    """The time on the loop's clock. If it is ``FOREVER_S``, the call was canceled."""
    connections: int
    open_connections: int


def run_session(
    client: ModuleType,
    path: Path,
    publisher: Publisher | None,
    timeout_s: float = TIMEOUT_S,
    fault: Fault | None = None,
) -> Session:
    """Call ``run_client``, and let both sides end, skipping idle time. Without a publisher, it never connects."""
    loop = _Loop(reachable=publisher is not None)
    writers = []
    publishing = []

    def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        assert publisher is not None
        writers.append(writer)
        publishing.append(asyncio.ensure_future(publisher(reader, writer)))

    async def run() -> Session:
        listener = socket.create_server(("127.0.0.1", 0))
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER_BYTES)
        async with await asyncio.start_server(accept, sock=listener, limit=BUFFER_BYTES):
            call = asyncio.ensure_future(client.run_client(str(path), *listener.getsockname(), timeout_s, fault))
            await asyncio.wait([call], timeout=FOREVER_S)
            elapsed_s = loop.time()
            call.cancel()
            (result,) = await asyncio.gather(call, return_exceptions=True)
            await asyncio.sleep(1)  # a transport closes its socket in a callback, and the publisher reads the rest
            still_open = [sock for sock in loop.sockets if sock.fileno() != -1]
            for writer in writers:
                writer.transport.abort()
            for task in publishing:
                task.cancel()
                with suppress(asyncio.CancelledError, ConnectionError):
                    await task
        return Session(result, elapsed_s, len(loop.sockets), len(still_open))

    with asyncio.Runner(loop_factory=lambda: loop) as runner:
        return runner.run(run())
