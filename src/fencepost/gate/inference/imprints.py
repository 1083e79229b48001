"""What a call did to the storage, apart from its result. This guides the exploration of a file without a model."""

import re
from collections.abc import Hashable, Sequence
from dataclasses import dataclass

from fencepost.findings.traces import CallTrace, Command, Event, FileOperation, Milestone, Statement
from fencepost.storage.parts import LogicalContent, Part, PartKind

MAX_STAMP_WIDTH = 80  # of the repr of a part that holds a single number or token, with a file's mode


@dataclass(frozen=True)
class Digest:
    """Stands for the data of a part."""

    hash: int
    is_short: bool


@dataclass(frozen=True)
class Imprint:
    """The changes and the accesses of one call."""

    changes: dict[Part, Digest | None]
    """The new data of each part that it changed. None if the part is gone."""
    words: frozenset[str]
    """The words in its accesses, which include the names of the tables, keys and files that it used."""
    path: frozenset[Hashable]
    """The lines that made its accesses. Calls with different paths took different branches."""

    @property
    def changed_data(self) -> list[Part]:
        return sorted(part for part in self.changes if part.kind is not PartKind.METADATA)


def digests_of(content: LogicalContent) -> dict[Part, Digest]:
    texts = {part: repr(data) for part, data in content.items()}
    return {part: Digest(hash(text), is_short=len(text) <= MAX_STAMP_WIDTH) for part, text in texts.items()}


def imprint_of(before: dict[Part, Digest], after: dict[Part, Digest], trace: CallTrace | None) -> Imprint:
    changes = {part: after.get(part) for part in before.keys() | after.keys() if before.get(part) != after.get(part)}
    events = _after_opening(trace.events) if trace else ()
    words = frozenset(word for event in events for word in _words_in(event))
    return Imprint(changes, words, path=frozenset(event.stack for event in events))


def word_for(part: Part) -> str:
    """Return the word by which an access refers to a part."""
    if part.kind is PartKind.TABLE:
        return part.name.rpartition(".")[2].strip('"').lower()
    return part.name


def _after_opening(events: Sequence[Event]) -> Sequence[Event]:
    for index, event in enumerate(events):
        if event.what is Milestone.OPENED:
            return events[index + 1 :]
    return events


def _words_in(event: Event) -> Sequence[str]:
    match event.what:
        case Statement(sql):
            return re.findall(r"\w+", sql.lower())
        case Command(words):
            return words
        case FileOperation(name=name, destination=destination):
            return name, destination
        case _:
            return ()
