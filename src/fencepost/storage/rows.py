"""The committed data of any storage as rows of named cells, for a reader that does not know the schema."""

from collections import Counter
from typing import NamedTuple

Value = str | bytes
"""The content of a cell. It is ``bytes`` only if it is not valid UTF-8."""


class StoredRow(NamedTuple):
    """A row of a table. In Redis, it is a string, a hash, or one item of a list, a set or a stream."""

    table: str
    """The name of the table or the key."""
    cells: tuple[tuple[str, Value], ...]
    """The name and the value of each column or field."""
    is_key: bool = False
    expires: bool = False
    dump: bytes = b""
    """Each key also has one row without cells, whose dump shows any other change, such as a new order of a list."""


Rows = Counter[StoredRow]
"""The content of a storage. A table may have equal rows."""


def value_of(data: bytes) -> Value:
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data
