"""A reader for EDN, and for what Clojure's printer adds in a Jepsen history: ratios, regexes and namespaced maps.

Keywords, symbols and characters become strings, and so does ``##Inf``. Lists and vectors become lists. Map keys and set
items are frozen. A tag or the namespace of a map is dropped, and every decimal becomes a float. Values that are equal
in Python, such as 1 and true, are not distinguished.
"""

import json
import re
from dataclasses import dataclass
from fractions import Fraction
from typing import Any

from fencepost.gate.histories.values import MAX_DEPTH, TooDeep, frozen

_TOKEN = re.compile(
    r"""(?:[\s,]|;[^\n]*)*+  # whitespace, commas and comments
    (?: \#?(?P<string>"(?:[^"\\]|\\.)*+")  # a string, or Clojure's regex literal
      | (?P<open>[(\[{]|\#\{)
      | (?P<close>[)\]}])
      | (?P<discard>\#_)
      | (?P<tag>\#[A-Za-z:][^\s,;"(){}\[\]]*)
      | \\(?P<character>.\w*)
      | (?P<atom>[^\s,;"(){}\[\]]+)
    )""",
    re.VERBOSE | re.DOTALL,
)
_CLOSING = {"(": ")", "[": "]", "{": "}", "#{": "}"}
_CONSTANTS = {"nil": None, "true": True, "false": False}
_INTEGER = re.compile(r"[+-]?\d+N?")  # N marks arbitrary precision
_DECIMAL = re.compile(r"[+-]?\d+(\.\d*)?([eE][+-]?\d+)?M?")  # M marks exact precision
_RATIO = re.compile(r"[+-]?\d+/[1-9]\d*")


@dataclass(frozen=True)
class _Close:
    """A closing bracket, where a value could have been."""

    bracket: str


def read(text: str, position: int = 0) -> tuple[Any, int]:
    """Return the value that begins at ``position``, and the position after it. Raises ``ValueError``."""
    reader = _Reader(text, position)
    return reader.value(depth=0), reader.position


class _Reader:
    """A recursive-descent parser. ``position`` is the index of the first character that it has not consumed."""

    def __init__(self, text: str, position: int) -> None:
        self.text = text
        self.position = position

    def value(self, depth: int) -> Any:
        found = self._value_or_close(depth)
        if isinstance(found, _Close):
            raise ValueError(f"unexpected {found.bracket!r}")  # noqa: TRY004 - the text is wrong, not a type
        return found

    def _value_or_close(self, depth: int) -> Any:
        if depth > MAX_DEPTH:
            raise TooDeep
        token = self._next_token()
        while token["discard"]:
            self.value(depth + 1)
            token = self._next_token()
        if token["string"]:
            return _string(token["string"])
        if token["open"]:
            return self._collection(token["open"], depth + 1)
        if token["close"]:
            return _Close(token["close"])
        if token["tag"]:
            return self.value(depth + 1)
        if token["character"]:
            return token["character"]
        return _atom(token["atom"])

    def _next_token(self) -> re.Match[str]:
        token = _TOKEN.match(self.text, self.position)
        if not token:
            raise ValueError("unexpected end of input inside a value")
        self.position = token.end()
        return token

    def _collection(self, opening: str, depth: int) -> object:
        items = []
        while not isinstance(item := self._value_or_close(depth), _Close):
            items.append(item)
        if item.bracket != _CLOSING[opening]:
            raise ValueError(f"expected {_CLOSING[opening]!r} to close {opening!r}, found {item.bracket!r}")
        if opening == "#{":
            return frozenset(map(frozen, items))
        if opening == "{":
            if len(items) % 2:
                raise ValueError("a map has a key without a value")
            return dict(zip(map(frozen, items[::2]), items[1::2], strict=True))
        return items


def _string(quoted: str) -> str:
    try:
        return str(json.loads(quoted, strict=False))
    except ValueError:  # a regular expression, whose escapes are its own
        return quoted[1:-1]


def _atom(word: str) -> object:
    """Return the constant or number that the word spells, or else its name as a keyword or symbol."""
    if word in _CONSTANTS:
        return _CONSTANTS[word]
    if _INTEGER.fullmatch(word):
        return int(word.removesuffix("N"))
    if _DECIMAL.fullmatch(word):
        return float(word.removesuffix("M"))
    if _RATIO.fullmatch(word):
        return Fraction(word)
    return word.removeprefix(":")
