"""Takes SQLite's definitions apart as far as its pragmas do not, and translates their expressions."""

import itertools
import re
from collections.abc import Iterator
from dataclasses import dataclass

import sqlglot
from sqlglot import exp

from fencepost.storage.sql.dialects import SQLITE
from fencepost.storage.sql.queries.values import Node
from fencepost.storage.sql.tokens import token_spans

_CLOCK = re.compile(r"(datetime|strftime)\s*\((\s*'%Y[^']*'\s*,)?\s*'now'\s*(,\s*'localtime'\s*)?\)", re.IGNORECASE)


@dataclass(frozen=True)
class Clause:
    """A piece of SQL, seen as a row of words. A pair of parentheses and all within it counts as one word."""

    sql: str

    @property
    def words(self) -> list[str]:
        return [self.sql[start:end] for start, end in self._spans()]

    @property
    def items(self) -> list[Clause]:
        """The parts of the first list in parentheses, such as the columns and constraints of a table."""
        inner = Clause(next((word[1:-1] for word in self.words if word.startswith("(")), ""))
        commas = [start for start, end in inner._spans() if inner.sql[start:end] == ","]
        bounds = zip([-1, *commas], [*commas, len(inner.sql)], strict=True)
        return [Clause(inner.sql[comma + 1 : end].strip()) for comma, end in bounds]

    def after_each(self, keyword: str) -> list[str]:
        """Return the word that follows each occurrence of the keyword."""
        return [word for previous, word in itertools.pairwise(self.words) if previous.upper() == keyword]

    def split(self, keyword: str) -> tuple[str, str]:
        """Return the text before and after the keyword. The latter is empty if that does not occur."""
        for start, end in self._spans():
            if self.sql[start:end].upper() == keyword:
                return self.sql[:start].strip(), self.sql[end:].strip()
        return self.sql, ""

    def _spans(self) -> Iterator[tuple[int, int]]:
        depth = start = 0
        for token_start, end in token_spans(self.sql, SQLITE):
            if depth == 0:
                start = token_start
            depth += {"(": 1, ")": -1}.get(self.sql[token_start:end], 0)
            if depth == 0:
                yield start, end


def unquoted(name: str) -> str:
    if name.startswith("["):
        return name[1:-1]
    if name.startswith(('"', "'", "`")):
        return name[1:-1].replace(name[0] * 2, name[0])
    return name


def translated(sql: str) -> str:
    """Return an expression or a query in PostgreSQL's dialect, or unchanged if it cannot be parsed."""
    try:
        tree = sqlglot.parse_one(_CLOCK.sub("CURRENT_TIMESTAMP", sql), read="sqlite")
        return tree.transform(_without_type).sql("postgres", identify=True, unsupported_level=sqlglot.ErrorLevel.IGNORE)
    except sqlglot.errors.SqlglotError:
        return sql


def _without_type(node: Node) -> Node:
    """Put a 0 or a 1 in quotes.

    SQLite writes a boolean as 0 or 1. In quotes, PostgreSQL takes that for a boolean or a number, as needed.
    """
    parent = node.parent
    while isinstance(parent, exp.Paren):
        parent = parent.parent
    is_bit = isinstance(node, exp.Literal) and node.this in ("0", "1")
    if is_bit and isinstance(parent, exp.EQ | exp.NEQ | exp.In | None):
        return exp.Literal.string(node.this)
    return node
