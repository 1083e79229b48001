"""Turns the parameters and results of a statement into text, for analysis and display. This text is never sent."""

import codecs
import datetime as dt
import decimal
import enum
import re
import struct
import uuid
from collections.abc import Sequence
from typing import NamedTuple

from fencepost.postgres_proxy.wire import FieldReader, ProtocolViolation


class TypeOid(enum.IntEnum):
    """The object ids of built-in types, from pg_type.dat."""

    UNSPECIFIED = 0
    BOOL = 16
    BYTEA = 17
    NAME = 19
    INT8 = 20
    INT2 = 21
    INT4 = 23
    TEXT = 25
    OID = 26
    JSON = 114
    FLOAT4 = 700
    FLOAT8 = 701
    UNKNOWN = 705
    CHAR = 1042
    VARCHAR = 1043
    DATE = 1082
    TIMESTAMP = 1114
    TIMESTAMPTZ = 1184
    INTERVAL = 1186
    NUMERIC = 1700
    UUID = 2950
    JSONB = 3802


NUMBER_LAYOUTS: dict[int, str] = {
    TypeOid.INT2: "!h",
    TypeOid.INT4: "!i",
    TypeOid.INT8: "!q",
    TypeOid.OID: "!I",
    TypeOid.FLOAT4: "!f",
    TypeOid.FLOAT8: "!d",
}
TEXT_TYPES = (TypeOid.NAME, TypeOid.TEXT, TypeOid.JSON, TypeOid.UNKNOWN, TypeOid.CHAR, TypeOid.VARCHAR)
ARRAY_TYPES = (1000, 1005, 1007, 1009, 1015, 1016, 2951)
"""The arrays of bool, int2, int4, text, varchar, int8 and uuid, which are used with ``= ANY($1)``."""
POSTGRES_EPOCH = dt.datetime(2000, 1, 1)  # noqa: DTZ001 - a timestamp without time zone
NUMERIC_SIGNS = {0x0000: "", 0x4000: "-"}  # the other values stand for NaN and the infinities
BOOLEAN_LITERALS = {"t": "TRUE", "true": "TRUE", "f": "FALSE", "false": "FALSE"}
NUMBER_LITERAL = re.compile(r"-?\d+(\.\d+)?(e[-+]?\d+)?", re.ASCII | re.IGNORECASE)
PLACEHOLDER_OR_QUOTED = re.compile(
    r"""
      \$(?P<number>[0-9]{1,5})
    | [eE]'(?:[^'\\]|\\.|'')*+'
    | '[^']*'
    | "[^"]*"
    | --[^\n]*
    | /\*.*?\*/
    | (?P<tag>\$(?:[^\W\d]\w*)?\$).*?(?P=tag)
    | [^\W\d][\w$]*  # a name may contain a dollar sign
    """,
    re.VERBOSE | re.DOTALL,
)


class WireValue(NamedTuple):
    """A parameter, or a field of a row."""

    data: bytes | None  # None for NULL
    oid: int
    is_binary: bool


def wire_values(data: Sequence[bytes | None], oids: Sequence[int], formats: Sequence[int]) -> list[WireValue]:
    """Combine values with their types and formats. No format means text, and a single one applies to all values."""
    values = []
    for index, item in enumerate(data):
        oid = oids[index] if index < len(oids) else TypeOid.UNSPECIFIED
        is_binary = bool(formats) and formats[min(index, len(formats) - 1)] == 1
        values.append(WireValue(item, oid, is_binary))
    return values


def python_encoding(client_encoding: str) -> str:
    """Return Python's name for one of PostgreSQL's encodings, or UTF-8 if there is none."""
    try:
        return codecs.lookup(client_encoding.replace("WIN", "CP")).name
    except LookupError:
        return "utf-8"


def with_literals(sql: str, parameters: Sequence[WireValue], encoding: str) -> str:
    """Replace each placeholder such as ``$1`` by a literal. One whose value cannot be decoded stays as it is."""

    def replace(match: re.Match[str]) -> str:
        number = int(match["number"] or 0)
        if not 1 <= number <= len(parameters):
            return match[0]
        literal = sql_literal(parameters[number - 1], encoding) or match[0]
        would_start_comment = literal.startswith("-") and sql.endswith("-", 0, match.start())
        return f" {literal}" if would_start_comment else literal

    return PLACEHOLDER_OR_QUOTED.sub(replace, sql) if parameters else sql


