"""Keep the code under test away from the databases that Fencepost does not own.

The sandbox decides by address. The guard adds what that cannot know: which database of a server is the storage, and how
a check file should reach it. ``environment`` points the usual variables at that storage, which also covers
subprocesses. ``sockets`` recognizes database clients among Python's sockets. ``drivers`` watches the connect functions
of database drivers, and sends PostgreSQL's through a proxy. The last two ask ``rules``.
"""

import contextlib
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from fencepost.base.patching.attributes import hold_until_exit
from fencepost.storage.guard import environment
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.guard.rules import guard

if TYPE_CHECKING:  # the command line imports this package even on a platform that the sandbox does not support
    from fencepost.sandbox.runs import RunSandbox


@contextlib.contextmanager
def installed(sandbox: RunSandbox) -> Iterator[None]:
    """Add the guard to a sandbox within the context, and then undo all patches and restore the environment."""
    from fencepost.storage.guard import drivers, sockets  # noqa: PLC0415 - they import asyncio and ssl, which is slow

    with guard.enforcing(sandbox), environment.restored(), sockets.guarded(sandbox), drivers.guarded():
        yield


def install_permanently(servers: Iterable[tuple[str, bool]] = ()) -> None:
    """Put this process and its forks into the sandbox of the run, with the guard, until they exit.

    Call it before any code under test is imported. ``servers`` has the arguments of ``Guard.use``, for a new process
    that inherits its storage.
    """
    from fencepost.sandbox import entry  # noqa: PLC0415 - as for `RunSandbox`

    if not guard.is_installed:
        hold_until_exit(installed(entry.enter()))
    for url, owns_server in servers:
        guard.use(ServerURL.parse(url), owns_server=owns_server)
