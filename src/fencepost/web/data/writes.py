"""The statements that a unit has executed, by their lines, and how a unit guards those that write."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from enum import IntEnum, auto
from typing import NamedTuple, Self

from fencepost.base.call_sites import CallStack
from fencepost.storage.sql.summary import Verb

ANY_COLUMN = "*"

_STRING = re.compile(r"'(?:[^']|'')*'")
_SET_CLAUSE = re.compile(r"\bSET\b(.*?)(?:\bWHERE\b|$)", re.IGNORECASE | re.DOTALL)
_ASSIGNED = re.compile(r'(\w+)"?\s*=')


class Use(NamedTuple):
    """A read or a write of a table, with the lines that lead to it from the start of its unit."""

    verb: Verb
    table: str
    """The name of the table, as in ``TableAccess.name``."""
    stack: CallStack

    @property
    def innermost(self) -> Self:
        """The same use with only the line that executes the statement."""
        return self._replace(stack=self.stack[:1])

    def is_part_of(self, other: Self) -> bool:
        """Return whether another use runs through the same lines, and perhaps through those of a caller as well."""
        is_same_access = (self.verb, self.table.lower()) == (other.verb, other.table.lower())
        return is_same_access and other.stack[: len(self.stack)] == self.stack


class Assignment(NamedTuple):
    """A column that a statement sets, if only to the value that it had. The names are in lower case."""

    table: str
    column: str
    """The name, or ``ANY_COLUMN`` if the statement does not show it."""
    stack: CallStack


class Protection(IntEnum):
    """How far a unit keeps a second one away from the rows on which a write rests."""

    NONE = auto()
    POSSIBLE = auto()
    """It holds a lock whose scope no statement shows, or the rows are its own."""
    CERTAIN = auto()


class ExaminedWrite(NamedTuple):
    use: Use
    protection: Protection
    committed: float
    """When it became visible. That is the same for all writes of one transaction."""


@dataclass(frozen=True)
class ExaminedRun:
    """The writes of a unit that was examined, as it makes them by itself."""

    endpoint: str
    is_discovered: bool
    writes: Sequence[ExaminedWrite]


@dataclass(frozen=True)
class DirectCall:
    """The part of a discovered function in a finding, for which a caller may vouch."""

    endpoint: str
    writes: frozenset[Use]
    """The writes that rest on the stale read of a race, or else all of them."""


def assigned_columns(sql: str) -> set[str]:
    """Return the names of the columns to which an UPDATE or an upsert assigns."""
    return {name for clause in _SET_CLAUSE.findall(_STRING.sub("''", sql)) for name in _ASSIGNED.findall(clause)}
