"""What a request does to which tables and columns, and how that may conflict with another request."""

from collections.abc import Hashable, Iterator, Mapping
from dataclasses import dataclass, field
from enum import IntEnum, auto
from typing import NamedTuple

from fencepost.base.call_sites import CallSite
from fencepost.schedules.footprints import Region

Column = tuple[str, str]
"""A table, and the name of one of its columns."""


class Transition(NamedTuple):
    """What a request does to a cell that it has read, such as a status."""

    column: Column
    before: str
    after: str


@dataclass(frozen=True, kw_only=True)
class Footprint:
    """The tables and columns that a request uses, without sessions, logs, statistics and times of last use."""

    read: frozenset[str] = frozenset()
    """The tables that it reads before its last write."""
    inserted: frozenset[str] = frozenset()
    deleted: frozenset[str] = frozenset()
    referenced: frozenset[str] = frozenset()
    """The tables to which its new rows refer."""
    changed: frozenset[Column] = frozenset()
    new_values: Mapping[Column, str] = field(default_factory=dict)
    """A value that it stores in each changed column, unless that comes from the clock."""
    transitions: frozenset[Transition] = frozenset()
    written_back: Mapping[Column, CallSite | None] = field(default_factory=dict)
    """The columns to which it assigns the value that it has read, each with the line that saves them."""
    sought: frozenset[Region] = frozenset()
    """The rows for which it looks before it inserts into their table."""
    locked: frozenset[str] = frozenset()
    """The tables in which it asks for a lock, as with ``FOR UPDATE``."""
    lock_orders: frozenset[tuple[str, str]] = frozenset()
    """Each table in which it holds a lock, and one in which it then takes another."""
    locked_in_turn: frozenset[str] = frozenset()
    """The tables in which it locks one row after another."""
    enqueued: frozenset[str] = frozenset()
    """The endpoints of its tasks."""

    @property
    def updated(self) -> frozenset[str]:
        return frozenset(table for table, _ in self.changed)

    def writes_like(self, other: Footprint) -> bool:
        return (self.inserted, self.deleted, self.changed) == (other.inserted, other.deleted, other.changed)

    def shares_lock(self, other: Footprint) -> bool:
        """Return whether one of the two asks for a lock in a table that the other uses."""
        return bool(self.locked & (other.read | other.written) or other.locked & (self.read | self.written))

    @property
    def written(self) -> frozenset[str]:
        return self.updated | self.inserted | self.deleted


class ConflictKind(IntEnum):
    """How two footprints conflict. Pairs are chosen in this order: a specific conflict is more likely to be a bug."""

    LOCK_ORDER = auto()
    ROW_ORDER = auto()
    """Both lock several rows of one table. Only within one test is it known whether they do so in the same order."""
    SAME_COLUMN = auto()
    """Both change it, and one has read it before, as with paying and canceling."""
    VANISHING_ROW = auto()
    """One deletes a row that the other changes, or to which it adds a child."""
    WHOLE_ROW = auto()
    """One writes back a column that the other changes."""
    SAME_TABLE = auto()
    """Both look for a row, and then insert."""
    SKEW = auto()
    """Each reads what the other one writes."""


class Conflict(NamedTuple):
    """A reason to race two requests."""

    kind: ConflictKind
    subject: Hashable
    """A table, a column or a line. Conflicts with the same kind and subject are likely to have the same fix."""


def conflicts_between(one: Footprint, other: Footprint) -> list[Conflict]:
    """Return the most promising first."""
    found = {*_conflicts(one, other), *_conflicts(other, one)}
    return sorted(found, key=lambda conflict: (conflict.kind, str(conflict.subject)))


def conflicts_between_payloads(one: Footprint, other: Footprint) -> list[Conflict]:
    """For two requests to one endpoint that write alike, return only what a double submit cannot show.

    Two identical requests lock their rows in the same order, so they cannot deadlock on those. They also collide on the
    first row that they insert, such as the event of a webhook. Two different payloads get past that row, and may
    collide on a later one that they share.
    """
    conflicts = [Conflict(ConflictKind.ROW_ORDER, table) for table in sorted(one.locked_in_turn & other.locked_in_turn)]
    common = {region.name for region in one.sought & other.sought}
    if any(region.name not in common for region in one.sought):
        conflicts += [Conflict(ConflictKind.SAME_TABLE, table) for table in sorted(common)]
    return conflicts


def _conflicts(ours: Footprint, theirs: Footprint) -> Iterator[Conflict]:
    for held, wanted in ours.lock_orders:
        if (wanted, held) in theirs.lock_orders:
            yield Conflict(ConflictKind.LOCK_ORDER, tuple(sorted((held, wanted))))
    for table in ours.locked_in_turn & theirs.locked_in_turn:
        yield Conflict(ConflictKind.ROW_ORDER, table)
    for table, column in ours.changed & theirs.changed:
        if table in ours.read:
            yield Conflict(ConflictKind.SAME_COLUMN, (table, column))
    for table in ours.deleted & (theirs.updated | theirs.referenced):
        yield Conflict(ConflictKind.VANISHING_ROW, table)
    for cell in ours.written_back.keys() & theirs.changed:
        yield Conflict(ConflictKind.WHOLE_ROW, ours.written_back[cell])
    for table in ours.inserted & ours.read & theirs.inserted & theirs.read:
        yield Conflict(ConflictKind.SAME_TABLE, table)
    if theirs.read & ours.written:
        yield from (Conflict(ConflictKind.SKEW, table) for table in ours.read & theirs.written)
