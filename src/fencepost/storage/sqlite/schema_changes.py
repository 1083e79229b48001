"""Recognizes a change of the schema that has nothing to do, so that it need not conflict like a write.

Many libraries begin each connection with ``CREATE TABLE IF NOT EXISTS``, or with an ``ALTER TABLE`` whose error they
ignore. SQLite decides both when it compiles the statement, so ``EXPLAIN`` tells in advance: the compilation fails, or
the program begins only a read transaction. See https://www.sqlite.org/opcode.html#Transaction.

The connection must have one database, and no lock or transaction. Otherwise these queries could leave a lock behind.
"""

import sqlite3
from typing import Any

from fencepost.storage.sqlite.connections import query_unseen
from fencepost.storage.sqlite.library import busy_handler, database_pointer

_MAIN_DATABASE = 0
_READ_ONLY = 0


def schema_version(connection: sqlite3.Connection) -> int | None:
    """Return the number that each change of the schema increases, or None if it cannot be read now."""
    try:
        ((version,),) = _query_without_waiting(connection, "PRAGMA schema_version")
    except sqlite3.Error:
        return None
    return int(version)


def has_nothing_to_do(connection: sqlite3.Connection, sql: str, version: int) -> bool:
    """Return whether a statement would only read the schema, which has this version. If in doubt, return False."""
    try:
        # SQLite never recompiles an EXPLAIN, so the comment keeps an outdated one from being taken from the cache.
        program = _query_without_waiting(connection, f"EXPLAIN /* {version} */ {sql}")
    except sqlite3.Error as error:
        return getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_ERROR
    transactions = [operands[:3] for _, opcode, *operands in program if opcode == b"Transaction"]
    return transactions == [[_MAIN_DATABASE, _READ_ONLY, version]]


def _query_without_waiting(connection: sqlite3.Connection, sql: str) -> list[Any]:
    with busy_handler(database_pointer(connection), lambda: False):
        return query_unseen(connection, sql)
