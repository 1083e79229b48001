"""Tells from the first words of a statement which locks it needs. Unlike its rows, that takes no parser."""

import functools
import math
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from fencepost.storage.sql.dialects import SQLITE
from fencepost.storage.sql.quoting import string_literal
from fencepost.storage.sql.tokens import token_spans

MAX_LITERAL_LENGTH = 200
"""A longer value remains a placeholder."""

_PLACEHOLDER = re.compile(SQLITE.parameter)

_CHANGES_ROWS = frozenset({"INSERT", "UPDATE", "DELETE", "REPLACE"})
_READING_PRAGMAS = frozenset(
    {
        *("DATA_VERSION", "FOREIGN_KEY_CHECK", "FOREIGN_KEY_LIST", "FREELIST_COUNT", "INDEX_INFO", "INDEX_LIST"),
        *("INDEX_XINFO", "INTEGRITY_CHECK", "PAGE_COUNT", "QUICK_CHECK", "TABLE_INFO", "TABLE_LIST", "TABLE_XINFO"),
    }
)
_STORED_PRAGMAS = frozenset({"APPLICATION_ID", "AUTO_VACUUM", "SCHEMA_VERSION", "USER_VERSION"})
_WRITING_PRAGMAS = frozenset({"INCREMENTAL_VACUUM", "OPTIMIZE"})


class StatementKind(Enum):
    LOCAL = auto()
    """No other connection can tell when it runs: a deferred BEGIN, a savepoint, most pragmas, ``SELECT 1``."""
    READ = auto()
    SCHEMA_READ = auto()
    """A change of the schema that has been made already. Its text cannot tell that; see ``schema_changes``."""
    WRITE = auto()
    """It changes rows, so it takes the write lock even if it matches none."""
    MAY_WRITE = auto()
    """For example, ``CREATE TABLE IF NOT EXISTS``."""
    BEGIN_IMMEDIATE = auto()
    BEGIN_EXCLUSIVE = auto()
    COMMIT = auto()
    RELEASE = auto()
    """It commits if its savepoint has begun the transaction."""
    ROLLBACK = auto()
    OPAQUE = auto()
    """It has rules of its own, as a checkpoint does, or is not understood."""


@dataclass(frozen=True, slots=True)
class Classification:
    kind: StatementKind
    changes_files: bool = False
    """Whether the connection may have other databases afterwards: attached ones, or that of temporary tables."""
    journal_mode: str | None = None
    """The mode that it sets, in upper case."""
    hides_locks: bool = False
    """Whether the locks of the connection no longer follow from its statements afterwards."""
    may_change_schema: bool = False
    """If so, it may also turn out to be a ``SCHEMA_READ``."""


@functools.lru_cache(maxsize=1024)
def classify(sql: str) -> Classification:
    words = [sql[start:end].upper() for start, end in token_spans(sql, SQLITE) if sql[start] != ";"]
    match words:
        case ["PRAGMA", *rest]:
            return _classify_pragma([word.strip("'\"`[]") for word in rest])
        case ["ATTACH" | "DETACH", *_]:
            return Classification(StatementKind.LOCAL, changes_files=True)
        case ["CREATE", *_]:
            return Classification(StatementKind.MAY_WRITE, changes_files=True, may_change_schema=True)
        case ["ALTER" | "DROP", *_]:
            return Classification(StatementKind.MAY_WRITE, may_change_schema=True)
        case ["BLOBOPEN"]:
            return Classification(StatementKind.OPAQUE, hides_locks=True)
        case _:
            return Classification(_kind_of(words))


