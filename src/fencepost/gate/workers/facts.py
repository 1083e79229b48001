"""Describes a storage by facts that can be compared between jobs and between runs, although ids and times differ.

Each cell gives two facts: its exact value, and its *shape*, which is only its words. The hash ``job:7f3a`` with the
fields ``status = done`` and ``ended = 1712.5`` gives, among others::

    job:*  status  is "done"           job:*  ended  is "1712.5"
    job:*  status  looks like "done"   job:*  ended  looks like "*"

The exact time never repeats, but the shape still tells a time from an empty cell. A JSON object counts as cells.
"""

import contextlib
import json
import re
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from fencepost.storage.rows import Rows, StoredRow, Value

_WORD = re.compile(r"(?<![\w+/=-])[A-Za-z_]{2,}(?![\w+/=-])")
"""Letters that are not part of a number, a UUID or Base64, all of which differ from run to run."""
_WORD_IN_BYTES = re.compile(r"\b[A-Za-z_]{5,}\b", re.ASCII)  # the bytes of a pickled time often spell a shorter one
_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[^\W_]*\d[^\W_]*|(?<![^\W_])[a-z](?![^\W_])")
"""A UUID, anything else with a digit, or a single letter, which is the name of a job."""
NO_WORDS = "*"


class Field(NamedTuple):
    """A column, a field of a hash, or a path into a JSON object, read either exactly or by its shape."""

    table: str
    name: str
    is_exact: bool


class Fact(NamedTuple):
    field: Field
    value: str


Facts = Counter[Fact]


def facts_in(rows: Rows) -> Facts:
    """Return how often these rows state each fact."""
    return Facts(fact for row in rows.elements() for fact in _facts_of(row))


def table_of(row: StoredRow) -> str:
    """Return the name of the table, or that of the key with ``*`` in place of any id."""
    return without_ids(row.table) if row.is_key else row.table


def without_ids(name: str) -> str:
    return _ID.sub(NO_WORDS, name)


def words_of(value: Value) -> list[str]:
    return _WORD.findall(value) if isinstance(value, str) else _WORD_IN_BYTES.findall(value.decode("latin1"))


def _facts_of(row: StoredRow) -> Iterator[Fact]:
    table = table_of(row)
    names = set()
    for column, content in row.cells:
        for name, value in _flattened(without_ids(column) if row.is_key else column, content):
            names.add(name)
            shape = " ".join(words_of(value)) or (NO_WORDS if value else "")
            yield Fact(Field(table, name, is_exact=False), shape)
            yield Fact(Field(table, name, is_exact=True), value if isinstance(value, str) else value.hex())
    if names:  # a failure may only add a field
        yield Fact(Field(table, "", is_exact=False), " ".join(sorted(names)))


def _flattened(name: str, value: Value) -> Iterator[tuple[str, Value]]:
    members: dict[str, object] = {}
    if isinstance(value, str) and value.startswith("{"):
        with contextlib.suppress(ValueError):
            members = json.loads(value)
    if not members:
        yield name, value
    for key, member in members.items():
        text = member if isinstance(member, str) else json.dumps(member)
        yield from _flattened(f"{name}.{without_ids(key)}", text)
