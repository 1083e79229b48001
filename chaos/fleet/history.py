"""The history of a run: a file with a line of JSON for each event, to which all processes append.

Each line is a single ``write``, so the order of the lines is an order in which the events have happened. A call has an
``invoke``, a ``commit`` for each COMMIT that it tries after a write, and a ``return``, unless its process ends first.
"""

import json
import os
import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fencepost.base.text import redact

FILE_NAME = "history.jsonl"
BEGINNING = b'{"at":'
POLL_S = 0.05

Event = dict[str, Any]
"""``at`` is the milliseconds since the start, ``kind`` what has happened, and ``who`` the name of the process."""


class DamagedHistory(Exception):
    pass


class HistoryWriter:
    """It has no lock and no buffer, so it survives forks, and a stopped or killed writer holds nobody up."""

    def __init__(self, file: Path) -> None:
        self._descriptor = os.open(file, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_APPEND, 0o666)
        self._start_ns = time.monotonic_ns()

    def elapsed_ms(self) -> int:
        return (time.monotonic_ns() - self._start_ns) // 1_000_000

    def log(self, kind: str, who: str = "", **details: object) -> None:
        event = {"at": self.elapsed_ms(), "kind": kind, "who": who, **_masked(details)}
        line = f"{json.dumps(event, separators=(',', ':'), default=lambda value: redact(repr(value)))}\n".encode()
        if os.write(self._descriptor, line) < len(line):
            raise OSError("cannot write the history: the disk is full")

    def close(self) -> None:
        descriptor, self._descriptor = self._descriptor, -1  # a fault that never ends must not write to another file
        os.close(descriptor)


def _masked(value: Any) -> Any:
    """Mask the secrets in each string. In the finished line, a mask could take the place of a number."""
    match value:
        case str():
            return redact(value)
        case dict():
            return {key: _masked(item) for key, item in value.items()}
        case list() | tuple():
            return list(map(_masked, value))
    return value


def read_events(file: Path, is_growing: Callable[[], bool] = lambda: False) -> Iterator[Event]:
    """Yield the events of a file, and wait for more as long as it is growing."""
    with file.open("rb") as lines:
        line = b""
        number = 0
        while True:
            may_grow = is_growing()  # ask first, or the last lines could arrive between the read and the answer
            line += lines.readline()
            if line.endswith(b"\n"):
                number += 1
                yield _parse(line, f"{file}:{number}")
                line = b""
            elif may_grow:
                time.sleep(POLL_S)
            else:
                return


def _parse(line: bytes, where: str) -> Event:
    """SIGKILL can cut a write short. That event does not count, and the next one begins on the same line."""
    for start in (0, line.rfind(BEGINNING)):
        try:
            event = json.loads(line[start:])
        except ValueError:
            continue
        if isinstance(event, dict) and event.keys() >= {"at", "kind", "who"}:
            return event
    raise DamagedHistory(f"{where} is not an event of a fleet")


@dataclass(eq=False)
class Record:
    """A call, from its first event to its last."""

    invocation: Event
    last_commit: Event | None = None
    hook: str | None = None
    """Where it was killed, if that is known."""
    end: Event | None = None
    """Its ``return``, its ``locked`` or, if nobody knows what it has done, an ``exit`` or a ``lost``."""

    @property
    def who(self) -> str:
        return str(self.invocation["who"])

    @property
    def function(self) -> str:
        return str(self.invocation["function"])

    @property
    def arguments(self) -> list[Any]:
        return list(self.invocation["arguments"])

    @property
    def has_returned(self) -> bool:
        return self.end is not None and self.end["kind"] == "return"

    @property
    def was_locked_out(self) -> bool:
        return self.end is not None and self.end["kind"] == "locked"


ENDINGS = ("return", "locked", "exit", "lost")


def with_records(events: Iterable[Event]) -> Iterator[tuple[Event, Record | None]]:
    """Yield each event with the call to which it belongs, once that call has ended. So its outcome is known early."""
    running: dict[str, Record] = {}
    held: deque[tuple[Event, Record | None]] = deque()
    for event in events:
        if event["kind"] == "invoke":
            if superseded := running.get(event["who"]):
                superseded.end = event | {"kind": "lost"}
                held.append((superseded.end, superseded))
            running[event["who"]] = Record(event)
        record = running.get(event["who"])
        if record and event["kind"] == "commit":
            record.last_commit = event
        elif record and event["kind"] == "trap":
            record.hook = event["point"]
        elif record and event["kind"] in ENDINGS:
            record.end = event
            del running[event["who"]]
        held.append((event, record))
        while held and (held[0][1] is None or held[0][1].end):
            yield held.popleft()
    yield from held
