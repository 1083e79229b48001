"""What differs between the queue and the event receiver: the roles in a fleet, and how a model replays their calls."""

import sqlite3
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol

from chaos.fleet.history import Event, Record
from chaos.fleet.supervisor import Fleet, Role
from model.calls import Call
from model.comparison import Mismatch, assert_same
from model.guarantees import find_breach
from model.transitions import Transition


class Unexplained(Exception):
    """The model cannot explain something. The first line says what, and ``items`` are the jobs or events concerned."""

    def __init__(self, message: str, items: Sequence[Hashable] = ()) -> None:
        super().__init__(message)
        self.items = items


class Step[World](NamedTuple):
    """What the model makes of a call."""

    world: World
    call: Call | None
    """The call as a regression test would make it."""
    result: object
    """What its process must have seen."""
    items: Sequence[Hashable]
    changes_state: bool = False
    breach: str | None = None


class Replay[World: Hashable](Protocol):
    """A model, for a long history. A *world* is one possible state; what all worlds agree on is kept in here."""

    initial: World

    def step(self, world: World, record: Record) -> Step[World]:
        """Make a call in the model. This must not take longer as the history grows."""

    def compare(self, world: World, audit: Event) -> None:
        """Raise ``Unexplained`` unless an audit has seen the rows of this world."""

    def settle(self, world: World) -> World:
        """Take note that only this world is possible, and return it in its smallest form."""

    def note(self, event: Event) -> None:
        """Take note of any event, such as an effect at the service."""

    def backlog(self, world: World) -> int: ...

    def conclude(self, world: World) -> int:
        """Raise ``Unexplained`` if an item is lost or has had two effects. Return how many were given up."""

    def sequences(self, calls: Sequence[tuple[Record, Step[World]]]) -> Iterator[list[Call]]:
        """Yield ways in which one process could make these calls on a new file."""


@dataclass(frozen=True)
class System:
    items: str
    """What it works on, in the plural."""
    roles: Callable[[int], AbstractContextManager[Mapping[str, Role]]]
    """Takes the number of workers or receivers. The context holds the sockets of the service."""
    backlog: Callable[[Fleet, sqlite3.Connection], int]
    """Counts the items that are left."""
    all_rows: Callable[[sqlite3.Connection], dict[str, Any]]
    """Reads the details of the last audit."""
    replay: Callable[[], Replay[Any]]
    immune_to: Sequence[str] = ()
    """The faults that mean nothing here."""


def breach_in(step: Transition) -> str | None:
    if breach := find_breach(step):
        return f"breaks the guarantee that {breach.guarantee}\nin the model, which does the same, it {breach.evidence}"
    return None


def require_same(actual: object, expected: object, name: str, items: Sequence[Hashable]) -> None:
    try:
        assert_same(actual, expected, name)
    except Mismatch as mismatch:
        raise Unexplained(str(mismatch), items) from None
