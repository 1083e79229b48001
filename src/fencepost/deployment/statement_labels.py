"""Gives a statement a label that is the same in every run, so that its failpoint can be found again."""

import re
import textwrap

LABEL_WORDS = 4
LABEL_WIDTH = 60
SQL_COMMENT = r"--.*|(?s:/\*.*?\*/)"
LEADING_COMMENTS = re.compile(rf"\A(\s*({SQL_COMMENT}))+\s*")
LABEL_NOISE = re.compile(rf"{SQL_COMMENT}|%(\(\w+\))?s|[\"'`]")
"""SQL comments, psycopg's placeholders, and quotes."""
LABEL_SEPARATOR = re.compile(r"[\s(),;]+")
STABLE_WORD = re.compile(r"[A-Za-z_]+([.:][A-Za-z_]+)*(_v\d)?")
"""A keyword, name or key. Digits suggest an id or a time, except in a version suffix such as ``fetch_job_v2``."""


def statement_label(statement: str) -> str:
    """Return the first words of an SQL statement or a Redis command, without ids and times."""
    words = LABEL_SEPARATOR.split(LABEL_NOISE.sub("", statement))
    stable_words = [word for word in words if STABLE_WORD.fullmatch(word)]
    return textwrap.shorten(" ".join(stable_words[:LABEL_WORDS]), LABEL_WIDTH, placeholder="")


def without_leading_comments(sql: str) -> str:
    """Return an SQL statement from its first keyword on. Tracers, and some applications, put a comment before each."""
    return LEADING_COMMENTS.sub("", sql)


def is_subscription(statement: str) -> bool:
    """Return whether a statement, or its label, asks for notifications. They end with its connection."""
    return statement.lstrip().upper().startswith(("LISTEN", "SUBSCRIBE", "PSUBSCRIBE"))


class TransactionLabels:
    """Labels SQL statements, and each COMMIT by what its transaction did.

    A worker that polls commits a varying number of read-only transactions. These get labels of their own, so that
    "COMMIT #2" is always the second commit that wrote something.
    """

    def __init__(self) -> None:
        self._next_commit: dict[int, str] = {}  # by the id of the connection

    def label(self, statement: str, connection: object) -> str:
        """Return the label of the statement that this connection is about to send."""
        label = statement_label(statement)
        keywords = label.upper()
        if keywords == "COMMIT":
            return self._next_commit.pop(id(connection), "COMMIT of nothing")
        if keywords.startswith(("BEGIN", "ROLLBACK")):
            self._next_commit.pop(id(connection), None)
        elif keywords.startswith("SELECT"):
            self._next_commit.setdefault(id(connection), f"COMMIT of {label}")
        elif label and not keywords.startswith("PRAGMA"):
            self._next_commit[id(connection)] = "COMMIT"
        return label