def sql_literal(value: WireValue, encoding: str) -> str | None:
    """Return the value as it would be written in SQL, or None if it cannot be decoded."""
    text = value_as_text(value, encoding)
    if text is None or value.data is None:
        return text
    if value.oid == TypeOid.BOOL and text in BOOLEAN_LITERALS:
        return BOOLEAN_LITERALS[text]
    is_number = value.oid in NUMBER_LAYOUTS or value.oid == TypeOid.NUMERIC
    if is_number and NUMBER_LITERAL.fullmatch(text):
        return text
    return "'" + text.replace("'", "''") + "'"


def value_as_text(value: WireValue, encoding: str) -> str | None:
    """Return the value in PostgreSQL's text format, or None if it cannot be decoded."""
    if value.data is None:
        return "NULL"
    try:
        return binary_as_text(value.data, value.oid, encoding) if value.is_binary else value.data.decode(encoding)
    except (
        ValueError,
        OverflowError,
        struct.error,
        ProtocolViolation,
    ):  # invalid, or beyond the range of Python's type
        return None


def binary_as_text(data: bytes, oid: int, encoding: str) -> str:
    """Convert from the binary format to the text format. Raise ``ValueError`` for a type that is not known."""
    if oid in NUMBER_LAYOUTS:
        return str(struct.unpack(NUMBER_LAYOUTS[oid], data)[0])
    if oid in TEXT_TYPES:
        return data.decode(encoding)
    if oid in ARRAY_TYPES:
        return binary_array_as_text(data, encoding)
    match oid:
        case TypeOid.BOOL:
            return "f" if data == b"\0" else "t"
        case TypeOid.BYTEA:
            return "\\x" + data.hex()
        case TypeOid.UUID:
            return str(uuid.UUID(bytes=data))
        case TypeOid.JSONB:
            return data[1:].decode(encoding)  # the first byte is a version
        case TypeOid.NUMERIC:
            return binary_numeric_as_text(data)
    return binary_time_as_text(data, oid)


def binary_time_as_text(data: bytes, oid: int) -> str:
    match oid:
        case TypeOid.DATE:
            (days,) = struct.unpack("!i", data)
            return str(POSTGRES_EPOCH.date() + dt.timedelta(days=days))
        case TypeOid.TIMESTAMP | TypeOid.TIMESTAMPTZ:
            (microseconds,) = struct.unpack("!q", data)
            zone = "+00:00" if oid == TypeOid.TIMESTAMPTZ else ""
            return f"{POSTGRES_EPOCH + dt.timedelta(microseconds=microseconds)}{zone}"
        case TypeOid.INTERVAL:
            microseconds, days, months = struct.unpack("!qii", data)
            parts = {"months": months, "days": days, "seconds": decimal.Decimal(microseconds) / 1_000_000}
            return " ".join(f"{amount} {unit}" for unit, amount in parts.items() if amount) or "0 seconds"
    raise ValueError(f"unknown type {oid}")


def binary_numeric_as_text(data: bytes) -> str:
    """Decode a number in base 10000. Its weight is the exponent of its first digit."""
    count, weight, sign, scale = struct.unpack_from("!HhHH", data)
    if sign not in NUMERIC_SIGNS:
        raise ValueError("not a finite number")
    digits = "".join(f"{digit:04}" for digit in struct.unpack_from(f"!{count}H", data, 8))
    number = decimal.Decimal(f"{NUMERIC_SIGNS[sign]}0{digits}e{4 * (weight + 1 - count)}")
    return f"{number:.{scale}f}"


def binary_array_as_text(data: bytes, encoding: str) -> str:
    reader = FieldReader(data)
    dimensions, _has_nulls, oid = struct.unpack("!iiI", reader.take(12))
    if dimensions == 0:
        return "{}"
    if dimensions != 1 or oid in ARRAY_TYPES:
        raise ValueError("not an array of one dimension")
    length, _first_index = struct.unpack("!ii", reader.take(8))
    elements = []
    for _ in range(length):
        element = reader.value()
        elements.append("NULL" if element is None else array_element(binary_as_text(element, oid, encoding)))
    return "{" + ",".join(elements) + "}"


def array_element(text: str) -> str:
    """Quote an element of an array if it needs that."""
    if re.fullmatch(r"[\w-]+", text) and text.upper() != "NULL":
        return text
    return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'
