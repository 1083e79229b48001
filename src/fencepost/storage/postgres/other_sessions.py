"""Looks at the sessions that other clients have in a database, and ends them."""

from fencepost.base.host.processes import RunState, process_state
from fencepost.storage.postgres.connection import Query, literal

_ADVISORY_LOCK_HOLDERS = (
    "SELECT pid, wait_event = 'ClientRead' FROM pg_locks LEFT JOIN pg_stat_activity USING (pid)"
    " WHERE locktype = 'advisory' AND granted AND pid <> pg_backend_pid()"
    " AND database = (SELECT oid FROM pg_database WHERE datname = current_database()) ORDER BY pid"
)


def other_sessions(database: str | None = None, *, only_busy: bool = False) -> str:
    """Return the FROM and WHERE clauses for the sessions of other clients, by default in the current database.

    A session is busy if it runs a statement, or is in a transaction.
    """
    name = "current_database()" if database is None else literal(database)
    conditions = [f"datname = {name}", "pid <> pg_backend_pid()", "backend_type = 'client backend'"]
    if only_busy:
        conditions.append("state <> 'idle'")
    return f"FROM pg_stat_activity WHERE {' AND '.join(conditions)}"


def backends_of(query: Query, database: str, *, only_busy: bool) -> set[int]:
    """Return the process ids of the backends of other clients."""
    return {pid for (pid,) in query(f"SELECT pid {other_sessions(database, only_busy=only_busy)}")}


def terminate_sessions(query: Query, database: str, *, only_busy: bool) -> None:
    """Signal the sessions of other clients to end. They may still exist when this returns."""
    query(f"SELECT pg_terminate_backend(pid) {other_sessions(database, only_busy=only_busy)}")


def are_advisory_locks_settled(query: Query) -> bool:
    """Return whether each holder of an advisory lock waits for its client. The server must be on this machine.

    Closing a connection wakes its backend at once, so a holder that sleeps is not about to release its lock.
    """
    holders = query(_ADVISORY_LOCK_HOLDERS)
    if not holders:
        return True
    are_asleep = all(is_reading and process_state(pid) is RunState.ASLEEP for pid, is_reading in holders)
    return are_asleep and holders == query(_ADVISORY_LOCK_HOLDERS)
