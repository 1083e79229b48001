"""Shortens SQL for a timeline, by leaving out what an ORM adds and a reader does not need."""

import re

from fencepost.base.text import shorten
from fencepost.findings.secrets import Secrets

_STRING_WIDTH = 20
"""A longer string is mostly a time, a hash or a token, so only its start is shown."""
_SHOWN_OF_LONG_STRING = 12
"""Enough for the date of a timestamp."""

_STRING = r"(?P<string>'[^']*')"
"""The first alternative of a pattern that must not match within a string."""
_QUOTED_NAME = re.compile(rf'{_STRING}|"(?P<name>[a-z_][a-z0-9_]*)"')
_LONG_COLUMN_LIST = re.compile(r"^(SELECT) [^()']{40,}? (FROM)\b", re.IGNORECASE)

_QUERY = re.compile(r"(SELECT|INSERT|UPDATE|DELETE FROM) ")
_JOIN = re.compile(r" JOIN | FROM \S+( AS \S+)?, ")
_COLUMN_LIST = re.compile(r"^SELECT [^(),]+,[^()]+? FROM\b")
_QUALIFIER = re.compile(rf"""{_STRING}|"?\b\w+"?\.(?=["a-z_])""")
_CAST = r"::\w+(?:\.\.\.)?(?: VARYING| PRECISION)?(?:\([\d, ]+\))?(?: WITH(?:OUT)? TIME ZONE)?(?:\[\])*"
"""The name of the type ends in dots if it was taken for a secret."""
_DETAIL = re.compile(rf"{_STRING}|(?i:{_CAST})| RETURNING .*| LIMIT 21\b| ORDER BY \S+ (?:ASC|DESC)(?= LIMIT 1$)")
"""Casts, RETURNING, and what Django's ``get()`` and ``first()`` append."""
_PLAIN_WORD = re.compile(rf"{_STRING}|\b(?P<word>[A-Za-z_]+|\d+)\b")


def shown(statement: str, width: int, secrets: Secrets | None = None) -> str:
    """Return a statement, or a command of Redis, as a timeline shows it: without its secrets, and abbreviated.

    Without the ``secrets`` of the database, a word of only letters or only digits outside of a string is taken for a
    name or a number, such as ``productattributevalue`` or a time in microseconds.
    """
    secrets = secrets or Secrets(names={match["word"] for match in _PLAIN_WORD.finditer(statement)})
    return shorten(abbreviated(secrets.conceal(statement)), width)


def abbreviated(sql: str) -> str:
    """Return the statement on one line, without needless quotes and without a long list of columns."""
    sql = _QUOTED_NAME.sub(lambda match: match["string"] or match["name"], " ".join(sql.split()))
    return _LONG_COLUMN_LIST.sub(r"\1 ... \2", sql)


def outline(sql: str) -> str:
    """Abbreviate further, for a statement that an ORM is known to have written."""
    sql = " ".join(sql.split()).removesuffix(";")
    if _QUERY.match(sql) and not _JOIN.search(sql) and sql.count("SELECT") <= 1:  # it has only one table
        sql = _QUALIFIER.sub(_only_strings, sql)
    sql = _DETAIL.sub(_only_strings, sql)
    sql = re.sub(_STRING, _shortened_string, sql)
    return abbreviated(_COLUMN_LIST.sub("SELECT ... FROM", sql))


def _only_strings(match: re.Match[str]) -> str:
    return match["string"] or ""


def _shortened_string(match: re.Match[str]) -> str:
    value = match["string"][1:-1]
    return f"'{value[:_SHOWN_OF_LONG_STRING]}...'" if len(value) > _STRING_WIDTH else match["string"]
