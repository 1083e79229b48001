"""Each statement that asyncpg sends is a place, too. Import this before the library under test."""

import asyncio
from collections.abc import Callable
from typing import Any

from asyncpg.protocol import Protocol  # type: ignore[import-untyped]

from fencepost.program.postgres import ASYNCPG, counts, socket_of
from fencepost.storage.own_server import LOOK_S, Asked, clock
from fencepost.storage.postgres import about_to_ask


def _watched(ask: Callable[..., Any]) -> Callable[..., Any]:
    async def asked(self: Any, *arguments: Any, **options: Any) -> Any:
        process, query = self.get_server_pid(), (*arguments, *options.values())[ask.__name__ == "prepare"]
        if counts(self, ask.__name__, early=Asked.early):
            about_to_ask(socket_of(self), process, str(getattr(query, "query", query)))
        with clock.asked(socket_of(self), process) as look:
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


for name in ASYNCPG:
    setattr(Protocol, name, _watched(getattr(Protocol, name)))
