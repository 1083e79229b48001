"""Simulate what a power loss can leave on a disk: everything that was synced, and any part of the later changes.

After a power loss, each unit (see ``units``) has its synced value or any later one, independently of the other units.
There is one exception: if a change to a name survives, so do all earlier changes to that name. Where a file has grown,
its sectors are zero until they are written. Modification times are never lost.
"""

import math
import os
import stat
from collections import deque
from collections.abc import Callable
from typing import assert_never

from fencepost.gate.techniques.power_cut.events import (
    ROOT_DIRECTORY,
    AllSynced,
    CallReturned,
    Event,
    FileChanged,
    FileId,
    FileSynced,
    FileTouched,
    Name,
    NameAssumedDurable,
    NamesChanged,
    NameUpdates,
    RangeSynced,
)
from fencepost.gate.techniques.power_cut.units import (
    SECTOR_BYTES,
    Cutoffs,
    FileMode,
    FileSize,
    FileWrite,
    ModeWrite,
    NameGroup,
    NameWrite,
    Sector,
    SectorWrite,
    SizeWrite,
    Tick,
    Write,
    survives,
)
from fencepost.storage.files.directory import DirectorySnapshot, Entry

PAGE_BYTES = 4096
"""Linux writes back whole pages. Where they are larger, a ranged sync covers more than the simulation assumes."""

TICK_NS = 1000
"""The time between two changes. A smaller difference would vanish in the float that ``os.path.getmtime`` returns."""


class SimulatedFile:
    """A file, directory or symbolic link: its last synced state, and the writes since then."""

    def __init__(self, entry: Entry) -> None:
        self.synced = entry
        self.current = entry
        self.mtime_ns: int | None = None
        self.writes: list[FileWrite] = []
        # A write that a ranged sync has covered stays in ``writes``, because its order among the others matters.
        self.durable_writes: set[FileWrite] = set()

    def unsynced_writes(self) -> list[FileWrite]:
        """Return the writes that a power loss can undo, in order."""
        return [write for write in self.writes if write not in self.durable_writes]

    def change(self, entry: Entry, tick: Tick) -> None:
        """Give the file a new state, with one write for each unit that differs."""
        file = entry.inode
        old = self.current
        self.current = entry
        if old.mode != entry.mode:
            self.writes.append(ModeWrite(tick, FileMode(file), entry.mode))
        if len(old.content) != len(entry.content):
            self.writes.append(SizeWrite(tick, FileSize(file), len(entry.content)))
        for offset in range(0, len(entry.content), SECTOR_BYTES):
            data = entry.content[offset : offset + SECTOR_BYTES]
            if data != old.content[offset : offset + SECTOR_BYTES]:
                self.writes.append(SectorWrite(tick, Sector(file, offset), data.ljust(SECTOR_BYTES, b"\0")))

    def sync(self) -> None:
        """Make all writes durable."""
        self.synced = self.current
        self.writes.clear()
        self.durable_writes.clear()

    def sync_range(self, start: int, end: int) -> None:
        """Make the pages that hold these bytes durable, and the metadata that is needed to read them."""
        pages = range(start - start % PAGE_BYTES, round_up(end, PAGE_BYTES))
        for write in self.writes:
            if not isinstance(write, SectorWrite) or write.unit.offset in pages:
                self.durable_writes.add(write)

    def after_power_loss(self, cutoffs: Cutoffs) -> Entry:
        """Return the state of the file if its writes have reached the disk up to these cutoffs."""
        mode = self.synced.mode
        size = len(self.synced.content)
        sectors = bytearray(self.synced.content)
        for write in self.writes:
            if not survives(write, cutoffs) and write not in self.durable_writes:
                continue
            match write:
                case ModeWrite():
                    mode = write.mode
                case SizeWrite():
                    size = write.size
                    allocated = round_up(size, SECTOR_BYTES)
                    sectors = sectors[:allocated].ljust(allocated, b"\0")
                case SectorWrite(unit=Sector(offset=offset)):
                    if offset < len(sectors):  # otherwise the write that made room for this sector is lost
                        sectors[offset : offset + SECTOR_BYTES] = write.data
        assert self.mtime_ns is not None  # a file gets a time no later than its first name
        return Entry(mode, bytes(sectors[:size]), self.mtime_ns, self.synced.inode)


