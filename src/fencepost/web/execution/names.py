"""What the names of tables and columns suggest. That may make a note of an error, but must never hide one."""

import re
from decimal import Decimal

from fencepost.storage.sql.catalog import Table
from fencepost.web.execution.changes import NULL, NUMBER, Change

_PASSWORD = re.compile(r"(hashed_|encrypted_|_)?password(_hash|_digest)?|pw_?hash", re.IGNORECASE)
_STATISTIC = re.compile(
    r"(^|[_.])((views?|hits?|visits?|clicks?|impressions?|searches|additions)(_count|_total)?|login_count)$"
)
_LAST_USE = re.compile(r"last|updated|modified|changed|edited|seen|accessed|viewed|visited", re.IGNORECASE)
_POSITION = re.compile(r"position|ordering|_?order|(sort|display)_?(order|index|key)")
# The lookbehinds keep out the words that merely end in "log": catalog, blog, dialog and backlog.
_LOG_TABLE = re.compile(
    r"(^|_)[a-z]*(?<!cata)(?<!b)(?<!dia)(?<!back)log(s|entry|_entries)?$|audit(?!ori|ion)|histor"
    r"|(^|_)(activity|activities|notifications?)$|_(e?mails?|revisions?|versions?)$",
    re.IGNORECASE,
)


def is_named_like_log(table: Table) -> bool:
    is_of_continuum = table.name == "transaction" and table.column("issued_at") is not None  # a versioning library
    return is_of_continuum or bool(_LOG_TABLE.search(table.name))


def has_password(table: Table) -> bool:
    return any(map(_PASSWORD.fullmatch, table.stored_columns))


def is_statistic(change: Change) -> bool:
    """Return whether the change that one request makes only counts that request."""
    before = "0" if change.before == NULL else change.before
    if not (change.is_numeric and NUMBER.fullmatch(before) and _STATISTIC.search(change.column)):
        return False
    return Decimal(change.after) - Decimal(before) == 1


def is_time_of_last_use(change: Change) -> bool:
    """Return whether a change sets a time that is named like ``last_seen``.

    Any other time may be a flag, as ``accepted_at`` is.
    """
    return change.is_timestamp and bool(_LAST_USE.search(change.column))


def is_position(column: str) -> bool:
    """Return whether a column is named like the place of a row in a sorted list."""
    return bool(_POSITION.fullmatch(column))
