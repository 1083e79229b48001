"""Reads the events of a history: JSON objects, EDN maps, or lines of a Jepsen log."""

import json
import math
import re
from collections.abc import Hashable
from dataclasses import dataclass, field
from datetime import UTC, datetime
from enum import StrEnum
from typing import Any

from fencepost.base.text import shorten
from fencepost.gate.histories import edn
from fencepost.gate.histories.values import TooDeep, check_depth, frozen

MAX_QUOTED_WIDTH = 60
"""How many characters of an unreadable line an error message shows."""

_SPACE = re.compile(r"(?:[\s,]|;[^\n]*)*+")
"""What EDN ignores: whitespace, commas and comments."""
_VECTOR = re.compile(r"[\[(](?=\s*[{#;\])])")
"""The start of a list of events, as opposed to a log line that starts with ``[INFO]``."""
_JSON_OBJECT = re.compile(r'\{\s*"')
_EDN_MAP = re.compile(r"(?:#[A-Za-z][\w./-]*\s*)?\{")
"""The start of a map, which may have a tag such as ``#jepsen.history.Op``."""
_LOG_LINE = re.compile(r"(?:^|\s)(?P<process>:?\w\S*)\s+:(?P<type>(?!nemesis)\w+)\s+:(?P<f>\S+)(?P<rest>.*)")
"""An event in a log, such as ``INFO jepsen.util - 3 :invoke :write 4``. An error may follow the value."""
_PART_OF_AN_EVENT = re.compile(r"""[{}]\s*$|["':]process\b|(?<!\S):(invoke|ok|fail|info)\b""")
"""A sign that an unreadable line was meant to be an event."""


class EventType(StrEnum):
    """Jepsen's four types of event. All but ``INVOKE`` complete a call."""

    INVOKE = "invoke"
    OK = "ok"
    FAIL = "fail"  # the call had no effect
    INFO = "info"  # the call may take effect at any later time, or never


@dataclass(frozen=True)
class Event:
    """The invocation or the completion of a call."""

    line: int
    process: Hashable
    type: EventType
    function: str
    key: Hashable
    value: Any
    time: float | None
    has_error: bool


@dataclass
class Events:
    """The events of clients, and a record of everything else in the file."""

    of_clients: list[Event] = field(default_factory=list)
    of_nemesis: int = 0
    """The number of events of the nemesis, Jepsen's fault injector, which runs no calls."""
    skipped_lines: list[int] = field(default_factory=list)
    """The numbers of the lines that hold no event."""


def read_events(text: str) -> Events:
    """Read the text of a history. Raises ``ValueError``, whose message begins with the line number."""
    scanner = _Scanner(text)
    try:
        scanner.scan()
    except ValueError as error:
        reason = error.msg if isinstance(error, json.JSONDecodeError) else error
        raise ValueError(f"line {scanner.line}: {reason}") from None
    return scanner.events


class _Scanner:
    """Collects the events of a text, in which the formats may be mixed. ``line`` is the line of ``position``."""

    def __init__(self, text: str) -> None:
        self.text = text
        self.position = 0
        self.line = 1
        self.events = Events()

    def scan(self) -> None:
        """Read the whole text into ``events``."""
        in_vector = False
        while self._skip_space():
            if not in_vector and _VECTOR.match(self.text, self.position):
                in_vector = True
                self._move_to(self.position + 1)
            elif in_vector and self.text[self.position] in "])":
                in_vector = False
                self._move_to(self.position + 1)
            elif _JSON_OBJECT.match(self.text, self.position):
                self._read_json()
            elif _EDN_MAP.match(self.text, self.position):
                fields, end = edn.read(self.text, self.position)
                self._add(fields, end)
            else:
                self._read_line()
        if in_vector:
            raise ValueError("the list of events is not closed; is the file truncated?")

    def _skip_space(self) -> bool:
        """Move to the next token. Returns False at the end of the text."""
        if space := _SPACE.match(self.text, self.position):
            self._move_to(space.end())
        return self.position < len(self.text)

    def _move_to(self, position: int) -> None:
        self.line += self.text.count("\n", self.position, position)
        self.position = position

    def _read_json(self) -> None:
        try:
            fields, end = json.JSONDecoder().raw_decode(self.text, self.position)
        except RecursionError:
            raise TooDeep from None
        check_depth(fields)
        self._add(fields, end)

    def _read_line(self) -> None:
        end = self.text.find("\n", self.position)
        if end < 0:
            end = len(self.text)
        line = self.text[self.position : end]
        logged = _LOG_LINE.search(line)
        if logged and "{" not in line[: logged.start("type")]:  # after a brace, the keywords belong to a map
            self._add(_logged_fields(logged), end)
        elif _PART_OF_AN_EVENT.search(line):  # skipping an event could change the verdict, so reject the file
            raise ValueError(f"cannot parse this event: {shorten(line, MAX_QUOTED_WIDTH)}")
        else:
            self.events.skipped_lines.append(self.line)
            self._move_to(end)

    def _add(self, fields: dict[Any, Any], end: int) -> None:
        """Record the event that has these fields, and move to its end."""
        if fields.get("process") in ("nemesis", ":nemesis"):
            self.events.of_nemesis += 1
        else:
            self.events.of_clients.append(_event(self.line, fields))
        self._move_to(end)


def _logged_fields(logged: re.Match[str]) -> dict[str, Any]:
    fields: dict[str, Any] = {name: logged[name] for name in ("process", "type", "f")}
    rest = logged["rest"].strip()
    if rest and logged["type"] != EventType.INFO:  # an info line has free text instead of a value
        fields["value"], end = edn.read(rest)
        fields["error"] = rest[end:].strip() or None
    return fields


def _event(line: int, fields: dict[Any, Any]) -> Event:
    if missing := [name for name in ("process", "type", "f") if name not in fields]:
        raise ValueError(f"missing field {missing[0]!r}; every event needs 'process', 'type' and 'f'")
    if fields["type"] not in list(EventType):
        raise ValueError(f"unknown event type {fields['type']!r}; expected one of {', '.join(EventType)}")
    return Event(
        line=line,
        process=frozen(fields["process"]),
        type=EventType(fields["type"]),
        function=str(fields["f"]),
        key=frozen(fields.get("key")),
        value=fields.get("value"),
        time=_time(fields.get("time")),
        has_error=fields.get("error") is not None,
    )


def _time(value: object) -> float | None:
    """Return a time as a number. A timestamp without a time zone is taken to be in UTC."""
    if value is None or type(value) is int:  # nanoseconds would lose precision as a float
        return value
    if isinstance(value, float) and math.isfinite(value):
        return value
    try:
        moment = datetime.fromisoformat(str(value))
    except ValueError:
        raise ValueError(f"invalid time {value!r}; expected a number or an ISO 8601 timestamp") from None
    return moment.replace(tzinfo=moment.tzinfo or UTC).timestamp()
