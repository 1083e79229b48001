"""Simulate ext4 with its default options, which leaves fewer states after a power loss than POSIX allows.

This never decides a verdict. It tells whether a finding needs another file system. Where a source is unclear,
the simulation allows the loss. With ``data=ordered``, ``auto_da_alloc`` and delayed allocation, the rules are:

- Changes to names and permissions, and truncations, reach the disk in order. File data does not, so a new file can be
  empty, and so can one that was truncated and written again.
- Syncing a file or a directory also saves its own such changes and all earlier ones, but not the data of other files.
- A file grows into a new block only after that block has been written. An append within the last block can leave
  zeros, and a long append can end at any block boundary.
- If a file with newly appended data is renamed over an existing file, its data is written first.
- Sectors that are overwritten in place reach the disk in any order.

They follow https://docs.kernel.org/admin-guide/ext4.html, but allow more in two cases, as a real ext4 does: a
truncation can be committed before the new data is written, and so can the size after an append within the last block.

These rules are no reason to ignore a finding. ``auto_da_alloc`` starts the write without waiting for it, and with the
default ``dioread_nolock``, such a file has been reported to contain zeros after a crash:
https://lore.kernel.org/r/20220901062657.1192732-1-yebin10@huawei.com. For how other file systems differ, see Pillai et
al., "All File Systems Are Not Created Equal" (OSDI 2014).
"""

from collections.abc import Iterator
from random import Random

from fencepost.gate.techniques.power_cut.crash_states import crash_states
from fencepost.gate.techniques.power_cut.events import (
    Event,
    FileChanged,
    FileId,
    FileSynced,
    Name,
    NamesChanged,
    NameUpdates,
    RangeSynced,
)
from fencepost.gate.techniques.power_cut.simulator import SimulatedDisk, round_up
from fencepost.gate.techniques.power_cut.units import (
    BEFORE_ALL_CHANGES,
    Cutoffs,
    FileSize,
    ModeWrite,
    NameWrite,
    SectorWrite,
    SizeWrite,
    Tick,
    Unit,
    Write,
)
from fencepost.storage.files.directory import Entry

BLOCK_BYTES = 4096


class Ext4Disk(SimulatedDisk):
    """A disk that also knows in which order ext4 writes the changes. Only ``ordered`` cutoffs are possible on it."""

    def __init__(self, start_ns: int = 0) -> None:
        super().__init__(start_ns)
        self.committed: Tick = BEFORE_ALL_CHANGES
        """A sync has committed the journal up to this tick."""
        self._names: dict[Name, FileId | None] = {}
        self._sizes: dict[FileId, int] = {}
        self._previous_sizes: dict[Tick, int] = {}  # the size of a file before its change at this tick
        self._replacements: dict[Tick, FileId] = {}  # the file that was renamed over another one at this tick

    def apply(self, event: Event) -> None:
        match event:
            case FileChanged(entry):
                self._change_block_by_block(entry)
                return
            case NamesChanged(updates):
                self._note_replacements(updates)
            case FileSynced(file) | RangeSynced(file):
                ticks = [write.tick for write in self.unsynced_writes() if _is_metadata_of(file, write)]
                self.committed = max([self.committed, *ticks])
        super().apply(event)

    def ordered(self, cutoffs: Cutoffs, journal_end: Tick) -> Cutoffs:
        """Return the nearest cutoffs that ext4 allows if its journal is on the disk up to ``journal_end``."""
        writes = self.unsynced_writes()
        flushed = {file: tick for tick, file in self._replacements.items() if tick <= journal_end}
        ordered: dict[Unit, Tick] = {}
        for write in writes:
            if isinstance(write, NameWrite | ModeWrite):
                ordered[write.unit] = journal_end
                continue
            cutoff = cutoffs.get(write.unit, self.tick)
            if isinstance(write, SizeWrite):
                cutoff = min(cutoff, journal_end)  # it can also be earlier, because allocation is delayed
            ordered[write.unit] = max(cutoff, flushed.get(write.unit.file, BEFORE_ALL_CHANGES))

        # The sizes come first, because the sectors depend on them.
        for write in sorted(writes, key=lambda write: isinstance(write, SectorWrite)):
            if self._must_survive(write, ordered, journal_end):
                ordered[write.unit] = max(ordered[write.unit], write.tick)
        return ordered

    def _must_survive(self, write: Write, cutoffs: Cutoffs, journal_end: Tick) -> bool:
        """Return whether this is a truncation that the journal holds, or a new block within the size on the disk."""
        match write:
            case SizeWrite():
                return write.size < self._previous_sizes[write.tick] and write.tick <= journal_end
            case SectorWrite(unit=sector):
                is_in_new_block = sector.offset >= round_up(self._previous_sizes[write.tick], BLOCK_BYTES)
                return is_in_new_block and write.tick <= cutoffs.get(FileSize(sector.file), self.tick)
            case _:
                return False

    def _change_block_by_block(self, entry: Entry) -> None:
        """Let a file grow in steps, because a long append can end at any block boundary."""
        file = entry.inode
        first_boundary = round_up(self._sizes.get(file, 0) + 1, BLOCK_BYTES)
        for size in [*range(first_boundary, len(entry.content), BLOCK_BYTES), len(entry.content)]:
            super().apply(FileChanged(entry._replace(content=entry.content[:size])))
            self._previous_sizes[self.tick] = self._sizes.get(file, 0)
            self._sizes[file] = size

    def _note_replacements(self, updates: NameUpdates) -> None:
        """``auto_da_alloc`` writes a file that has grown before it commits a rename over an existing name."""
        resized = {write.unit.file for write in self.unsynced_writes() if isinstance(write, SizeWrite)}
        for name, file in updates.items():
            if file is not None and file in resized and self._names.get(name) is not None:
                self._replacements[self.tick + 1] = file
        self._names.update(updates)


def ext4_crash_states(disk: Ext4Disk, random: Random, *, samples: int, brief: bool = False) -> Iterator[Cutoffs]:
    """Like ``crash_states``, but yield only states that ext4 could leave."""
    later_ticks = [tick for tick in disk.ticks_since_sync() if tick > disk.committed]
    journal_ends = [disk.committed, *later_ticks]
    for cutoffs in crash_states(disk, random, samples=samples, brief=brief):
        for journal_end in dict.fromkeys([journal_ends[-1], disk.committed, random.choice(journal_ends)]):
            yield disk.ordered(cutoffs, journal_end)
    all_lost = {write.unit: BEFORE_ALL_CHANGES for write in disk.unsynced_writes()}
    for journal_end in journal_ends:
        yield disk.ordered({}, journal_end)
        yield disk.ordered(all_lost, journal_end)


def _is_metadata_of(file: FileId, write: Write) -> bool:
    """Return whether the write changes the size, the permissions or a name of a file, or a name in a directory."""
    if isinstance(write, NameWrite):
        return file in write.updates.values() or any(name.directory == file for name in write.updates)
    return write.unit.file == file and not isinstance(write, SectorWrite)
