"""Each statement that asyncpg sends is a place, too. Import this before the library under test."""

import asyncio
from collections.abc import Callable
from typing import Any

from asyncpg.protocol import Protocol  # type: ignore[import-untyped]

from fencepost.storage.own_server import LOOK_S, clock
from fencepost.storage.postgres import about_to_ask


def _connected(self: Any, transport: asyncio.Transport) -> None:
    self.socket = transport.get_extra_info("socket")
    _really_connected(self, transport)


def _watched(ask: Callable[..., Any]) -> Callable[..., Any]:
    async def asked(self: Any, *arguments: Any, **options: Any) -> Any:
        process, (query, *_) = self.get_server_pid(), (*arguments, *options.values())
        if ask is not _prepare:  # the statement itself comes later, but this may wait for a lock, too
            about_to_ask(self.socket, process, str(getattr(query, "query", query)))
        with clock.asked(self.socket, process) as look:
            watch = asyncio.ensure_future(_again_and_again(look))
            try:
                return await ask(self, *arguments, **options)
            finally:
                watch.cancel()

    return asked


async def _again_and_again(look: Callable[[], None]) -> None:
    while True:
        await asyncio.sleep(LOOK_S)
        look()


_really_connected, Protocol.connection_made = Protocol.connection_made, _connected
_prepare = Protocol.prepare
for name in ("prepare", "query", "bind", "bind_execute", "bind_execute_many", "execute"):
    setattr(Protocol, name, _watched(getattr(Protocol, name)))
