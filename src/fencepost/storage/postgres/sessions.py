"""Looks at the sessions that other clients have in a database, and ends them."""

from fencepost.base.host.processes import RunState, process_state
from fencepost.storage.postgres.server import AdminConnection

# The sessions of all other clients in the database that is given as a parameter.
_OTHER_SESSIONS = (
    "FROM pg_stat_activity WHERE datname = %s AND pid <> pg_backend_pid() AND backend_type = 'client backend'"
)
_BUSY_SESSIONS = f"{_OTHER_SESSIONS} AND state <> 'idle'"
_ADVISORY_LOCK_HOLDERS = (
    "SELECT pid, wait_event = 'ClientRead' FROM pg_locks LEFT JOIN pg_stat_activity USING (pid)"
    " WHERE locktype = 'advisory' AND granted AND pid <> pg_backend_pid()"
    " AND database = (SELECT oid FROM pg_database WHERE datname = current_database()) ORDER BY pid"
)


def has_sessions(connection: AdminConnection, database: str, *, only_busy: bool) -> bool:
    """Return whether another client is connected. It is busy if it runs a statement, or is in a transaction."""
    sessions = _BUSY_SESSIONS if only_busy else _OTHER_SESSIONS
    return connection.execute(f"SELECT 1 {sessions}", [database]).fetchone() is not None


def terminate_sessions(connection: AdminConnection, database: str, *, only_busy: bool) -> None:
    """Signal the sessions of other clients to end. They may still exist when this returns."""
    sessions = _BUSY_SESSIONS if only_busy else _OTHER_SESSIONS
    connection.execute(f"SELECT pg_terminate_backend(pid) {sessions}", [database])


def are_advisory_locks_settled(connection: AdminConnection) -> bool:
    """Return whether each holder of an advisory lock waits for its client. The server must be on this machine.

    Closing a connection wakes its backend at once, so a holder that sleeps is not about to release its lock.
    """
    holders = connection.execute(_ADVISORY_LOCK_HOLDERS).fetchall()
    if not holders:
        return True
    are_asleep = all(is_reading and process_state(pid) is RunState.ASLEEP for pid, is_reading in holders)
    return are_asleep and holders == connection.execute(_ADVISORY_LOCK_HOLDERS).fetchall()
