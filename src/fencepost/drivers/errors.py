"""Reads the codes of errors from the exceptions of any driver for SQLite or PostgreSQL."""

import sqlite3
from dataclasses import dataclass
from typing import Self

DEADLOCK_DETECTED = "40P01"
LOCK_NOT_AVAILABLE = "55P03"

_PRIMARY_CODE = 0xFF  # the other bits of an extended result code refine this one


@dataclass(frozen=True)
class ErrorFields:
    """What the exception of any driver tells about an error. Only the message depends on the server's language."""

    message: str
    sqlstate: str | None
    routine: str | None
    """The function in the server's source code that has reported the error."""

    @classmethod
    def of(cls, error: BaseException) -> Self:
        fields = error.args[0] if error.args else None
        if isinstance(fields, dict):  # pg8000 passes on the fields of the server's message
            return cls(fields.get("M", ""), fields.get("C"), fields.get("R"))
        sqlstate = getattr(error, "sqlstate", None) or getattr(error, "pgcode", None)
        if diagnostics := getattr(error, "diag", None):  # psycopg and psycopg2
            return cls(str(error), sqlstate, getattr(diagnostics, "source_function", None))
        return cls(str(error), sqlstate, getattr(error, "server_source_function", None))


def primary_code(error: BaseException) -> int:
    """Return the primary result code of an error, or ``SQLITE_OK`` if it does not come from SQLite."""
    return getattr(error, "sqlite_errorcode", sqlite3.SQLITE_OK) & _PRIMARY_CODE
