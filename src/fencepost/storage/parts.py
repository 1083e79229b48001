"""The parts into which a storage divides its data, such as tables, keys and files."""

from collections.abc import Mapping
from enum import StrEnum
from typing import NamedTuple


class PartKind(StrEnum):
    """What a part is. The value is its noun in messages."""

    TABLE = "table"
    KEY = "key"
    FILE = "file"
    PRAGMA = "pragma"
    METADATA = "metadata"
    """It can affect later calls, but holds no data of the application: a schema, an expiry, an empty file."""


class Part(NamedTuple):
    kind: PartKind
    name: str
    container: str = ""
    """The SQLite file or the Redis database that holds it."""

    def __str__(self) -> str:
        return f"the {self.kind} {self.name!r}"


LogicalContent = Mapping[Part, object]
"""The data of a storage. Parts with equal data have an equal ``repr``."""
