"""Splits SQL into statements and tokens. This is much faster than parsing, and enough for all but queries."""

import re
from collections.abc import Iterator
from enum import StrEnum, auto
from functools import cache
from typing import NamedTuple

from fencepost.backends.sql.dialects import Dialect, lower

_COMMENT_DELIMITER = re.compile(r"/\*|\*/")


class NotUnderstood(Exception):
    """The statement may touch anything."""


class Kind(StrEnum):
    WORD = auto()
    """A keyword or a name without quotes, in lower case."""
    NAME = auto()
    """A quoted name, without the quotes."""
    STRING = auto()
    """Its value."""
    NUMBER = auto()
    UNKNOWN_VALUE = auto()
    """A parameter, or a string with escapes."""
    SYMBOL = auto()


class Token(NamedTuple):
    kind: Kind
    text: str

    @property
    def is_identifier(self) -> bool:
        return self.kind is Kind.WORD or self.kind is Kind.NAME


_SEMICOLON = Token(Kind.SYMBOL, ";")


def split_statements(sql: str, dialect: Dialect) -> list[list[Token]]:
    """Return the tokens of each statement that is not empty."""
    statements: list[list[Token]] = [[]]
    for token in _tokenize(sql, dialect):
        if token == _SEMICOLON:
            statements.append([])
        else:
            statements[-1].append(token)
    return [tokens for tokens in statements if tokens]


@cache
def _token_pattern(dialect: Dialect) -> re.Pattern[str]:
    letter = r"A-Za-z_\x80-\U0010ffff"
    alternatives = (
        rf"(?P<name>{dialect.quoted_name})",
        rf"(?P<unknown_value>{dialect.special_string}|{dialect.parameter})",
        rf"(?P<word>[{letter}][{letter}0-9$]*)",
        r"(?P<string>'(?:[^']+|'')*+')",
        r"(?P<number>\.?[0-9](?:[eE][+-][0-9]|[\w.])*)",
        rf"(?P<line_comment>{dialect.line_comment}|\Z)",
        r"(?P<block_comment>/\*)",
        rf"(?P<symbol>::|[(),;.:\[\]]|(?:(?!--|/\*){dialect.operator_character})+)",
    )
    return re.compile(rf"[ \t\n\r\f]*(?:{'|'.join(alternatives)})", re.DOTALL)


def _tokenize(sql: str, dialect: Dialect) -> Iterator[Token]:
    pattern = _token_pattern(dialect)
    position = 0
    while position < len(sql):
        match = pattern.match(sql, position)
        if match is None or match.lastgroup is None:
            raise NotUnderstood
        position = match.end()
        text = match[match.lastgroup]
        match match.lastgroup:
            case "name":
                quote = text[-1]
                yield Token(Kind.NAME, dialect.fold(text[1:-1].replace(quote * 2, quote)))
            case "word":
                yield Token(Kind.WORD, lower(text))
            case "string":
                yield Token(Kind.STRING, text[1:-1].replace("''", "'"))
            case "block_comment":
                position = _end_of_comment(sql, position, dialect)
            case "symbol" | "number" | "unknown_value":
                yield Token(Kind(match.lastgroup), text)


def _end_of_comment(sql: str, start: int, dialect: Dialect) -> int:
    if not dialect.nests_comments:
        end = sql.find("*/", start)
        return len(sql) if end < 0 else end + 2
    depth = 1
    for delimiter in _COMMENT_DELIMITER.finditer(sql, start):
        depth += 1 if delimiter[0] == "/*" else -1
        if depth == 0:
            return delimiter.end()
    raise NotUnderstood
