"""Keeps the code under test away from databases that Fencepost does not own, and reports its other connections.

There are three layers. ``environment`` points the usual variables at Fencepost's own storage, which also covers
subprocesses. ``sockets`` watches everything that uses Python's sockets. ``drivers`` watches the database drivers that
connect in C. The last two ask ``rules`` whether a connection may go ahead.

This guards against mistakes. It is not a sandbox: ``docs/safety.md`` lists what it cannot see.
"""

import functools

from fencepost.guard.addresses import ServerURL
from fencepost.guard.rules import guard


@functools.cache
def install() -> None:
    """Guard this process and its forks from now on. Call it before any code under test is imported."""
    from fencepost.guard import drivers, sockets  # noqa: PLC0415 - they import asyncio and ssl, which takes long

    sockets.install()
    drivers.install()


def install_in_worker(storage_url: str, *, owns_server: bool) -> None:
    """Guard a new Python process of a whole worker, which inherits only the environment."""
    install()
    if storage_url:
        guard.use(ServerURL.parse(storage_url), owns_server=owns_server)
