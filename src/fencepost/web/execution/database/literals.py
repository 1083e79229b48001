"""Writes the values of a snapshot as PostgreSQL reads them. It understands most of what SQLite stores as it is."""

import contextlib
import json
import re
from datetime import datetime, timedelta

from fencepost.storage.postgres.connection import literal
from fencepost.web.data.recordings import Value

NUL_SYMBOL = "\N{SYMBOL FOR NULL}"
"""Takes the place of the one character that PostgreSQL cannot store."""

_EPOCH = datetime(1970, 1, 1)  # noqa: DTZ001 - SQLAlchemy stores an interval as the naive time that long after this
_JSON_ESCAPE = re.compile(r"\\u0000|\\.")


def literal_for(value: Value, column_type: str) -> str:
    """``column_type`` is the name that PostgreSQL shows for the type, without a length."""
    if value is None or (value == "null" and column_type.endswith("[]")):
        return literal(None)
    return literal(_text(value, column_type).replace("\0", NUL_SYMBOL))


def _text(value: str | bytes | float, column_type: str) -> str:
    if isinstance(value, bytes):
        return _binary(value, column_type)
    if column_type == "interval":
        return _interval(value)
    if column_type == "boolean" and not isinstance(value, str):
        return str(bool(value))
    text = str(value)
    if column_type == "bytea" and not text.startswith("\\x"):
        return _binary(text.encode(), column_type)
    if column_type == "jsonb":
        return _JSON_ESCAPE.sub(lambda escape: NUL_SYMBOL if escape[0] == r"\u0000" else escape[0], text)
    if column_type.endswith("[]") and text.startswith("["):
        with contextlib.suppress(ValueError):  # an array of PostgreSQL may begin with its bounds
            return _array(json.loads(text))
    return text


def _binary(value: bytes, column_type: str) -> str:
    if column_type == "bytea":
        return f"\\x{value.hex()}"
    if column_type == "uuid":
        return value.hex()
    return value.decode(errors="replace")


def _interval(value: str | float) -> str:
    if not isinstance(value, str):
        span = timedelta(microseconds=value)  # as Django stores it
    else:
        try:
            span = datetime.fromisoformat(value) - _EPOCH
        except ValueError:
            return value
    return f"{span.days} days {span.seconds} seconds {span.microseconds} microseconds"


def _array(value: object) -> str:
    """SQLite has no arrays, so applications store them there as JSON."""
    if isinstance(value, list):
        return f"{{{','.join(map(_array, value))}}}"
    if value is None:
        return "NULL"
    text = value if isinstance(value, str) else json.dumps(value)
    escaped = text.replace("\\", "\\\\").replace('"', '\\"')
    return f'"{escaped}"'
