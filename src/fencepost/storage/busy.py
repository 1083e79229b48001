"""Recognizes the errors by which a storage says that it is temporarily unavailable.

The error code decides, because a PostgreSQL server may word its messages in any language, and because a message may
quote data. The text counts only if there is no code.
"""

import re
import sqlite3

from fencepost.base.errors import exception_chain
from fencepost.drivers.errors import DEADLOCK_DETECTED, LOCK_NOT_AVAILABLE, ErrorFields, primary_code

_BUSY_MESSAGE = re.compile(
    r"database (table |schema )?is locked"  # SQLite
    r"|due to lock timeout|deadlock detected(?! by)"  # PostgreSQL, but not the import lock of Python
    r"|\b(DeadlockDetected|LockNotAvailable)(Error)?\b|'(40P01|55P03)'"  # the same, as drivers print their SQLSTATE
    r"|used memory > 'maxmemory'"  # Redis
)
# NOWAIT has the SQLSTATE of a lock timeout, but it is an answer that the caller has asked for. Only the routine that
# reports the error tells them apart. The timeouts that the proxy simulates name none.
_TIMEOUT_ROUTINES = ("ProcessInterrupts", None)
# SQLite also reports SQLITE_BUSY if a connection is in its own way. It never translates its messages.
_OWN_STATEMENTS = "SQL statements in progress"


def is_busy(error: BaseException) -> bool:
    """Return whether this is a lock timeout, a deadlock or a full server, as a driver raises it or a library wraps it.

    A wrapper is an error that repeats the message of one that it was raised from.
    """
    text = str(error)
    for cause in reversed(list(exception_chain(error))):  # the driver's own error knows most
        verdict = _verdict_of_code(cause)
        if verdict is not None and ErrorFields.of(cause).message in text:
            return verdict
    return is_busy_message(text)


def is_busy_message(text: str) -> bool:
    """Return whether an error message says that a storage is temporarily unavailable.

    Use this only if the text is all that is left of the error, as in a log. Otherwise, ``is_busy`` is more reliable.
    """
    return _BUSY_MESSAGE.search(text) is not None


def _verdict_of_code(error: BaseException) -> bool | None:
    """Return None if the error has no code."""
    if code := primary_code(error):
        return code in (sqlite3.SQLITE_BUSY, sqlite3.SQLITE_LOCKED) and _OWN_STATEMENTS not in str(error)
    fields = ErrorFields.of(error)
    if fields.sqlstate is None:
        return None
    if fields.sqlstate == LOCK_NOT_AVAILABLE:
        return fields.routine in _TIMEOUT_ROUTINES
    return fields.sqlstate == DEADLOCK_DETECTED