def _kind_of(words: list[str]) -> StatementKind:  # noqa: C901 - a table of cases
    match words:
        case ["BEGIN", "IMMEDIATE", *_]:
            return StatementKind.BEGIN_IMMEDIATE
        case ["BEGIN", "EXCLUSIVE", *_]:
            return StatementKind.BEGIN_EXCLUSIVE
        case [] | ["BEGIN" | "SAVEPOINT" | "EXPLAIN", *_]:
            return StatementKind.LOCAL
        case ["COMMIT" | "END", *_]:
            return StatementKind.COMMIT
        case ["RELEASE", *_]:
            return StatementKind.RELEASE
        case ["ROLLBACK", *rest]:
            return StatementKind.LOCAL if "TO" in rest else StatementKind.ROLLBACK
        case [verb, *_] if verb in _CHANGES_ROWS:
            return StatementKind.WRITE
        case ["WITH", *rest] if not _CHANGES_ROWS.isdisjoint(rest):  # but REPLACE is also a function
            return StatementKind.MAY_WRITE
        case ["SELECT" | "VALUES" | "WITH", *rest]:
            return StatementKind.READ if "FROM" in rest or "IN" in rest else StatementKind.LOCAL  # IN may name a table
        case ["ANALYZE" | "REINDEX", *_]:
            return StatementKind.MAY_WRITE
        case _:
            return StatementKind.OPAQUE


def _classify_pragma(words: list[str]) -> Classification:
    end = next((index for index, word in enumerate(words) if word.startswith(("=", "("))), len(words))
    name = words[end - 1] if end else ""  # a schema may come before it
    value = words[end + 1] if end + 1 < len(words) else None

    if name in _WRITING_PRAGMAS or (name in _STORED_PRAGMAS and value is not None):
        return Classification(StatementKind.MAY_WRITE)
    if name in _READING_PRAGMAS or name in _STORED_PRAGMAS:
        return Classification(StatementKind.READ)
    if name == "WAL_CHECKPOINT":
        return Classification(StatementKind.OPAQUE)
    journal_mode = value if name == "JOURNAL_MODE" else None
    return Classification(
        StatementKind.LOCAL, journal_mode=journal_mode, hides_locks=(name, value) == ("LOCKING_MODE", "EXCLUSIVE")
    )


def with_literals(sql: str, parameters: object) -> str:
    """Return a statement with the values of its parameters. One that needs an adapter remains a placeholder."""
    if not isinstance(parameters, tuple | list | dict) or not parameters:
        return sql  # to look into any other container would run code of the user's
    pieces = []
    position = 0
    for start, end, number, name in _placeholders(sql):
        literal = _literal(parameters, number, name)
        if literal is not None:
            space = " " if sql[start - 1 : start].isalnum() or sql[start - 1 : start] == "-" else ""
            pieces += [sql[position:start], space, literal, " " if sql[end : end + 1].isalnum() else ""]
            position = end
    return "".join(pieces) + sql[position:]


@functools.lru_cache(maxsize=1024)
def _placeholders(sql: str) -> list[tuple[int, int, int, str]]:
    """Return the start, the end, the number and the name of each placeholder, as SQLite numbers them."""
    placeholders = []
    numbers: dict[str, int] = {}
    highest = 0
    for start, end in token_spans(sql, SQLITE):
        text = sql[start:end]
        if not _PLACEHOLDER.fullmatch(text):
            continue
        if text == "?":
            number = highest + 1
        elif text.startswith("?"):
            number = int(text[1:])
        else:
            number = numbers.setdefault(text, highest + 1)
        highest = max(highest, number)
        placeholders.append((start, end, number, text[1:]))
    return placeholders


def _literal(parameters: Sequence[object] | Mapping[str, object], number: int, name: str) -> str | None:
    if isinstance(parameters, Mapping):
        return _as_literal(parameters[name]) if name in parameters else None
    return _as_literal(parameters[number - 1]) if 0 < number <= len(parameters) else None


def _as_literal(value: object) -> str | None:
    # A subclass may have an adapter, so only the exact types count.
    if value is None:
        return "NULL"
    if type(value) is bool or (type(value) is int and value.bit_length() <= 64):
        return str(int(value))
    if type(value) is float and math.isfinite(value):
        return repr(value)
    if type(value) is str and len(value) <= MAX_LITERAL_LENGTH and "\0" not in value:
        return string_literal(value)
    if type(value) is bytes and len(value) <= MAX_LITERAL_LENGTH:
        return f"x'{value.hex()}'"
    return None
