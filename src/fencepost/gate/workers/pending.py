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
        words.update(StoredWord(word, _without_ids(table)) for word in _WORD.findall(row))
    return words


def words_to_show(words: AbstractSet[StoredWord], pending_words: AbstractSet[StoredWord]) -> tuple[str, ...]:
    """Sort words for a message. A pending one, such as "queued", says more than one from the text of an error."""
    return tuple(sorted(stored.word for stored in words & pending_words or words))


def rows_naming(job: str, rows: Rows) -> Rows:
    """Return the rows that have the name of this job in their text or in their key, and not as a part of an id."""
    name = re.compile(rf"(?<![\w+/=-]){job}(?![\w+/=-])")
    return {(table, row) for table, row in rows if name.search(table) or name.search(row)}


def tables_of_jobs(job: str, enqueued: Rows) -> frozenset[str]:
    """Return the tables whose rows may be about a job without naming it, given the rows that ``put`` has left.

    That is a table with an id in its name, such as the Redis hash ``job:7f3a``, if one of its rows names the job. If no
    row does, as with a pickled payload, it may be any table.
    """
    if naming := rows_naming(job, enqueued):
        return frozenset(_without_ids(table) for table, _ in naming if re.search(r"\d", table))
    return frozenset(_without_ids(table) for table, _ in enqueued)


def rows_about(job: str, rows: Rows, job_tables: AbstractSet[str]) -> Rows:
    """Return the rows that name this job, and all rows of the tables from ``tables_of_jobs``."""
    return rows_naming(job, rows) | {(table, row) for table, row in rows if _without_ids(table) in job_tables}


def _without_ids(table: str) -> str:
    return ":".join(_WORD.findall(table))
