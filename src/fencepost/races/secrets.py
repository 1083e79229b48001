"""Keeps tokens, keys and passwords out of what is reported about a race. Reports get uploaded from CI.

A secret is known by the name under which it is stored or assigned, or by its shape: a long word that looks random.
"""

import functools
import re
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Self

from fencepost.base.effect_calls import SECRET_NAME
from fencepost.base.text import ELLIPSIS, MASK, redact
from fencepost.findings.diagnostics import Diagnostic
from fencepost.races.observations import Observation
from fencepost.races.values import leaves_of
from fencepost.storage.database import Seed

MIN_SECRET_LENGTH = 4
MIN_TOKEN_LENGTH = 16
SHOWN_LENGTH = 4
"""This much of a token is left, so that the reader can tell it from another."""

_NAME = re.compile(
    rf"{SECRET_NAME.pattern}|passphrase|(access|private|session|signing|encryption).?key|(^|[_.])(pin|otp|pwd|dsn)$",
    re.IGNORECASE,
)
_GENERIC_COLUMNS = ("key", "code", "value")
"""Such a column is named by its table, as in ``api_token.key``."""
_NO_SECRET = re.compile(r"\d{4}-\d\d-\d\d.*|true|false|none|-?\d+\.\d+", re.IGNORECASE)
"""As in ``password_changed_at``."""
_ASSIGNMENT = re.compile(r"""(?P<before>(?P<name>\w+)['"]?\s*[=:]\s*)'(?:[^']|'')+'""")
_LONG_WORD = re.compile(rf"[\w+-]{{{MIN_TOKEN_LENGTH},}}", re.ASCII)
_SEPARATOR = re.compile(r"[_+-]")
_SYLLABLE = re.compile(r"[A-Z]?[a-z]+|[A-Z]+|\d+")

Table = tuple[str, Sequence[str], Iterable[Sequence[Hashable]]]
"""The name, the columns and the rows."""


class Secrets:
    """Those of one set of rows."""

    def __init__(self, tables: Iterable[Table]) -> None:
        self._names: set[str] = set()
        stored: set[str] = set()
        for name, columns, rows in tables:
            self._names.update([*name.split("."), *columns])
            for row in rows:
                stored.update(_secrets_in(name, tuple(columns), tuple(row)))
        self._stored = sorted(stored, key=len, reverse=True)  # one may be a part of another

    @classmethod
    def of(cls, seed: Seed, observations: Iterable[Observation]) -> Self:
        rows = {name: list(rows) for name, rows in seed.contents.items()}
        for observation in observations:
            for row in observation.added:
                rows[row.table].append(row.values)
        return cls((name, seed.catalog.tables[name].stored_columns, each) for name, each in rows.items())

    def conceal(self, text: str) -> str:
        """Call this before a text is cut off, since half a secret is not recognized."""
        text = _ASSIGNMENT.sub(_without_secret_value, redact(text))
        for secret in self._stored:
            if secret in text:
                text = re.sub(_pattern_of(secret), MASK, text)
        return _LONG_WORD.sub(self._abbreviated, text)

    def conceal_in(self, diagnostic: Diagnostic) -> Diagnostic:
        """The message and the help have only names."""
        difference = diagnostic.difference
        if difference is not None:
            difference = replace(
                difference,
                subject=self.conceal(difference.subject),
                actual=self.conceal(difference.actual),
                expected=tuple(map(self.conceal, difference.expected)),
            )
        return replace(
            diagnostic,
            timeline=[replace(entry, text=self.conceal(entry.text)) for entry in diagnostic.timeline],
            difference=difference,
            notes=[self.conceal(note) for note in diagnostic.notes],
        )

    def _abbreviated(self, word: re.Match[str]) -> str:
        is_token = word[0] not in self._names and looks_random(word[0])
        return word[0][:SHOWN_LENGTH] + ELLIPSIS if is_token else word[0]


def looks_random(word: str) -> bool:
    """A name, such as that of a constraint or a class, consists of real words, and has hardly any numbers in it."""
    parts = _SEPARATOR.split(word)
    if any(len(part) >= MIN_TOKEN_LENGTH and part in (part.lower(), part.upper()) for part in parts):
        return True  # a name that long marks where its words begin
    pairs = [pair for part in parts for pair in pairwise(_SYLLABLE.findall(part))]
    odd_joints = sum(min(map(len, pair)) <= 2 for pair in pairs)
    syllables = _SYLLABLE.findall(word)
    has_short_syllables = len(word) < 5 * len(syllables)  # unlike OAuth2AuthenticationError
    return (odd_joints >= 3 and has_short_syllables) or sum(map(str.isdecimal, syllables)) >= 3


@functools.lru_cache(maxsize=4096)  # most rows are the same for each finding
def _secrets_in(table: str, columns: tuple[str, ...], row: tuple[Hashable, ...]) -> tuple[str, ...]:
    return tuple(_secret_values(table, dict(zip(columns, row, strict=True))))


def _secret_values(table: str, row: Mapping[str, object]) -> Iterator[str]:
    """A secret may be within JSON, or in a row of settings beside its name."""
    texts = {column: value for column, value in row.items() if isinstance(value, str)}
    setting = next((texts[column] for column in ("key", "name") if column in texts), "")
    for column, text in texts.items():
        name = setting if column == "value" else column
        is_in_table_of_secrets = column in _GENERIC_COLUMNS and bool(_NAME.search(table))
        for leaf in leaves_of(text.rstrip(" ")):  # char(n) pads its value, and a statement has it without that
            is_count = leaf.text.isdecimal() and "token" in (name + leaf.path).lower()  # as in `tokens_left`
            is_possible = len(leaf.text) >= MIN_SECRET_LENGTH and not is_count and not _NO_SECRET.fullmatch(leaf.text)
            if is_possible and (is_in_table_of_secrets or _NAME.search(name + leaf.path)):
                yield leaf.text


def _pattern_of(secret: str) -> str:
    """A password such as "test" is hidden only where it is a whole value. Otherwise the gaps would give it away."""
    if secret.isalpha() or secret.isdecimal():
        return rf"""(?:^|(?<=['"=(])|(?<=, )|(?<=-> )){re.escape(secret)}(?=$|['",)]| is$)"""
    return re.escape(secret)


def _without_secret_value(assignment: re.Match[str]) -> str:
    value = assignment[0].removeprefix(assignment["before"]).strip("'")
    is_secret = _NAME.search(assignment["name"]) and not _NO_SECRET.fullmatch(value)
    return f"{assignment['before']}'{MASK}'" if is_secret else assignment[0]
