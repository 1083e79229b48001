"""Changes what a client sends, in order to make up a second request that differs from the recorded one.

A ``Translation`` works below the application, which does not notice it. An amendment is for the values that the
application must see: a key from which it derives the name of a lock, or a list that it may sort. The application also
validates the amended request, so one that it accepts is one that a client could send.
"""

import contextlib
import re
from collections.abc import Iterator
from dataclasses import dataclass
from json import dumps, loads  # tests may replace those of the module
from typing import Any
from urllib.parse import quote, quote_plus
from uuid import UUID

_BOUNDARY = re.compile(r'boundary="?([^";]+)')


@dataclass(frozen=True)
class Amendment:
    """A change to the path, the headers and the payload of a request, or to the arguments of a function."""

    replacements: tuple[tuple[str, str], ...] = ()
    """Each old value, with the new one."""
    reverses_lists: bool = False

    def of_text(self, text: str) -> str:
        """Replace each old value that is not a part of a longer one: ``7`` in ``id=7``, but not in ``7.50``."""
        spellings = dict(self._spellings())
        if not spellings:
            return text
        alternatives = "|".join(map(re.escape, spellings))
        return re.sub(rf"(?<![\w.%-])(?:{alternatives})(?![\w.%-])", lambda match: spellings[match[0]], text)

    def of_form(self, form: str) -> str:
        """Amend a query string, or a body of that format. A list is a field that is repeated."""
        fields = self.of_text(form).split("&")
        return "&".join(reversed(fields) if self.reverses_lists else fields)

    def of_body(self, content_type: str, body: bytes) -> bytes:
        text = body.decode(errors="surrogateescape")
        if "urlencoded" in content_type:
            text = self.of_form(text)
        elif not self.reverses_lists:
            text = self.of_text(text)
        elif boundary := _BOUNDARY.search(content_type):
            text = _reversed_parts(self.of_text(text), f"--{boundary[1]}")
        else:
            with contextlib.suppress(ValueError):  # it has no lists that are known to be such
                text = dumps(self.of_value(loads(text)))
        return text.encode(errors="surrogateescape")

    def of_value(self, value: Any) -> Any:
        """Amend an argument, or what JSON holds. Other objects, also those of subclasses, stay as they are.

        Only the outermost lists are reversed, so the pairs in ``[["pen", 2], ["ink", 1]]`` keep their meaning.
        """
        kind = type(value)
        if kind in (list, tuple):
            inner = Amendment(self.replacements)
            return kind(map(inner.of_value, reversed(value) if self.reverses_lists else value))
        if kind is dict:
            keys = reversed(value) if self.reverses_lists else value
            return {key: self.of_value(value[key]) for key in keys}
        if kind in (str, int, UUID):
            with contextlib.suppress(ValueError):  # the new value is not of that type
                return kind(self.of_text(str(value)))
        return value

    def _spellings(self) -> Iterator[tuple[str, str]]:
        for old, new in self.replacements:
            yield old.replace("-", ""), new.replace("-", "")  # a UUID
            yield quote(old, safe=""), quote(new, safe="")
            yield quote_plus(old), quote_plus(new)
            yield old, new


def _reversed_parts(body: str, delimiter: str) -> str:
    """Reverse the parts of a multipart body. The preamble and the end stay in place."""
    pieces = body.split(delimiter)
    pieces[1:-1] = reversed(pieces[1:-1])
    return delimiter.join(pieces)
