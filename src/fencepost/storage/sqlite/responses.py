"""Describes the result of a statement for reports and oracles."""

import sqlite3

from fencepost.schedules.actor import Actor
from fencepost.schedules.executions import Refusal, Response
from fencepost.storage.sql.effects import Effects, Isolation, StatementDetails
from fencepost.storage.sqlite.calls import Fetch, SqliteCall
from fencepost.storage.sqlite.connections import is_open
from fencepost.storage.sqlite.statements import StatementKind

MAX_VALUE_LENGTH = 40

_PRIMARY_CODE = 0xFF  # the other bits of an extended result code refine this one
_REFUSALS = {
    sqlite3.SQLITE_BUSY: Refusal.LOCK_NOT_AVAILABLE,
    sqlite3.SQLITE_BUSY_RECOVERY: Refusal.LOCK_NOT_AVAILABLE,
    sqlite3.SQLITE_BUSY_SNAPSHOT: Refusal.SERIALIZATION_FAILURE,
    sqlite3.SQLITE_LOCKED_SHAREDCACHE: Refusal.LOCK_NOT_AVAILABLE,
    sqlite3.SQLITE_CONSTRAINT_PRIMARYKEY: Refusal.UNIQUE_VIOLATION,
    sqlite3.SQLITE_CONSTRAINT_ROWID: Refusal.UNIQUE_VIOLATION,
    sqlite3.SQLITE_CONSTRAINT_UNIQUE: Refusal.UNIQUE_VIOLATION,
}


def is_busy_error(error: BaseException) -> bool:
    return _code_of(error) & _PRIMARY_CODE == sqlite3.SQLITE_BUSY


class Responder:
    """Gives the response to one step, and revises it as the rows are fetched."""

    def __init__(self, actor: Actor, call: SqliteCall, kind: StatementKind, effects: Effects | None) -> None:
        self._actor = actor
        self._cursor_id = id(call.cursor)  # a reference would keep the statement from being finished
        self._kind = kind
        self._effects = effects
        self._row_count = 0

    def is_for(self, cursor: sqlite3.Cursor) -> bool:
        return id(cursor) == self._cursor_id

    def succeeded(self, call: SqliteCall) -> None:
        has_count = call.cursor is not None and call.cursor.description is None and call.cursor.rowcount >= 0
        summary = _rows(call.cursor.rowcount) if call.cursor is not None and has_count else ""
        self._actor.respond(Response(summary, details=self._details(call.connection, failed=False)))

    def fetched(self, fetch: Fetch) -> None:
        if not fetch.rows and (self._row_count or fetch.is_closing):
            return
        self._row_count += len(fetch.rows)
        summary = _value_or_row(fetch.rows[0]) if self._row_count == 1 else _rows(self._row_count)
        self._actor.respond(Response(summary, details=self._details(fetch.connection, failed=False)))

    def failed(self, connection: sqlite3.Connection, error: BaseException) -> None:
        details = self._details(connection, failed=True)
        self._actor.respond(Response(error=str(error), refusal=_REFUSALS.get(_code_of(error)), details=details))

    def _details(self, connection: sqlite3.Connection, *, failed: bool) -> StatementDetails | None:
        if self._effects is None:
            return None
        has_ended = not failed and self._kind in (StatementKind.COMMIT, StatementKind.ROLLBACK)
        in_transaction = not has_ended and is_open(connection) and connection.in_transaction
        return StatementDetails(
            effects=self._effects,
            isolation=Isolation.SERIALIZABLE,
            in_transaction=in_transaction,
            rolled_back=not in_transaction and (failed or self._kind is StatementKind.ROLLBACK),
        )


def _code_of(error: BaseException) -> int:
    return getattr(error, "sqlite_errorcode", sqlite3.SQLITE_OK)


def _rows(count: int) -> str:
    return "1 row" if count == 1 else f"{count} rows"


def _value_or_row(row: object) -> str:
    if not isinstance(row, tuple | sqlite3.Row) or len(row) != 1:
        return _rows(1)
    if row[0] is None:
        return "NULL"
    is_plain = type(row[0]) in (int, float, str) and len(str(row[0])) <= MAX_VALUE_LENGTH
    return str(row[0]) if is_plain else _rows(1)