class SimulatedDisk:
    """Replays a recording, and shows at any point what a power loss could leave of the recorded directory."""

    def __init__(self, start_ns: int = 0) -> None:
        self.tick: Tick = 0
        self._start_ns = start_ns
        self._files = {ROOT_DIRECTORY: SimulatedFile(Entry(stat.S_IFDIR, b"", start_ns, ROOT_DIRECTORY))}
        self._paths = {ROOT_DIRECTORY: ""}
        self._durable_names: dict[Name, FileId | None] = {}
        self._name_writes: list[NameWrite] = []

    def apply(self, event: Event) -> None:
        """Advance the disk by the next event of a recording."""
        match event:
            case FileChanged(entry):
                self._change_file(entry)
            case NamesChanged(updates):
                self._change_names(updates)
            case FileTouched(file, mtime_ns):
                self._files[file].mtime_ns = self._now_ns() if mtime_ns is None else mtime_ns
            case NameAssumedDurable(name):
                self._sync_names(lambda write: name in write.updates)
            case FileSynced(file):
                self._sync_file(file)
            case RangeSynced(file, start, end):
                self._sync_range(file, start, end)
            case AllSynced():
                for file in self._files:
                    self._sync_file(file)
            case CallReturned():
                pass
            case _:
                assert_never(event)

    def unsynced_writes(self) -> list[Write]:
        """Return the writes that a power loss can undo, in order."""
        writes: list[Write] = list(self._name_writes)
        for file in self._files.values():
            writes += file.unsynced_writes()
        return sorted(writes, key=lambda write: write.tick)

    def ticks_since_sync(self) -> list[Tick]:
        """Return the ticks of all changes that no sync of a whole file or directory covers yet, in order."""
        ticks = {write.tick for write in self._name_writes}
        for file in self._files.values():
            ticks.update(write.tick for write in file.writes)
        return sorted(ticks)

    def lost_writes(self, cutoffs: Cutoffs) -> list[Write]:
        """Return the writes that are not on the disk with these cutoffs, in order."""
        kept_names = self._name_writes_implied_by(lambda write: survives(write, cutoffs))
        return [write for write in self.unsynced_writes() if not survives(write, cutoffs) and write not in kept_names]

    def path_of_name(self, name: Name) -> str:
        """Return the path of a name, relative to the recorded directory."""
        return os.path.join(self._paths[name.directory], name.basename)

    def after_power_loss(self, cutoffs: Cutoffs) -> DirectorySnapshot:
        """Return the content of the directory if the writes have reached the disk up to these cutoffs."""
        names = dict(self._durable_names)
        for write in self._name_writes_implied_by(lambda write: survives(write, cutoffs)):
            names.update(write.updates)

        snapshot: dict[str, Entry] = {}
        unvisited = deque([(ROOT_DIRECTORY, "")])
        while unvisited:
            directory, prefix = unvisited.popleft()
            for name, file in names.items():
                if file is None or name.directory != directory:
                    continue
                path = prefix + name.basename
                snapshot[path] = self._files[file].after_power_loss(cutoffs)
                if stat.S_ISDIR(snapshot[path].mode):
                    unvisited.append((file, f"{path}/"))
        return snapshot

    def _now_ns(self) -> int:
        return self._start_ns + self.tick * TICK_NS

    def _change_file(self, entry: Entry) -> None:
        if entry.inode not in self._files:
            # A file is created empty, but a symbolic link is created together with its target.
            initial = entry if stat.S_ISLNK(entry.mode) else entry._replace(content=b"")
            self._files[entry.inode] = SimulatedFile(initial)
        file = self._files[entry.inode]
        self.tick += 1
        if file.current.content != entry.content:
            file.mtime_ns = self._now_ns()
        file.change(entry, self.tick)

    def _change_names(self, updates: NameUpdates) -> None:
        self.tick += 1
        self._name_writes.append(NameWrite(self.tick, NameGroup(self.tick), updates))
        for name, file in updates.items():
            self._files[name.directory].mtime_ns = self._now_ns()
            if file is None:
                continue
            self._paths[file] = self.path_of_name(name)
            if self._files[file].mtime_ns is None:
                self._files[file].mtime_ns = self._now_ns()

    def _sync_file(self, file: FileId) -> None:
        self._files[file].sync()
        self._sync_names(lambda write: any(name.directory == file for name in write.updates))

    def _sync_range(self, file: FileId, start: int, end: int) -> None:
        self._files[file].sync_range(start, end)
        if not self._files[file].unsynced_writes():
            self._sync_file(file)

    def _sync_names(self, is_synced: Callable[[NameWrite], bool]) -> None:
        for write in self._name_writes_implied_by(is_synced):
            self._durable_names.update(write.updates)
            self._name_writes.remove(write)

    def _name_writes_implied_by(self, is_on_disk: Callable[[NameWrite], bool]) -> list[NameWrite]:
        """Return the name writes that are on the disk, and all earlier ones to the same names, in order."""
        implied = []
        later_names: set[Name] = set()
        for write in reversed(self._name_writes):
            if is_on_disk(write) or not later_names.isdisjoint(write.updates):
                implied.append(write)
                later_names.update(write.updates)
        implied.reverse()
        return implied


def round_up(number: int, multiple: int) -> int:
    """Return the smallest multiple that is not less than the number."""
    return math.ceil(number / multiple) * multiple
