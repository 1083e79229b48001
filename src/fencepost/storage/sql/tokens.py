"""Splits SQL into statements and tokens. This is much faster than parsing, and enough for all but queries."""

import re
from collections.abc import Iterator
from enum import StrEnum, auto
from functools import cache, lru_cache
from typing import NamedTuple

from fencepost.storage.sql.dialects import Dialect, lower

_CACHED_TOKENS = 5_000


class NotUnderstood(Exception):
    """The statement may touch anything."""


class TokenKind(StrEnum):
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
    kind: TokenKind
    text: str

    @property
    def is_identifier(self) -> bool:
        return self.kind is TokenKind.WORD or self.kind is TokenKind.NAME


def split_statements(sql: str, dialect: Dialect) -> list[list[Token]]:
    """Return the tokens of each statement that is not empty."""
    statements: list[list[Token]] = [[]]
    for match in _token_pattern(dialect).finditer(sql):
        group = match.lastgroup or "invalid"
        text = match[group]
        if group == "string":
            statements[-1].append(Token(TokenKind.STRING, text[1:-1].replace("''", "'")))
        elif group == "unknown_value":
            statements[-1].append(Token(TokenKind.UNKNOWN_VALUE, ""))
        elif group == "semicolon":
            statements.append([])
        elif group != "comment":
            statements[-1].append(_token(group, text, dialect))
    return [tokens for tokens in statements if tokens]


def token_spans(sql: str, dialect: Dialect) -> Iterator[tuple[int, int]]:
    """Yield where each token starts and ends, to cut the text there. A character that is invalid counts as one."""
    for match in _token_pattern(dialect).finditer(sql):
        if match.lastgroup and match.lastgroup != "comment":
            yield match.span(match.lastgroup)


def without_values(sql: str, dialect: Dialect) -> str:
    """Return the text with a question mark for each literal and parameter, and without its comments."""

    def replacement(match: re.Match[str]) -> str:
        if match.lastgroup == "comment":
            return ""
        if match.lastgroup in ("string", "number", "unknown_value"):
            return match[0].removesuffix(match[match.lastgroup]) + "?"
        return match[0]

    return _token_pattern(dialect).sub(replacement, sql)


@cache
def _token_pattern(dialect: Dialect) -> re.Pattern[str]:
    letter = r"(?:[A-Za-z_]|[^\x00-\x7f])"
    alternatives = (
        rf"(?P<name>{dialect.quoted_name})",
        rf"(?P<unknown_value>{dialect.special_string}|{dialect.parameter})",
        rf"(?P<word>{letter}(?:[A-Za-z_0-9$]+|{letter})*+)",
        r"(?P<string>'(?:[^']+|'')*+')",
        r"(?P<number>\.?[0-9](?:[eE][+-][0-9]|[\w.])*)",
        rf"(?P<symbol>::|[(),.:\[\]]|(?:(?!--|/\*){dialect.operator_character})+)",
        rf"(?P<comment>{dialect.line_comment}|{dialect.block_comment}|\Z)",
        r"(?P<semicolon>;)",
        r"(?P<invalid>.)",
    )
    return re.compile(rf"[ \t\n\r\f]*+(?:{'|'.join(alternatives)})", re.DOTALL)


@lru_cache(_CACHED_TOKENS)
def _token(group: str, text: str, dialect: Dialect) -> Token:
    match group:
        case "name":
            quote = text[-1]
            return Token(TokenKind.NAME, dialect.fold(text[1:-1].replace(quote * 2, quote)))
        case "word":
            return Token(TokenKind.WORD, lower(text))
        case "invalid":
            raise NotUnderstood
    return Token(TokenKind(group), text)
