"""Tells a statement that waits for a lock from one that is merely slow, by asking the server."""

from collections import defaultdict
from collections.abc import Callable

from fencepost.postgres_proxy.exchange import Exchange
from fencepost.schedules.wait_graphs import awaited_by, is_on_cycle
from fencepost.storage.postgres.connection import Query

LOOK_INTERVAL_S = 0.002
MAX_INTERVALS_PER_QUERY = 25

# The sessions that block one, and whether each is at rest: it is blocked itself, or waits for its client. Any other
# may be about to release the lock: a backend sends an error before it aborts, and autovacuum gives way by itself.
_BLOCKERS = """
SELECT blocker, pg_blocking_pids(blocker) <> '{{}}',
       EXISTS (SELECT FROM pg_stat_get_activity(blocker) WHERE wait_event = 'ClientRead')
FROM unnest(pg_blocking_pids({pid}) || pg_safe_snapshot_blocking_pids({pid})) AS blocker"""

# Each wait with the mode that it asks for, and each mode in which a blocker holds the same lock, if any.
_WAITS = """
WITH locks AS (
  SELECT pid, mode, granted,
         (locktype, database, relation, page, tuple, virtualxid, transactionid, classid, objid, objsubid)::text AS tag
  FROM pg_locks
)
SELECT wanted.pid, blocker, wanted.mode, held.mode
FROM locks wanted CROSS JOIN unnest(pg_blocking_pids(wanted.pid)) AS blocker
LEFT JOIN locks held ON held.pid = blocker AND held.tag = wanted.tag AND held.granted
WHERE NOT wanted.granted"""

# See https://www.postgresql.org/docs/current/explicit-locking.html#TABLE-LOCK-COMPATIBILITY. An X is a conflict.
_CONFLICTS = {
    "AccessShareLock":          ".......X",
    "RowShareLock":             "......XX",
    "RowExclusiveLock":         "....XXXX",
    "ShareUpdateExclusiveLock": "...XXXXX",
    "ShareLock":                "..XX.XXX",
    "ShareRowExclusiveLock":    "..XXXXXX",
    "ExclusiveLock":            ".XXXXXXX",
    "AccessExclusiveLock":      "XXXXXXXX",
}  # fmt: skip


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
        """Return the sessions that block the statement, or none if that may change while no actor runs."""
        rows = self._query(_BLOCKERS.format(pid=self.session))
        if not all(is_blocked or is_idle for _, is_blocked, is_idle in rows):
            return frozenset()
        if any(is_blocked for _, is_blocked, _ in rows) and self._is_in_soft_deadlock():
            return frozenset()
        return frozenset(blocker for blocker, _, _ in rows)

    def _is_in_soft_deadlock(self) -> bool:
        """Return whether the statement is on a cycle that needs no victim.

        A session also blocks another if it is only ahead in the queue of a lock. After ``deadlock_timeout``, the server
        breaks a cycle with such an edge by reordering that queue. See "soft edges" in its ``storage/lmgr/README``.
        """
        graph: dict[int, set[int]] = defaultdict(set)
        holders: dict[int, set[int]] = defaultdict(set)
        for waiter, blocker, wanted, held in self._query(_WAITS):
            graph[waiter].add(blocker)
            if _modes_conflict(wanted, held):
                holders[waiter].add(blocker)
        awaited = awaited_by(graph, self.session)
        return self.session in awaited and not any(is_on_cycle(holders, session) for session in awaited)


def _modes_conflict(wanted: str, held: str | None) -> bool:
    return dict(zip(_CONFLICTS, _CONFLICTS[wanted], strict=True)).get(held or "") == "X"
