"""The tables that a statement reads and writes, from its tokens alone.

This is quick rather than exact, and needs no catalog. It selects the requests to examine, and names the cause of a
finding of the gate. The scheduler cannot rely on it, and uses ``analyzer``.
"""

import functools
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum, auto
from itertools import pairwise
from typing import NamedTuple

from fencepost.storage.sql.dialects import POSTGRES, Dialect
from fencepost.storage.sql.tokens import NotUnderstood, Token, TokenKind, split_statements


class Verb(StrEnum):
    SELECT = auto()
    INSERT = auto()
    REPLACE = auto()
    UPDATE = auto()
    DELETE = auto()
    MERGE = auto()
    UNKNOWN = auto()
    """It may write any table, or none."""


class TableAccess(NamedTuple):
    verb: Verb
    name: str
    """That of the table, as the dialect folds it. For ``Verb.UNKNOWN``, that of the routine, if it has one."""


@dataclass(frozen=True)
class Summary:
    accesses: frozenset[TableAccess]
    calls: frozenset[str] = frozenset()
    """The names that a parenthesis follows in its queries. Only the database knows which are functions that write."""
    overwrites: bool = False
    """Whether it may replace the values of existing rows, as an UPDATE or an upsert does."""

    @property
    def may_write(self) -> bool:
        """Whether it may change rows, other than through the functions in ``calls``."""
        return any(access.verb is not Verb.SELECT for access in self.accesses)


def _words(*texts: str) -> frozenset[Token]:
    return frozenset(Token(TokenKind.WORD, text) for text in texts)


_OPEN, _CLOSE, _DOT, _COMMA = (Token(TokenKind.SYMBOL, text) for text in "().,")
_TRUNCATE = Token(TokenKind.WORD, "truncate")
_MORE_TABLES = _words("cascade") | {_COMMA}
_WRITES = _words(Verb.INSERT, Verb.REPLACE, Verb.UPDATE, Verb.DELETE, Verb.MERGE)
_QUERIES = _WRITES | _words("select", "with", "values", "declare") | {_OPEN}
_UNKNOWN_COMMANDS = _words("call", "do", "execute", "truncate")
_OVERWRITES = frozenset({Verb.UPDATE, Verb.REPLACE, Verb.MERGE})
_UPSERTS = (_words("do", "update"), _words("or", "replace"))
_SOURCES = _words("from", "join")
_MODIFIERS = _words("or", "abort", "fail", "ignore", "replace", "rollback", "into", "from", "table", "only")
"""What may stand between a verb and its table."""


@functools.lru_cache(maxsize=4096)
def summarize(sql: str, dialect: Dialect) -> Summary:
    try:
        return summarize_statements(split_statements(sql, dialect))
    except NotUnderstood:
        return Summary(frozenset({TableAccess(Verb.UNKNOWN, "")}))


def summarize_statements(statements: Iterable[Sequence[Token]]) -> Summary:
    """Commands such as LOCK, and those that change the schema, access nothing. A written table is not also read."""
    accesses: set[TableAccess] = set()
    calls: set[str] = set()
    is_upsert = False
    for tokens in statements:
        if tokens[0] == _TRUNCATE and _MORE_TABLES.isdisjoint(tokens):
            accesses.add(TableAccess(Verb.DELETE, _name_after(tokens, 0)))
        elif tokens[0] in _UNKNOWN_COMMANDS:
            accesses.add(TableAccess(Verb.UNKNOWN, _name_after(tokens, 0)))
        elif tokens[0] in _QUERIES:
            accesses.update(_accesses_of_query(tokens))
            calls.update(_calls(tokens))
            is_upsert |= any(set(pair) in _UPSERTS for pair in pairwise(tokens))
    written = {name for verb, name in accesses if verb is not Verb.SELECT}
    accesses -= {TableAccess(Verb.SELECT, name) for name in written}
    overwrites = is_upsert or any(verb in _OVERWRITES for verb, _ in accesses)
    return Summary(frozenset(accesses), frozenset(calls), overwrites)


def writing_functions(functions: Sequence[tuple[str, str | None]]) -> set[str]:
    """Take the name and the body of each function, or None for a body that is neither SQL nor PL/pgSQL."""
    writers = set()
    callees: dict[str, set[str]] = {}
    for name, body in functions:
        if body is None or (calls := _calls_unless_writing(body)) is None:
            writers.add(name)
        else:
            callees.setdefault(name, set()).update(calls)
    while callers := {name for name, calls in callees.items() if calls & writers} - writers:
        writers |= callers
    return writers


@functools.lru_cache(maxsize=4096)
def _calls_unless_writing(body: str) -> frozenset[str] | None:
    """In PL/pgSQL, a statement may begin almost anywhere, so any word that can begin a write counts as one."""
    try:
        tokens = [token for statement in split_statements(body, POSTGRES) for token in statement]
    except NotUnderstood:
        return None
    # In PostgreSQL, REPLACE is only a function on text.
    if not ((_WRITES - _words(Verb.REPLACE)) | _UNKNOWN_COMMANDS).isdisjoint(tokens):
        return None
    return frozenset(_calls(tokens))


def _accesses_of_query(tokens: Sequence[Token]) -> Iterator[TableAccess]:
    for place, token in enumerate(tokens):
        # A write begins a statement, begins a common table expression, or follows one. FOR UPDATE does not.
        if token in _WRITES and (place == 0 or tokens[place - 1] in (_OPEN, _CLOSE)):
            verb = Verb(token.text)
        elif token in _SOURCES:
            verb = Verb.SELECT
        else:
            continue
        if table := _name_after(tokens, place):
            yield TableAccess(verb, table)


def _name_after(tokens: Sequence[Token], place: int) -> str:
    """Return the last part of the qualified name that follows a keyword, or nothing."""
    place += 1
    while place < len(tokens) and tokens[place] in _MODIFIERS:
        place += 1
    if list(tokens[place - 1 : place + 1]) == [Token(TokenKind.WORD, "only"), _OPEN]:
        place += 1
    while place + 2 < len(tokens) and tokens[place + 1] == _DOT:
        place += 2
    return tokens[place].text if place < len(tokens) and tokens[place].is_identifier else ""


def _calls(tokens: Sequence[Token]) -> Iterator[str]:
    return (name.text for name, following in pairwise(tokens) if following == _OPEN and name.is_identifier)
