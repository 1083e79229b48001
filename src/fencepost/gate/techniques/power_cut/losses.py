"""Puts into words what is missing on a disk after a power loss."""

from collections.abc import Sequence

from fencepost.base.text import counted, listed
from fencepost.gate.techniques.power_cut.events import FileId
from fencepost.gate.techniques.power_cut.simulator import SimulatedDisk
from fencepost.gate.techniques.power_cut.units import Cutoffs, FileWrite, ModeWrite, NameWrite, SectorWrite, SizeWrite
from fencepost.storage.files.directory import DirectorySnapshot
from fencepost.storage.files.trace import display_name

MAX_PARTS = 3


def describe_loss(disk: SimulatedDisk, cutoffs: Cutoffs, files: DirectorySnapshot) -> str:
    """Return the words that follow "not on the disk:" in a report, or an empty string if nothing is lost.

    ``files`` is what the disk holds with these cutoffs.
    """
    parts = []
    writes_by_file: dict[FileId, list[FileWrite]] = {}
    for write in disk.lost_writes(cutoffs):
        if isinstance(write, NameWrite):
            parts.append(_describe_names(disk, write))
        else:
            writes_by_file.setdefault(write.unit.file, []).append(write)

    # What is missing in a file that has no name on this disk makes no difference.
    paths = {entry.inode: path for path, entry in files.items()}
    for file, writes in writes_by_file.items():
        if file in paths:
            parts.append(f"{_describe_writes(writes)} of {display_name(paths[file])}")

    parts = list(dict.fromkeys(parts))
    if len(parts) > MAX_PARTS:
        parts[MAX_PARTS:] = [counted(len(parts) - MAX_PARTS, "other change")]
    return listed(parts) if parts else ""


def loses_only_names(disk: SimulatedDisk, cutoffs: Cutoffs, files: DirectorySnapshot) -> bool:
    """Return whether changes to directories are lost, while each file that has a name is complete."""
    named_files = {entry.inode for entry in files.values()}
    writes = [
        write for write in disk.lost_writes(cutoffs) if isinstance(write, NameWrite) or write.unit.file in named_files
    ]
    return bool(writes) and all(isinstance(write, NameWrite) for write in writes)


def loses_names(disk: SimulatedDisk, cutoffs: Cutoffs) -> bool:
    """Return whether any change to a directory is lost."""
    return any(isinstance(write, NameWrite) for write in disk.lost_writes(cutoffs))


def _describe_names(disk: SimulatedDisk, write: NameWrite) -> str:
    added = [name for name, file in write.updates.items() if file is not None]
    removed = [name for name, file in write.updates.items() if file is None]
    if not removed:
        return f"the directory entry of {display_name(disk.path_of_name(added[0]))}"
    operation = "renaming" if added else "deletion"
    return f"the {operation} of {display_name(disk.path_of_name(removed[0]))}"


def _describe_writes(writes: Sequence[FileWrite]) -> str:
    offsets = sorted({write.unit.offset for write in writes if isinstance(write, SectorWrite)})
    parts = []
    if any(isinstance(write, SizeWrite) for write in writes):
        parts.append("the new size")
    if any(isinstance(write, ModeWrite) for write in writes):
        parts.append("the new permissions")
    if len(offsets) == 1:
        parts.append(f"the sector at offset {offsets[0]}")
    elif offsets:
        parts.append(f"{len(offsets)} sectors")
    return listed(parts)
