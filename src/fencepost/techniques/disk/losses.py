"""What is missing on a disk after a power loss, and how a report words it."""

import enum
from dataclasses import dataclass
from typing import assert_never

from fencepost.drivers.file_trace import display_name
from fencepost.techniques.disk.units import FileMode, FileSize, FileUnit, Sector, Tick


class NameOperation(enum.Enum):
    """What a system call did to the names in a directory."""

    CREATE = enum.auto()
    RENAME = enum.auto()
    DELETE = enum.auto()


@dataclass(frozen=True)
class NothingLost:
    """Every change has reached the disk."""


@dataclass(frozen=True)
class AllUnsyncedLost:
    """Only what was synced has reached the disk."""


@dataclass(frozen=True)
class UnitLost:
    """The changes to one unit of a file are lost. ``path`` is None if the file has never had a name."""

    unit: FileUnit
    path: str | None


@dataclass(frozen=True)
class NameLost:
    """One change of names is lost. For a rename, ``path`` is the old path."""

    operation: NameOperation
    path: str


@dataclass(frozen=True)
class ChangeLost:
    """The change at this tick is lost."""

    tick: Tick
    last_tick: Tick


@dataclass(frozen=True)
class LaterChangesLost:
    """The changes after this tick are lost, as on a disk that writes in order."""

    tick: Tick
    last_tick: Tick


@dataclass(frozen=True)
class OtherChangesLost:
    """Only the change at this tick has reached the disk."""

    tick: Tick
    last_tick: Tick


@dataclass(frozen=True)
class OtherSectorsLost:
    """Only one sector has reached the disk, along with all metadata."""

    sector: Sector
    path: str | None


@dataclass(frozen=True)
class RandomPartLost:
    """Each unit has lost a random number of its latest changes."""

    sample_number: int


Loss = (
    NothingLost
    | AllUnsyncedLost
    | UnitLost
    | NameLost
    | ChangeLost
    | LaterChangesLost
    | OtherChangesLost
    | OtherSectorsLost
    | RandomPartLost
)

_NAME_OPERATIONS = {
    NameOperation.CREATE: "the directory entry of",
    NameOperation.RENAME: "the renaming of",
    NameOperation.DELETE: "the deletion of",
}


def describe_loss(loss: Loss) -> str:
    """Return the words that follow "not on the disk:" in a report."""
    match loss:
        case NothingLost():
            return "nothing"
        case AllUnsyncedLost():
            return "every change that was not synced"
        case UnitLost(unit, path):
            return _describe_unit(unit, path)
        case NameLost(operation, path):
            return f"{_NAME_OPERATIONS[operation]} {display_name(path)}"
        case ChangeLost(tick, last_tick):
            return f"unsynced change {tick} of {last_tick}"
        case LaterChangesLost(tick, last_tick):
            return f"the unsynced changes after change {tick} of {last_tick}"
        case OtherChangesLost(tick, last_tick):
            return f"the unsynced changes other than change {tick} of {last_tick}"
        case OtherSectorsLost(sector, path):
            return f"the unsynced data other than {_describe_unit(sector, path)}"
        case RandomPartLost(sample_number):
            return f"a random subset of the unsynced changes (sample {sample_number})"
        case _:
            assert_never(loss)


def _describe_unit(unit: FileUnit, path: str | None) -> str:
    file = "an unnamed file" if path is None else display_name(path)
    match unit:
        case FileSize():
            return f"the size of {file}"
        case FileMode():
            return f"the permissions of {file}"
        case Sector(offset=offset):
            return f"the sector at offset {offset} of {file}"
