"""Keep the code under test away from databases that Fencepost does not own, and report its other connections.

There are three layers. ``environment`` points the usual variables at Fencepost's own storage, which also covers
subprocesses. ``sockets`` watches the connections of Python's sockets. ``drivers`` watches the connect functions of
database drivers, and sends PostgreSQL's through a proxy. The last two ask ``rules`` whether a connection is allowed.

This guards against mistakes. It is not a sandbox: ``docs/safety.md`` lists what it cannot see.
"""

import contextlib
import os
from collections.abc import Iterable, Iterator

from fencepost.storage.guard import environment
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.guard.policy import Policy
from fencepost.storage.guard.rules import guard


@contextlib.contextmanager
def installed(policy: Policy) -> Iterator[None]:
    """Guard this process and its forks within the context, and then undo all patches and restore the environment.

    Enter it before any code under test is imported. Threads and ``atexit`` handlers of that code are not guarded after
    the context ends. If they can still run then, use ``install_permanently``.
    """
    with _install(policy):
        yield


def install_permanently(policy: Policy) -> None:
    """Guard this process and its forks until they exit, including the ``atexit`` handlers of the code under test.

    This does nothing if the guard is already installed with this policy.
    """
    if not guard.is_installed or guard.policy != policy:
        _install(policy)


def install_in_worker(servers: Iterable[tuple[str, bool]]) -> None:
    """Guard a new Python process, which inherits only the environment. ``servers`` has the arguments of ``use``."""
    install_permanently(Policy.from_environment())
    for url, owns_server in servers:
        guard.use(ServerURL.parse(url), owns_server=owns_server)


def _install(policy: Policy) -> contextlib.ExitStack:
    """Install all layers, and return the stack that removes them."""
    from fencepost.storage.guard import drivers, sockets  # noqa: PLC0415 - they import asyncio and ssl, which is slow

    with contextlib.ExitStack() as stack:
        stack.enter_context(guard.enforcing(policy))
        stack.enter_context(environment.restored())
        os.environ.update(policy.environment)  # only for new processes, such as workers
        stack.enter_context(sockets.guarded())
        stack.enter_context(drivers.guarded())
        layers = stack.pop_all()
    guard.keep_alive(layers)
    return layers
