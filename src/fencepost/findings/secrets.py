"""Keeps tokens, keys and passwords out of a finding. Reports get uploaded from CI.

A secret is known by the name under which it is stored or assigned, or by its shape: a long word that looks random.
"""

import re
from collections.abc import Collection, Iterable
from dataclasses import replace
from itertools import pairwise

from fencepost.base.text import ELLIPSIS, MASK, NO_SECRET, SECRET_NAME, redact
from fencepost.findings.diagnostics import Diagnostic

MIN_TOKEN_LENGTH = 16
SHOWN_LENGTH = 4
"""This much of a token is left, so that the reader can tell it from another."""

_ASSIGNMENT = re.compile(r"""(?P<before>(?P<name>\w+)['"]?\s*[=:]\s*b?)'(?:[^']|'')+'""")
_LONG_WORD = re.compile(rf"[\w+-]{{{MIN_TOKEN_LENGTH},}}", re.ASCII)
_SEPARATOR = re.compile(r"[_+-]")
_SYLLABLE = re.compile(r"[A-Z]?[a-z]+|[A-Z]+|\d+")


class Secrets:
    """The secret values that are known to be stored, and the names that only look random, such as those of tables."""

    def __init__(self, stored: Iterable[str] = (), names: Collection[str] = ()) -> None:
        self._stored = sorted(stored, key=len, reverse=True)  # one may be a part of another
        self._names = names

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


def _pattern_of(secret: str) -> str:
    """A password such as "test" is hidden only where it is a whole value. Otherwise the gaps would give it away."""
    if secret.isalpha() or secret.isdecimal():
        return rf"""(?:^|(?<=['"=(])|(?<=, )|(?<=-> )){re.escape(secret)}(?=$|['",)]| is$)"""
    return re.escape(secret)


def _without_secret_value(assignment: re.Match[str]) -> str:
    value = assignment[0].removeprefix(assignment["before"]).strip("'")
    is_secret = SECRET_NAME.search(assignment["name"]) and not NO_SECRET.fullmatch(value)
    return f"{assignment['before']}'{MASK}'" if is_secret else assignment[0]
