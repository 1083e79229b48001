"""The monkeypatch of redis-py and valkey-py that shows which numbered database each connection selects."""

import contextlib
import functools
from collections.abc import Callable, Iterator
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.base.private import patched_on_import

_MODULES = ("redis.connection", "redis.asyncio.connection", "valkey.connection", "valkey.asyncio.connection")

SelectHook = Callable[[int], object]


@contextlib.contextmanager
def intercept_selects(hook: SelectHook) -> Iterator[None]:
    """Call ``hook`` with the number of the database before each connection, whenever a client is imported."""
    with contextlib.ExitStack() as stack:
        for name in _MODULES:
            stack.enter_context(patched_on_import(name, functools.partial(_patch_connections, hook)))
        yield


@contextlib.contextmanager
def _patch_connections(hook: SelectHook, module: Any) -> Iterator[None]:
    """Patch the private method that opens the socket. A pool may never be used, and fakeredis has its own method."""

    def reporting(connect: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(connect)
        def report_and_connect(connection: Any) -> Any:
            hook(int(connection.db or 0))
            return connect(connection)

        return report_and_connect

    with contextlib.ExitStack() as stack:
        for kind in (module.Connection, module.UnixDomainSocketConnection):
            stack.enter_context(patched(kind, "_connect", reporting(kind._connect)))  # noqa: SLF001 - see above
        yield
