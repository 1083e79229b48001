"""Recognizes the traces of unfinished jobs in a storage whose schema is unknown.

A word such as "running" is *pending* if the baseline run stores it while jobs are unfinished, but not afterwards.
"""

import re
from collections.abc import Iterable
from collections.abc import Set as AbstractSet
from typing import NamedTuple

Rows = AbstractSet[tuple[str, str]]
"""The content of a storage. Each row is a pair: the name of its table, and its text."""

_WORD = re.compile(r"(?<![\w+/=-])[A-Za-z_]{2,}(?![\w+/=-])")
"""Letters that are not part of a number, a UUID or Base64, all of which differ from run to run."""


class StoredWord(NamedTuple):
    """A word in the rows of a table."""

    word: str
    table: str


def words_in(rows: Iterable[tuple[str, str]]) -> set[StoredWord]:
    """Return the words of these rows. Ids are also removed from the name of a table, which may be a Redis key."""
    words: set[StoredWord] = set()
    for table, row in rows:
        stable_table = ":".join(_WORD.findall(table))
        words.update(StoredWord(word, stable_table) for word in _WORD.findall(row))
    return words


def rows_naming(job: str, rows: Rows) -> Rows:
    """Return the rows that have the name of this job in their text or in their key, and not as a part of an id."""
    name = re.compile(rf"(?<![\w+/=-]){job}(?![\w+/=-])")
    return {(table, row) for table, row in rows if name.search(table) or name.search(row)}
