"""Tells a statement that waits for a lock from one that is merely slow, by asking the server."""

from collections.abc import Callable

from fencepost.backends.postgres.client import Query
from fencepost.program.postgres_exchange import Exchange

LOOK_INTERVAL_S = 0.002
MAX_INTERVALS_PER_QUERY = 25

# The sessions that block one, and whether each is at rest: it waits for its client, or is blocked itself. Any other
# may be about to release the lock: a backend sends an error before it aborts, and autovacuum gives way by itself.
_BLOCKERS = """
SELECT blocker, pg_blocking_pids(blocker) <> '{{}}'
                OR EXISTS (SELECT FROM pg_stat_get_activity(blocker) WHERE wait_event = 'ClientRead')
FROM unnest(pg_blocking_pids({pid}) || pg_safe_snapshot_blocking_pids({pid})) AS blocker"""


class StatementInServer:
    """A statement that has been sent. It implements ``ServerWait``."""

    def __init__(self, exchange: Exchange, query: Query) -> None:
        self._exchange = exchange
        self._query = query
        self._is_blocked = False

    @property
    def session(self) -> int:
        return self._exchange.session.backend_pid

    def blockers(self, poll: Callable[[], None] = lambda: None) -> frozenset[int]:
        """Wait until the statement has completed or is blocked, and call ``poll`` meanwhile. See ``ServerWait``."""
        intervals = 0 if self._is_blocked else 1  # after most steps, a blocked statement is still blocked
        while not self._completes_within(intervals, poll):
            # A blocker may release its lock and come to rest during one query, but then the next one does not list it.
            blockers = self._resting_blockers()
            if blockers and blockers == self._resting_blockers():
                self._is_blocked = True
                return blockers
            intervals = min(intervals + 1, MAX_INTERVALS_PER_QUERY)
        return frozenset()

    def cancel(self) -> None:
        self._exchange.cancel_as_deadlock()

    def _completes_within(self, intervals: int, poll: Callable[[], None]) -> bool:
        for _ in range(intervals):
            if self._exchange.wait(LOOK_INTERVAL_S):
                return True
            poll()
        return self._exchange.wait(0)

    def _resting_blockers(self) -> frozenset[int]:
        """Return the sessions that block the statement, or none unless all of them are at rest."""
        rows = self._query(_BLOCKERS.format(pid=self.session))
        if all(is_at_rest for _, is_at_rest in rows):
            return frozenset(blocker for blocker, _ in rows)
        return frozenset()
