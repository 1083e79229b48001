"""Separates a query from its literals, so that each form of query is parsed and analyzed only once.

In a template, a number such as 9000002 or '9000002' stands for the literal at index 2. The analysis of a template
gives a ``Plan``, whose regions have blanks in the place of values.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass, fields, replace
from typing import Any, NamedTuple

from fencepost.schedules.footprints import Region
from fencepost.storage.sql.catalog import Comparison
from fencepost.storage.sql.effects import Effects
from fencepost.storage.sql.quoting import identifier, string_literal
from fencepost.storage.sql.tokens import Token, TokenKind

_FIRST_MARKER = 9_000_000
_INTEGER = re.compile(r"0|-?[1-9][0-9]{0,17}")
_UUID = re.compile(r"[0-9a-f]{32}")
_BEFORE_COUNT = frozenset({"by", "first", "limit", "next"})
_SEQUENCE_FUNCTIONS = frozenset({"currval", "nextval"})


class Template(NamedTuple):
    text: str
    literals: list[str]


def make_template(tokens: Sequence[Token]) -> Template:
    """Keep only the literals that the analysis reads: limits, positions in ORDER BY and the names of sequences."""
    parts: list[str] = []
    literals: list[str] = []
    has_ordering = False
    for kind, text in tokens:
        if kind is TokenKind.NAME:
            parts.append(identifier(text))
        elif kind is TokenKind.UNKNOWN_VALUE:
            parts.append("''")
        elif kind not in (TokenKind.STRING, TokenKind.NUMBER):
            has_ordering |= text == "by"
            parts.append(text)
        elif _is_part_of_form(kind, text, parts, has_ordering=has_ordering):
            parts.append(text if kind is TokenKind.NUMBER else string_literal(text))
        else:
            marker = _FIRST_MARKER + len(literals)
            parts.append(str(marker) if kind is TokenKind.NUMBER else f"'{marker}'")
            literals.append(text)
    return Template(" ".join(parts), literals)


def _is_part_of_form(kind: TokenKind, text: str, before: list[str], *, has_ordering: bool) -> bool:
    if len(before) < 2 or literal_index(text) is not None:
        return False
    if kind is TokenKind.STRING:
        return before[-2] in _SEQUENCE_FUNCTIONS
    return before[-1] in _BEFORE_COUNT or (has_ordering and before[-1] == ",")


def literal_index(text: str) -> int | None:
    """Return the index of the literal for which some text of a template stands, if any."""
    if text.isdecimal() and len(text) == len(str(_FIRST_MARKER)) and int(text) >= _FIRST_MARKER:
        return int(text) - _FIRST_MARKER
    return None


def spell(text: str, comparison: Comparison, unusable: range = range(0)) -> str | None:
    """Return a value in the one spelling that regions use, or None if it may equal one with another spelling."""
    match comparison:
        case Comparison.INTEGER:
            return text if _INTEGER.fullmatch(text) and int(text) not in unusable else None
        case Comparison.TEXT:  # varchar(n) cuts off spaces, and a setting can make a backslash an escape
            return None if text.endswith(" ") or "\\" in text else f"'{text}'"
        case Comparison.UUID:
            digits = text.lower().replace("-", "")
            return digits if _UUID.fullmatch(digits) else None


@dataclass(frozen=True, slots=True)
class Blank:
    """The place of a literal in a region."""

    index: int
    comparison: Comparison
    unusable: range = range(0)
    """The integers that must not be filled in."""

    def fill(self, literals: Sequence[str]) -> str | None:
        return spell(literals[self.index], self.comparison, self.unusable)


class Blanks:
    """Gives each blank a name, which stands for it in regions."""

    def __init__(self) -> None:
        self._names: dict[Blank, str] = {}

    def name(self, blank: Blank) -> str:
        return self._names.setdefault(blank, f"${len(self._names)}")

    def fill(self, literals: Sequence[str]) -> dict[str, str | None]:
        return {name: blank.fill(literals) for blank, name in self._names.items()}


@dataclass(frozen=True, slots=True)
class Plan:
    """The effects of a template."""

    effects: Effects
    blanks: Blanks

    def bind(self, literals: Sequence[str]) -> Effects:
        values = self.blanks.fill(literals)
        if not values:
            return self.effects
        changes: dict[str, Any] = {}
        for field in fields(Effects):
            regions = getattr(self.effects, field.name)
            if regions and isinstance(regions, frozenset):
                changes[field.name] = frozenset(_fill(region, values) for region in regions)
        return replace(self.effects, **changes)


def _fill(region: Region, values: dict[str, str | None]) -> Region:
    where = ((column, values.get(value, value)) for column, value in region.where)
    return Region(region.name, frozenset((column, value) for column, value in where if value is not None))
