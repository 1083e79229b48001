"""The units that a disk writes atomically, and the changes to them that may not have reached the disk yet."""

from collections.abc import Mapping
from dataclasses import dataclass

from fencepost.techniques.disk.events import FileId, NameUpdates

SECTOR_BYTES = 512
"""The smallest sector of any common disk, so a write can tear at every multiple of this."""

Step = int
"""The time of a simulated disk: the number of changes so far. The first change happens at step 1."""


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
    """The names that were changed together at this step."""

    step: Step


FileUnit = Sector | FileSize | FileMode
Unit = FileUnit | NameGroup

Cutoffs = Mapping[Unit, Step]
"""For some units, the last step whose change has reached the disk. The other units have all of their changes."""


@dataclass(frozen=True)
class SectorWrite:
    """New content for a sector, padded with zeros to its full length."""

    step: Step
    unit: Sector
    data: bytes


@dataclass(frozen=True)
class SizeWrite:
    """A new size for a file."""

    step: Step
    unit: FileSize
    size: int


@dataclass(frozen=True)
class ModeWrite:
    """New permissions for a file."""

    step: Step
    unit: FileMode
    mode: int


@dataclass(frozen=True)
class NameWrite:
    """New files for some names."""

    step: Step
    unit: NameGroup
    updates: NameUpdates


FileWrite = SectorWrite | SizeWrite | ModeWrite
Write = FileWrite | NameWrite


def survives(write: Write, cutoffs: Cutoffs) -> bool:
    """Return whether a write has reached the disk before the cutoff of its unit."""
    cutoff = cutoffs.get(write.unit)
    return cutoff is None or write.step <= cutoff
