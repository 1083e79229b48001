"""Reproducer tools that inject faults into a call on PostgreSQL, with any driver.

Call ``watch_statements`` first, before a connection is opened. Statements are numbered from 1.
"""

import contextlib
import itertools
import time
from collections.abc import Callable, Iterator

from fencepost.base.patching.attributes import patched
from fencepost.postgres_proxy.exchange import Exchange
from fencepost.postgres_proxy.numbering import commits_automatically, completes_statement, is_statement
from fencepost.postgres_proxy.relay import ProxyObserver
from fencepost.postgres_proxy.routing import routed_connections
from fencepost.postgres_proxy.session import ProxySession
from fencepost.program.postgres_admin import limit_lock_waits, other_sessions, plan_for_small_tables, while_read
from fencepost.program.statements import kill_before_statement
from fencepost.program.turns import COMMIT, STATEMENT

__all__ = [
    "automatic_commits",
    "before_statement",
    "disconnected",
    "killed",
    "limit_lock_waits",
    "other_sessions",
    "plan_for_small_tables",
    "statements",
    "unanswered",
    "watch_statements",
    "while_read",
    "while_written",
]

SERVER_FINISHES_S = 0.2  # the server may still be running a statement whose client has gone


class StatementHooks(ProxyObserver):
    """Calls each hook before each statement, in the proxy's thread."""

    def __init__(self) -> None:
        self.hooks: list[Callable[[ProxySession], object]] = []
        self.unanswered: set[ProxySession] = set()
        """The sessions that end instead of passing on the result of their current statement."""
        self.before_commit: Callable[[], object] | None = None
        """If this is set, it is called between each statement in autocommit mode and its commit."""
        self.routing: contextlib.ExitStack | None = None

    def exchange(self, exchange: Exchange) -> None:
        if exchange.is_first and is_statement(exchange):
            for hook in list(self.hooks):
                hook(exchange.session)
        if self.before_commit and commits_automatically(exchange):
            exchange.send(hold_commit=True)
            if exchange.result.error is None:
                self.before_commit()
        if exchange.session in self.unanswered and completes_statement(exchange):
            exchange.session.close()


STATEMENT_HOOKS = StatementHooks()


def watch_statements(address: str) -> None:
    """From now on, send the connections to this database through a proxy, where the other tools see the statements."""
    STATEMENT_HOOKS.routing = contextlib.ExitStack()
    STATEMENT_HOOKS.routing.enter_context(routed_connections(address, STATEMENT_HOOKS))


@contextlib.contextmanager
def statement_hook(hook: Callable[[ProxySession], object]) -> Iterator[None]:
    """Call the hook before each statement within the context."""
    if STATEMENT_HOOKS.routing is None:
        raise RuntimeError("no statements are visible; call watch_statements(url) before opening a connection")
    STATEMENT_HOOKS.hooks.append(hook)
    try:
        yield
    finally:
        STATEMENT_HOOKS.hooks.remove(hook)


def statements(reach: Callable[[str], None]) -> contextlib.AbstractContextManager[None]:
    """For ``in_turns``, watch the statements."""
    return statement_hook(lambda _session: reach(STATEMENT))


def automatic_commits(reach: Callable[[str], None]) -> contextlib.AbstractContextManager[None]:
    """For ``in_turns``, watch the moments at which a statement in autocommit mode is about to commit."""
    return patched(STATEMENT_HOOKS, "before_commit", lambda: reach(COMMIT))


def at_statement(call: Callable[[], object], number: int, action: Callable[[ProxySession], object]) -> None:
    """Run ``call``, and run ``action(session)`` before its statement with this number."""
    numbers = itertools.count(1)
    errors = []

    def hook(session: ProxySession) -> None:
        try:
            if next(numbers) == number:
                action(session)
        except Exception as error:  # noqa: BLE001 - it is raised below, in the thread of the call
            errors.append(error)

    try:
        with statement_hook(hook):
            call()
    finally:
        time.sleep(SERVER_FINISHES_S)
        if errors:
            raise errors[0]


def before_statement(call: Callable[[], object], number: int, other: Callable[[], object]) -> None:
    """Run ``call``, and run ``other`` before its statement with this number."""
    at_statement(call, number, lambda _session: other())


def killed(call: Callable[[], object], number: int = 0) -> None:
    """Run ``call`` in a child process that is killed before its statement with this number, or with 0 afterwards."""
    kill_before_statement(before_statement, call, number)


def disconnected(call: Callable[[], object], number: int) -> None:
    """Run ``call``, and break the connection before its statement with this number."""
    at_statement(call, number, ProxySession.close)


def unanswered(call: Callable[[], object], number: int) -> None:
    """Run ``call``. The server runs its statement with this number, but the result never arrives."""
    at_statement(call, number, STATEMENT_HOOKS.unanswered.add)


def while_written(call: Callable[[], object], number: int, address: str) -> None:
    """Run ``call``. From its statement with this number on, another client holds a write lock on all tables."""
    with contextlib.ExitStack() as stack:
        before_statement(call, number, lambda: stack.enter_context(while_read("EXCLUSIVE", address=address)))
