"""The parts of a simulated disk that a power loss treats independently, and the writes to them.

A *unit* is what the disk writes atomically: a sector, the size or the permissions of a file, or a group of names. A
*write* is a new value for one unit. One change, such as appending to a file, can consist of several writes.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from fencepost.gate.techniques.power_cut.events import FileId, NameUpdates

SECTOR_BYTES = 512
"""The smallest sector of any common disk, so a write can tear at every multiple of this."""

Tick = int
"""The time of a simulated disk: the number of changes so far. The first change happens at tick 1."""

BEFORE_ALL_CHANGES: Tick = 0
"""The cutoff with which a unit keeps its synced value."""


@dataclass(frozen=True, order=True)
class Sector:
    """The sector of a file that starts at this offset."""

    file: FileId
    offset: int


@dataclass(frozen=True)
class FileSize:
    """The size of a file."""

    file: FileId


@dataclass(frozen=True)
class FileMode:
    """The permissions of a file."""

    file: FileId


@dataclass(frozen=True)
class NameGroup:
    """The names that were changed together at this tick."""

    tick: Tick


FileUnit = Sector | FileSize | FileMode
Unit = FileUnit | NameGroup

Cutoffs = Mapping[Unit, Tick]
"""For each unit, the tick after which its writes are lost. A unit that is not listed keeps all of its writes."""


@dataclass(frozen=True)
class SectorWrite:
    """New content for a sector, padded with zeros to its full length."""

    tick: Tick
    unit: Sector
    data: bytes


@dataclass(frozen=True)
class SizeWrite:
    """A new size for a file."""

    tick: Tick
    unit: FileSize
    size: int


@dataclass(frozen=True)
class ModeWrite:
    """New permissions for a file."""

    tick: Tick
    unit: FileMode
    mode: int


@dataclass(frozen=True)
class NameWrite:
    """A change to directory entries: each name now refers to another file, or is removed."""

    tick: Tick
    unit: NameGroup
    updates: NameUpdates


FileWrite = SectorWrite | SizeWrite | ModeWrite
Write = FileWrite | NameWrite


def survives(write: Write, cutoffs: Cutoffs) -> bool:
    """Return whether a write reached the disk, which it did unless it came after the cutoff of its unit."""
    cutoff = cutoffs.get(write.unit)
    return cutoff is None or write.tick <= cutoff
