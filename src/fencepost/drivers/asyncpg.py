"""Each statement that asyncpg sends is a place, too. Import this before the library under test."""

from collections.abc import Callable
from typing import Any

from asyncpg.protocol import Protocol  # type: ignore[import-untyped]

from fencepost.failpoints import looking
from fencepost.program.postgres import ASYNCPG, counts, socket_of
from fencepost.storage.own_server import Asked, clock
from fencepost.storage.postgres import about_to_ask


def _watched(ask: Callable[..., Any]) -> Callable[..., Any]:
    async def asked(self: Any, *arguments: Any, **options: Any) -> Any:
        process, query = self.get_server_pid(), (*arguments, *options.values())[ask.__name__ == "prepare"]
        if counts(self, ask.__name__, early=Asked.early):
            about_to_ask(socket_of(self), process, str(getattr(query, "query", query)))
        with clock.asked(socket_of(self), process) as look:
            return await looking(look, ask(self, *arguments, **options))

    return asked


for name in ASYNCPG:
    setattr(Protocol, name, _watched(getattr(Protocol, name)))
