"""Recognizes the traces of unfinished jobs in a storage whose schema is unknown.

A word such as "running" is *pending* if the baseline run stores it while jobs are unfinished, but not afterwards.
"""

from typing import NamedTuple

from fencepost.gate.workers.facts import table_of, words_of
from fencepost.storage.rows import Rows

ANY_DATA = "data"
"""The word of a Redis key itself, which is a trace whatever it holds."""


class StoredWord(NamedTuple):
    """A word in the rows of a table, or in a key."""

    word: str
    table: str
    is_key: bool = False


def words_in(rows: Rows) -> set[StoredWord]:
    """Return the words of these rows. A key that expires has none, since it is never left over."""
    found: set[StoredWord] = set()
    for row in rows:
        words = [word for _, value in row.cells if isinstance(value, str) for word in words_of(value)]
        if row.dump:
            words.append(ANY_DATA)
        if not row.expires:
            found.update(StoredWord(word, table_of(row), row.is_key) for word in words)
    return found
