"""Finds the parts in which two printed values differ, and shortens long values to those parts."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from difflib import SequenceMatcher

from fencepost.base.text import ELLIPSIS
from fencepost.findings.diagnostics import Difference

CONTEXT_LENGTH = 24  # characters to keep on either side of a difference
MAX_COMPARISONS = 250_000  # difflib needs at least quadratic time

_TOKEN = re.compile(r"\w+|.")


@dataclass(frozen=True)
class Segment:
    """A part of a value. A segment that differs is empty if it only marks where the other value has more."""

    text: str
    differs: bool


def compare_values(difference: Difference) -> tuple[list[Segment], list[list[Segment]]]:
    """Return the actual value as it compares with the first expected one, and each expected value."""
    if not difference.expected:
        return [Segment(difference.actual, differs=True)], []
    comparisons = [compare(difference.actual, value) for value in difference.expected]
    actual, _ = comparisons[0]
    return actual, [expected for _, expected in comparisons]


def compare(actual: str, expected: str) -> tuple[list[Segment], list[Segment]]:
    """Split both values into segments that correspond to each other.

    Values that start differently and have little in common, such as an exception and a list, differ as a whole.
    """
    pairs = _corresponding_parts(_TOKEN.findall(actual), _TOKEN.findall(expected))
    texts = [("".join(left), "".join(right)) for left, right in pairs if left or right]
    common_length = sum(len(left) for left, right in texts if left == right)
    if 2 * common_length < max(len(actual), len(expected)) and texts[0][0] != texts[0][1]:
        texts = [(actual, expected)]
    return (
        [Segment(left, differs=left != right) for left, right in texts],
        [Segment(right, differs=left != right) for left, right in texts],
    )


def elide(segments: Sequence[Segment]) -> list[Segment]:
    """Replace the common text that is far from any difference with an ellipsis, except for the value's start."""
    if not any(segment.differs for segment in segments):
        return list(segments)
    result = []
    for index, segment in enumerate(segments):
        head = _first_words(segment.text)
        tail = _last_words(segment.text) if index < len(segments) - 1 else ""
        shortened = head + ELLIPSIS + tail
        if segment.differs or len(shortened) >= len(segment.text):
            result.append(segment)
        else:
            result.append(Segment(shortened, differs=False))
    return result


def _first_words(text: str) -> str:
    words, space, _partial_word = text[:CONTEXT_LENGTH].rpartition(" ")
    return words + space or text[:CONTEXT_LENGTH]


def _last_words(text: str) -> str:
    _partial_word, space, words = text[-CONTEXT_LENGTH:].partition(" ")
    return space + words or text[-CONTEXT_LENGTH:]


def _corresponding_parts(left: list[str], right: list[str]) -> list[tuple[list[str], list[str]]]:
    start = _common_prefix_length(left, right)
    suffix_length = _common_prefix_length(left[start:][::-1], right[start:][::-1])
    left_end = len(left) - suffix_length
    right_end = len(right) - suffix_length
    return [
        (left[:start], right[:start]),
        *_match(left[start:left_end], right[start:right_end]),
        (left[left_end:], right[right_end:]),
    ]


def _match(left: list[str], right: list[str]) -> list[tuple[list[str], list[str]]]:
    if len(left) * len(right) > MAX_COMPARISONS:
        return [(left, right)]
    opcodes = SequenceMatcher(None, left, right, autojunk=False).get_opcodes()
    return [
        (left[left_start:left_end], right[right_start:right_end])
        for _, left_start, left_end, right_start, right_end in opcodes
    ]


def _common_prefix_length(left: Sequence[str], right: Sequence[str]) -> int:
    for index, (left_token, right_token) in enumerate(zip(left, right, strict=False)):
        if left_token != right_token:
            return index
    return min(len(left), len(right))
